/**
 * The inodes that the kernel knows, each standing for one file identity of the cluster. Pure.
 *
 * The kernel keeps one page cache for a node. So a file that others rewrite while it is open here
 * gets a second node, and programs that have the first one open keep their bytes.
 * @module
 */

import { containerIdOf, type InodeId, isFileId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { childOf, type Path, ROOT_PATH } from "../../../base/common/path.ts";
import type { FileType, Instant, NewAttributes } from "../../../base/common/posix.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { KernelCache } from "../kernel/device.ts";
import { FuseError } from "../kernel/errno.ts";
import { ROOT_NODE } from "../kernel/protocol.ts";
import {
  NO_RECORDER,
  type NodeRow,
  type Recorder,
  type SavedTable,
  sourceOf,
} from "../recovery/rows.ts";
import { KernelLength } from "./kernel_length.ts";

/** Directories that were imported from Alluxio have ids that files have as containers. */
const FILE_INODES_MIN = 2 ** 52;

/**
 * The number that stat(2) shows for an id. Archives keep only its low bits, which are the same in
 * the ids of all files. The root's id is 0, which readdir(3) passes over.
 */
export function inodeOf(clusterId: bigint): number {
  const id = clusterId as InodeId;
  if (isFileId(id)) return FILE_INODES_MIN + Number(containerIdOf(id));
  return Number(BigInt.asUintN(52, id)) || Number.MAX_SAFE_INTEGER;
}

/** Equal for statuses with equal bytes. */
export function versionOf({ id, revision, lengthBytes }: FileStatus): string {
  return [id.toString(16), revision, lengthBytes].join();
}

export function isSameVersion(one: FileStatus, other: FileStatus): boolean {
  const { id, revision, lengthBytes } = one;
  return id === other.id && revision === other.revision && lengthBytes === other.lengthBytes;
}

/** A file as the programs see it that have it open. */
export interface OpenVersion {
  readonly status: FileStatus;
  readonly lengthBytes: number;
  /** The time of the last write that is not committed. */
  readonly modified: Instant | null;
  /** The same, also for attributes. */
  readonly changed: Instant | null;
  /** Attributes that the next commit sets. */
  readonly deferred?: NewAttributes | undefined;
  readonly isRemoved: boolean;
  /** @returns false for a version that has replaced the open one */
  observe(status: FileStatus, askedAt: number): boolean;
}

type Name = { readonly parent: Node; readonly name: string };

/** Shared, since the kernel may hold millions of nodes. */
const NO_NAMES: readonly Name[] = [];
const NO_CHILDREN = new Map<string, Node>();

export class Node {
  readonly id: number;
  readonly inode: number;
  readonly type: FileType;
  nodeId: bigint;
  /** The last name that the kernel was told. Without a parent, `anchor` is the path. */
  parent: Node | null = null;
  name = "";
  anchor = ROOT_PATH;
  /** Earlier names, which may still lead to it. */
  otherNames = NO_NAMES;
  readonly children: Map<string, Node>;
  /** Where it was found after others had moved it. */
  foundAt: Path | null = null;
  /** Until then, a system call may have reached it by another name. */
  aliasedUntilMs = 0;
  /** How often the kernel was told of it. */
  lookups = 0;
  openCount = 0;
  /** This mount has removed its name. A descriptor may remain, as of a FIFO. */
  isUnlinked = false;
  open: OpenVersion | null = null;
  /** The tick of the last change by this mount. */
  changedAt = 0;
  /** The tick at which its newest status was requested. */
  askedAt = 0;
  /** The versions whose pages and whose length the kernel may have. */
  pagesVersion = "";
  lengthVersion = "";
  readonly kernelLength = new KernelLength();
  /** Whether the kernel has read pages of that version into its cache. */
  hasPages = false;
  /** An open for writing or direct I/O rules out a backing file, until the node's last close. */
  servedOpen: "none" | "expected" | "seen" = "none";

  constructor(id: number, inode: number, { nodeId, type }: Pick<FileStatus, "nodeId" | "type">) {
    this.id = id;
    this.inode = inode;
    this.nodeId = nodeId;
    this.type = type;
    this.children = type === "directory" ? new Map() : NO_CHILDREN;
  }

  /** All names under which directories have it as a child. */
  get names(): Name[] {
    const { parent, name, otherNames } = this;
    const all = parent === null ? otherNames : [...otherNames, { parent, name }];
    return all.filter((one) => one.parent.children.get(one.name) === this);
  }

  /** Makes a name the last one. Without a parent, it goes by its anchor. */
  goBy(parent: Node | null, name: string): void {
    if (parent === this.parent && name === this.name) return;
    const others = this.names.filter((one) => one.parent !== parent || one.name !== name);
    this.otherNames = others.length === 0 ? NO_NAMES : others;
    this.parent = parent;
    this.name = name;
  }

  /** Where the kernel believes it to be. */
  get path(): Path {
    return this.parent === null ? this.anchor : childOf(this.parent.path, this.name);
  }
}

function rowOf(node: Node): NodeRow {
  const { inode, nodeId, type, lookups, name, anchor, isUnlinked } = node;
  const names = node.names.map((one) => [one.parent.id, one.name] as const);
  return {
    inode,
    nodeId,
    type,
    lookups,
    parent: node.parent?.id ?? null,
    name,
    anchor,
    names,
    isUnlinked,
  };
}

export class Nodes {
  readonly #recorder: Recorder;
  readonly root: Node;
  readonly #byId = new Map<number, Node>();
  readonly #byNodeId = new Map<bigint, Node>();
  #lastId = ROOT_NODE;
  #ticks = 0;

  /** @param status of the mounted directory */
  constructor(status: FileStatus, recorder = NO_RECORDER) {
    this.root = new Node(ROOT_NODE, inodeOf(status.nodeId), status);
    this.root.anchor = status.path as Path;
    this.#byId.set(ROOT_NODE, this.root);
    this.#recorder = recorder;
    recorder.register("nodes", sourceOf(this.#byId, rowOf));
  }

  /** @param aliasedUntilMs until when the kernel may use names that it has now */
  restore({ rows, lastKey }: SavedTable<NodeRow>, aliasedUntilMs: number): void {
    this.#lastId = Math.max(ROOT_NODE, lastKey);
    this.#recorder.touch("nodes", lastKey);
    // The newest node counts if a file has several.
    const sorted = [...rows].filter(([id]) => id !== ROOT_NODE).sort(([a], [b]) => a - b);
    for (const [id, row] of sorted) {
      const { lookups, name, anchor, isUnlinked } = row;
      const node = Object.assign(new Node(id, row.inode, row), {
        lookups,
        name,
        anchor,
        isUnlinked,
      });
      for (const lengthBytes of [0, Infinity]) node.kernelLength.allow(lengthBytes);
      if (row.names.length > 1) node.aliasedUntilMs = aliasedUntilMs;
      this.#byId.set(id, node);
      this.#byNodeId.set(node.nodeId, node);
    }
    for (const [id, row] of sorted) this.#restoreNames(this.get(id), row);
  }

  /** A node whose directory the kernel has forgotten is found by its identity. */
  #restoreNames(node: Node, row: NodeRow): void {
    for (const [id, name] of row.names) {
      const parent = this.#byId.get(id) ?? null;
      node.goBy(parent, name);
      parent?.children.set(name, node);
    }
    node.goBy(row.parent === null ? null : (this.#byId.get(row.parent) ?? null), row.name);
  }

  #touch(node: Node | undefined): void {
    if (node !== undefined) this.#recorder.touch("nodes", node.id);
  }

  get count(): number {
    return this.#byId.size;
  }

  /** Orders requests to the masters and changes, since answers can overtake each other. */
  tick(): number {
    return ++this.#ticks;
  }

  /** @throws FuseError ESTALE for a node that the kernel has forgotten */
  get(id: number): Node {
    const node = this.#byId.get(id);
    if (node === undefined) throw new FuseError("ESTALE");
    return node;
  }

  /** The same kernel, whose notifications the nodes hear of. */
  watching(kernel: KernelCache): KernelCache {
    const note = (id: number) => this.#byId.get(id)?.kernelLength.noteNotified();
    const noting = (id: number, sent: Promise<void>) => {
      note(id);
      return sent.then(() => note(id));
    };
    return {
      isAwaited: (unique) => kernel.isAwaited?.(unique) ?? true,
      dropAttributes: (id) => {
        note(id);
        kernel.dropAttributes(id);
      },
      dropPages: (id) => noting(id, kernel.dropPages(id)),
      extend: (id, ...stored) => noting(id, kernel.extend(id, ...stored)),
    };
  }

  pathOf(id: number): Path | undefined {
    return this.#byId.get(id)?.path;
  }

  find({ nodeId }: FileStatus): Node | undefined {
    return this.#byNodeId.get(nodeId);
  }

  /** The node that shows a status. */
  of(status: FileStatus, askedAt: number): Node {
    const known = this.find(status);
    if (known?.type === status.type && known.open?.observe(status, askedAt) !== false) return known;
    // By another inode number, `tail -F` notices that its descriptor is left behind.
    const inode = inodeOf(known === undefined ? status.nodeId : status.id);
    const node = new Node(++this.#lastId, inode, status);
    invariant(!this.#byId.has(node.id), "a node's number is not reused");
    this.#byId.set(node.id, node);
    this.#byNodeId.set(node.nodeId, node);
    return node;
  }

  /** The next status of its file gets a new node, as if the kernel had forgotten this one. */
  retire(node: Node): void {
    if (this.#byNodeId.get(node.nodeId) === node) this.#byNodeId.delete(node.nodeId);
  }

  /** The masters have evicted the node's metadata, and loaded it again. */
  reidentify(node: Node, { nodeId }: FileStatus): void {
    this.retire(node);
    node.nodeId = nodeId;
    this.#touch(node);
    if (!this.#byNodeId.has(nodeId)) this.#byNodeId.set(nodeId, node);
  }

  name(node: Node, parent: Node, name: string): void {
    invariant(parent.type === "directory", "only a directory has children");
    this.#touch(node);
    this.#touch(parent.children.get(name));
    if (node.type === "directory") this.#unname(node);
    node.goBy(parent, name);
    node.foundAt = null;
    node.isUnlinked = false;
    parent.children.set(name, node);
  }

  /** The node of a name. One with several goes by this one from now on. */
  child(parent: Node, name: string): Node | undefined {
    const node = parent.children.get(name);
    if (node !== undefined) this.name(node, parent, name);
    return node;
  }

  unlink(parent: Node, name: string): void {
    const node = parent.children.get(name);
    if (node !== undefined) node.isUnlinked = true;
    this.#touch(node);
    parent.children.delete(name);
  }

  /** For a node that the kernel reaches without a name, such as a working directory. */
  anchor(node: Node, path: Path): void {
    this.#unname(node);
    node.parent = null;
    node.anchor = path;
    this.#touch(node);
  }

  #unname(node: Node): void {
    for (const { parent, name } of node.names) parent.children.delete(name);
  }

  forget(id: number, count: number): void {
    const node = this.#byId.get(id);
    if (node === undefined || node === this.root) return;
    node.lookups -= count;
    if (count > 0 || node.lookups <= 0) this.#touch(node);
    if (node.lookups > 0 || node.openCount > 0) return;
    invariant(node.open === null, "an open node is not forgotten");
    this.#byId.delete(id);
    this.retire(node);
    this.#unname(node);
  }
}
