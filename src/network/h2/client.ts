/**
 * Connects to a server that speaks HTTP/2 with prior knowledge, or over TLS.
 * @module
 */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { Dial } from "../../base/world/dialer.ts";
import { probeNode } from "../../base/world/node_probes.ts";
import { type Encryption, openSocket } from "../tls/dial.ts";
import type { Http2Connection } from "./connection.ts";
import { LONG_FRAME_BYTES } from "./output.ts";
import { WINDOW_BYTES_DEFAULT } from "./settings.ts";
import { Http2Socket, SocketBuffers } from "./socket.ts";

export type ClientOptions = {
  readonly host: string;
  readonly port: number;
  readonly tls?: Encryption;
  /** Time limit until the server has sent its settings. */
  readonly timeoutMs: number;
  /** See `DialTarget`. */
  readonly backoffFactor?: number | undefined;
  /** Window for the data of one stream. */
  readonly windowBytes?: number | undefined;
  /** Silence before a PING is sent, and then until the server counts as gone. */
  readonly keepalive?: { readonly timeMs: number; readonly timeoutMs: number } | undefined;
  /** The server takes no new streams on this connection. Called once, also when it is lost. */
  readonly onLeaving: () => void;
};

const ALPN = ["h2"];
const WATCH_MS = 1000;
const FIELDS_BYTES_MAX = 64 * 1024;
const CONNECTION_WINDOW_BYTES_MIN = 1024 * 1024;
const CONNECTION_WINDOW_BYTES_MAX = 32 * 1024 * 1024;
/** For limits that only servers need. */
const NEVER_MS = Number.POSITIVE_INFINITY;

/** Memory that all connections of this process to servers share. */
let buffers: SocketBuffers | null = null;

export class Http2Client {
  readonly #socket: Http2Socket;
  readonly #watch: NodeJS.Timeout;

  constructor(
    dialled: Socket,
    options: Pick<ClientOptions, "windowBytes" | "keepalive" | "onLeaving">,
    onEstablished = () => {},
  ) {
    const { keepalive = null } = options;
    const windowBytes = Math.max(options.windowBytes ?? 0, WINDOW_BYTES_DEFAULT);
    buffers ??= new SocketBuffers();
    const everyMs = Math.min(WATCH_MS, (keepalive?.timeMs ?? WATCH_MS) / 2);
    let isLeaving = false;
    const leaving = () => {
      if (isLeaving) return;
      isLeaving = true;
      options.onLeaving();
    };
    this.#socket = new Http2Socket(
      dialled,
      {
        connection: {
          role: "client",
          connectionWindowBytes: Math.min(
            Math.max(8 * windowBytes, CONNECTION_WINDOW_BYTES_MIN),
            CONNECTION_WINDOW_BYTES_MAX,
          ),
          maxConcurrentStreams: 0,
          initialWindowSize: windowBytes,
          maxFrameSize: LONG_FRAME_BYTES,
          maxHeaderListSize: FIELDS_BYTES_MAX,
        },
        timeouts: { helloMs: NEVER_MS, frameMs: NEVER_MS, keepalive, idleMs: NEVER_MS },
        buffers,
        onRequest: () => null,
        onEstablished,
        onLeaving: leaving,
        onClose: () => {
          clearInterval(this.#watch);
          leaving();
        },
      },
      performance.now(),
    );
    let tickedMs = performance.now();
    this.#watch = setInterval(() => {
      const nowMs = performance.now();
      if (nowMs - tickedMs >= WATCH_MS) {
        tickedMs = nowMs;
        this.connection.tick();
      }
      this.#socket.watch(nowMs);
    }, everyMs);
    this.#watch.unref();
    this.#socket.outputReady();
  }

  get connection(): Http2Connection {
    return this.#socket.connection;
  }

  /** Resolves with the answer to a PING, or with the end of the connection. */
  roundTrip(): Promise<void> {
    return this.#socket.roundTrips.make();
  }

  /** Closes the connection when its last stream has ended. */
  drain(): void {
    this.#socket.drain();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/**
 * Resolves when the server has sent its settings.
 * @throws DialTimeout, or the system's error
 */
export async function connectHttp2(options: ClientOptions): Promise<Http2Client> {
  // Daemons have probed at their start. Other programs spend that time only to move blocks.
  if (options.windowBytes !== undefined)
    await probeNode(
      options.tls === undefined ? ["adoptSockets", "sharedReads"] : ["decryptInPlace"],
    );
  const { host, port, tls, timeoutMs, backoffFactor } = options;
  return new Promise((resolve, reject) => {
    const dial = new Dial({ host, port, timeoutMs, backoffFactor }, (error) => fail(error));
    const socket = openSocket({ ...dial.options, noDelay: true }, tls, ALPN);
    let client: Http2Client | null = null;
    let isDone = false;
    const fail = (error: Error) => {
      if (isDone) return;
      isDone = true;
      dial.fail(error);
      reject(error);
      if (client === null) socket.destroy();
      else client.destroy();
    };
    const succeed = () => {
      if (isDone || client === null) return;
      isDone = true;
      dial.succeed();
      resolve(client);
    };
    socket.on("error", fail);
    socket.on("close", () => {
      // The socket's handle has moved to `client`.
      if (client === null) fail(new Error("the connection was closed"));
    });
    socket.once(tls === undefined ? "connect" : "secureConnect", () => {
      if (isDone) return;
      const onLeaving = () => {
        if (isDone) options.onLeaving();
        else fail(new Error("the connection was closed"));
      };
      client = new Http2Client(socket, { ...options, onLeaving }, succeed);
      if (client.connection.isEstablished) succeed();
    });
  });
}
