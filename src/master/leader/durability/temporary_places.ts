/**
 * Chooses where a worker writes a file that it persists, before the file gets its name.
 *
 * That is the root of the mount, where no rename moves the temporary file. Some stores refuse it
 * there: the root belongs to somebody else, or the file may not be moved from there to its
 * directory, as into an encryption zone of HDFS. Then the next directory on the way to the file is
 * tried, for all files below it, down to the last one that the store has.
 *
 * Known on the leader only. The next one learns it from the same refusals.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { isRockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { nameOf, type Path } from "../../../base/common/path.ts";
import type { DirectoryInode } from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { trimUfsUri, ufsParentOf } from "../../model/mount_table.ts";
import { GIVEN_UP } from "../store_ops/store_attempt.ts";

/** Directories that are remembered; the first ones are forgotten for later ones. */
const DIRECTORIES_MAX = 10_000;

/**
 * Whether the store may take the file elsewhere. Workers report refusals that have nothing to do
 * with the file as ABORTED.
 */
export function isOfPlace(error: unknown): boolean {
  if (error === GIVEN_UP) return false;
  return (
    isRockpoolError(error, "PERMISSION_DENIED") || isRockpoolError(error, "FAILED_PRECONDITION")
  );
}

export class TemporaryPlaces {
  readonly #view: NamespaceView;
  /** Directories that hold the temporary files of what is below them. */
  readonly #chosen = new BoundedMap<InodeId, true>(DIRECTORIES_MAX);

  constructor(view: NamespaceView) {
    this.#view = view;
  }

  /** @param given the temporary path of the file's task, whose name is kept */
  pathFor(fileId: InodeId, given: string): string {
    const directories = this.#directoriesAbove(fileId);
    const chosen = directories.findLast(({ id }) => this.#chosen.get(id)) ?? directories[0];
    return chosen === undefined ? given : `${this.#placeOf(chosen)}/${nameOf(given as Path)}`;
  }

  /** Called when the store refused a file at this temporary path. */
  refuse(fileId: InodeId, tempUfsPath: string): void {
    const directories = this.#directoriesAbove(fileId);
    const refused = ufsParentOf(tempUfsPath);
    const at = directories.findIndex((directory) => this.#placeOf(directory) === refused);
    const next = at < 0 ? undefined : directories[at + 1];
    if (next !== undefined) this.#chosen.set(next.id, true);
  }

  /** Called when the directory of a temporary path is missing in the store. */
  leave(fileId: InodeId, tempUfsPath: string): void {
    const missing = ufsParentOf(tempUfsPath);
    for (const directory of this.#directoriesAbove(fileId))
      if (this.#placeOf(directory) === missing) this.#chosen.delete(directory.id);
  }

  /** The directories above a file that its store has, from the root of the mount down. */
  #directoriesAbove(fileId: InodeId): readonly DirectoryInode[] {
    const path = this.#view.pathOf(fileId);
    if (path === null) return [];
    const chain = this.#view.chainOf(fileId) ?? [];
    const within = chain.slice(this.#view.mounts().depthOfMount(path));
    return within.filter(
      (inode) => inode.kind === "directory" && inode.isInUfs,
    ) as DirectoryInode[];
  }

  #placeOf({ id }: DirectoryInode): string {
    const path = this.#view.pathOf(id);
    return path === null ? "" : trimUfsUri(this.#view.mounts().resolve(path).ufsPath);
  }
}
