/**
 * Searches an under store for files that the namespace does not know, before a change would remove
 * them: others may have created them.
 * @module
 */

import { ignoring, RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import { forEachLimited } from "../../../base/world/concurrency.ts";
import { orTimeout, sleep } from "../../../base/world/waiting.ts";
import { missingDiskError } from "../../../ufs/missing_disk.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { UfsStatus, UnderFileSystem } from "../../../ufs/under_file_system.ts";
import type { Call } from "../../model/api.ts";
import { type FileInode, versionsInStore } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { SILENCE_MAX_MS } from "../circuit_breaker.ts";
import type { SyncParts } from "../sync/sync_parts.ts";
import { knownIn } from "./known_files.ts";
import { isVersionAt } from "./known_version.ts";

/**
 * Number of attempts, since the namespace may learn of a file just after it was written to the
 * store.
 */
const ATTEMPTS_MAX = 10;
const PAUSE_MS = 100;
/** Concurrent questions to a store. */
const AT_ONCE = 16;

function neverListed(directory: Path, path: Path): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot delete ${directory}: UFS dir not in sync. Sync UFS, or delete with unchecked flag. The under store has ${path}, which was never listed here`,
    `Look at it with \`fs ls -f -R ${directory}\`, or remove all that is there with \`fs rm -R -U\``,
  );
}

export class UnseenFiles {
  readonly #parts: SyncParts;
  /** An inner disk may hang while the root answers, so its callers share one request. */
  readonly #diskLooks = new Map<string, Promise<string | null>>();

  constructor(parts: SyncParts) {
    this.#parts = parts;
  }

  #placeOf(path: Path) {
    const { mount, ufsPath } = this.#parts.state.view.mounts().resolve(path);
    const { ufsUri } = mount;
    return { ufsPath, ufsUri, store: this.#parts.ufs(ufsUri), within: pathWithinStore(ufsPath) };
  }

  /** @throws RockpoolError errors of the store; UNAVAILABLE while it does not answer */
  #ask<T>(
    path: Path,
    question: (store: UnderFileSystem, within: string) => Promise<T>,
  ): Promise<T> {
    const { store, ufsUri, within } = this.#placeOf(path);
    return this.#parts.breakerOf(ufsUri).beforeChange(() => question(store, within));
  }

  statusInStore(path: Path): Promise<UfsStatus | null> {
    return this.#ask(path, (store, within) => store.status(within));
  }

  /**
   * @throws RockpoolError FAILED_PRECONDITION when the store has files below a directory that the
   * namespace does not know
   */
  async checkNone(path: Path): Promise<void> {
    const { view } = this.#parts.state;
    for (let attempt = 1; ; attempt++) {
      const directory = targetOf(view.walk(path));
      const mounts = view.mounts();
      if (directory?.kind !== "directory" || mounts.isMountPoint(path)) return;
      if (!directory.isInUfs) return;
      const inner = mounts.within(path).map((mount) => targetOf(view.walk(mount.path as Path)));
      const mounted = new Set(inner.flatMap((inode) => inode?.id ?? []));
      const { ufsPath, within } = this.#placeOf(path);
      const unsure: FileInode[] = [];
      const onUnsure = (file: FileInode) => void unsure.push(file);
      const isUnlisted = (file: FileInode) => this.#parts.shown.isLoadedAhead(file);
      const known = knownIn(view, directory.id, { mounted, onUnsure, isUnlisted });
      const found = await this.#ask(path, (store) => store.findUnknown(within, known));
      if (found === null) return this.#checkOwn(path, unsure);
      const at = `${path}${found.slice(within.length)}` as Path;
      if (attempt === ATTEMPTS_MAX || (attempt > 1 && !this.#isAtWork(at)))
        throw neverListed(path, at);
      // Pending removals and files that were just written also cause differences, which soon
      // vanish.
      await this.#parts.intents.whenClear([ufsPath]);
      if (attempt > 1) await sleep(PAUSE_MS, this.#parts.world);
    }
  }

  /** @throws RockpoolError FAILED_PRECONDITION when a file hides an external one */
  async #checkOwn(directory: Path, unsure: readonly FileInode[]): Promise<void> {
    const { view } = this.#parts.state;
    const ofOthers: Path[] = [];
    await forEachLimited(unsure, AT_ONCE, async ({ id }) => {
      if (await this.#isOwn(id)) return;
      const path = view.pathOf(id);
      if (path === null) return;
      // It may have got there just now.
      await this.#parts.intents.whenClear([this.#placeOf(path).ufsPath]);
      if (await this.#isOwn(id)) return;
      ofOthers.push(path);
    });
    if (ofOthers[0] !== undefined) throw neverListed(directory, ofOthers[0]);
  }

  /** Whether what the store has under a file's name is that file, or one that it is to replace. */
  async #isOwn(id: InodeId): Promise<boolean> {
    const { view } = this.#parts.state;
    const file = view.inode(id);
    const path = view.pathOf(id);
    if (file?.kind !== "file" || path === null || file.persistence === "PERSISTED") return true;
    const there = await this.statusInStore(path);
    if (there === null) return true;
    for (const known of versionsInStore(file))
      if (await this.#ask(path, (store, within) => isVersionAt(store, within, known, there)))
        return true;
    return false;
  }

  /** Whether a file at the path, or above it, is incomplete or being persisted. */
  #isAtWork(path: Path): boolean {
    const walk = this.#parts.state.view.walk(path);
    const inode = walk.inodes[walk.inodes.length - 1];
    return inode?.kind === "file" && (!inode.isCompleted || inode.isInUfs);
  }

  /**
   * Called before a removal or rename with a condition. No comparison shows what others have added
   * to a file that they hold open. A store that does not answer holds nothing up.
   * @throws RockpoolError FAILED_PRECONDITION
   */
  async checkClosed({ seen }: Call): Promise<void> {
    const file = seen === undefined ? null : targetOf(this.#parts.state.view.walk(seen.path));
    if (seen === undefined || file?.id !== seen.id || file.persistence !== "PERSISTED") return;
    if (file.kind !== "file" || !(await this.#isBeingWritten(seen.path).catch(ignoring()))) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${seen.path} is being written by others in the under store, and stays as it is`,
      "Repeat the change when they have closed it",
    );
  }

  async #isBeingWritten(path: Path): Promise<boolean> {
    const { store, ufsUri, within } = this.#placeOf(path);
    const { blocks } = store.capabilities;
    const breaker = this.#parts.breakerOf(ufsUri);
    return blocks !== undefined && !breaker.isOpen() && breaker.read(blocks.isBeingWritten(within));
  }

  /**
   * Called before a file is created that a worker may write to the store at once. Workers do not
   * learn of the disks within a store. A disk that does not answer counts as there.
   * @throws RockpoolError UNAVAILABLE while such a disk is missing, which would hide the file later
   */
  async checkDisk(path: Path): Promise<void> {
    const disk = await this.#missingInnerDisk(path).catch(ignoring());
    if (disk === null) return;
    throw missingDiskError(`Cannot create ${path}`, disk, disk);
  }

  async #missingInnerDisk(path: Path): Promise<string | null> {
    const { store, within } = this.#placeOf(path);
    const { disks } = store.capabilities;
    const disk = await disks?.innerDiskOf(within);
    if (disks === undefined || disk == null) return null;
    const look =
      this.#diskLooks.get(disk) ??
      orTimeout(
        disks.missingDisk(disk).finally(() => this.#diskLooks.delete(disk)),
        SILENCE_MAX_MS,
        this.#parts.world,
      );
    this.#diskLooks.set(disk, look);
    return look;
  }
}
