/**
 * Makes sure that this master still leads, right before it changes an under store.
 *
 * A master that was suspended does not notice that another one has taken over, whose clients may
 * have new files at the same places. Asking the other masters takes a round trip, so a proof counts
 * for {@link VALID_MS}. A commit proves that its entry was proposed by the leader, too. The wall
 * clock must agree, because the monotonic one stands still while a machine is suspended. What
 * remains is a suspension between the last proof and the call to the store.
 * @module
 */
import { SingleFlight } from "../../../base/world/concurrency.ts";
import type { Clock } from "../../../base/world/ports.ts";
import { failAsLeader } from "../leader_error.ts";

/** Far less than other masters wait for a silent leader before they elect another one. */
const VALID_MS = 100;
/** An answer that took longer proves nothing. */
const ANSWER_MS = 1000;

/** A time on both clocks. */
type Moment = { readonly monotonicMs: number; readonly wallMs: number };

export class LeadershipProof {
  readonly #clock: Clock;
  readonly #ask: () => Promise<void>;
  /** This master led at that time, or later. */
  #provenAt: Moment = { monotonicMs: Number.NEGATIVE_INFINITY, wallMs: 0 };
  /** When each proposal began that has no result yet, the oldest first. */
  readonly #running = new Set<{ readonly begunAt: Moment }>();
  readonly #asking = new SingleFlight();

  /** @param ask resolves when the other masters have confirmed that this one leads */
  constructor(clock: Clock, ask: () => Promise<void>) {
    this.#clock = clock;
    this.#ask = ask;
  }

  #now(): Moment {
    return { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.wallMs() };
  }

  #proven(at: Moment): void {
    if (at.monotonicMs >= this.#provenAt.monotonicMs) this.#provenAt = at;
  }

  #provenAgoMs(): number {
    const { monotonicMs, wallMs } = this.#now();
    const proven = this.#provenAt;
    return Math.max(monotonicMs - proven.monotonicMs, Math.abs(wallMs - proven.wallMs));
  }

  /** Runs a proposal. */
  async during<T>(propose: () => Promise<T>): Promise<T> {
    const running = { begunAt: this.#now() };
    this.#running.add(running);
    try {
      return await propose();
    } finally {
      this.#running.delete(running);
    }
  }

  /** Called in the turn in which a proposal's entry is applied. */
  noteCommit(): void {
    const [oldest] = this.#running;
    if (oldest !== undefined) this.#proven(oldest.begunAt);
  }

  /** @throws RockpoolError UNAVAILABLE when this master does not lead, or cannot tell */
  async ask(): Promise<void> {
    const begunAt = this.#now();
    // The calls of a store would take the status of an overloaded journal for a full store.
    await this.#ask().catch((error: unknown) => failAsLeader(error, "UNAVAILABLE"));
    this.#proven(begunAt);
  }

  /** As `ask`, unless there is a valid proof. */
  async confirm(): Promise<void> {
    // An answer that took long may have waited here while this process was suspended.
    for (let limitMs = VALID_MS; this.#provenAgoMs() >= limitMs; limitMs = ANSWER_MS)
      await this.#asking.run(() => this.ask());
  }
}
