/**
 * Estimates how long the last bytes of a read take to reach its client.
 *
 * A small read fits into the socket's buffers, so its handler ends at once on the slowest link. A
 * PING that follows its bytes is answered when they have arrived. Each connection has a few reads
 * a second measured so, and the others count as much as the latest of these.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { CallContext } from "../../network/rpc/service.ts";

const SAMPLE_EVERY_MS = 200;
const CONNECTIONS_MAX = 4096;

type Sample = { tookMs: number; dueMs: number };

export class DeliveryTimes {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #byPeer = new BoundedMap<string, Sample>(CONNECTIONS_MAX);

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** To be called after a call's last message. @param book gets the time, now or later */
  estimate(call: Pick<CallContext, "peer" | "delivered">, book: (ms: number) => void): void {
    const begunMs = this.#clock.monotonicMs();
    const sample = this.#byPeer.get(call.peer) ?? { tookMs: 0, dueMs: begunMs };
    if (begunMs < sample.dueMs) {
      book(sample.tookMs);
      return;
    }
    sample.dueMs = Infinity;
    this.#byPeer.set(call.peer, sample);
    void call.delivered?.().then(() => {
      sample.tookMs = this.#clock.monotonicMs() - begunMs;
      sample.dueMs = begunMs + SAMPLE_EVERY_MS;
      book(sample.tookMs);
    });
  }
}
