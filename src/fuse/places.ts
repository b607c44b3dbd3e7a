/**
 * Where the cluster has the files that programs have open. Other clients may move them, or a
 * directory above them, and descriptors follow.
 *
 * A file is looked for under its name first, and by its id if another file or none is there. A node
 * whose file is found elsewhere gives up its name.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { Attributes, FileSystem } from "../client/file_system.ts";
import type { StatusOptions } from "../client/options.ts";
import { isRockpoolError } from "../common/errors.ts";
import { orNull } from "../common/or_null.ts";
import { nameOf, type Path, parentOf, parsePath } from "../common/path.ts";
import { statusById } from "./by_id.ts";
import { FuseError } from "./errno.ts";
import { isHidden } from "./hidden_files.ts";
import type { Node, Nodes } from "./nodes.ts";
import type { OwnVersions } from "./own_versions.ts";

/** Where a new version of a file belongs, and what is there now. */
export type Place = { readonly path: Path; readonly status: FileStatus | null };

export class Places {
  readonly #nodes: Nodes;
  readonly #ownFiles: () => Promise<FileSystem>;

  /** @param ownFiles acts as the user that runs the mount */
  constructor(nodes: Nodes, ownFiles: () => Promise<FileSystem>) {
    this.#nodes = nodes;
    this.#ownFiles = ownFiles;
  }

  /** The status of a file, also in a directory that its user may not list. Null: it is gone. */
  async byId(files: FileSystem, id: bigint, options?: StatusOptions): Promise<FileStatus | null> {
    const status = await statusById(files, id, options);
    if (status !== null) return status;
    const own = await this.#ownFiles();
    return own === files ? null : statusById(own, id, options);
  }

  /**
   * Finds the file of a node by its id.
   * @returns null when others have removed or replaced it
   */
  async locate(
    node: Node,
    files: FileSystem,
    id = node.fileId,
    options: StatusOptions = {},
  ): Promise<FileStatus | null> {
    const renames = node.renameStamp;
    const status = await this.byId(files, id, options);
    if (status === null) return null;
    // Under any other hidden name it is a new version on its way, or another mount has removed it.
    if (node.hiddenPath !== null) return status.name === nameOf(node.hiddenPath) ? status : null;
    if (isHidden(status.name)) return null;
    // A rename by this mount changes the cluster and the nodes at different moments.
    const isSettled = renames !== null && renames === node.renameStamp;
    if (isSettled && status.path !== this.#nodes.pathOrNull(node)) {
      node.fate = "moved";
      this.#nodes.detach(node);
    }
    return status;
  }

  /** Whether others have moved a file that programs use, so that its name no longer leads to it. */
  async hasLeft(node: Node, files: FileSystem): Promise<boolean> {
    return node.isUsedFile && (await this.locate(node, files)) !== null && node.isGone;
  }

  /** The file that has the name of a node. Null also when the user may no longer go there. */
  async named(node: Node, files: FileSystem, options?: StatusOptions): Promise<FileStatus | null> {
    const path = this.#nodes.pathOrNull(node);
    try {
      return path === null ? null : await orNull(files.getStatus(path, options));
    } catch (error) {
      if (isRockpoolError(error, "PERMISSION_DENIED")) return null;
      throw error;
    }
  }

  /**
   * The place of a file that is being written. If others have removed or replaced it, that is its
   * name, as long as the directory there is the same.
   * @param own the versions that may be the file's
   * @throws FuseError ESTALE when there is no such place
   */
  async of(
    node: Node,
    files: FileSystem,
    own: OwnVersions,
    options: StatusOptions,
  ): Promise<Place> {
    const { ids } = own;
    const named = await this.named(node, files, options);
    let status = named !== null && ids.includes(named.id) ? named : null;
    for (const id of ids) status ??= await this.locate(node, files, id, options);
    if (named !== null && own.isReloaded(named)) status ??= named;
    if (status !== null) return { path: parsePath(status.path), status };
    const path = this.#nodes.pathOf(node);
    const { parent } = node;
    const isSame =
      parent === this.#nodes.root ||
      (parent !== null && (await orNull(files.getStatus(parentOf(path))))?.id === parent.fileId);
    if (!isSame) throw new FuseError("ESTALE");
    return { path, status: named };
  }

  /**
   * Changes attributes of a node. A file that has taken the name of an open one stays as it is,
   * unless the bytes written here are to replace it.
   * @throws FuseError ESTALE
   */
  async setAttribute(node: Node, files: FileSystem, change: Attributes): Promise<void> {
    if (!node.isUsedFile) return files.setAttribute(this.#nodes.pathOf(node), change);
    const { fileId } = node;
    const isChangedAt = async (path: string | null) =>
      path !== null && (await orNull(files.setAttribute(path, change, { fileId }))) !== null;
    if (await isChangedAt(this.#nodes.pathOrNull(node))) return;
    if (await isChangedAt((await this.locate(node, files, fileId))?.path ?? null)) return;
    if (node.fileId !== fileId) return this.setAttribute(node, files, change); // a new version
    const named = node.isBeingWritten ? await this.named(node, files) : null;
    if (named !== null && node.shows(named))
      return files.setAttribute(named.path, change, { fileId: named.id });
    this.#nodes.detach(node);
    throw new FuseError("ESTALE");
  }
}
