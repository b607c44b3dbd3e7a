/**
 * Moves the connections of an HTTP server to the data threads. The server goes on parsing requests
 * on the main thread.
 * @module
 */
import type { Server, Socket } from "node:net";
import { pauseOnConnect, readSocket } from "../base/world/node_internals.ts";
import type { AcceptorOptions, ServerTls } from "../network/tls/acceptor.ts";
import { TlsAcceptor, type Trust, trustOf, withTrust } from "../network/tls/acceptor.ts";
import type { Endpoint } from "./link.ts";
import { SocketRelay } from "./socket_relay.ts";
import { ThreadAcceptors } from "./thread_acceptors.ts";
import type { ThreadPool } from "./thread_pool.ts";
import type { Acceptor, Service } from "./thread_protocol.ts";
import type { SocketCommands, SocketEvents } from "./thread_socket.ts";
import { ThreadSocket } from "./thread_socket.ts";

type Options = Pick<AcceptorOptions, "protocols"> & { readonly tls: ServerTls | undefined };
type Commands = Acceptor & { close(): void };
type Events = {
  connected(socket: Endpoint<SocketCommands, SocketEvents>, from: string, trust: Trust): void;
};

/** In place of `guard`, and before the server listens. */
export function serveOnThreads(
  server: Server,
  pool: ThreadPool,
  options: Options,
): Pick<TlsAcceptor, "close"> {
  // Their types differ by event.
  const listeners = server.listeners("connection") as unknown as ((socket: ThreadSocket) => void)[];
  const connected: Events["connected"] = (endpoint, remoteAddress, trust) => {
    const socket = withTrust(new ThreadSocket(endpoint, remoteAddress), trust);
    for (const listener of listeners) listener.call(server, socket);
  };
  const acceptors = new ThreadAcceptors(pool, (thread) =>
    thread.host(HTTP_CONNECTIONS, options).listen({ connected }),
  );
  pauseOnConnect(server);
  server.removeAllListeners("connection");
  server.on("connection", (accepted: Socket) => void acceptors.take(accepted));
  return {
    close() {
      for (const service of acceptors.close()) service.send("close");
    },
  };
}

export const HTTP_CONNECTIONS: Service<Options, Commands, Events> = {
  name: "httpConnections",
  start(main, { tls, ...options }) {
    const take = (socket: Socket) => {
      const endpoint = main.link.endpoint<SocketEvents, SocketCommands>();
      main.send("connected", endpoint.opposite, socket.remoteAddress ?? "", trustOf(socket));
      new SocketRelay(endpoint, (reads) => {
        // Bytes that were read to find out whether the connection is encrypted.
        if (socket.readableLength > 0) reads.onRead(socket.read());
        return readSocket(socket, reads);
      });
    };
    const acceptor = tls === undefined ? null : new TlsAcceptor({ tls, take, ...options });
    main.listen({
      accept: (socket) => (acceptor === null ? take(socket) : acceptor.admit(socket)),
      close() {
        acceptor?.close();
        main.close();
      },
    });
  },
};
