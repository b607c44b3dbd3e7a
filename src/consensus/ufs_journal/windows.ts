/**
 * Marks the parts of the log on a shared store that are history. The log is divided into windows of
 * entries. Each one is marked by an object before its first entry is removed.
 *
 * ```
 * <group>/passed/0-<window>    a short text for people; window = index / windowEntries
 * <group>/passed/1-<window>    the same of windows 1024 times as long; those of level 0 within are then superfluous. So is level 1 by 2
 * ```
 * A window is marked only when the log ends after it. So a master that makes an object, and then
 * finds no mark, was the first at its index. Marks are read by name, lower levels first, because a
 * mark is removed only once the one that replaces it exists.
 * @module
 */
import type { LogIndex } from "../../base/common/ids.ts";
import type { LogStore } from "../../ufs/log_store.ts";
import { hex64 } from "../journal/api/member_ids.ts";

const LEVELS = [0, 1, 2];
const WINDOWS_IN_NEXT = 1024;
const NAME = /^([01])-([0-9a-f]{16})$/;
const CONTENT = new TextEncoder().encode("Entries of this window may be missing in log/\n");

/** Matches the results of `numberName`. */
export const NUMBER = /^[0-9a-f]{16}$/;

/** Formats a number for a name, so that names sort by number. */
export function numberName(value: number): string {
  return hex64(BigInt(value));
}

export function isMarkName(text: string): boolean {
  return /^[012]-[0-9a-f]{16}$/.test(text);
}

export class Windows {
  readonly #store: LogStore;
  readonly #folder: string;
  /** Entries per window, by level. */
  readonly #lengths: readonly number[];
  /** Marks that are known to exist. */
  readonly #marked = new Set<string>();

  constructor(store: LogStore, root: string, windowEntries: number) {
    this.#store = store;
    this.#folder = `${root}/passed`;
    this.#lengths = LEVELS.map((level) => windowEntries * WINDOWS_IN_NEXT ** level);
  }

  #name(level: number, window: number): string {
    return `${this.#folder}/${level}-${numberName(window)}`;
  }

  /** Entries before this index may be removed when the log ends at `end`. */
  passedBefore(end: LogIndex): LogIndex {
    const [length = 1] = this.#lengths;
    return end - (end % length);
  }

  /** True when entries around an index may have been removed. */
  async isPassed(index: LogIndex): Promise<boolean> {
    for (const [level, length] of this.#lengths.entries())
      if ((await this.#store.read(this.#name(level, Math.floor(index / length)))) !== null)
        return true;
    return false;
  }

  /** Marks the windows of these entries. Must be called before any of them is removed. */
  async mark(indices: readonly LogIndex[]): Promise<void> {
    const [length = 1] = this.#lengths;
    const windows = new Set(indices.map((index) => Math.floor(index / length)));
    for (const window of windows) await this.#make(this.#name(0, window));
  }

  async #make(name: string): Promise<void> {
    if (this.#marked.has(name)) return;
    await this.#store.create(name, CONTENT);
    this.#marked.add(name);
  }

  /** Replaces many marks by fewer. @param through last index of the log */
  async thin(through: LogIndex): Promise<void> {
    for (const name of await this.#store.list(this.#folder)) {
      const [, level, window] = NAME.exec(name) ?? [];
      if (level === undefined || window === undefined) continue;
      const next = Number(level) + 1;
      const around = Math.floor(Number.parseInt(window, 16) / WINDOWS_IN_NEXT);
      const length = this.#lengths[next] ?? Number.POSITIVE_INFINITY;
      if ((around + 1) * length > through) continue;
      await this.#make(this.#name(next, around));
      await this.#store.remove(`${this.#folder}/${name}`);
      this.#marked.delete(`${this.#folder}/${name}`);
    }
  }
}
