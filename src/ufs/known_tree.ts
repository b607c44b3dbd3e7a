/**
 * Compares a directory of an under store with what the namespace knows of it, and removes only what
 * is known.
 *
 * Files that other programs put into a store must not be deleted. So no directory is removed with
 * its content: known files are removed one by one, and directories only once they are empty. Files
 * that are added meanwhile stay.
 *
 * Memory depends on the widest directories of the tree, not on its size.
 * @module
 */

import { setImmediate as pause } from "node:timers/promises";
import { isDisposable, type KnownDirectory } from "./under_file_system.ts";
import type { DeleteCondition } from "./version.ts";

export type TreeEntry = {
  readonly name: string;
  /**
   * "other": an entry that a namespace cannot show, such as a pipe, or a name that is not UTF-8.
   */
  readonly kind: "directory" | "file" | "link" | "other";
};

/** The calls that the comparison makes, for stores that keep real directories. */
export interface TreeStore {
  /** Everything in a directory, including temporary files; null when the directory is gone. */
  entries(path: string): Promise<readonly TreeEntry[] | null>;
  /**
   * Removes a file. No error when it is gone already.
   * @param condition left out: any file of that name is removed
   * @returns false when there is another file, which stays
   */
  removeFile(path: string, condition?: DeleteCondition): Promise<boolean>;
  /** Removes a directory that is empty. @returns false when it is not */
  removeEmpty(path: string): Promise<boolean>;
}

type Folder = {
  readonly path: string;
  readonly known: KnownDirectory;
  readonly parent: Folder | null;
  /** Tasks that must end before this folder may be removed: its own listing, and its entries. */
  unfinishedCount: number;
  readonly temporaries: string[];
  isKept: boolean;
};

const AT_ONCE = 32;
const ATTEMPTS_MAX = 5;
/** Entries handled before other work of the process gets a turn: a few milliseconds. */
const ENTRIES_AT_ONCE = 1000;

class Sweep {
  readonly #store: TreeStore;
  readonly #removes: boolean;
  /** The latest task runs first, so that a folder is finished before others are begun. */
  #tasks: (() => Promise<void>)[] = [];
  #unknown: string | null = null;
  readonly #top: KnownDirectory;

  constructor(store: TreeStore, top: KnownDirectory, removes: boolean) {
    this.#store = store;
    this.#top = top;
    this.#removes = removes;
  }

  async over(path: string): Promise<string | null> {
    this.#enter(path, this.#top, null);
    await this.#runAll();
    return this.#unknown;
  }

  /** Runs all tasks. Rejects with the first error, once no task runs any more. */
  #runAll(): Promise<void> {
    return new Promise((resolve, reject) => {
      let runningCount = 0;
      let failure: { readonly error: unknown } | null = null;
      const runNext = () => {
        while (runningCount < AT_ONCE && failure === null) {
          const task = this.#tasks.pop();
          if (task === undefined) break;
          runningCount += 1;
          void task()
            .catch((error: unknown) => {
              failure ??= { error };
            })
            .then(() => {
              runningCount -= 1;
              runNext();
            });
        }
        if (runningCount > 0) return;
        if (failure === null) resolve();
        else reject(failure.error);
      };
      runNext();
    });
  }

  #enter(path: string, known: KnownDirectory, parent: Folder | null): void {
    const folder = {
      ...{ path, known, parent, unfinishedCount: 1, temporaries: [] as string[] },
      isKept: false,
    };
    if (parent !== null) parent.unfinishedCount += 1;
    this.#tasks.push(() => this.#visit(folder));
  }

  async #visit(folder: Folder): Promise<void> {
    const entries = (await this.#store.entries(folder.path)) ?? [];
    for (const [at, entry] of entries.entries()) {
      if (at % ENTRIES_AT_ONCE === ENTRIES_AT_ONCE - 1) await pause();
      this.#take(folder, entry);
      if (this.#unknown !== null && !this.#removes) {
        this.#tasks = [];
        return;
      }
    }
    await this.#finish(folder);
  }

  #take(folder: Folder, { name, kind }: TreeEntry): void {
    const path = `${folder.path}/${name}`;
    if (kind === "file" && isDisposable(name)) {
      folder.temporaries.push(path);
      return;
    }
    const known = kind === "other" ? null : folder.known.child(name);
    if (kind === "directory" && known !== null && known !== "file") {
      this.#enter(path, known, folder);
    } else if (known === "file" ? kind !== "directory" : known !== null && kind === "link") {
      // A link itself is removed, not its target.
      if (this.#removes) this.#removeFrom(folder, name);
    } else {
      this.#keep(folder, path);
    }
  }

  #removeFrom(folder: Folder, name: string): void {
    const path = `${folder.path}/${name}`;
    folder.unfinishedCount += 1;
    this.#tasks.push(async () => {
      await this.#top.confirm?.();
      const condition = folder.known.conditionOf?.(name);
      if (!(await this.#store.removeFile(path, condition))) this.#keep(folder, path);
      await this.#finish(folder);
    });
  }

  #keep(folder: Folder, path: string): void {
    this.#unknown ??= path;
    folder.isKept = true;
  }

  /**
   * Notes that a task of a folder has ended. After the last one the folder is removed, and then its
   * parents in the same way.
   */
  async #finish(folder: Folder): Promise<void> {
    for (let at: Folder | null = folder; at !== null; at = at.parent) {
      at.unfinishedCount -= 1;
      if (at.unfinishedCount > 0) return;
      if (this.#removes && !at.isKept) await this.#removeFolder(at);
      if (at.isKept && at.parent !== null) at.parent.isKept = true;
    }
  }

  async #removeFolder(folder: Folder): Promise<void> {
    const pathOf = ({ name }: TreeEntry) => `${folder.path}/${name}`;
    let { temporaries } = folder;
    // Writers whose files are being deleted may still stage bytes here.
    for (let attempt = 1; ; attempt++) {
      await this.#top.confirm?.();
      for (const path of temporaries) await this.#store.removeFile(path);
      if (await this.#store.removeEmpty(folder.path)) return;
      const left = (await this.#store.entries(folder.path)) ?? [];
      const isLast = attempt === ATTEMPTS_MAX;
      const kept = left.find(({ kind, name }) => isLast || kind !== "file" || !isDisposable(name));
      if (kept !== undefined) return this.#keep(folder, pathOf(kept));
      if (isLast) return;
      temporaries = left.map(pathOf);
    }
  }
}

/** @returns the path of an entry that is not known; null when all are */
export function findUnknownIn(
  store: TreeStore,
  path: string,
  known: KnownDirectory,
): Promise<string | null> {
  return new Sweep(store, known, false).over(path);
}

/**
 * Removes the known content of a directory, and the directory if it is empty then. @returns the
 * path of an unknown entry that stays; null when there is none
 */
export function removeKnownIn(
  store: TreeStore,
  path: string,
  known: KnownDirectory,
): Promise<string | null> {
  return new Sweep(store, known, true).over(path);
}
