/**
 * Reads a block's bytes with their stored checksums, over HTTP from the worker's web port.
 * @module
 */
import { messageOf, RockpoolError } from "../common/errors.ts";
import { formatHostPort, type HostPort } from "../conf/key_spec.ts";
import { BlockConnection } from "./block_connection.ts";
import type { EdgeChunk } from "./ports.ts";

/** Idle connections that are kept per worker. The worker closes them after a while. */
const FREE_MAX = 16;
/** A worker that was silent is not asked for this long, or each block would wait for it. */
const SHUNNED_MS = 30_000;

export type BlockPlace = HostPort & {
  /** Signed path, without `sums`. */
  readonly path: string;
};

export class BlockFetcher {
  readonly #free = new Map<string, Set<BlockConnection>>();
  /** The time until which a worker is not asked, by its address. */
  readonly #shunnedUntilMs = new Map<string, number>();
  readonly #tls: string | undefined;

  /** @param tls folder of the certificates; undefined: connections are not encrypted */
  constructor(tls?: string) {
    this.#tls = tls;
  }

  close(): void {
    for (const connection of [...this.#free.values()].flatMap((some) => [...some]))
      connection.close();
  }

  /**
   * Reads a range of a block, in chunks with their stored checksums.
   * @throws RockpoolError UNAVAILABLE when the worker does not send all of it; the chunks before
   * that are valid
   */
  async *read(
    place: BlockPlace,
    startBytes: number,
    lengthBytes: number,
    signal: AbortSignal,
  ): AsyncGenerator<EdgeChunk, void, undefined> {
    const path = `${place.path}&sums=1`;
    const name = formatHostPort(place);
    const failure = (why: string) =>
      new RockpoolError("UNAVAILABLE", `Reading from worker ${name}: ${why}`);
    if (performance.now() < (this.#shunnedUntilMs.get(name) ?? 0)) throw failure("it is silent");
    let connection = this.#take(place);
    const abort = () => connection?.close();
    signal.addEventListener("abort", abort);
    let received = 0;
    try {
      // The worker may have closed the idle connection just now. Then a new one is opened.
      let status = await connection?.ask(path, startBytes, lengthBytes).catch((error: unknown) => {
        if (connection?.isSilent) throw error;
        return undefined;
      });
      signal.throwIfAborted();
      if (connection === undefined || status === undefined) {
        connection = this.#connect(place);
        status = await connection.ask(path, startBytes, lengthBytes);
      }
      if (status !== 206) throw new Error(`it answers ${status}`);
      const from = connection;
      for (let stretch = await from.next(); stretch !== null; stretch = await from.next()) {
        const { bytes, crc } = stretch;
        received += bytes.length;
        if (received > lengthBytes) throw new Error("it sent too much");
        yield { bytes, sums: [{ lengthBytes: bytes.length, crc }] };
      }
      if (received < lengthBytes) throw new Error(`it ends after ${received} bytes`);
    } catch (error) {
      if (connection?.isSilent) this.#shunnedUntilMs.set(name, performance.now() + SHUNNED_MS);
      throw failure(messageOf(error));
    } finally {
      signal.removeEventListener("abort", abort);
      if (connection !== undefined) this.#give(place, connection);
    }
  }

  #freeOf(place: HostPort): Set<BlockConnection> {
    const name = formatHostPort(place);
    const free = this.#free.get(name) ?? new Set();
    this.#free.set(name, free);
    return free;
  }

  #take(place: HostPort): BlockConnection | undefined {
    const free = this.#freeOf(place);
    const [connection] = free;
    if (connection !== undefined) free.delete(connection);
    return connection;
  }

  #connect(place: HostPort): BlockConnection {
    const ended = () => this.#freeOf(place).delete(connection);
    const connection: BlockConnection = new BlockConnection(place, ended, this.#tls);
    return connection;
  }

  /** Keeps the connection for the next read, unless part of this answer is still to come. */
  #give(place: HostPort, connection: BlockConnection): void {
    const free = this.#freeOf(place);
    if (connection.isFree && free.size < FREE_MAX) free.add(connection);
    else connection.close();
  }
}
