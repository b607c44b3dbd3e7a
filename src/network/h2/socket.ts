/**
 * Connects an HTTP/2 connection to its socket. All sockets of a listener read into one shared
 * buffer, and write from a pool of buffers.
 *
 * One read buffer is enough, because Node passes on each read before it begins the next; code that
 * keeps bytes must copy them. Only the rest of a long DATA frame is read where its stream wants it.
 * Requests that were read together are answered in one write. The next
 * buffer is filled only when the system has taken the last one, so that urgent frames can still
 * overtake waiting data.
 * @module
 */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { TLSSocket } from "node:tls";
import { RoundTrips } from "../../base/common/round_trips.ts";
import { nodeCan, readSocket } from "../../base/world/node_internals.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";
import { type Trust, trustOf } from "../tls/acceptor.ts";
import { type ConnectionHandler, type ConnectionOptions, Http2Connection } from "./connection.ts";
import { CHUNK_FRAME_BYTES, LONG_FRAME_BYTES, Output } from "./output.ts";
import type { Field } from "./static_table.ts";
import type { Http2Stream, StreamHandler } from "./stream.ts";

/**
 * On a loopback the system mostly gives up to 64 KiB per read, and more when much data is waiting.
 */
const READ_BYTES = 256 * 1024;
const WRITE_BYTES = 256 * 1024;
const FREE_BUFFERS_MAX = 16;
/** A shorter rest of a frame is not worth a read of its own. */
const IN_PLACE_BYTES_MIN = 32 * 1024;
/** After a read in place, the next frame is probably long, too, and this takes its head. */
const HEAD_BYTES = 1024;
/** Long frames delay other streams. So after a write that took this long, frames are short. */
const SLOW_WRITE_MS = 50;
const SHORT_FRAMES_MS = 1000;
/** Time for the peer to read a GOAWAY and close the connection. */
const GOODBYE_MS = 1000;

/** An output takes one chunk. A stream of short ones never queues more than three. */
function outputBytesFor(queuedBytes: number): number {
  if (queuedBytes <= WRITE_BYTES) return WRITE_BYTES;
  return queuedBytes <= 3 * CHUNK_FRAME_BYTES ? CHUNK_FRAME_BYTES : LONG_FRAME_BYTES;
}

/** Memory that the sockets of a listener share. */
export class SocketBuffers {
  readonly incoming = Buffer.allocUnsafeSlow(READ_BYTES);
  readonly head = this.incoming.subarray(0, HEAD_BYTES);
  /** By their length. */
  readonly #free = new Map<number, Buffer[]>();

  /** @param dataBytes that the next stream has queued */
  take(dataBytes: number): Buffer {
    const length = outputBytesFor(dataBytes);
    return this.#free.get(length)?.pop() ?? Buffer.allocUnsafeSlow(length);
  }

  give(buffer: Buffer): void {
    const free = this.#free.get(buffer.length) ?? [];
    if (free.length < FREE_BUFFERS_MAX) free.push(buffer);
    this.#free.set(buffer.length, free);
  }
}

/** How long a peer may be silent, or make no progress. */
export type Timeouts = {
  /** From connecting to the first SETTINGS. */
  readonly helloMs: number;
  /** Without progress in a frame or header block that has begun. */
  readonly frameMs: number;
  /** Silence before a PING is sent, and then until the peer counts as gone. */
  readonly keepalive: { readonly timeMs: number; readonly timeoutMs: number } | null;
  /** Without an open stream; the connection is drained then, unless it has a `presence`. */
  readonly idleMs: number;
};

/** The connection of a request, as its handler knows it. */
export type Origin = Pick<Http2Socket, "peer" | "local" | "trust" | "roundTrips" | "presence">;

/** The other end of a connection. */
export type Remote = Pick<Http2Socket, "peer" | "local" | "trust">;

const endpoint = (address = "", port = 0) =>
  `${address.includes(":") ? `[${address}]` : address}:${port}`;

export function remoteOf(socket: Socket): Remote {
  return {
    peer: endpoint(socket.remoteAddress, socket.remotePort),
    local: endpoint(socket.localAddress, socket.localPort),
    trust: trustOf(socket),
  };
}

