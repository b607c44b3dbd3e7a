/**
 * Splits the time of a node's requests by the calls that run for that node meanwhile.
 *
 * Calls belong to the node and not to the request that began them, since requests share them: reads
 * a stream, and lookups a listing.
 * @module
 */
import type { CallTracer } from "../../../network/rpc/call_trace.ts";
import type { Waits } from "./records.ts";

type Running = Waits & {
  /** Store waits of parallel calls overlap. Time before this is not booked again. */
  storeUntilMs: number;
};

export class NodeTrace implements CallTracer {
  readonly #nowMs: () => number;
  readonly #spanCounts = { call: 0, leader: 0 };
  readonly #requests = new Set<Running>();
  #bookedMs = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** @returns a function that ends the request */
  beginRequest(): () => Waits & { readonly tookMs: number } {
    const begunMs = this.#book();
    const request = { leaderMs: 0, workersMs: 0, storeMs: 0, storeUntilMs: begunMs };
    this.#requests.add(request);
    return () => {
      const tookMs = this.#book() - begunMs;
      this.#requests.delete(request);
      const { leaderMs, workersMs, storeMs } = request;
      return { tookMs, leaderMs, workersMs, storeMs };
    };
  }

  begin(span: "call" | "leader"): () => void {
    this.#book();
    this.#spanCounts[span]++;
    return () => {
      this.#book();
      this.#spanCounts[span]--;
    };
  }

  noteStoreWait(ms: number): void {
    const nowMs = this.#book();
    const wait = this.#currentWait();
    if (wait === null) return;
    for (const request of this.#requests) {
      const movedMs = Math.min(ms, nowMs - request.storeUntilMs, request[wait]);
      request[wait] -= movedMs;
      request.storeMs += movedMs;
      request.storeUntilMs = nowMs;
    }
  }

  #currentWait(): "leaderMs" | "workersMs" | null {
    const { call, leader } = this.#spanCounts;
    return leader > 0 ? "leaderMs" : call > 0 ? "workersMs" : null;
  }

  /** Books the time since the last event. @returns the current time */
  #book(): number {
    const nowMs = this.#nowMs();
    const wait = this.#currentWait();
    if (wait !== null)
      for (const request of this.#requests) request[wait] += nowMs - this.#bookedMs;
    this.#bookedMs = nowMs;
    return nowMs;
  }
}
