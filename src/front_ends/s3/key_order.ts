/**
 * Lists a tree of directories as S3 lists keys: in the order of their UTF-8 bytes, from any marker,
 * grouped by a delimiter.
 *
 * A directory comes later among keys than among names, since its key ends with a slash: names
 * `a`, `a-b`, `a0` are the keys `a-b`, `a/…`, `a0` when `a` is a directory. So a directory waits
 * until a later key arrives, and a listing that begins at a marker looks for the few directories
 * whose names come before the marker and whose keys do not.
 *
 * Entries are passed on in pages, since each step of an asynchronous loop takes as long as all else
 * that is done with an entry.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import type { FileStatus } from "../../client/file_status.ts";
import { HIDDEN, parentOf } from "./names.ts";

/** Implied directories that are searched for an object at the same time. */
const LOOKS_AT_ONCE = 16;
/** Directories that one search lists, one after the other. */
const SEARCHED_MAX = 64;

/** What a listing reads. */
export type Tree = {
  /**
   * The children of a directory after a name, sorted by name. An empty directory has an empty page.
   * There is no page if it is no directory.
   * @throws RockpoolError PERMISSION_DENIED when the user may not list it
   */
  readonly children: (path: string, startAfter: string) => AsyncIterable<readonly FileStatus[]>;
  /** The children that are known without asking the under store, in small pages. */
  readonly knownChildren: (path: string) => AsyncIterable<readonly FileStatus[]>;
  /** Null when there is none. */
  readonly child: (path: string, name: string) => Promise<FileStatus | null>;
  /** Whether S3 has an object for a directory itself. */
  readonly isObject: (directory: FileStatus) => boolean;
};

export type Listed =
  | { readonly kind: "object"; readonly key: string; readonly status: FileStatus }
  | { readonly kind: "prefix"; readonly key: string };

export type ListingQuery = {
  /** The bucket's directory. */
  readonly root: string;
  readonly prefix: string;
  /** "": keys are not grouped. */
  readonly delimiter: string;
  /** Only later keys and common prefixes are listed. */
  readonly after: string;
};

/**
 * Compares by code points, which is the order of the UTF-8 bytes. JavaScript compares halves of
 * surrogate pairs.
 */
export function compareKeys(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++) {
    const x = a.charCodeAt(at);
    const y = b.charCodeAt(at);
    if (x === y) continue;
    const isSurrogate = (code: number) => code >= 0xd800 && code <= 0xdfff;
    if (isSurrogate(x) !== isSurrogate(y)) return isSurrogate(x) ? 1 : -1;
    return x - y;
  }
  return a.length - b.length;
}

type Entry = { readonly key: string; readonly status: FileStatus };

/** Brings entries that are sorted by name into the order of their keys. */
async function* inKeyOrder(
  pages: AsyncIterable<readonly Entry[]>,
): AsyncGenerator<readonly Entry[]> {
  /** Directories whose turn has not come; the last one comes first. */
  const waiting: Entry[] = [];
  for await (const entries of pages) {
    const sorted: Entry[] = [];
    for (const entry of entries) {
      for (let last = waiting.at(-1); last !== undefined; last = waiting.at(-1)) {
        if (compareKeys(last.key, entry.key) > 0) break;
        waiting.pop();
        sorted.push(last);
      }
      if (entry.status.isDirectory) waiting.push(entry);
      else sorted.push(entry);
    }
    yield sorted;
  }
  yield waiting.reverse();
}

/** The greatest name before all names with this prefix, for practical purposes. */
function before(prefix: string): string {
  const points = [...prefix];
  const last = points.pop()?.codePointAt(0);
  if (last === undefined || last === 0) return points.join("");
  const previous = last === 0xe000 ? 0xd7ff : last - 1;
  return `${points.join("")}${String.fromCodePoint(previous)}\u{10ffff}`;
}

/** Names whose directories have keys after a marker, although the names come before it. */
function earlierNames(marker: string): string[] {
  const names: string[] = [];
  for (let length = 1; length < marker.length; length++)
    if (marker.charCodeAt(length) < 0x2f) names.push(marker.slice(0, length));
  // As a path, "." would be the directory itself.
  return [...names, marker].filter((name) => name !== ".");
}

class Walk {
  readonly #tree: Tree;
  readonly #query: ListingQuery;

  constructor(tree: Tree, query: ListingQuery) {
    this.#tree = tree;
    this.#query = query;
  }