export type SocketOptions = {
  /** A PING is answered only after this has resolved. */
  readonly beforePong?: (() => Promise<void>) | undefined;
  readonly connection: ConnectionOptions;
  readonly timeouts: Timeouts;
  readonly buffers: SocketBuffers;
  readonly onRequest: (
    stream: Http2Stream,
    fields: readonly Field[],
    origin: Origin,
  ) => StreamHandler | null;
  readonly onClose: () => void;
  /** The peer's first SETTINGS have come. */
  readonly onEstablished?: () => void;
  /** The peer takes no new streams. */
  readonly onLeaving?: () => void;
};

export class Http2Socket implements ConnectionHandler {
  readonly connection: Http2Connection;
  /** The peer's address, as "host:port". */
  readonly peer: string;
  /** The address at which it has reached this process. */
  readonly local: string;
  readonly trust: Trust;
  readonly roundTrips = new RoundTrips(() => this.#ping());
  readonly #options: SocketOptions;
  readonly #socket: Socket;
  /** While bytes are being written, or the socket is being read, further output waits. */
  #writing: Output | null = null;
  #isReading = false;
  #isFlushDue = false;
  #isEnding = false;
  #openedMs: number;
  #heardMs: number;
  #hasHeard = false;
  #isPinged = false;
  #onPingAnswer: (() => void) | null = null;
  #busyMs: number;
  #progress = -1;
  #progressMs: number;
  readonly #presence: { leftMs: number | null } = { leftMs: null };
  #isKept = false;
  /** The memory of the next read in place, which must stay although its stream may end. */
  #target: Payload | null = null;
  #shortFramesUntilMs = 0;

  constructor(accepted: Socket, options: SocketOptions, nowMs: number) {
    this.#options = options;
    const { peer, local, trust } = remoteOf(accepted);
    this.peer = peer;
    this.local = local;
    this.trust = trust;
    this.#openedMs = nowMs;
    this.#heardMs = nowMs;
    this.#busyMs = nowMs;
    this.#progressMs = nowMs;
    this.connection = new Http2Connection(options.connection, this);
    const { incoming } = options.buffers;
    // Bytes that were read to find out whether the connection is encrypted.
    const early = accepted.readableLength > 0 ? (accepted.read() as Buffer) : null;
    this.#socket = readSocket(accepted, {
      buffer: incoming,
      next: () => this.#nextTarget(),
      onRead: (bytes) => this.#read(bytes),
    });
    this.#socket.on("error", () => {}); // "close" follows, and is handled
    this.#socket.on("end", () => {
      this.#isEnding = true; // Node also closes our side.
      this.connection.close();
    });
    this.#socket.on("close", () => {
      this.#isEnding = true;
      this.#presence.leftMs = performance.now();
      this.connection.close();
      this.#written();
      this.#dropTarget();
      this.pingAnswered();
      options.onClose();
    });
    this.#socket.resume();
    if (early !== null) this.#read(early);
  }

  request(stream: Http2Stream, fields: readonly Field[]): StreamHandler | null {
    return this.#options.onRequest(stream, fields, this);
  }

  /** Tells when the connection has ended, which from now on it does not for being idle. */
  presence(): { readonly leftMs: number | null } {
    this.#isKept = true;
    return this.#presence;
  }

  goingAway(): void {
    this.#options.onLeaving?.();
  }

  #ping(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isEnding) return resolve();
      this.#onPingAnswer = resolve;
      this.connection.ping();
    });
  }

  pinged(answer: () => void): void {
    const { beforePong } = this.#options;
    if (beforePong === undefined) answer();
    else void beforePong().then(answer);
  }

  pingAnswered(): void {
    this.#onPingAnswer?.();
  }

  outputReady(): void {
    if (this.#isFlushDue || this.#isReading || this.#writing !== null) return;
    this.#isFlushDue = true;
    // Later in this turn of the event loop, so that all its answers are sent together.
    process.nextTick(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #nextTarget(): Buffer {
    const { incoming, head } = this.#options.buffers;
    const wasInPlace = this.#dropTarget();
    const target = this.#isEnding || !nodeCan("sharedReads") ? null : this.connection.target;
    if (target === null || target.length < IN_PLACE_BYTES_MIN)
      return wasInPlace && target === null ? head : incoming;
    this.#target = dataPlane().pool.share(target);
    return target;
  }

  #dropTarget(): boolean {
    using target = this.#target;
    this.#target = null;
    return target !== null;
  }

  #read(bytes: Buffer): void {
    this.#hasHeard = true;
    this.#isReading = true;
    const { isEstablished } = this.connection;
    this.connection.receive(bytes);
    this.#isReading = false;
    if (!isEstablished && this.connection.isEstablished) this.#options.onEstablished?.();
    // Handlers that await only a promise or two still answer before this output is sent.
    const { hasOutput, isFailed, isDraining } = this.connection;
    if (hasOutput || isFailed || isDraining) this.outputReady();
  }

  #flush(): void {
    const { buffers } = this.#options;
    while (this.#writing === null && !this.#isEnding && this.connection.hasOutput) {
      const isEncrypted = this.#socket instanceof TLSSocket;
      const beganMs = performance.now();
      const mayBeLong = !isEncrypted && beganMs >= this.#shortFramesUntilMs;
      const output = new Output(
        buffers.take(mayBeLong ? this.connection.nextDataBytes : 0),
        isEncrypted,
      );
      const lengthBytes = this.connection.fill(output);
      if (lengthBytes === 0) {
        buffers.give(output.buffer);
        break;
      }
      this.#writing = output;
      this.#write(output.pieces(lengthBytes), () => {
        if (this.#writing !== output) return;
        const nowMs = performance.now();
        if (nowMs - beganMs > SLOW_WRITE_MS) this.#shortFramesUntilMs = nowMs + SHORT_FRAMES_MS;
        this.#written();
        this.#flush();
      });
      // Mostly the system takes all bytes at once. The callback comes later, when the next write
      // may already run.
      if (this.#socket.writableLength > 0) return;
      this.#written();
    }
    this.#endWhenDone();
  }

  #write(pieces: readonly Uint8Array[], callback: () => void): void {
    const socket = this.#socket;
    const last = pieces.length - 1;
    if (last > 0) socket.cork(); // so that all are written by one call of the system
    for (const [at, piece] of pieces.entries()) {
      if (at < last) socket.write(piece);
      else socket.write(piece, callback);
    }
    if (last > 0) socket.uncork();
  }

  /** The system has taken the output that is being written, or never will. */
  #written(): void {
    const output = this.#writing;
    this.#writing = null;
    if (output === null) return;
    this.#options.buffers.give(output.buffer);
    output.written();
  }

  #endWhenDone(): void {
    const { connection } = this;
    const isDrained = connection.isDraining && connection.streamCount === 0;
    if (this.#isEnding || this.#writing !== null || !(connection.isFailed || isDrained)) return;
    this.#isEnding = true;
    this.#socket.end();
    setTimeout(() => this.#socket.destroy(), GOODBYE_MS).unref();
  }

  drain(): void {
    this.connection.drain();
    this.outputReady();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  /** To be called regularly. Closes the connection when the peer is silent or makes no progress. */
  watch(nowMs: number): void {
    const { connection } = this;
    const { helloMs, frameMs, keepalive, idleMs } = this.#options.timeouts;
    if (this.#hasHeard) {
      this.#hasHeard = false;
      this.#isPinged = false;
      this.#heardMs = nowMs;
    }
    if (connection.streamCount > 0 || this.#isKept) this.#busyMs = nowMs;
    if (!connection.isIncomplete || connection.progress !== this.#progress) {
      this.#progress = connection.progress;
      this.#progressMs = nowMs;
    }
    const isStuck = nowMs - this.#progressMs > frameMs;
    const isSilent = !connection.isEstablished && nowMs - this.#openedMs > helloMs;
    const silenceMs = nowMs - this.#heardMs;
    const isGone =
      this.#isPinged && keepalive !== null && silenceMs > keepalive.timeMs + keepalive.timeoutMs;
    if (isStuck || isSilent || isGone) this.destroy();
    else if (keepalive !== null && !this.#isPinged && silenceMs > keepalive.timeMs) {
      this.#isPinged = true;
      void this.roundTrips.make();
    } else if (nowMs - this.#busyMs > idleMs) this.drain();
  }
}
