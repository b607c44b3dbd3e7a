/**
 * Deals the connections of a gRPC server to the data threads, which do TLS, HTTP/2 and the
 * verification of chunks. The calls themselves stay on the main thread.
 * @module
 */

import type { Socket } from "node:net";
import { RoundTrips } from "../../base/common/round_trips.ts";
import type { ChunkTag } from "../../base/kernels/block_kernel.ts";
import type { Endpoint } from "../../data_plane/link.ts";
import { ThreadAcceptors } from "../../data_plane/thread_acceptors.ts";
import type { ThreadPool } from "../../data_plane/thread_pool.ts";
import type { Acceptor, Service } from "../../data_plane/thread_protocol.ts";
import { fieldOf } from "../h2/fields.ts";
import type { ConnectionEventHandlers, ListenerOptions } from "../h2/listener.ts";
import { Http2Listener } from "../h2/listener.ts";
import type { Origin, Remote } from "../h2/socket.ts";
import type { Field } from "../h2/static_table.ts";
import type { CallHandler, CallStream } from "./grpc_stream.ts";
import { isGrpc, plainAnswer } from "./plain_answer.ts";
import type { StreamCommands, StreamEvents } from "./thread_stream.ts";
import { relayStream, ThreadStream } from "./thread_stream.ts";

type Options = Pick<ListenerOptions, "connection" | "timeouts" | "watchMs" | "tls"> & {
  readonly messageBytesMax: number;
  /** By path, for the methods whose requests are chunks. */
  readonly chunkTags: ReadonlyMap<string, ChunkTag>;
};
type Commands = Acceptor & { drain(): void; destroy(): void };
type Events = {
  connected(connection: Endpoint<ConnectionCommands, ConnectionEvents>, remote: Remote): void;
  drained(): void;
};
type ConnectionCommands = { keep(): void; ping(): void; pong(): void };
type ConnectionEvents = {
  request(stream: Endpoint<StreamCommands, StreamEvents>, fields: readonly Field[]): void;
  ping(): void;
  pong(): void;
  closed(): void;
};

/** @param open makes the stream for the handler of its call */
export type OnCall = (
  open: (handler: CallHandler) => CallStream,
  fields: readonly Field[],
  origin: Origin,
) => void;

export class ServerThreads {
  readonly #acceptors: ThreadAcceptors<Commands, Events>;
  readonly #drained: Promise<void>[] = [];

  constructor(pool: ThreadPool, options: Options, onCall: OnCall) {
    const connected: Events["connected"] = (...made) => followConnection(...made, onCall);
    this.#acceptors = new ThreadAcceptors(pool, (thread) => {
      const service = thread.host(SERVER_CONNECTIONS, options);
      this.#drained.push(new Promise((drained) => service.listen({ connected, drained })));
      return service;
    });
  }

  take(accepted: Socket): void {
    void this.#acceptors.take(accepted);
  }

  /** See `Http2Listener.drain`. */
  async drain(): Promise<void> {
    for (const service of this.#acceptors.close()) service.send("drain");
    await Promise.all(this.#drained);
  }

  destroy(): void {
    for (const service of this.#acceptors.close()) service.send("destroy");
  }
}

function followConnection(
  connection: Endpoint<ConnectionCommands, ConnectionEvents>,
  remote: Remote,
  onCall: OnCall,
): void {
  const presence: { leftMs: number | null } = { leftMs: null };
  let onPong = () => {};
  const roundTrips = new RoundTrips(async () => {
    if (presence.leftMs !== null) return;
    connection.send("ping");
    await new Promise<void>((resolve) => {
      onPong = resolve;
    });
  });
  const keep = () => {
    connection.send("keep");
    return presence;
  };
  const origin: Origin = { ...remote, roundTrips, presence: keep };
  connection.listen({
    request: (stream, fields) =>
      onCall((handler) => new ThreadStream(stream, handler), fields, origin),
    ping: () => connection.send("pong"),
    pong: () => onPong(),
    closed() {
      presence.leftMs = performance.now();
      connection.close();
      onPong();
    },
  });
}

export const SERVER_CONNECTIONS: Service<Options, Commands, Events> = {
  name: "serverConnections",
  start(main, { messageBytesMax, chunkTags, ...options }) {
    const listener = new Http2Listener({
      ...options,
      onConnection: (remote) => relayConnection(main, remote, { messageBytesMax, chunkTags }),
    });
    main.listen({
      accept: (socket) => listener.admit(socket),
      drain: () => void listener.drain().then(() => main.send("drained")),
      destroy() {
        listener.destroy();
        main.close();
      },
    });
  },
};

function relayConnection(
  server: Endpoint<Events, Commands>,
  remote: Remote,
  { messageBytesMax, chunkTags }: Pick<Options, "messageBytesMax" | "chunkTags">,
): ConnectionEventHandlers {
  const main = server.link.endpoint<ConnectionEvents, ConnectionCommands>();
  const pings: (() => void)[] = [];
  /** Known from the first request on, before which the main thread asks for nothing. */
  let origin: Origin | null = null;
  main.listen({
    keep: () => origin?.presence(),
    ping: () => void origin?.roundTrips.make().then(() => main.send("pong")),
    pong: () => pings.shift()?.(),
  });
  server.send("connected", main.opposite, remote);
  return {
    // A process whose main thread hangs must not look alive.
    beforePong() {
      main.send("ping");
      return new Promise((resolve) => pings.push(resolve));
    },
    onRequest(stream, fields, from) {
      if (!isGrpc(fields)) return plainAnswer(stream, fields);
      origin = from;
      const call = main.link.endpoint<StreamEvents, StreamCommands>();
      main.send("request", call.opposite, fields);
      const chunkTag = chunkTags.get(fieldOf(fields, ":path") ?? "");
      return relayStream(call, stream, { messageBytesMax, chunkTag });
    },
    onClose() {
      main.send("closed");
      main.close();
    },
  };
}
