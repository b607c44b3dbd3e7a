/**
 * Finds the complete files that are only in the cache, and not about to be persisted.
 *
 * A census takes too long for the health report, so changed files are noticed, too. Each is looked
 * up again when a report is made.
 * @module
 */
import type { InodeId } from "../../base/common/ids.ts";
import type { Inode } from "../model/inode.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { type Files, NAMED_MAX } from "./problems.ts";

/** Some milliseconds of work for a report. */
const NOTICED_MAX = 1000;

function isCacheOnly(inode: Inode | null): boolean {
  const hasBytes = inode?.kind === "file" && inode.isCompleted && inode.blockCount > 0;
  return hasBytes && inode.persistence === "NOT_PERSISTED";
}

export class CacheOnlyFiles {
  readonly #view: Pick<NamespaceView, "inode" | "pathOf">;
  readonly #ids = new Set<InodeId>();
  #hasLeftOut = false;

  constructor(view: Pick<NamespaceView, "inode" | "pathOf">) {
    this.#view = view;
  }

  /** Whether only another census can tell if there are any. Returns true once. */
  needsCensus(): boolean {
    if (!this.#hasLeftOut || this.list().count > 0) return false;
    this.#hasLeftOut = false;
    return true;
  }

  /** @param inode null for one that was removed */
  notice(id: InodeId, inode: Inode | null): void {
    if (!isCacheOnly(inode)) this.#ids.delete(id);
    else if (this.#ids.size < NOTICED_MAX) this.#ids.add(id);
    else this.#hasLeftOut ||= !this.#ids.has(id);
  }

  list(): Files {
    const paths: string[] = [];
    for (const id of this.#ids) {
      const path = isCacheOnly(this.#view.inode(id)) ? this.#view.pathOf(id) : null;
      if (path === null) this.#ids.delete(id);
      else paths.push(path);
    }
    return {
      count: paths.length,
      paths: paths.slice(0, NAMED_MAX),
      isLowerBound: this.#hasLeftOut,
    };
  }
}
