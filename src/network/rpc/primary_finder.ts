/**
 * Finds the leading master.
 *
 * It asks all masters a question that only the leader answers (see `known_master.ts`). The last
 * leader is asked first, and gets a head start, which ends when it refuses. Then the others are
 * asked in parallel, again and again with growing pauses, until one accepts. A hanging master
 * delays nobody, since none waits for another. All callers share one search, which ends with its
 * last caller.
 * @module
 */

import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { deferred, orTimeout, sleepUnlessAborted } from "../../base/world/waiting.ts";
import { isVersionMismatch } from "./peer_version.ts";

export type PrimaryFinderOptions = {
  /** "host:port" of every initially known master. */
  readonly addresses: readonly string[];
  /**
   * Resolves when the master at that index leads; rejects when it does not, or cannot be reached.
   */
  readonly probe: (index: number, signal: AbortSignal) => Promise<void>;
  /** The longest time for which the others wait for the last leader's answer; default: 30 ms. */
  readonly headStartMs?: number;
};

/** After most failures the last leader still leads, so one question is enough. */
const HEAD_START_MS = 30;
/**
 * Pauses between questions to one master. After the death of a leader the next one is found within
 * 20 to 60 ms; on average a client loses half a pause. The pauses grow, so that a slow election is
 * not disturbed by many questions.
 */
const PROBE_PAUSE_MIN_MS = 15;
const PROBE_PAUSE_MAX_MS = 500;
const PROBE_PAUSE_GROWTH = 1.5;
/** A silent leader is replaced after about a second, so from this pause on they grow slowly. */
const PROBE_PAUSE_KNEE_MS = 70;
const PROBE_PAUSE_SLOW_GROWTH = 1.05;
/**
 * Maximum random addition to a pause, as a share of it, so that clients that lost a leader together
 * do not ask at once.
 */
const PROBE_JITTER = 0.3;

type Search = {
  readonly found: Promise<number>;
  readonly resolve: (index: number) => void;
  readonly fail: (error: RockpoolError) => void;
  readonly stop: AbortController;
  /** Fires when the last leader has refused. */
  readonly headStartOver: AbortController;
  /** Masters that take no question of this client at all. */
  readonly refusedBy: Set<number>;
  callerCount: number;
  lastError: unknown;
};

export class PrimaryFinder {
  readonly #options: PrimaryFinderOptions;
  readonly #addresses: string[];
  #leader: number | null = null;
  #lastLeader = 0;
  #search: Search | null = null;
  #isClosed = false;

  constructor(options: PrimaryFinderOptions) {
    this.#options = options;
    this.#addresses = [...options.addresses];
  }

  /** Adds a master. A running search asks it, too. */
  add(address: string): void {
    const index = this.#addresses.push(address) - 1;
    if (this.#search !== null) this.#askToo(index, this.#search);
  }

  /** The master at `index` is expected to lead, so it gets the head start. */
  expect(index: number): void {
    this.#lastLeader = index;
  }

  /** Index of the leader; null when unknown. */
  get leader(): number | null {
    return this.#leader;
  }

  /** The master at `index` failed or refused. The next call searches again. */
  forget(index: number): void {
    if (this.#leader === index) this.#leader = null;
  }

  /** Ends the running search, and every later one, with CANCELLED. */
  close(): void {
    this.#isClosed = true;
    if (this.#search === null) return;
    this.#search.fail(closedError());
    this.#end(this.#search);
  }

  /**
   * @returns the index of the leader
   * @throws RockpoolError UNAVAILABLE when none was found within the budget; CANCELLED by the
   * signal or `close`; UNAUTHENTICATED or FAILED_PRECONDITION when all masters refuse this client
   */
  async find(budgetMs: number, signal?: AbortSignal): Promise<number> {
    if (this.#isClosed) throw closedError();
    if (this.#leader !== null) return this.#leader;
    if (this.#addresses.length === 1) return 0;
    this.#search ??= this.#begin();
    const search = this.#search;
    search.callerCount++;
    try {
      const winner = await orTimeout(search.found, budgetMs, { signal });
      if (winner !== null) return winner;
      throw new RockpoolError(
        "UNAVAILABLE",
        `None of the masters ${this.#addresses.join(", ")} leads: ${messageOf(search.lastError)}`,
        "Check that a majority of the masters runs and reaches each other",
        { reason: "NO_LEADER" },
      );
    } finally {
      search.callerCount--;
      if (search.callerCount === 0) this.#end(search);
    }
  }

  #begin(): Search {
    const stop = new AbortController();
    const { promise: found, resolve, reject: fail } = deferred<number>();
    found.catch(() => undefined); // the callers get the error
    const headStartOver = new AbortController();
    const lastError = "nobody answered";
    const search: Search = {
      ...{ found, resolve, fail, stop, headStartOver, lastError },
      refusedBy: new Set(),
      callerCount: 0,
    };
    for (const index of this.#addresses.keys()) this.#askToo(index, search);
    return search;
  }

  #askToo(index: number, search: Search): void {
    void this.#ask(index, search, (winner) => {
      this.#leader = winner;
      this.#lastLeader = winner;
      search.resolve(winner);
      this.#end(search);
    });
  }

  /** Ends the search when all masters refuse this client, since waiting does not change that. */
  #note(index: number, search: Search, error: unknown): void {
    search.lastError = error;
    const isRefusal = isRockpoolError(error, "UNAUTHENTICATED") || isVersionMismatch(error);
    if (!isRefusal) search.refusedBy.delete(index);
    else if (search.refusedBy.add(index).size === this.#addresses.length) {
      search.fail(error);
      this.#end(search);
    }
  }

  #end(search: Search): void {
    search.stop.abort();
    search.headStartOver.abort();
    if (this.#search === search) this.#search = null;
  }

  /** Asks one master until it accepts or the search ends. Never rejects. */
  async #ask(index: number, search: Search, onYes: (index: number) => void): Promise<void> {
    const { signal } = search.stop;
    const { headStartMs = HEAD_START_MS } = this.#options;
    const isFirst = index === this.#lastLeader;
    if (!isFirst) await sleepUnlessAborted(headStartMs, search.headStartOver.signal);
    for (let pauseMs = PROBE_PAUSE_MIN_MS; !signal.aborted;) {
      try {
        await this.#options.probe(index, signal);
        if (!signal.aborted) onYes(index);
        return;
      } catch (error) {
        if (!signal.aborted) this.#note(index, search, error);
        if (isFirst) search.headStartOver.abort();
      }
      await sleepUnlessAborted(pauseMs * (1 + PROBE_JITTER * Math.random()), signal);
      const growth = pauseMs < PROBE_PAUSE_KNEE_MS ? PROBE_PAUSE_GROWTH : PROBE_PAUSE_SLOW_GROWTH;
      pauseMs = Math.min(PROBE_PAUSE_MAX_MS, pauseMs * growth);
    }
  }
}

function closedError(): RockpoolError {
  return new RockpoolError("CANCELLED", "The channel to the masters is closed");
}
