/**
 * The leader's circuit breaker for each under store, which limits how long calls wait for it.
 *
 * A working store may be slow, as for a long listing. So the store is judged by one probe of its
 * root, which all waiting calls share. An outage has three stages:
 *
 * | stage | from | effect |
 * |---|---|---|
 * | failing | a failed call | calls fail with UNAVAILABLE, and clients retry |
 * | open | a call that has waited in vain | calls that have cached metadata skip the store |
 * | down | 15 s of failures | reads fail with DEADLINE_EXCEEDED, or use a backup's metadata |
 *
 * A refusal is an answer: a store that accepts no credentials has no outage.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout, sleep } from "../../base/world/waiting.ts";
import { pathWithinStore, type UfsRegistry } from "../../ufs/ufs_uri.ts";
import type { UfsStatus } from "../../ufs/under_file_system.ts";
import { trimUfsUri } from "../model/mount_table.ts";
import { isStoreFailure } from "./leader_error.ts";

/** Time without an answer after which the root is probed, and the timeout of that probe. */
export const SILENCE_MAX_MS = 4000;
/** How long clients retry, measured from the first failure. */
export const DOWN_AFTER_MS = 15_000;
/** A probe may hang for good, so one call in this time is let through. */
export const HALF_OPEN_MS = 30_000;
/** A failure that takes this long opens the breaker. */
const SLOW_FAILURE_MS = 1000;
const PROBE_EVERY_MS = 1000;

type Time = Pick<World, "clock" | "timers">;
type RootAnswer = { readonly root: UfsStatus | null } | { readonly error: unknown };

function isAnswer(answer: RootAnswer | null): answer is RootAnswer {
  return answer !== null && !("error" in answer && isRockpoolError(answer.error, "UNAVAILABLE"));
}

/** @returns the breaker of a mount's URI */
export function circuitBreakers(world: Time, ufs: UfsRegistry): (ufsUri: string) => CircuitBreaker {
  const breakers = new Map<string, CircuitBreaker>();
  return (ufsUri) => {
    const breaker = breakers.get(ufsUri) ?? new CircuitBreaker(world, ufs, ufsUri);
    breakers.set(ufsUri, breaker);
    return breaker;
  };
}

export class CircuitBreaker {
  readonly #world: Time;
  readonly #ufs: UfsRegistry;
  readonly #ufsUri: string;
  #failing: { readonly sinceMs: number; readonly lastMs: number } | null = null;
  #open: { readonly untilMs: number } | null = null;
  /** Outlasts answers to calls, since a missing folder answers too. */
  #down: { readonly error: RockpoolError; untilMs: number } | null = null;
  #probe: Promise<RootAnswer> | null = null;

  constructor(world: Time, ufs: UfsRegistry, ufsUri: string) {
    this.#world = world;
    this.#ufs = ufs;
    this.#ufsUri = ufsUri;
  }

