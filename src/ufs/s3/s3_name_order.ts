/**
 * Tells how far a listing of a bucket has come in the order of names.
 *
 * Buckets sort by key, and the key of a directory ends in "/". So the directory `part` comes after
 * all keys that begin with `part-` or `part.`, although its name comes before them. Where such a
 * name would hold back a whole page, the store is asked for that directory ahead of its turn.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { isAfter, lastOf, type S3Page } from "./s3_listing.ts";

/** Directories that are asked for with one page. */
const ASKED_MAX = 4;

/** A page in the order of names. */
export type NamedPage = {
  /** Names of its directories, and of those found ahead of their turn. Each comes once. */
  readonly directories: readonly string[];
  /** See `TakePiece`. */
  readonly before: string | undefined;
  /** Names whose directories a later page may show; null for a store that lists in no order. */
  readonly open: readonly string[] | null;
  /** Whether the directories are exactly the page's, so that its digest covers them. */
  readonly isAsListed: boolean;
};

/** Names that do not come after a name, but whose directories may; the shortest first. */
function namesOpenAt(name: string): string[] {
  const names: string[] = [];
  for (let length = 1; length < name.length; length++)
    if (name.charAt(length) < "/") names.push(name.slice(0, length));
  // No path can have these two.
  return [...names.filter((one) => one !== "." && one !== ".."), name];
}

function isSorted(keys: readonly string[]): boolean {
  return keys.every((key, at) => at === 0 || isAfter(key, keys[at - 1] ?? ""));
}

export class NameOrder {
  readonly #prefix: string;
  readonly #isDirectory: (name: string) => Promise<boolean>;
  /** Open names that were asked for, and whether the store has answered. */
  #asked = new Map<string, boolean>();
  /** The last name of the page before; null at the first page. */
  #last: string | null = null;
  /** Some stores list in no order. */
  #isSorted = true;

  /** @param prefix of the listing */
  constructor(prefix: string, isDirectory: (name: string) => Promise<boolean>) {
    this.#prefix = prefix;
    this.#isDirectory = isDirectory;
  }

  #nameOf(key: string): string {
    return key.slice(this.#prefix.length).replace(/\/$/, "");
  }

  /** The first page gets no limit, since most listings end with it. */
  async take({ objects, prefixes, isLast }: S3Page): Promise<NamedPage> {
    const names = prefixes.map((key) => this.#nameOf(key));
    const directories = names.filter((name) => this.#asked.get(name) !== true);
    const hasAll = directories.length === names.length;
    const keys = objects.map(({ key }) => key);
    this.#isSorted &&= isSorted(keys) && isSorted(prefixes);
    const last = this.#nameOf(lastOf([...keys.slice(-1), ...prefixes.slice(-1)]) ?? "");
    const former = this.#last;
    if (last !== "") this.#last = last;
    if (!this.#isSorted || last === "" || former === null)
      return { directories, before: undefined, open: this.#open(isLast), isAsListed: hasAll };
    const open = namesOpenAt(last);
    this.#asked = new Map([...this.#asked].filter(([name]) => open.includes(name)));
    const holding = namesOpenAt(former).filter(
      (name) => name !== last && open.includes(name) && !this.#asked.has(name),
    );
    const found = await Promise.all(holding.slice(0, ASKED_MAX).map((name) => this.#ask(name)));
    const early = found.flat().filter((name) => !names.includes(name));
    return {
      directories: [...directories, ...early],
      isAsListed: hasAll && early.length === 0,
      open: this.#open(isLast),
      before: open.find((name) => this.#asked.get(name) !== true),
    };
  }

  #open(isLast = false): string[] | null {
    if (isLast) return [];
    if (!this.#isSorted) return null;
    return namesOpenAt(this.#last ?? "").filter((name) => this.#asked.get(name) !== true);
  }

  /** @returns the name if it is that of a directory */
  async #ask(name: string): Promise<string[]> {
    try {
      const isThere = await this.#isDirectory(name);
      this.#asked.set(name, true);
      return isThere ? [name] : [];
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      // The listing shows the directory in its turn.
      this.#asked.set(name, false);
      return [];
    }
  }
}
