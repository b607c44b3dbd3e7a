/**
 * The load that a worker puts on one under store: how many requests may run, and how long one
 * normally takes. Pure. The limit is halved by throttling, and grows by one with each round of
 * successes (AIMD).
 * @module
 */
import { UserLoads } from "./user_loads.ts";

const MiB = 1024 * 1024;
/** A range that takes this many times the average is hedged. */
const SLOW_FACTOR = 4;
/** Pauses of a busy host are shorter than this. */
const HEDGE_MIN_MS = 1000;
/** Hedges add at most this share of bytes, so that they do not slow down a busy store further. */
const HEDGE_SHARE = 0.03;
const HEDGE_BURST_BYTES = 8 * MiB;
const AVERAGE_WEIGHT = 0.1;

/** The first byte takes about as long as one MiB. */
const costOf = (lengthBytes: number) => 1 + lengthBytes / MiB;

export class StoreLoad {
  readonly users = new UserLoads();
  runningCount = 0;
  runningBytes = 0;
  readonly #limitMax: number;
  #limit: number;
  #loweredAtMs = -Infinity;
  #msPerCost = 250;
  #hedgeCreditBytes = HEDGE_BURST_BYTES;

  constructor(limitMax: number) {
    this.#limitMax = limitMax;
    this.#limit = limitMax;
  }

  get limit(): number {
    return Math.floor(this.#limit);
  }

  expectedMs(lengthBytes: number): number {
    return this.#msPerCost * costOf(lengthBytes);
  }

  hedgeAfterMs(lengthBytes: number): number {
    return Math.max(HEDGE_MIN_MS, SLOW_FACTOR * this.expectedMs(lengthBytes));
  }

  /** Pays for a hedge. A long one leaves a debt. False when there have been too many. */
  takeHedge(lengthBytes: number): boolean {
    if (Math.min(lengthBytes, HEDGE_BURST_BYTES) > this.#hedgeCreditBytes) return false;
    this.#hedgeCreditBytes -= lengthBytes;
    return true;
  }

  noteSuccess(lengthBytes: number, tookMs: number): void {
    const creditBytes = this.#hedgeCreditBytes + HEDGE_SHARE * lengthBytes;
    this.#hedgeCreditBytes = Math.min(HEDGE_BURST_BYTES, creditBytes);
    this.#limit = Math.min(this.#limitMax, this.#limit + 1 / this.#limit);
    this.#msPerCost += AVERAGE_WEIGHT * (tookMs / costOf(lengthBytes) - this.#msPerCost);
  }

  /** Requests that began before the last decrease say nothing about the present limit. */
  noteThrottled(begunMs: number, nowMs: number): void {
    if (begunMs <= this.#loweredAtMs) return;
    this.#loweredAtMs = nowMs;
    this.#limit = Math.max(Math.min(2, this.#limitMax), this.#limit / 2);
  }
}