  /** Whether a call that can do without the store should do so. */
  isOpen(): boolean {
    if (this.#open === null) return false;
    const isTrial = this.#nowMs() >= this.#open.untilMs;
    if (isTrial) this.#trip();
    else void this.#sharedProbe();
    return !isTrial;
  }

  async responds(): Promise<boolean> {
    return isAnswer(await this.#inTime(this.#sharedProbe()));
  }

  /** @throws RockpoolError errors of the store; UNAVAILABLE when it does not answer */
  async requireResponse(): Promise<void> {
    const answer = await this.#inTime(this.#sharedProbe());
    if (answer === null) throw this.#noAnswer();
    if ("error" in answer) throw answer.error;
  }

  /**
   * Waits for a read.
   * @param isPaused whether it waits for its caller rather than for the store
   * @throws RockpoolError its errors; UNAVAILABLE or DEADLINE_EXCEEDED during an outage
   */
  async read<T>(request: Promise<T>, isPaused = () => false): Promise<T> {
    const begunMs = this.#nowMs();
    try {
      return await this.#await(request, isPaused);
    } catch (error) {
      // A listing also fails with the errors of the journal, which takes its pieces.
      if (!isStoreFailure(error) || error.status !== "UNAVAILABLE") throw error;
      if (this.#nowMs() - begunMs >= SLOW_FAILURE_MS) this.#trip();
      throw this.#failed(begunMs, error);
    }
  }

  /** Like `read`, but clients retry a change for as long as they wait for a leader. */
  async beforeChange<T>(send: () => Promise<T>): Promise<T> {
    // Each request that hangs occupies a thread or a connection.
    if (this.isOpen() && !(await this.responds())) throw this.#noAnswer();
    return this.#await(send(), () => false);
  }

  /** The error with which the store went down; null when it may be asked. */
  async downError(): Promise<RockpoolError | null> {
    const down = this.#down;
    if (down === null || this.#nowMs() < down.untilMs) return down?.error ?? null;
    down.untilMs = this.#nowMs() + HALF_OPEN_MS;
    return (await this.goesDown(down.error)) ? down.error : null;
  }

  /** After an error, waits until the store is back or counts as down. It may be restarting. */
  async goesDown(error: RockpoolError): Promise<boolean> {
    const endMs = this.#nowMs() + DOWN_AFTER_MS;
    for (; ; await sleep(PROBE_EVERY_MS, this.#world)) {
      const root = await this.#rootState();
      if (root === "missing" && this.#down === null && this.#nowMs() < endMs) continue;
      this.#down = root === "there" ? null : { error, untilMs: this.#nowMs() + HALF_OPEN_MS };
      return this.#down !== null;
    }
  }

  /** "gone": only Alluxio knows this kind of store, or its bucket was deleted. */
  async #rootState(): Promise<"there" | "missing" | "gone"> {
    try {
      this.#ufs(this.#ufsUri);
    } catch (error) {
      return isRockpoolError(error, "INVALID_ARGUMENT") ? "gone" : "there";
    }
    const answer = await this.#inTime(this.#sharedProbe());
    if (!isAnswer(answer)) return "missing";
    if ("root" in answer) return answer.root === null ? "missing" : "there";
    return isRockpoolError(answer.error, "FAILED_PRECONDITION") ? "gone" : "there";
  }

  async #await<T>(request: Promise<T>, isPaused: () => boolean): Promise<T> {
    const done = request.then((answer) => ({ answer }));
    for (;;) {
      const result = await this.#inTime(done);
      if (result !== null) {
        this.#failing = this.#open = null;
        return result.answer;
      }
      if (isPaused() || (await this.responds()) || isPaused()) continue;
      this.#trip();
      throw this.#noAnswer();
    }
  }

  /** Opens the breaker, and probes the store so that it closes soon after that is back. */
  #trip(): void {
    const open = { untilMs: this.#nowMs() + HALF_OPEN_MS };
    const probeLater = () =>
      this.#world.timers.after(PROBE_EVERY_MS, () => {
        if (this.#open !== open || this.#nowMs() >= open.untilMs) return;
        void this.#sharedProbe();
        probeLater();
      });
    this.#open = open;
    probeLater();
  }

  /** Never rejects. A probe that hangs occupies a thread, so no other one starts before it ends. */
  #sharedProbe(): Promise<RootAnswer> {
    this.#probe ??= this.#askRoot().then((answer) => {
      this.#probe = null;
      if (isAnswer(answer)) this.#open = null;
      return answer;
    });
    return this.#probe;
  }

  async #askRoot(): Promise<RootAnswer> {
    try {
      return {
        root: await this.#ufs(this.#ufsUri).status(pathWithinStore(trimUfsUri(this.#ufsUri))),
      };
    } catch (error) {
      return { error };
    }
  }

  #failed(begunMs: number, error: RockpoolError): RockpoolError {
    const nowMs = this.#nowMs();
    const known = this.#failing;
    // After a long time without a call, the store may have been back in between.
    const sinceMs = known === null || nowMs - known.lastMs > HALF_OPEN_MS ? begunMs : known.sinceMs;
    this.#failing = { sinceMs, lastMs: nowMs };
    if (nowMs - sinceMs < DOWN_AFTER_MS) return error;
    return new RockpoolError(
      "DEADLINE_EXCEEDED",
      `${error.message} (the under store ${this.#ufsUri} has been away for ${Math.round((nowMs - sinceMs) / 1000)} s or more)`,
      error.remedy,
      { cause: error },
    );
  }

  #noAnswer(): RockpoolError {
    return new RockpoolError(
      "UNAVAILABLE",
      `The under store ${this.#ufsUri} does not answer`,
      "Check the under store",
    );
  }

  #inTime<T>(work: Promise<T>): Promise<T | null> {
    return orTimeout(work, SILENCE_MAX_MS, this.#world);
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs();
  }
}
