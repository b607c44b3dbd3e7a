/**
 * Opens Rockpool's RPC server, or the reference on grpc-js, so that tests can compare the two.
 * @module
 */
import type { RpcServerOptions } from "../../src/network/rpc/call_runner.ts";
import { H2Server } from "../../src/network/rpc/h2_server.ts";
import type { RpcServer } from "../../src/network/rpc/service.ts";

export const RPC_TRANSPORTS = ["h2", "grpc-js"] as const;
export type RpcTransport = (typeof RPC_TRANSPORTS)[number];

/** Loads grpc-js only where it serves, since that takes time and memory. */
export async function openRpcServer(
  transport: RpcTransport,
  options: RpcServerOptions,
): Promise<RpcServer> {
  if (transport === "h2") return new H2Server(options);
  const { GrpcServer } = await import("./grpc_server.ts");
  return new GrpcServer(options);
}
