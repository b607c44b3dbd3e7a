/**
 * Searches an under store for files that the namespace does not know, before a change would remove
 * them: others may have created them.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import type { InodeId } from "../../../common/ids.ts";
import { type Path, parentOf } from "../../../common/path.ts";
import { forEachOf } from "../../../ufs/attempts.ts";
import type { KnownDirectory } from "../../../ufs/known_tree.ts";
import { pathWithinStore, type UfsRegistry } from "../../../ufs/ufs_uri.ts";
import type { UfsStatus, UfsVersion, UnderFileSystem } from "../../../ufs/under_file_system.ts";
import type { World } from "../../../world/ports.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { Call } from "../../model/api.ts";
import { type DirectoryInode, type FileInode, versionsInStore } from "../../model/inode.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { EXECUTE, mayAccess, WRITE } from "../../model/permissions.ts";
import { isStoreFailure } from "../leader_error.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";
import type { StorePatience } from "../sync/store_patience.ts";
import type { LeftVersions } from "../writes/left_versions.ts";
import type { StoreFile } from "../writes/worker_views.ts";
import type { Writers } from "../writes/writers.ts";
import { isVersionOf } from "./known_version.ts";
import { isVersionAt } from "./stored_version.ts";
import type { UfsIntents } from "./ufs_intents.ts";

/**
 * Number of attempts, since the namespace may learn of a file just after it was written to the
 * store.
 */
const ATTEMPTS_MAX = 10;
const PAUSE_MS = 100;
/** Concurrent questions to a store. */
const AT_ONCE = 16;
/** Inodes that are searched at most for a file that is being written. */
const SEARCH_MAX = 1000;

type KnownOptions = {
  /** Directories that are mount points of other stores. */
  readonly mounted?: ReadonlySet<InodeId>;
  /** Others may have new files of the known names: only the known versions count. */
  readonly isExact?: boolean;
  /**
   * Gets the files whose names the store has, perhaps with files of others: incomplete ones, and
   * those that are to replace others.
   */
  readonly onUnsure?: (file: FileInode) => void;
};

/**
 * The entries in an under store that the namespace knows below a directory, which may be part of a
 * removed tree.
 *
 * Incomplete files are known, and so are the directories above them, which only a complete file
 * marks as being in the store: a worker may finish a file there after its client was killed.
 */
export function knownIn(
  view: NamespaceView,
  directoryId: InodeId,
  options: KnownOptions,
): KnownDirectory {
  const isMeant = (name: string, version: UfsVersion) => {
    const inode = view.child(directoryId, name);
    return inode !== null && versionsInStore(inode).some((known) => isVersionOf(known, version));
  };
  return {
    child(name) {
      const inode = view.child(directoryId, name);
      if (inode === null || options.mounted?.has(inode.id)) return null;
      if (inode.kind === "directory") return knownIn(view, inode.id, options);
      const isUnsure = !inode.isCompleted || inode.replaces.length > 0;
      if (isUnsure) options.onUnsure?.(inode);
      return isUnsure || inode.isInUfs ? "file" : null;
    },
    isMeant: options.isExact ? isMeant : undefined,
  };
}

function neverListed(directory: Path, path: Path): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot delete ${directory}: UFS dir not in sync. Sync UFS, or delete with unchecked flag. The under store has ${path}, which was never listed here`,
    `Look at it with \`fs ls -f -R ${directory}\`, or remove all that is there with \`fs rm -R -U\``,
  );
}

type FileFilter = (file: FileInode) => boolean;

/** Whether a file is being written below a directory, as far as a short search tells. */
function hasIncomplete(view: NamespaceView, directoryId: InodeId, counts: FileFilter): boolean {
  const directories = [directoryId];
  let left = SEARCH_MAX;
  for (let at = directories.pop(); at !== undefined && left > 0; at = directories.pop())
    for (const { id } of view.children(at, null, left)) {
      const inode = view.existing(id);
      if (inode.kind === "directory") directories.push(id);
      else if (!inode.isCompleted && counts(inode)) return true;
      left -= 1;
    }
  return false;
}

