/**
 * A client's HTTP/2 connection, on this thread or on a data thread.
 * @module
 */

import { codeOf, messageOf } from "../../base/common/errors.ts";
import { withBackoff } from "../../base/world/dialer.ts";
import type { DataThread } from "../../data_plane/data_thread.ts";
import type { Endpoint } from "../../data_plane/link.ts";
import type { ThreadSlot } from "../../data_plane/thread_pool.ts";
import type { Service } from "../../data_plane/thread_protocol.ts";
import type { ClientOptions } from "../h2/client.ts";
import { connectHttp2, type Http2Client } from "../h2/client.ts";
import { ErrorCode } from "../h2/frame.ts";
import type { CallHandler, CallStream, StreamLimits } from "./grpc_stream.ts";
import { GrpcStream } from "./grpc_stream.ts";
import type { StreamCommands, StreamEvents } from "./thread_stream.ts";
import { relayStream, ThreadStream } from "./thread_stream.ts";

export interface ClientConnection {
  readonly mayOpen: boolean;
  open(handler: CallHandler, limits: StreamLimits): CallStream;
  /** Resolves with the answer to a PING, or with the end of the connection. */
  roundTrip(): Promise<void>;
  /** Closes the connection when its last stream has ended. */
  drain(): void;
  destroy(): void;
}

type Commands = Pick<ClientConnection, "drain" | "destroy"> & {
  open(stream: Endpoint<StreamEvents, StreamCommands>, limits: StreamLimits): void;
  ping(): void;
  /** No further command follows. */
  forget(): void;
};
type Events = {
  connected(streamsMax: number): void;
  failed(error: { message: string; code: string }): void;
  leaving(): void;
  pong(): void;
};

/** Resolves when the server has sent its settings. @throws as `connectHttp2` */
export async function openConnection(
  options: ClientOptions,
  slot: ThreadSlot | null,
): Promise<ClientConnection> {
  if (slot !== null) {
    const thread = await slot.thread;
    return new Promise((...settle) => connectOn(thread, options, ...settle));
  }
  const client = await connectHttp2(options);
  return {
    get mayOpen() {
      return client.connection.mayOpen;
    },
    open: (handler, limits) => new GrpcStream(client.connection, handler, limits),
    roundTrip: () => client.roundTrip(),
    drain: () => client.drain(),
    destroy: () => client.destroy(),
  };
}

function connectOn(
  thread: DataThread,
  { onLeaving, ...options }: ClientOptions,
  resolve: (connection: ClientConnection) => void,
  reject: (error: Error) => void,
): void {
  const remote = thread.open(CLIENT_CONNECTION, withBackoff(options));
  const pings: (() => void)[] = [];
  /** Streams that may still be opened. */
  let spareCount = 0;
  let isLeaving = false;
  const close = (how: "drain" | "destroy") => {
    spareCount = -Infinity;
    remote.send(how);
  };
  const connection: ClientConnection = {
    get mayOpen() {
      return spareCount > 0;
    },
    open(handler, limits) {
      const stream = remote.link.endpoint<StreamCommands, StreamEvents>();
      spareCount--;
      remote.send("open", stream.opposite, limits);
      return new ThreadStream(stream, handler, () => spareCount++);
    },
    async roundTrip() {
      if (isLeaving) return;
      remote.send("ping");
      await new Promise<void>((answered) => pings.push(answered));
    },
    drain: () => close("drain"),
    destroy: () => close("destroy"),
  };
  remote.listen({
    connected(streamsMax) {
      spareCount = streamsMax;
      resolve(connection);
    },
    failed({ message, code }) {
      remote.close();
      reject(Object.assign(new Error(message), { code }));
    },
    leaving() {
      [isLeaving, spareCount] = [true, -Infinity];
      remote.send("forget");
      remote.close();
      onLeaving();
      for (const answered of pings.splice(0)) answered();
    },
    pong: () => pings.shift()?.(),
  });
}

export const CLIENT_CONNECTION: Service<Omit<ClientOptions, "onLeaving">, Commands, Events> = {
  name: "clientConnection",
  start(main, options) {
    connectHttp2({ ...options, onLeaving: () => main.send("leaving") }).then(
      (client) => serveConnection(main, client),
      (error) => main.send("failed", { message: messageOf(error), code: codeOf(error) }),
    );
  },
};

function serveConnection(main: Endpoint<Events, Commands>, client: Http2Client): void {
  const { connection } = client;
  main.listen({
    open(stream, limits) {
      if (connection.mayOpen) relayStream(stream, connection, limits);
      else stream.send("cut", ErrorCode.refusedStream, connection.isFailed);
    },
    ping: () => void client.roundTrip().then(() => main.send("pong")),
    drain: () => client.drain(),
    destroy: () => client.destroy(),
    forget: () => main.close(),
  });
  main.send("connected", connection.streamsMax);
}
