/**
 * Opens Rockpool's RPC server, or the reference on grpc-js, so that tests can compare the two.
 * @module
 */
import { ClientSessions } from "../../src/network/proto/gen/sessions.ts";
import type { RpcServerOptions } from "../../src/network/rpc/call_runner.ts";
import { H2Server } from "../../src/network/rpc/h2_server.ts";
import { type RpcServer, unary } from "../../src/network/rpc/service.ts";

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

/** Lets a server without logins answer the probe for a supported master. */
export function asMaster(server: Pick<RpcServer, "addService">): void {
  const methods = [unary(ClientSessions.methods.ReportListed, () => ({}))];
  server.addService({ name: ClientSessions.name, isAuthenticated: true, methods });
}
