/**
 * Tells a master which objects of the log to read at once.
 *
 * A listing goes to the end of the log, so it is kept while it shows the next object. It proves
 * nothing: the reader checks that each object follows the one before.
 * @module
 */
import type { LogIndex } from "../../base/common/ids.ts";
import type { LogStore } from "../../ufs/log_store.ts";
import { NUMBER, numberName } from "./windows.ts";

/** Objects that a master far behind reads at once. */
const READ_AHEAD = 16;

export type Ahead = {
  readonly names: readonly string[];
  /** When the listing began, if it shows no further names; else null. */
  readonly allAsOfMs: number | null;
};

export class ReadAhead {
  readonly #store: Pick<LogStore, "list">;
  readonly #folder: string;
  /** Names of the last listing that were not asked for yet. */
  #names: readonly string[] = [];
  #listedMs = 0;

  constructor(store: Pick<LogStore, "list">, folder: string) {
    this.#store = store;
    this.#folder = folder;
  }

  /** Names of some objects behind the one from `first` to `last`, in order. */
  async behind(first: LogIndex, last: LogIndex, nowMs: number): Promise<Ahead> {
    const at = this.#names.indexOf(numberName(last + 1));
    const names = at === -1 ? await this.#list(first) : this.#names.slice(at);
    if (at === -1) this.#listedMs = nowMs;
    this.#names = names.slice(READ_AHEAD);
    const allAsOfMs = this.#names.length === 0 ? this.#listedMs : null;
    return { names: names.slice(0, READ_AHEAD), allAsOfMs };
  }

  async #list(after: LogIndex): Promise<readonly string[]> {
    const names = await this.#store.list(this.#folder, numberName(after));
    return names.filter((name) => NUMBER.test(name));
  }
}