export class UnseenFiles {
  readonly #state: MasterState;
  readonly #intents: UfsIntents;
  readonly #proposer: Proposer;
  readonly #ufs: UfsRegistry;
  readonly #patience: StorePatience;
  readonly #timers: World["timers"];
  readonly #writers: Pick<Writers, "isCachedFirst" | "idAt">;
  readonly #left: LeftVersions;
  readonly #isSeenByWorkers: (file: StoreFile) => Promise<boolean>;

  constructor(parts: {
    readonly state: MasterState;
    readonly intents: UfsIntents;
    readonly proposer: Proposer;
    readonly ufs: UfsRegistry;
    readonly patience: StorePatience;
    readonly timers: World["timers"];
    readonly writers: Pick<Writers, "isCachedFirst" | "idAt">;
    readonly left: LeftVersions;
    readonly isSeenByWorkers: (file: StoreFile) => Promise<boolean>;
  }) {
    this.#isSeenByWorkers = parts.isSeenByWorkers;
    this.#state = parts.state;
    this.#intents = parts.intents;
    this.#proposer = parts.proposer;
    this.#ufs = parts.ufs;
    this.#patience = parts.patience;
    this.#timers = parts.timers;
    this.#writers = parts.writers;
    this.#left = parts.left;
  }

  #placeOf(path: Path) {
    const { mount, ufsPath } = this.#state.view.mounts().resolve(path);
    const { ufsUri } = mount;
    return { ufsPath, ufsUri, store: this.#ufs(ufsUri), within: pathWithinStore(ufsPath) };
  }

