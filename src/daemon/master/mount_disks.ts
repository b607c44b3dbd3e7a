/**
 * Notes the disks of all local under stores, and the folders of those in HDFS, on every master, so
 * that each one would miss them when it leads. One without a note of a store asks the leader.
 *
 * A master learns of a mount soon after it has applied it, also by a checkpoint. Stores are looked
 * at beside all other work, and few at a time: one that hangs holds a thread, and only delays the
 * others.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { ROOT_INODE_ID } from "../../base/common/ids.ts";
import { ROOT_PATH } from "../../base/common/path.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { MountRow } from "../../master/model/inode.ts";
import type { NamespaceView } from "../../master/model/inode_tree.ts";
import type { MountTable } from "../../master/model/mount_table.ts";
import type { StandbyReporter } from "../../master/services/standby_reporter.ts";
import { locate } from "../../ufs/configured/under_stores.ts";
import type { KnownDisks } from "../../ufs/local/known_disks.ts";
import type { MountedUfs } from "../../ufs/ufs_uri.ts";

/** Stores that are looked at together, besides those that hang. */
const LOOKS_MAX = 2;
/** A store hangs when it does not answer for so long. */
const HANGING_MS = 10_000;
/** Threads that stores may hold, of the 64 that a daemon has. */
const HANGING_MAX = 8;
/** Pause before stores that showed no files are looked at again. */
export const REST_MS = 30_000;

/** Inodes among which a file of the root's store is searched. */
const SEARCHED_MAX = 256;

/** Whether the namespace has a file in the root's store. Directories may be yet to be made. */
function hasFileInRoot(view: NamespaceView): boolean {
  const mounts = view.mounts();
  const directories = [ROOT_INODE_ID];
  let left = SEARCHED_MAX;
  for (let at = directories.pop(); at !== undefined && left > 0; at = directories.pop())
    for (const { id } of view.children(at, null, Math.ceil(left / 4))) {
      left--;
      const inode = view.inodeInPassing(id);
      if (inode?.persistence !== "PERSISTED") continue;
      if (inode.kind === "file" && inode.isCompleted) return true;
      const path = inode.kind === "directory" ? view.pathOf(id) : null;
      if (path !== null && !mounts.isMountPoint(path)) directories.push(id);
    }
  return false;
}

/**
 * Whether the namespace tells that a local store's folder has existed. A master that is new, or has
 * lost its disk, has no notes of stores that were away since.
 */
export function isFolderInUse(view: NamespaceView, folder: string): boolean {
  if (view.restoring() !== null || !view.isInitialized()) return false;
  const mount = view.mounts().overlapping(folder);
  if (mount === null || locate(mount.ufsUri).path !== folder) return false;
  // Other folders than that of the root were there when they were mounted.
  return mount.path !== ROOT_PATH || hasFileInRoot(view);
}

/** Notes the store of a mount. Never rejects. @returns false when it has to be looked at again */
export type NoteStore = (mount: Pick<MountRow, "mountId" | "path" | "ufsUri">) => Promise<boolean>;

export function storeNotes(
  disks: Pick<KnownDisks, "note" | "noteFolder" | "noteUnseen">,
  open: MountedUfs,
  leader: Pick<StandbyReporter, "diskOf">,
): NoteStore {
  return async ({ mountId, path: mountPath, ufsUri }) => {
    try {
      const { kind, store, path } = locate(ufsUri);
      if (kind === "local") {
        // First, since the folder below a disk that is missing here may have files.
        await disks.noteUnseen(path, () => leader.diskOf(BigInt(mountId)));
        return await disks.note(path);
      }
      if (kind !== "hdfs") return true;
      // Other folders than that of the root were there when they were mounted.
      if (mountPath === ROOT_PATH && (await open(ufsUri, null).status(path)) === null) return false;
      await disks.noteFolder(store + path);
      return true;
    } catch (error) {
      if (isRockpoolError(error)) return false; // calls that need the store report it
      throw error;
    }
  };
}

export class MountDisks {
  readonly #note: NoteStore;
  readonly #mounts: () => MountTable;
  readonly #clock: Clock;
  #table: MountTable | null = null;
  #lookedMs = 0;
  /** Mounts whose stores are not noted yet, by location. */
  #wanted = new Map<string, MountRow>();
  /** Stores that are looked at, and since when. */
  readonly #asked = new Map<string, number>();

  constructor(note: NoteStore, mounts: () => MountTable, clock: Clock) {
    this.#note = note;
    this.#mounts = mounts;
    this.#clock = clock;
  }

  /** Called again and again; returns at once. */
  look(): void {
    const table = this.#mounts();
    const nowMs = this.#clock.monotonicMs();
    if (table !== this.#table) this.#wanted = new Map(table.rows.map((row) => [row.ufsUri, row]));
    else if (nowMs - this.#lookedMs < REST_MS) return;
    this.#table = table;
    this.#lookedMs = nowMs;
    this.#askNext([...this.#wanted.values()]);
  }

  #askNext(mounts: MountRow[]): void {
    while (this.#mayAsk()) {
      const mount = mounts.shift();
      if (mount === undefined) return;
      if (!this.#asked.has(mount.ufsUri)) void this.#ask(mount).then(() => this.#askNext(mounts));
    }
  }

  #mayAsk(): boolean {
    const sinceMs = this.#clock.monotonicMs() - HANGING_MS;
    const working = [...this.#asked.values()].filter((askedMs) => askedMs > sinceMs);
    return working.length < LOOKS_MAX && this.#asked.size < HANGING_MAX;
  }

  async #ask(mount: MountRow): Promise<void> {
    const { ufsUri } = mount;
    this.#asked.set(ufsUri, this.#clock.monotonicMs());
    const isNoted = await this.#note(mount);
    this.#asked.delete(ufsUri);
    if (isNoted) this.#wanted.delete(ufsUri);
  }
}
