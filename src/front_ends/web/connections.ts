/**
 * Limits the connections of a port. When there are too many, one of them is closed for the next
 * one.
 *
 * Connections without a request are closed first, the one that has been idle longest before the
 * others. Some places are reserved for new connections, so that many slow readers cannot block the
 * port. Among active connections, the one with the lowest transfer rate is closed.
 */
import type { Socket } from "node:net";

/** Connections reserved for clients that have not sent a request yet. */
const NEWCOMERS = 16;

type Connection = {
  /**
   * Requests in progress. There may be several, because clients may send requests without waiting
   * for answers.
   */
  requestCount: number;
  /** Time of its arrival, of its first request, or of the end of its last answer. */
  sinceMs: number;
  /** Bytes transferred until then. */
  sinceBytes: number;
};

/** Bytes transferred in both directions, without those that still wait to be read. */
const movedBytes = ({ bytesRead, bytesWritten, writableLength }: Socket) =>
  bytesRead + bytesWritten - writableLength;

type Entry = readonly [Socket, Connection];

export class Connections {
  readonly #max: number;
  readonly #nowMs: () => number;
  readonly #known = new Map<Socket, Connection>();

  /** @param max must be greater than NEWCOMERS */
  constructor(max: number, nowMs: () => number) {
    this.#max = max;
    this.#nowMs = nowMs;
  }

  get count(): number {
    return this.#known.size;
  }

  /** Adds a new connection, and closes another one if there are too many. */
  add(socket: Socket): void {
    this.include(socket);
    socket.once("close", () => this.forget(socket));
  }

  /** Counts a connection as idle, unless it is counted already, until `forget`. */
  include(socket: Socket): void {
    if (socket.destroyed || this.#known.has(socket)) return;
    if (this.#known.size >= this.#max) this.#giveWay();
    this.#known.set(socket, { requestCount: 0, sinceMs: this.#nowMs(), sinceBytes: 0 });
  }

  /** Stops counting a connection that is closed, or is counted elsewhere. */
  forget(socket: Socket): void {
    this.#known.delete(socket);
  }

  /** Stops counting a connection during an answer. @returns what counts it again, as idle */
  exempt(socket: Socket): () => void {
    this.forget(socket);
    return () => this.include(socket);
  }

  /** A request begins. */
  begin(socket: Socket): void {
    this.#change(socket, 1);
  }

  /** An answer has ended. */
  end(socket: Socket): void {
    this.#change(socket, -1);
  }

  #change(socket: Socket, by: number): void {
    const connection = this.#known.get(socket);
    if (connection === undefined) return;
    connection.requestCount = Math.max(0, connection.requestCount + by);
    if (connection.requestCount > (by > 0 ? 1 : 0)) return;
    connection.sinceMs = this.#nowMs();
    connection.sinceBytes = movedBytes(socket);
  }

  #giveWay(): void {
    const nowMs = this.#nowMs();
    const all = [...this.#known];
    const idle = all.filter(([, { requestCount }]) => requestCount === 0);
    const busy = all.filter(([, { requestCount }]) => requestCount > 0);
    const pace = ([socket, { sinceMs, sinceBytes }]: Entry) =>
      (movedBytes(socket) - sinceBytes) / Math.max(1, nowMs - sinceMs);
    const socket =
      idle.length >= NEWCOMERS ? lowest(idle, ([, { sinceMs }]) => sinceMs) : lowest(busy, pace);
    if (socket === null) return;
    this.#known.delete(socket);
    socket.destroy();
  }
}

function lowest(entries: readonly Entry[], rankOf: (entry: Entry) => number): Socket | null {
  let found: Socket | null = null;
  let foundRank = Number.POSITIVE_INFINITY;
  for (const entry of entries) {
    const rank = rankOf(entry);
    if (rank >= foundRank) continue;
    [found] = entry;
    foundRank = rank;
  }
  return found;
}
