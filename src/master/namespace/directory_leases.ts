/**
 * Grants directory leases: a page of children with all that opening them needs, which holds until
 * it is recalled (leader/sessions/cache_leases.ts) or a sync is due. No store is asked for it.
 * @module
 */
import { childOf, type Path } from "../../common/path.ts";
import type { Sessions } from "../leader/sessions/sessions.ts";
import { freshnessFor } from "../leader/sync/ufs_loader.ts";
import type { Call, DirectoryLease, FileInfo, LeaseOptions } from "../model/api.ts";
import type { Inode } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { nodeIdOf } from "../model/node_index.ts";
import { EXECUTE, mayAccess, mayTraverse, READ } from "../model/permissions.ts";
import type { NamespaceParts } from "./namespace_reader.ts";

const PAGE_CHILDREN = 1000;
/** Bounds the size of a page. Opening such a file costs little beside reading it. */
const BLOCKS_MAX = 4;
const REFUSED: DirectoryLease = { fileInfos: [], durationMs: 0 };

type Parts = NamespaceParts & {
  readonly sessions: Pick<Sessions, "watch">;
  readonly leasesDirectories: boolean;
};

export class DirectoryLeases {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Refuses instead of failing: the client's next lookup tells what is wrong. */
  async grant(
    call: Call,
    path: Path,
    { watch, startAfter }: LeaseOptions,
  ): Promise<DirectoryLease> {
    const { begin, journal, state, loader, sessions, leasesDirectories } = this.#parts;
    await begin();
    await journal.readBarrier();
    const { view } = state;
    const walk = view.walk(path);
    const inode = targetOf(walk);
    if (!leasesDirectories || inode?.kind !== "directory") return REFUSED;
    const { principal } = call;
    const mayList = mayTraverse(principal, walk) && mayAccess(principal, inode, READ | EXECUTE);
    const freshMs = loader.freshForMs({ inode, path }, freshnessFor(call));
    const durationMs = Math.floor(Math.min(watch.durationMs, freshMs));
    if (!mayList || durationMs <= 0) return REFUSED;
    sessions.watch(watch.sessionId, walk.inodes, durationMs, true);
    const children = view.children(inode.id, startAfter || null, PAGE_CHILDREN);
    const fileInfos = children.flatMap(
      ({ id, name }) => this.#coveredInfo(call, view.existing(id), childOf(path, name)) ?? [],
    );
    const nextAfter = children[PAGE_CHILDREN - 1]?.name;
    return { fileInfos, durationMs, nodeId: nodeIdOf(inode), nextAfter };
  }

  /** Null for a child that is unreadable, depends on other inodes, or has its own sync interval. */
  #coveredInfo({ principal }: Call, inode: Inode, path: Path): FileInfo | null {
    const { state, infoOf } = this.#parts;
    if (!mayAccess(principal, inode, READ) || state.view.pathConfigurations().has(path))
      return null;
    const info = infoOf(inode, path);
    const { type = "file", linkCount = 1 } = info.posix ?? {};
    const isPlain =
      info.isDirectory || (type === "file" && linkCount === 1 && info.id === inode.id);
    return isPlain && info.isCompleted && info.blocks.length <= BLOCKS_MAX ? info : null;
  }
}
