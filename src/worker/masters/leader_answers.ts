/**
 * Remembers what the leading master allowed, for some seconds, and longer while none answers.
 *
 * Refusals are not remembered.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { World } from "../../base/world/ports.ts";
import { settlesWithin } from "../../base/world/waiting.ts";

/** How long an answer is used after the master would give another one. */
export const ANSWER_MS = 10_000;
/** Only bounds memory: for a forgotten answer the master is asked again. */
const ANSWERS_MAX = 10_000;
/**
 * How long a caller waits for a fresh answer before the last one is used again. A leader normally
 * answers sooner, so this matters only while there is none.
 */
export const LEADER_WAIT_MS = 1000;

export class LeaderAnswers<T> {
  readonly #world: Pick<World, "clock" | "timers">;
  readonly #known = new BoundedMap<
    string,
    { readonly answer: Promise<T>; readonly untilMs: number }
  >(ANSWERS_MAX);

  constructor(world: Pick<World, "clock" | "timers">) {
    this.#world = world;
  }

  /**
   * @param ask rejects when the master refuses
   * @param isFresh whether to ask the master, whatever it said before
   */
  async get(key: string, ask: () => Promise<T>, isFresh = false): Promise<T> {
    const nowMs = this.#world.clock.monotonicMs();
    const known = this.#known.get(key);
    if (!isFresh && known !== undefined && nowMs < known.untilMs) return known.answer;
    const asked = ask();
    const answer = known === undefined || isFresh ? asked : this.#orLast(asked, known.answer);
    this.#known.setNewest(key, { answer, untilMs: nowMs + ANSWER_MS });
    try {
      return await answer;
    } catch (error) {
      if (this.#known.get(key)?.answer === answer) this.#known.delete(key);
      throw error;
    }
  }

  /** Notes an answer that the master has given in another way. */
  remember(key: string, answer: T, untilMs: number): void {
    this.#known.set(key, { answer: Promise.resolve(answer), untilMs });
  }

  async #orLast(asked: Promise<T>, last: Promise<T>): Promise<T> {
    return (await settlesWithin(asked, LEADER_WAIT_MS, this.#world)) ? asked : last;
  }
}
