/**
 * The nodes that the kernel knows. A node is a number for a file or directory, which stays the same
 * while the file is renamed, and while a new version of it is written through this mount.
 *
 * The kernel counts how often it was told of a node, and says when it forgets it. Then the number
 * is never used again.
 *
 * Pure.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import { containerIdOf, type InodeId, isFileId } from "../common/ids.ts";
import { childOf, type Path, parsePath } from "../common/path.ts";
import type { Draft } from "./draft.ts";
import { FuseError } from "./errno.ts";
import { ROOT_NODE } from "./protocol.ts";
import type { VersionReader } from "./version_reader.ts";

/** A status from the masters, with the user who asked and the time. */
export type Known = {
  readonly status: FileStatus;
  readonly uid: number;
  readonly askedMs: number;
  /** `View.changeCount` before the masters were asked. */
  readonly askedAt: number;
};

/** The number that stat(2) shows for a file. The root's id is 0, which readdir(3) passes over. */
export function inodeOf(status: FileStatus): number {
  const id = status.id as InodeId;
  // The low bits of long ids repeat. Even numbers are free, since the id of a file is odd.
  if (id > Number.MAX_SAFE_INTEGER && isFileId(id)) return 2 ** 52 + 2 * Number(containerIdOf(id));
  return Number(BigInt.asUintN(53, id)) || Number.MAX_SAFE_INTEGER;
}

export class Node {
  readonly id: number;
  /** That of the first version, so that it stays the same. */
  readonly inode: number;
  readonly isDirectory: boolean;
  /** Null for the root, and when nothing leads to the node any more. */
  parent: Node | null;
  name: string;
  readonly children = new Map<string, Node>();
  /** How often the kernel was told of it. */
  lookups = 0;
  openCount = 0;
  known: Known | null = null;
  /** When this mount has last changed it, as counted by the `View`. */
  changedAt = 0;
  /** The cluster's number of the version that this node shows. */
  fileId: bigint;
  /** The version whose bytes the kernel may have in its cache. */
  cachedVersion = "";
  /** The kernel has these bytes from writes, which leave out the end of the last page. */
  isCacheWritten = false;
  /** The kernel may have bytes in its cache that the file does not have there. */
  isCacheWrong = false;
  /** For a directory: the last of its names that had to be looked up, and how many in a row. */
  lookedUp = { name: "", count: 0 };
  reader: VersionReader | null = null;
  /** The version that is being written. */
  draft: Draft | null = null;
  /** While a draft is given up, whose half-written file the cluster may still have. */
  leaving: Promise<void> | null = null;
  /** Where the cluster keeps a removed file for the programs that have it open. */
  hiddenPath: Path | null = null;
  /** Why nothing leads to it any more, if that is known. */
  fate: "moved" | "removed" | null = null;
  /** When the kernel was last told its name. */
  namedMs = 0;
  /** Counts when a rename of it by this mount begins, and when it ends. */
  renameSteps = 0;

  constructor(id: number, parent: Node | null, name: string, status: FileStatus) {
    this.id = id;
    this.inode = inodeOf(status);
    this.isDirectory = status.isDirectory;
    this.parent = parent;
    this.name = name;
    this.fileId = status.id;
  }

  /** This mount has bytes for it that the cluster does not have yet. */
  get isBeingWritten(): boolean {
    return this.draft?.hasChanges === true;
  }

  /** Changes attributes between two commits: a new version takes over only what it has seen. */
  betweenCommits(change: () => Promise<void>): Promise<void> {
    return this.draft?.inTurn(change) ?? change();
  }

  /** Whether a file of the cluster is its version, or one that its draft will replace. */
  shows(status: FileStatus): boolean {
    return status.id === this.fileId || this.draft?.mayReplace(status) === true;
  }

  /** A file that programs have open, or whose last commit is under way. */
  get isUsedFile(): boolean {
    return this.openCount > 0 || this.draft !== null;
  }

  /** Changes when this mount renames it or a directory above it; null while it does. */
  get renameStamp(): number | null {
    const above = this.parent === null ? 0 : this.parent.renameStamp;
    return above === null || this.renameSteps % 2 === 1 ? null : above + this.renameSteps;
  }

  /** This host has all bytes for the programs that have it open. */
  get isHere(): boolean {
    return this.draft === null ? this.reader?.isKept === true : this.draft.hasBytes;
  }

  /** Nothing leads to it any more. */
  get isGone(): boolean {
    return this.parent === null && this.id !== ROOT_NODE;
  }
}

export class Nodes {
  readonly root: Node;
  readonly #rootPath: Path;
  readonly #byId = new Map<number, Node>();
  readonly #openByFileId = new Map<bigint, Node>();
  #lastId = ROOT_NODE;

