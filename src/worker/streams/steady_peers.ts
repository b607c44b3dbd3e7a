/**
 * Tells whether a stream that has just arrived can be taken for new. A stalled connection delivers
 * streams together and after a silence, when their client has gone on with another worker.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import { TRUSTED_MS } from "../../common/limits.ts";

const PEERS_MAX = 10_000;
/** Streams that come after a shorter stall are caught by a round trip to their client. */
const SILENCE_MS = 5000;

export class SteadyPeers {
  readonly #peers = new BoundedMap<string, { sinceMs: number; lastMs: number }>(PEERS_MAX);

  /**
   * Notes a stream.
   * @returns whether its connection has begun streams for `TRUSTED_MS`, without a silence
   */
  note(peer: string, nowMs: number): boolean {
    const known = this.#peers.get(peer);
    const sinceMs =
      known === undefined || nowMs - known.lastMs > SILENCE_MS ? nowMs : known.sinceMs;
    this.#peers.set(peer, { sinceMs, lastMs: nowMs });
    return nowMs - sinceMs > TRUSTED_MS;
  }
}
