/**
 * Opens the RPC server. `rockpool.rpc.server` chooses between Rockpool's own engine and grpc-js.
 * @module
 */
import type { RpcServerOptions } from "./call_runner.ts";
import { H2Server } from "./h2_server.ts";
import type { RpcServer } from "./service.ts";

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
