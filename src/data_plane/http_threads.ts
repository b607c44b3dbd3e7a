/**
 * Moves the connections of an HTTP server to the data threads. The server goes on parsing requests
 * on the main thread.
 * @module
 */
import type { Server, Socket } from "node:net";
import type { DoorOptions, ServerTls } from "../network/tls/door.ts";
import { Door, type Standing, standingOf, withStanding } from "../network/tls/door.ts";
import type { DataThread } from "./data_thread.ts";
import type { Endpoint } from "./link.ts";
import { SocketRelay } from "./socket_relay.ts";
import type { Acceptor, Service } from "./thread_protocol.ts";
import { PING } from "./thread_protocol.ts";
import type { SocketCommands, SocketEvents } from "./thread_socket.ts";
import { ThreadSocket } from "./thread_socket.ts";

type Options = Pick<DoorOptions, "protocols"> & { readonly tls: ServerTls | undefined };
type Commands = Acceptor & { close(): void };
type Events = {
  connected(socket: Endpoint<SocketCommands, SocketEvents>, from: string, standing: Standing): void;
};

/** In place of `guard`, and before the server listens. */
export async function serveOnThreads(
  server: Server,
  threads: readonly DataThread[],
  options: Options,
): Promise<Pick<Door, "close">> {
  // Their types differ by event.
  const listeners = server.listeners("connection") as ((socket: ThreadSocket) => void)[];
  const connected: Events["connected"] = (endpoint, remoteAddress, standing) => {
    const socket = withStanding(new ThreadSocket(endpoint, remoteAddress), standing);
    for (const listener of listeners) listener.call(server, socket);
  };
  const remotes = threads.map((one) => one.open(HTTP_CONNECTIONS, options).listen({ connected }));
  await Promise.all(threads.map((thread) => thread.run(PING)));
  let turn = 0;
  Object.assign(server, { pauseOnConnect: true });
  server.removeAllListeners("connection").on("connection", (accepted: Socket) => {
    const at = turn++ % threads.length;
    threads[at]?.handOver(accepted, remotes[at] as Endpoint<Commands, Events>); // one for each
  });
  return {
    close() {
      for (const remote of remotes) remote.send("close");
    },
  };
}

export const HTTP_CONNECTIONS: Service<Options, Commands, Events> = {
  name: "httpConnections",
  start(main, { tls, ...options }) {
    const take = (socket: Socket) => {
      const endpoint = main.link.endpoint<SocketEvents, SocketCommands>();
      main.send("connected", endpoint.opposite, socket.remoteAddress ?? "", standingOf(socket));
      new SocketRelay(endpoint, socket);
    };
    const door = tls === undefined ? null : new Door({ tls, take, ...options });
    main.listen({
      accept: (socket) => (door === null ? take(socket) : door.admit(socket)),
      close() {
        door?.close();
        main.close();
      },
    });
  },
};
