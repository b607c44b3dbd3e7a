/**
 * The history that a master's state comes from. A store may lose its newest objects, and another
 * master may lead in their place. A fence behind such a fork would hide that master's changes.
 * @module
 */
import { sameBytes } from "../../base/common/bytes.ts";
import type { LogIndex, Term } from "../../base/common/ids.ts";
import { endOf, isFence, type LogEnd, type LogObject } from "./log_object.ts";
import type { Leadership, UfsLog } from "./ufs_log.ts";

export class Lineage {
  readonly #log: UfsLog;
  /** Both sides of a fork may have the same epoch, but never the same writer. */
  readonly #writers = new Map<Term, Uint8Array>();
  #newest: LogIndex = 0;

  constructor(log: UfsLog) {
    this.#log = log;
  }

  /** Forgets the history, when the state is replaced. */
  clear(): void {
    this.#writers.clear();
  }

  /** Notes the state's newest object. */
  add(firstIndex: LogIndex, { epoch, writer }: Leadership): void {
    this.#writers.set(epoch, writer);
    this.#newest = firstIndex;
  }

  /**
   * Fails if the store has another history before `end`. It costs one read unless the newest object
   * is lost.
   * @throws RockpoolError DATA_LOSS; UNAVAILABLE
   */
  async requireUnforked(end: LogEnd): Promise<void> {
    if (end.index === 0 || (await this.#sound(this.#newest))?.seal === end.seal) return;
    const last = await this.#lastThrough(end.index);
    if (last === null || !this.#isForeign(last)) return;
    // Such a fence is buried, or it begins a fork whose next objects were merged or trimmed.
    if (isFence(last) && (await this.#log.isBuried(last.firstIndex)))
      throw this.#log.notListed(last.firstIndex);
    throw this.#log.unknown(end.index, end.epoch);
  }

  #isForeign({ epoch, writer }: LogObject): boolean {
    const known = this.#writers.get(epoch);
    return known === undefined || !sameBytes(known, writer);
  }

  /** The last sound object that begins at or before `index`. A listing only says where to look. */
  async #lastThrough(index: LogIndex): Promise<LogObject | null> {
    let last: LogObject | null = null;
    for (const first of (await this.#log.singlesBefore(index + 1)).toReversed()) {
      last = await this.#sound(first);
      if (last !== null) break;
    }
    for (;;) {
      const first: LogIndex = last === null ? 1 : endOf(last).index + 1;
      const next: LogObject | null = first > index ? null : await this.#sound(first);
      if (next === null) return last;
      last = next;
    }
  }

  async #sound(first: LogIndex): Promise<LogObject | null> {
    const object = await this.#log.single(first);
    return object === "damaged" ? null : object;
  }
}