  /** @throws RockpoolError errors of the store; UNAVAILABLE while it does not answer */
  #ask<T>(
    path: Path,
    question: (store: UnderFileSystem, within: string) => Promise<T>,
  ): Promise<T> {
    const { store, ufsUri, within } = this.#placeOf(path);
    return this.#patience.beforeChange(store, ufsUri, () => question(store, within));
  }

  #statusInStore(path: Path): Promise<UfsStatus | null> {
    return this.#ask(path, (store, within) => store.status(within));
  }

  /**
   * @throws RockpoolError FAILED_PRECONDITION when the store has files below a directory that the
   * namespace does not know
   */
  async checkNone(path: Path): Promise<void> {
    const { view } = this.#state;
    for (let attempt = 1; ; attempt++) {
      const directory = targetOf(view.walk(path));
      const mounts = view.mounts();
      if (directory?.kind !== "directory" || mounts.isMountPoint(path)) return;
      if (!directory.isInUfs && !(await this.#noteMade(path, directory))) return;
      const inner = mounts.within(path).map((mount) => targetOf(view.walk(mount.path as Path)));
      const mounted = new Set(inner.flatMap((inode) => inode?.id ?? []));
      const { ufsPath, within } = this.#placeOf(path);
      const unsure: FileInode[] = [];
      const onUnsure = (file: FileInode) => void unsure.push(file);
      const known = knownIn(view, directory.id, { mounted, onUnsure });
      const found = await this.#ask(path, (store) => store.findUnknown(within, known));
      if (found === null) return this.#checkOwn(path, unsure);
      const at = `${path}${found.slice(within.length)}` as Path;
      if (attempt === ATTEMPTS_MAX || (attempt > 1 && !this.#isAtWork(at)))
        throw neverListed(path, at);
      // Pending removals and files that were just written also cause differences, which soon
      // vanish.
      await this.#intents.whenClear([ufsPath]);
      if (attempt > 1) await this.#pause();
    }
  }

  /**
   * Marks a directory as being in the store if a worker has made it there for a file that was never
   * completed. @returns whether it is there
   */
  async #noteMade(
    path: Path,
    { id }: DirectoryInode,
    counts: FileFilter = () => true,
  ): Promise<boolean> {
    const { view } = this.#state;
    if (!hasIncomplete(view, id, counts)) return false;
    try {
      const { store, ufsUri, within } = this.#placeOf(path);
      if (this.#patience.isSilent(ufsUri)) return false;
      const made = await this.#patience.askable(store, ufsUri).status(within);
      // Others may have removed or renamed it meanwhile.
      if (made?.isDirectory !== true || view.pathOf(id) !== path) return false;
      await this.#proposer.propose(SYSTEM, { kind: "schedulePersist", path });
      return true;
    } catch (error) {
      // Files that are only cached can be removed while their store is away.
      if (isStoreFailure(error)) return false;
      throw error;
    }
  }

  /**
   * Called before an incomplete file is removed from a directory that only the cache has. If a
   * worker has made that directory in the store, and the file, the next listing shows it.
   */
  async noteFolderOf(path: Path): Promise<void> {
    const { view } = this.#state;
    const file = targetOf(view.walk(path));
    const folder = parentOf(path);
    const parent = targetOf(view.walk(folder));
    if (file?.kind !== "file" || file.isCompleted) return;
    if (parent?.kind === "directory" && !parent.isInUfs) await this.#noteMade(folder, parent);
  }

  /** Called before a rename, so that a folder which a worker has made moves with its directory. */
  async noteMoved({ principal }: Call, path: Path): Promise<void> {
    const { view } = this.#state;
    const moved = targetOf(view.walk(path));
    if (moved?.kind !== "directory" || moved.isInUfs) return;
    const parent = view.inode(moved.parentId);
    if (parent !== null && mayAccess(principal, parent, WRITE | EXECUTE))
      await this.#noteMade(path, moved, (file) => this.#mayHaveStored(file));
  }

  /** @throws RockpoolError FAILED_PRECONDITION after making hidden files of others visible */
  async #checkOwn(directory: Path, unsure: readonly FileInode[]): Promise<void> {
    const { view } = this.#state;
    const ofOthers: Path[] = [];
    await forEachOf(unsure, AT_ONCE, async ({ id }) => {
      if (await this.#isOwn(id)) return;
      const path = view.pathOf(id);
      if (path === null) return;
      // It may have got there just now.
      await this.#intents.whenClear([this.#placeOf(path).ufsPath]);
      if (await this.#isOwn(id)) return;
      if (this.#isIncomplete(path, id) && view.rules() >= 1) await this.#forget(path, id);
      ofOthers.push(path);
    });
    if (ofOthers[0] !== undefined) throw neverListed(directory, ofOthers[0]);
  }

  /** Whether what the store has under a file's name is that file, or one that it is to replace. */
  async #isOwn(id: InodeId): Promise<boolean> {
    const { view } = this.#state;
    const file = view.inode(id);
    const path = view.pathOf(id);
    if (file?.kind !== "file" || path === null || file.persistence === "PERSISTED") return true;
    const there = await this.#statusInStore(path);
    if (there === null) return true;
    for (const known of versionsInStore(file))
      if (await this.#ask(path, (store, within) => isVersionAt(store, within, known, there)))
        return true;
    return this.#mayHaveStored(file) && (await this.#isByWorker(path, id));
  }

  /** The store takes a new file only under a free name. */
  #mayHaveStored({ id, isCompleted, replaces }: FileInode): boolean {
    return !isCompleted && replaces.length === 0 && !this.#writers.isCachedFirst(id);
  }

  /** Whether a worker has stored for a file the version that the store has at its path. */
  #isByWorker(path: Path, fileId: InodeId): Promise<boolean> {
    const { mount, ufsPath } = this.#state.view.mounts().resolve(path);
    return this.#isSeenByWorkers({ mountId: BigInt(mount.mountId), ufsPath, fileId });
  }

  /** Whether a file at the path, or above it, is incomplete or being persisted. */
  #isAtWork(path: Path): boolean {
    const walk = this.#state.view.walk(path);
    const inode = walk.inodes[walk.inodes.length - 1];
    return inode?.kind === "file" && (!inode.isCompleted || inode.isInUfs);
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => void this.#timers.after(PAUSE_MS, resolve));
  }

  /**
   * Called before a removal or rename with a condition. No comparison shows what others have added
   * to a file that they hold open. A store that does not answer holds nothing up.
   * @throws RockpoolError FAILED_PRECONDITION
   */
  async checkClosed({ seen }: Call): Promise<void> {
    const file = seen === undefined ? null : targetOf(this.#state.view.walk(seen.path));
    if (seen === undefined || file?.id !== seen.id || file.persistence !== "PERSISTED") return;
    if (file.kind !== "file" || !(await this.#isBeingWritten(seen.path))) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${seen.path} is being written by others in the under store, and stays as it is`,
      "Repeat the change when they have closed it",
    );
  }

  async #isBeingWritten(path: Path): Promise<boolean> {
    try {
      const { store, ufsUri, within } = this.#placeOf(path);
      if (store.isBeingWritten === undefined || this.#patience.isSilent(ufsUri)) return false;
      return await this.#patience.askable(store, ufsUri).isBeingWritten(within);
    } catch (error) {
      if (isRockpoolError(error)) return false;
      throw error;
    }
  }

  /**
   * Called before a file is created that a worker may write to the store at once. Workers do not
   * learn of the disks within a store. A disk that does not answer counts as there.
   * @throws RockpoolError UNAVAILABLE while such a disk is missing, which would hide the file later
   */
  async checkDisk(path: Path): Promise<void> {
    const disk = await this.#missingInnerDisk(path);
    if (disk === null) return;
    throw new RockpoolError(
      "UNAVAILABLE",
      `Cannot create ${path}: its folder is empty, and the disk of ${disk} is not there`,
      `Mount that disk again. If its files are gone for good, put a file into ${disk}`,
    );
  }

  async #missingInnerDisk(path: Path): Promise<string | null> {
    try {
      const { store, within } = this.#placeOf(path);
      return await this.#patience.missingInnerDisk(store, within);
    } catch (error) {
      if (isRockpoolError(error)) return null;
      throw error;
    }
  }

  /**
   * An incomplete file may hide a file of the same name in the store. Unless that is of its own
   * writer, the first attempt to overwrite it fails, and makes the store's file visible.
   * @param check throws unless the overwrite is allowed
   * @throws RockpoolError ALREADY_EXISTS
   */
  async uncover(path: Path, check: () => void): Promise<void> {
    const { view } = this.#state;
    if (this.#writers.idAt(path) === null) return;
    await this.discardLeft(path, check);
    await this.noteFolderOf(path);
    const file = targetOf(view.walk(path));
    // What the file is to replace is hidden by intention.
    const isHiding = () =>
      file !== null && versionsInStore(file).length === 0 && this.#isIncomplete(path, file.id);
    const parent = targetOf(view.walk(parentOf(path)));
    if (file === null || view.rules() < 1 || parent?.isInUfs !== true || !isHiding()) return;
    if ((await this.#statusInStore(path)) === null || !isHiding()) return;
    check();
    // Completed or replaced meanwhile: it is overwritten as usual.
    if (!(await this.#forget(path, file.id))) return;
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `${path} came into the under store while a file of that name was written here`,
      "Look at it: it is listed now. Overwrite it again to replace it",
    );
  }

  /**
   * Called before an incomplete file is removed or replaced. Has the version removed that a worker
   * has stored for it, which would come back as a complete file.
   * @param check throws unless the change is allowed
   */
  async discardLeft(path: Path, check: () => void): Promise<void> {
    const { view } = this.#state;
    const id = this.#writers.idAt(path);
    if (id === null || view.rules() < 5 || this.#writers.isCachedFirst(id)) return;
    if (!(await this.#isByWorker(path, id))) return;
    const there = await this.#statusInStore(path);
    if (there === null) return;
    await this.#left.discard(path, { ...there, fileId: id }, () => {
      const file = targetOf(view.walk(path));
      if (file?.id !== id || file.kind !== "file" || !this.#mayHaveStored(file)) return false;
      check();
      return true;
    });
  }

  #isIncomplete(path: Path, fileId: InodeId): boolean {
    const now = targetOf(this.#state.view.walk(path));
    return now !== null && now.id === fileId && now.kind === "file" && !now.isCompleted;
  }

  /** Removes an incomplete file from the namespace. @returns false when it is not there any more */
  async #forget(path: Path, fileId: InodeId): Promise<boolean> {
    const change = { kind: "remove", path, isRecursive: false, isAlluxioOnly: true } as const;
    try {
      await this.#proposer.propose(SYSTEM, { kind: "byWriter", fileId, change });
      return true;
    } catch (error) {
      if (this.#isIncomplete(path, fileId)) throw error;
      return false;
    }
  }
}