  /** The entries of a directory that may have keys after the marker, sorted by name. */
  async *#entries(
    path: string,
    keyOfDirectory: string,
    wanted: string,
  ): AsyncGenerator<readonly Entry[]> {
    const { after } = this.#query;
    const isInside = after.startsWith(keyOfDirectory);
    if (!isInside && compareKeys(after, keyOfDirectory) > 0) return; // all keys come before
    const [marker = ""] = isInside ? after.slice(keyOfDirectory.length).split("/") : [];
    const entryOf = (status: FileStatus): Entry => ({
      key: `${keyOfDirectory}${status.name}${status.isDirectory ? "/" : ""}`,
      status,
    });
    let startAfter = wanted === "" ? "" : before(wanted);
    if (marker !== "" && compareKeys(marker, wanted) >= 0) {
      startAfter = marker;
      for (const name of earlierNames(marker)) {
        if (!name.startsWith(wanted)) continue;
        const status = await this.#tree.child(path, name);
        if (status !== null) yield [entryOf(status)];
      }
    }
    for await (const page of this.#tree.children(path, startAfter)) {
      yield page.filter(({ name }) => name.startsWith(wanted)).map(entryOf);
      const { name = wanted } = page.at(-1) ?? {};
      if (!name.startsWith(wanted) && compareKeys(name, wanted) > 0) return;
    }
  }

  /** @param wanted what names in this directory must begin with */
  async *keys(
    path: string,
    keyOfDirectory: string,
    wanted: string,
  ): AsyncGenerator<readonly Listed[]> {
    const isTree = this.#query.delimiter !== "/";
    for await (const entries of inKeyOrder(this.#entries(path, keyOfDirectory, wanted))) {
      let page: Listed[] = [];
      const doubtful: Entry[] = [];
      for (const { key, status } of entries) {
        if (status.name.startsWith(HIDDEN)) continue;
        const listed = this.#listedOf(key, status);
        if (listed !== null) page.push(listed);
        if (listed?.kind === "prefix" && !this.#tree.isObject(status))
          doubtful.push({ key, status });
        const goesDown = status.isDirectory && isTree;
        if (!goesDown && doubtful.length < LOOKS_AT_ONCE) continue;
        yield await this.#withoutLeftOver(path, page, doubtful.splice(0));
        page = [];
        if (goesDown) yield* this.keys(`${path}/${status.name}`, key, "");
      }
      yield await this.#withoutLeftOver(path, page, doubtful);
    }
  }

  /** Null: the listing shows nothing for the entry itself. */
  #listedOf(key: string, status: FileStatus): Listed | null {
    const { after, delimiter } = this.#query;
    if (compareKeys(key, after) <= 0) return null;
    if (!status.isDirectory) return status.isCompleted ? { kind: "object", key, status } : null;
    if (delimiter === "/") return { kind: "prefix", key };
    return this.#tree.isObject(status) ? { kind: "object", key, status } : null;
  }

  /**
   * Uploads that run or were interrupted have directories without objects. S3 has no such prefixes,
   * and Hadoop's S3A fails at them.
   */
  async #withoutLeftOver(
    path: string,
    page: readonly Listed[],
    doubtful: readonly Entry[],
  ): Promise<readonly Listed[]> {
    if (doubtful.length === 0) return page;
    const looks = doubtful.map(({ status }) => this.#isEmpty(`${path}/${status.name}`));
    const areEmpty = await Promise.all(looks);
    const leftOver = new Set(doubtful.flatMap(({ key }, at) => (areEmpty[at] ? [key] : [])));
    return page.filter(({ key }) => !leftOver.has(key));
  }

  async #isEmpty(path: string): Promise<boolean> {
    const { knownChildren, children } = this.#tree;
    try {
      if (await this.#mayHaveObject(path, knownChildren)) return false;
      return !(await this.#mayHaveObject(path, (at) => children(at, "")));
    } catch (error) {
      // The prefix of a closed directory is shown, and nothing in it was asked for.
      if (isRockpoolError(error, "PERMISSION_DENIED")) return false;
      throw error;
    }
  }

  /**
   * Also true when there are too many directories, or one is gone: it may have another name now.
   */
  async #mayHaveObject(
    path: string,
    childrenOf: Tree["knownChildren"],
    searched = { count: 0 },
  ): Promise<boolean> {
    if (++searched.count > SEARCHED_MAX) return true;
    let isListed = false;
    for await (const page of childrenOf(path)) {
      isListed = true;
      const shown = page.filter(({ name }) => !name.startsWith(HIDDEN));
      if (shown.some((one) => (one.isDirectory ? this.#tree.isObject(one) : one.isCompleted)))
        return true;
      for (const { name, isDirectory } of shown)
        if (isDirectory && (await this.#mayHaveObject(`${path}/${name}`, childrenOf, searched)))
          return true;
    }
    return !isListed;
  }
}

/** Groups keys by a delimiter other than the slash, which the walk itself knows. */
async function* grouped(
  pages: AsyncIterable<readonly Listed[]>,
  { prefix, delimiter, after }: ListingQuery,
): AsyncGenerator<readonly Listed[]> {
  let group = "";
  for await (const page of pages)
    yield page.flatMap((listed) => {
      const end = listed.key.indexOf(delimiter, prefix.length);
      if (end < 0) return [listed];
      const key = listed.key.slice(0, end + delimiter.length);
      if (key === group || compareKeys(key, after) <= 0) return [];
      group = key;
      return [{ kind: "prefix", key } as const];
    });
}

/** Objects and common prefixes in order, in pages that are read as they are needed. */
export async function* listKeys(
  tree: Tree,
  query: ListingQuery,
): AsyncGenerator<readonly Listed[]> {
  const { root, prefix, delimiter } = query;
  const slash = prefix.lastIndexOf("/");
  const directory = prefix.slice(0, slash + 1);
  const names = directory.split("/").slice(0, -1);
  // No path has such a key.
  if (names.some((name) => /^\.{0,2}$/.test(name) || name.startsWith(HIDDEN))) return;
  const path = [root, ...names].join("/");
  const keys = new Walk(tree, query).keys(path, directory, prefix.slice(slash + 1));
  const pages = delimiter === "" || delimiter === "/" ? keys : grouped(keys, query);
  const mayBeObject =
    directory !== "" && directory === prefix && compareKeys(prefix, query.after) > 0;
  try {
    const [own, first] = await Promise.all([
      mayBeObject ? tree.child(parentOf(path), names.at(-1) ?? "") : null,
      pages.next(),
    ]);
    if (own?.isDirectory === true && tree.isObject(own))
      yield [{ kind: "object", key: directory, status: own }];
    if (first.done !== true) yield first.value;
    yield* pages;
  } finally {
    await pages.return(undefined);
  }
}
