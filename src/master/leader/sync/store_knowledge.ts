/**
 * What this master knows of the stores, and since when: a record for each directory, and a time for
 * each name that was looked up. It is not replicated; what is forgotten costs another query.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { childOf } from "../../../base/common/path.ts";
import type { PageValidator } from "../../../ufs/under_file_system.ts";
import type { DirectoryInode, Inode } from "../../model/inode.ts";
import { isSettled } from "./difference.ts";
import type { SyncParts } from "./sync_parts.ts";

/** Same as the default of Alluxio's `alluxio.master.ufs.path.cache.capacity`. */
const ENTRIES_MAX = 100_000;

/** As `sinceMs`: whatever the namespace has will do. */
export const CACHED = -Infinity;
/** As `sinceMs`: any observation by this master will do. */
export const EVER = -Number.MAX_VALUE;

export type Name = Pick<Inode, "parentId" | "name">;
/** A driver can compare its own digests without parsing the pages. */
export type PageDigest = PageValidator | { readonly digest: string };

type Directory = {
  /** When its last listing began. */
  listedMs: number;
  /** When this leader created it; it was empty then. */
  createdMs: number;
  /**
   * Whether the last lookup of an unknown name found nothing, or a directory. Before that, whether
   * its first children are directories.
   */
  hadNoFile: boolean;
  /** The last listing's digests, kept while the namespace agrees with it. */
  digests?: readonly PageDigest[] | undefined;
  /** Whether that listing has found a change, so that the next one probably will. */
  isChanging?: boolean;
  /** Consecutive comparisons of digests that have failed, although no change was found. */
  failedCount: number;
};

const UNKNOWN = { listedMs: CACHED, createdMs: CACHED, hadNoFile: false, failedCount: 0 };

export class StoreKnowledge {
  readonly #state: SyncParts["state"];
  readonly #directories = new BoundedMap<InodeId, Directory>(ENTRIES_MAX);
  readonly #foundMs = new BoundedMap<InodeId, number>(ENTRIES_MAX);
  /** By location, until the store may have a file there that the namespace does not show. */
  readonly #absent = new BoundedMap<string, { parentId: InodeId; atMs: number }>(ENTRIES_MAX);

  constructor(parts: SyncParts, now: () => number) {
    const { state, journal, intents } = parts;
    this.#state = state;
    journal.onLeadership(() => this.#directories.clear());
    intents.onConfirmed((id, sinceMs) => this.noteFound(id, sinceMs));
    state.onChanges(({ inodes, newDirectories }) => {
      for (const id of newDirectories) if (parts.isReady()) this.note(id, { createdMs: now() });
      // A directory's own inode changes when it loses a child.
      for (const [id, inode] of inodes)
        for (const changed of [id, inode?.parentId ?? id])
          if (this.of(changed).digests) this.note(changed, { digests: undefined, failedCount: 0 });
    });
    state.onStoreChange((change) => {
      if (change.kind === "evicted") this.#absent.clear(); // its parents may have moved since
      if (change.kind === "reserved")
        for (const ufsPath of change.ufsPaths) this.#absent.delete(ufsPath);
    });
  }

  of(id: InodeId): Readonly<Directory> {
    return this.#directories.get(id) ?? UNKNOWN;
  }

  note(id: InodeId, facts: Partial<Directory>): void {
    const known = this.#directories.get(id) ?? { ...UNKNOWN };
    this.#directories.setNewest(id, Object.assign(known, facts));
  }

  noteFound(id: InodeId, atMs: number): void {
    this.#foundMs.setNewest(id, atMs);
  }

  noteAbsent(name: Name, atMs: number): void {
    this.#absent.set(this.#locationOf(name), { parentId: name.parentId, atMs });
  }

  /** Whether a lookup is of no use. A missing root removes no mount point: it may come back. */
  isFresh(inode: Inode | null, sinceMs: number): boolean {
    if (inode === null) return false;
    const { view } = this.#state;
    const atMs = Math.max(this.#foundMs.get(inode.id) ?? CACHED, this.of(inode.parentId).listedMs);
    if (atMs >= sinceMs || (inode.kind === "file" && !isSettled(view, inode))) return true;
    const path = view.pathOf(inode.id);
    return path === null || view.mounts().isMountPoint(path);
  }

  /** Another directory may have taken the parent's place. */
  isAbsent(name: Name, sinceMs: number): boolean {
    const known = this.#absent.get(this.#locationOf(name));
    return known?.parentId === name.parentId && known.atMs >= sinceMs;
  }

  /** Whether this leader has created a directory since then, and has found no other of its name. */
  isOwn(inode: Inode, sinceMs: number): boolean {
    return inode.kind === "directory" && inode.isListed && this.of(inode.id).createdMs >= sinceMs;
  }

  /** Whether the namespace has had all children of a directory at some time since then. */
  isComplete({ id, isListed }: DirectoryInode, sinceMs: number): boolean {
    return isListed && Math.max(this.of(id).createdMs, this.of(id).listedMs) >= sinceMs;
  }

  #locationOf({ parentId, name }: Name): string {
    const { view } = this.#state;
    const parent = view.pathOf(parentId);
    return parent === null ? "" : view.mounts().resolve(childOf(parent, name)).ufsPath;
  }
}
