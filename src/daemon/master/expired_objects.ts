/**
 * Removes directories that existed only because of S3 objects below them, when the last of these
 * was removed at the end of its time to live. The S3 API does so when a client removes an object.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { type Path, parentOf, ROOT_PATH } from "../../base/common/path.ts";
import { decodeAttributes } from "../../front_ends/s3/attributes.ts";
import type { Call, FileSystemMaster } from "../../master/model/api.ts";
import { type NamespaceView, targetOf } from "../../master/model/inode_tree.ts";
import { SYSTEM_CALL } from "../../master/services/ports.ts";

type Parts = {
  readonly view: Pick<NamespaceView, "walk">;
  readonly fileSystem: Pick<FileSystemMaster, "remove">;
};

export class ExpiredObjects {
  readonly #parts: Parts;
  /** Directories that are being removed, one after the other. */
  #work: Promise<void> = Promise.resolve();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Called when a path was removed. Returns when its directories are, too. */
  removed(path: Path): Promise<void> {
    if (this.#emptyAbove(path) !== null)
      this.#work = this.#work.then(async () => {
        for (let at: Path | null = path; at !== null;) at = await this.#removeAbove(at);
      });
    return this.#work;
  }

  /** The call that removes the directory of a path; null when it has to stay. */
  #emptyAbove(path: Path): (Call & { readonly seen: { readonly path: Path } }) | null {
    const parent = parentOf(path);
    if (parentOf(parent) === ROOT_PATH) return null; // a bucket
    const directory = targetOf(this.#parts.view.walk(parent));
    if (directory?.kind !== "directory" || directory.childCount > 0) return null;
    const { id, xattr } = directory;
    if (!decodeAttributes(new Map(Object.entries(xattr))).isImplied) return null;
    // Others may make it an object meanwhile.
    return { ...SYSTEM_CALL, seen: { path: parent, id, xattr } };
  }

  /** @returns the removed directory; null when it has to stay */
  async #removeAbove(path: Path): Promise<Path | null> {
    const call = this.#emptyAbove(path);
    if (call === null) return null;
    const { path: parent } = call.seen;
    try {
      await this.#parts.fileSystem.remove(call, parent, {
        isRecursive: false,
        isAlluxioOnly: false,
      });
      return parent;
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      return null; // it is used again, or this master leads no more
    }
  }
}
