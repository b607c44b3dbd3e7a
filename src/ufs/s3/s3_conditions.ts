/**
 * Finds out which conditions a bucket enforces. Many stores accept one and ignore it, so it
 * replaces the check before a change only once the store has rejected a request that violates it.
 *
 * Each kind is probed when it is first needed (s3_probe.ts). A check is always safe, so changes use
 * one instead of waiting for a throttled probe, or of repeating one that has just failed.
 * @module
 */
import { isFinal } from "../store_error.ts";
import type { ObjectBucket } from "./s3_client.ts";
import { S3Probe } from "./s3_probe.ts";
import type { BucketTraits, ConditionKind, Support } from "./s3_traits.ts";

/** The pause after a failed probe doubles between these. A refusal gets the longest at once. */
const PAUSE_MIN_MS = 5000;
const PAUSE_MAX_MS = 600_000;

export class S3Conditions {
  readonly #bucket: ObjectBucket;
  readonly #prefix: string | null;
  readonly #nowMs: () => number;
  /** For each running probe: resolves when it ends or is throttled. */
  readonly #waits = new Map<ConditionKind, Promise<void>>();
  #known: BucketTraits["conditions"];
  #pauseMs = PAUSE_MIN_MS;
  #retryAtMs = 0;

  /** @param prefix of the probes' keys; null: nothing is probed */
  constructor(bucket: ObjectBucket, prefix: string | null, nowMs = () => performance.now()) {
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#nowMs = nowMs;
    this.#known = bucket.traits.conditions;
  }

  async enforces(kind: ConditionKind): Promise<boolean> {
    return (await this.support(kind)) === "enforced";
  }

  async support(kind: ConditionKind): Promise<Support> {
    if (this.#known[kind] === undefined) {
      this.#startIfDue(kind);
      await this.#waits.get(kind);
    }
    return this.#known[kind] ?? "unreliable";
  }

  #startIfDue(kind: ConditionKind): void {
    const prefix = this.#prefix;
    if (prefix === null || this.#waits.has(kind) || this.#nowMs() < this.#retryAtMs) return;
    const wait = new Promise<void>((release) => {
      void this.#learn(kind, new S3Probe(this.#bucket, prefix, release)).then(release);
    });
    this.#waits.set(kind, wait);
  }

  /** Never rejects: the changes report what is wrong with the store. */
  async #learn(kind: ConditionKind, probe: S3Probe): Promise<void> {
    try {
      const found = await probe.run(kind);
      this.#known = { ...found, ...this.#known };
    } catch (error) {
      this.#retryAtMs = this.#nowMs() + (isFinal(error) ? PAUSE_MAX_MS : this.#pauseMs);
      this.#pauseMs = Math.min(PAUSE_MAX_MS, 2 * this.#pauseMs);
    } finally {
      this.#waits.delete(kind);
    }
  }
}