  /** @param rootPath the directory of the cluster that is mounted */
  constructor(rootPath: Path, status: FileStatus) {
    this.#rootPath = rootPath;
    this.root = new Node(ROOT_NODE, null, "", status);
    this.#byId.set(ROOT_NODE, this.root);
  }

  /** @throws FuseError ESTALE for a node that the kernel has forgotten */
  get(id: number): Node {
    const node = this.#byId.get(id);
    if (node === undefined) throw new FuseError("ESTALE");
    return node;
  }

  get count(): number {
    return this.#byId.size;
  }

  /**
   * Where the cluster has a node.
   * @throws FuseError ESTALE when nothing leads to it any more; then the kernel looks its name up
   */
  pathOf(node: Node): Path {
    const path = this.pathOrNull(node);
    if (path === null) throw new FuseError("ESTALE");
    return path;
  }

  pathOrNull(node: Node): Path | null {
    if (node === this.root) return this.#rootPath;
    if (node.hiddenPath !== null) return node.hiddenPath;
    const above = node.parent === null ? null : this.pathOrNull(node.parent);
    return above === null ? null : childOf(above, node.name);
  }

  /** The node by which programs have a file open, under whatever name. */
  openOf(fileId: bigint): Node | null {
    return this.#openByFileId.size === 0 ? null : (this.#openByFileId.get(fileId) ?? null);
  }

  /** A program opens the file of a node. */
  open(node: Node): void {
    node.openCount += 1;
    if (!this.#openByFileId.has(node.fileId)) this.#openByFileId.set(node.fileId, node);
  }

  close(node: Node): void {
    node.openCount -= 1;
    if (node.openCount === 0 && this.openOf(node.fileId) === node)
      this.#openByFileId.delete(node.fileId);
  }

  /** The node shows another version, which this mount has made or is about to empty. */
  setVersion(node: Node, fileId: bigint): void {
    if (this.openOf(node.fileId) === node) this.#openByFileId.delete(node.fileId);
    node.fileId = fileId;
    if (node.openCount > 0) this.#openByFileId.set(fileId, node);
  }

  /**
   * The node for what a name leads to now. If another file has taken the name, it gets a node of
   * its own, and programs that have the old one open keep that.
   * @param askedAt when the masters were asked, as counted by the `View`. An answer of before this
   * mount changed the file says nothing of others
   */
  at(parent: Node, name: string, status: FileStatus, askedAt: number): Node {
    const found = parent.children.get(name);
    if (found !== undefined) {
      const isOld = found.changedAt > askedAt;
      if (found.shows(status) || isOld) return found;
      this.detach(found);
    }
    this.#lastId += 1;
    const node = new Node(this.#lastId, parent, name, status);
    parent.children.set(name, node);
    this.#byId.set(node.id, node);
    return node;
  }

  /**
   * The node of a file that this mount has just made. The name was free, so an older file that
   * programs still write has another one by now, or none.
   */
  made(parent: Node, name: string, status: FileStatus): Node {
    const former = parent.children.get(name);
    if (former !== undefined && former.fileId !== status.id) this.detach(former);
    return this.at(parent, name, status, Number.POSITIVE_INFINITY);
  }

  /** Nothing leads to the node any more. */
  detach(node: Node): void {
    if (node.parent?.children.get(node.name) === node) node.parent.children.delete(node.name);
    node.parent = null;
    this.dropUnused(node);
  }

  move(node: Node, parent: Node, name: string): void {
    const replaced = parent.children.get(name);
    if (replaced !== undefined && replaced !== node) this.detach(replaced);
    if (node.parent?.children.get(node.name) === node) node.parent.children.delete(node.name);
    node.parent = parent;
    node.name = name;
    node.fate = null;
    parent.children.set(name, node);
  }

  /** A directory has another path, and so have removed files that are kept in it. */
  moveHidden(from: Path, to: Path): void {
    for (const node of this.#byId.values())
      if (node.hiddenPath?.startsWith(`${from}/`) === true)
        node.hiddenPath = parsePath(`${to}${node.hiddenPath.slice(from.length)}`);
  }

  forget(id: number, count: number): void {
    const node = this.#byId.get(id);
    if (node === undefined) return;
    node.lookups -= count;
    this.dropUnused(node);
  }

  /** Forgets a node that neither the kernel nor a program uses. */
  dropUnused(node: Node): void {
    const isUsed =
      node === this.root || node.lookups > 0 || node.openCount > 0 || node.children.size > 0;
    if (isUsed || node.draft !== null) return;
    node.reader?.close();
    this.#byId.delete(node.id);
    const { parent } = node;
    if (parent === null) return;
    if (parent.children.get(node.name) === node) parent.children.delete(node.name);
    this.dropUnused(parent);
  }
}
