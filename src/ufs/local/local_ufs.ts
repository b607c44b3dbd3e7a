/**
 * An under store in a local folder, or in a mounted network file system.
 *
 * - A file is written as `.rockpool.tmp.<random>.<name>`, synced and renamed, and then its folder
 *   is synced. So it is invisible before `commit`, and survives a crash of the machine after it.
 *   Temporary names are never listed. `temporary_files.ts` notes the open ones, so that those of a
 *   killed process are removed.
 * - Files outside the root cannot be reached: paths with ".." are refused, and so are symbolic
 *   links that lead out of the root. A link is listed as its target only if the target is inside.
 * - Only the system's root user can change owners: for others setOwner does nothing.
 * - While the disk of the root is unmounted, nothing is changed in the folder that it leaves.
 * - A root that had files and is missing is not made again, and changes in it fail.
 * - A folder that hangs gets few calls at a time (`store_limiter.ts`). Renames and removals are not
 *   counted, since they may take long, and wait for other calls. Their caller limits them.
 * - A call whose folder is unmounted fails, and takes no further step (`lost_calls.ts`).
 * @module
 */

import type { Stats } from "node:fs";
import { basename, dirname } from "node:path";
import { codeOf, RockpoolError } from "../../base/common/errors.ts";
import { recentMounts } from "../../base/world/mount_table.ts";
import { SharedCalls } from "../../base/world/shared_calls.ts";
import { checkedReplace } from "../checked_replace.ts";
import { ExactFolders } from "../exact_folders.ts";
import { findUnknownIn, removeKnownIn, type TreeStore } from "../known_tree.ts";
import { StoreClock } from "../store_clock.ts";
import type { TemporaryNotes } from "../temporary_files.ts";
import {
  type Capabilities,
  directoryStays,
  joinPieces,
  type KnownDirectory,
  nameTaken,
  othersStay,
  type RootMode,
  rootStays,
  type TakePiece,
  type UfsConfirming,
  type UfsCreateOptions,
  type UfsFounding,
  type UfsMaking,
  type UfsMoving,
  type UfsReader,
  type UfsRemoval,
  type UfsReplacing,
  type UfsSpace,
  type UfsStatus,
  type UfsSyncing,
  type UfsWriter,
  type UnderFileSystem,
} from "../under_file_system.ts";
import type { StoreVersion } from "../version.ts";
import { Accounts } from "./accounts.ts";
import { unescaped } from "./escaped_names.ts";
import { type HeldFolder, HeldNames, holdFolder, holdTogether } from "./held_folder.ts";
import type { KnownDisks } from "./known_disks.ts";
import { closedBits, modeOf } from "./local_access.ts";
import { moveAcross } from "./local_across.ts";
import { findArrived } from "./local_arrivals.ts";
import { readClock } from "./local_clock.ts";
import { describeFolder, makeTemporary, sealFile, setRights } from "./local_creation.ts";
import { leadsNowhere, nullIfNowhere, told, translated } from "./local_errors.ts";
import {
  isUnfinished,
  type Making,
  makeFolders,
  removeTree,
  UNFINISHED_MODE,
} from "./local_folders.ts";
import { chown, lstat, realpath, rename, rmdir, stat, unlink } from "./local_fs.ts";
import { meetsCondition } from "./local_inodes.ts";
import { linkTextOf, requireNoLinkAbove } from "./local_links.ts";
import { type ListedStore, listFolder } from "./local_listing.ts";
import {
  changeInside,
  holdsLink,
  isInside,
  isTaken,
  leadsOut,
  leadsTo,
  localTree,
  lookAnew,
  moveFolder,
  moveOver,
  moveToFree,
  releaseClaim,
  shownTarget,
  syncFolder,
} from "./local_places.ts";
import { ctimeOf, LocalReaders, openFile, versionOf } from "./local_reader.ts";
import { spaceOf } from "./local_space.ts";
import { syncPlace } from "./local_sync.ts";
import { requireWritable } from "./local_unwritable.ts";
import { LocalWriter } from "./local_writer.ts";
import { LostCalls, type MountLook, type StepCheck } from "./lost_calls.ts";
import { StoreLimiter } from "./store_limiter.ts";

/** Somebody may let a link to the root lead elsewhere. */
const ROOT_KNOWN_MS = 1000;

type Work<T> = (check: StepCheck) => Promise<T>;
type Discard<T> = (result: T) => Promise<void>;

export class LocalUnderFileSystem implements UnderFileSystem {
  readonly type = "local";
  readonly capabilities: Capabilities = {
    paging: this,
    clock: this,
    ctimes: this,
    root: this,
    disks: this,
    access: this,
    writeBack: this,
  };
  readonly #root: string;
  readonly #accounts: Accounts;
  readonly #notes: TemporaryNotes | null;
  readonly #disks: KnownDisks | null;
  readonly #limiter: StoreLimiter;
  readonly #readers: LocalReaders;
  readonly #exact = new ExactFolders();
  readonly #clock = new StoreClock();
  /** Many files of one folder are often written at once. */
  readonly #realFolders = new SharedCalls((path) => realpath(path));
  readonly #heldFolders = new SharedCalls(holdTogether);
  readonly #lost: LostCalls;
  /** The root without links, as it was until lately. */
  #realRoot = "";
  #rootUntilMs = 0;

  /**
   * @param root absolute path of the folder, which is made with the first file if it is missing
   * @param options `accounts` may be shared by stores of one machine
   */
  constructor(
    root: string,
    options: {
      readonly accounts?: Accounts;
      readonly notes?: TemporaryNotes | null;
      readonly disks?: KnownDisks | null;
      /** For tests. */
      readonly mountLook?: MountLook;
    } = {},
  ) {
    this.#accounts = options.accounts ?? new Accounts();
    this.#notes = options.notes ?? null;
    this.#disks = options.disks ?? null;
    this.#root = root.length > 1 ? root.replace(/\/+$/, "") || "/" : root;
    this.#check(this.#root);
    this.#limiter = new StoreLimiter(this.#root);
    this.#readers = new LocalReaders(this.#limiter);
    this.#lost = new LostCalls(this.#root, options.mountLook);
  }

  /** A path as the table of mounts has it. */
  #real(path: string): string {
    const isSame = this.#realRoot === "" || this.#realRoot === this.#root;
    return isSame ? path : this.#realRoot + path.slice(this.#root.length);
  }

  /** Runs a call that fails when its mount is lost. See `LostCalls.run`. */
  #watched<T>(paths: readonly string[], work: Work<T>, discard?: Discard<T>): Promise<T> {
    return this.#lost.run(
      paths.map((path) => this.#real(path)),
      work,
      discard,
    );
  }

  /** As `#watched` and `told`, when it is the call's turn. */
  #inTurn<T>(what: string, path: string, work: Work<T>, discard?: Discard<T>): Promise<T> {
    return this.#limiter.run(() => told(what, path, () => this.#watched([path], work, discard)));
  }

  /** As `#watched` and `told`, for calls that take no turn. */
  #atOnce<T>(what: string, paths: readonly string[], work: Work<T>): Promise<T> {
    return told(what, paths.join(" to "), () => this.#watched(paths, work));
  }

  /** For a call that reads or removes a whole tree. @param check that of this call */
  #treeFor(check: StepCheck, { confirm }: UfsConfirming = {}): TreeStore {
    const names = new HeldNames();
    const inTurn = <T>(path: string, work: (tree: TreeStore) => Promise<T>) =>
      this.#limiter.run(() =>
        this.#watched([path], (checkOwn) => {
          const checkBoth = () => {
            check();
            checkOwn();
          };
          return work(localTree(names, checkBoth, confirm));
        }),
      );
    return {
      entries: (path) => inTurn(path, (tree) => tree.entries(path)),
      removeFile: (path, condition) => inTurn(path, (tree) => tree.removeFile(path, condition)),
      removeEmpty: (path) => inTurn(path, (tree) => tree.removeEmpty(path)),
    };
  }

  /** Refuses a path that lies outside of the root by its name. Does not look at links. */
  #check(path: string): string {
    const clean = path.length > 1 ? path.replace(/\/+$/, "") : path;
    const names = clean.split("/").slice(1);
    const isPlain = clean.startsWith("/") && !clean.includes("\0");
    if (!isPlain || names.includes("..") || names.includes(".") || !isInside(this.#root, clean))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `${path} is not in the under store ${this.#root}`,
        "Use a path below the root of the mount",
      );
    return clean;
  }

  /**
   * Refuses a path whose folder leads out of the root by symbolic links. If the folder does not
   * exist, checks the nearest parent that does.
   * @returns false when the folder does not exist
   */
  async #checkLinks(path: string): Promise<boolean> {
    if (path === this.#root) return true;
    for (let at = dirname(path), isThere = true; ; at = dirname(at))
      try {
        if (!isInside(this.#root, at)) return false; // the root was missing, and may be back
        // One call at a time: each call to a store that hangs blocks a thread.
        const folder = await this.#realFolders.run(at);
        if (this.#isInKnownRoot(folder)) return isThere;
        const root = await realpath(this.#root).catch(nullIfNowhere);
        if (root === null) return false;
        if (!isInside(root, folder)) throw leadsOut(this.#root, path);
        this.#realRoot = root;
        this.#rootUntilMs = performance.now() + ROOT_KNOWN_MS;
        return isThere;
      } catch (error) {
        if (!leadsNowhere(error)) throw error;
        isThere = false;
      }
  }

  #isInKnownRoot(realPath: string | null): boolean {
    const isKnown = realPath !== null && performance.now() < this.#rootUntilMs;
    return isKnown && isInside(this.#realRoot, realPath);
  }

  async #locate(path: string): Promise<string> {
    const clean = this.#check(path);
    await this.#checkLinks(clean);
    return clean;
  }

  /** Called when the store has shown a file. */
  async #noteDisk(path: string, { dev }: Stats): Promise<void> {
    if (this.#disks?.isNoted(this.#root, dev) === false)
      await this.#disks.noteWithin(this.#root, dirname(path));
  }

  /** As `#locate`, before a change. */
  async #locateToChange(path: string): Promise<string> {
    const clean = this.#check(path);
    (await this.#holdToChange(clean))?.close();
    return clean;
  }

  /**
   * Opens the folder of a path before a change, and checks its links.
   * @returns null when it is missing or may not be read
   */
  async #holdToChange(path: string): Promise<HeldFolder | null> {
    const hold = await this.#heldFolders.run(dirname(path)).catch(() => null);
    const folder = hold?.() ?? null;
    try {
      if (!this.#isInKnownRoot(folder?.realPath() ?? null)) await this.#checkLinks(path);
      requireWritable(recentMounts(), this.#real(path));
      if (folder === null) await lookAnew(dirname(path));
      await this.#disks?.require(this.#root, path);
      if (folder === null) await this.#disks?.requireFolder(this.#root);
      return folder;
    } catch (error) {
      folder?.close();
      throw error;
    }
  }

  /** The root may have been moved away or unmounted since the change began. */
  #makeFolders(path: string, check: StepCheck, making: Making): Promise<void> {
    const approve = async (missing: readonly string[]) => {
      await this.#disks?.require(this.#root, path);
      if (missing.includes(this.#root)) await this.#disks?.requireFolder(this.#root);
    };
    return makeFolders(path, check, approve, making);
  }

  /**
   * Stats of a file or folder. For a link, those of its target if that is shown, without the
   * permissions that the folders on the way to it deny.
   */
  async #stats(path: string): Promise<Stats | null> {
    try {
      const stats = await lstat(path);
      if (!stats.isSymbolicLink() || path === this.#root)
        return stats.isSymbolicLink() ? await stat(path) : stats;
      const target = await shownTarget(this.#root, path).catch(nullIfNowhere);
      if (target === null) return stats;
      const found = await lstat(target);
      found.mode &= ~(await closedBits(target, found, await realpath(dirname(path))));
      return found;
    } catch (error) {
      if (leadsNowhere(error)) return null;
      throw error;
    }
  }

  async #statusOf(path: string, stats: Stats): Promise<UfsStatus> {
    const isDirectory = stats.isDirectory();
    const [owner, group] = await Promise.all([
      this.#accounts.name("passwd", stats.uid),
      this.#accounts.name("group", stats.gid),
    ]);
    return {
      name: basename(path),
      isDirectory,
      lengthBytes: isDirectory ? 0 : stats.size,
      lastModifiedMs: Math.trunc(stats.mtimeMs),
      owner,
      group,
      mode: modeOf(stats),
      fingerprint: isDirectory ? "" : versionOf(stats).fingerprint,
    };
  }

  async status(path: string): Promise<UfsStatus | null> {
    return this.#inTurn("look at", path, async () => {
      const clean = this.#check(path);
      const look = async () => ((await this.#checkLinks(clean)) ? this.#statusIn(clean) : null);
      const there = await look();
      // The leader learns in this way of the first file that a worker has written.
      if (there !== null && clean !== this.#root) await this.#disks?.noteOnce(this.#root);
      if (there !== null || (await this.#exact.has(dirname(clean)))) return there;
      await lookAnew(dirname(clean));
      return look();
    });
  }

  /** Status of a path whose folder is known to be inside the root. */
  async #statusIn(path: string): Promise<UfsStatus | null> {
    const stats = await this.#stats(path);
    if (stats?.isSymbolicLink()) {
      const linkTarget = await linkTextOf(this.#root, path).catch(nullIfNowhere);
      return linkTarget && { ...(await this.#statusOf(path, stats)), linkTarget };
    }
    // Devices, sockets and pipes are hidden: clients could not read them.
    if (stats === null || !(stats.isFile() || stats.isDirectory())) return null;
    const [status, ctimeUs] = [await this.#statusOf(path, stats), ctimeOf(stats)];
    return ctimeUs === undefined ? status : Object.assign(status, { ctimeUs });
  }

  ctimeUsOf(path: string): Promise<number | undefined> {
    return this.#inTurn("look at", path, async () => ctimeOf(await this.#stats(this.#check(path))));
  }

  list(path: string): Promise<readonly UfsStatus[] | null> {
    return joinPieces((take) => this.listInPieces(path, take));
  }

  async missingDisk(path: string): Promise<string | null> {
    const clean = this.#check(path);
    const look = async () => this.#disks?.missingAt(this.#root, clean) ?? null;
    return this.#inTurn("look at", path, look);
  }

  async innerDiskOf(path: string): Promise<string | null> {
    return (await this.#disks?.innerOf(this.#root, path)) ?? null;
  }

  realRoot(): Promise<string | null> {
    return this.#inTurn("look at", this.#root, () => realpath(this.#root).catch(nullIfNowhere));
  }

  rootMode(): Promise<RootMode | null> {
    const look = async () => {
      const root = await realpath(this.#root);
      const stats = await stat(root);
      return { mode: modeOf(stats), closedBits: await closedBits(root, stats) };
    };
    return this.#inTurn("look at", this.#root, () => look().catch(nullIfNowhere));
  }

  isLink(path: string): Promise<boolean> {
    return this.#inTurn("look at", path, async () => {
      const clean = await this.#locate(path);
      if (clean === this.#root) return false;
      return (await lstat(clean).catch(nullIfNowhere))?.isSymbolicLink() === true;
    });
  }

  async isLinkOutOf(path: string, directory: string): Promise<boolean> {
    if (!(await this.isLink(path))) return false;
    return this.#inTurn("look at", path, async () => {
      const real = (name: string) => realpath(this.#check(name)).catch(nullIfNowhere);
      const [target, within] = [await real(path), await real(directory)];
      return target === null || within === null || !isInside(within, target);
    });
  }

  holdsLink(path: string): Promise<boolean> {
    return this.#atOnce("look into", [path], async (check) =>
      holdsLink(this.#treeFor(check), await this.#locate(path)),
    );
  }

  async requireFolder(): Promise<void> {
    await this.#inTurn("look at", this.#root, async () => this.#disks?.requireFolder(this.#root));
  }

  async knownDisk(): Promise<string | null> {
    return (await this.#disks?.diskOf(this.#root)) ?? null;
  }

  async expectDisk(mountPoint: string | null): Promise<void> {
    await this.#disks?.expect(this.#root, mountPoint);
  }

  async beginAnew(): Promise<void> {
    await this.#inTurn("create directory", this.#root, async (check) => {
      if (this.#disks === null || !(await this.#disks.isMissed(this.#root))) return;
      if ((await this.#disks.missingFor(this.#root)) === null) await makeFolders(this.#root, check);
    });
  }

  async listInPieces(path: string, take: TakePiece): Promise<boolean> {
    // Checked like a file in the folder, so that the folder itself must be inside, even if it is a
    // link.
    const folder = dirname(await this.#inTurn("list", path, () => this.#locate(`${path}/file`)));
    const store: ListedStore = {
      inTurn: (what, at, work) => this.#inTurn(what, at, work),
      statusOf: (child) => this.#statusIn(child),
      noteFiles: () => this.#disks?.noteWithin(this.#root, folder),
    };
    return listFolder(store, folder, take);
  }

  async createDirectory(path: string, options: UfsMaking): Promise<void> {
    await this.#inTurn("create directory", path, async (check) => {
      const clean = await this.#locateToChange(path);
      const before = await this.#stats(clean);
      if (before?.isDirectory() && !(options.isFirst === false && isUnfinished(before))) return;
      await this.#makeFolders(clean, check, { confirm: options.confirm, mode: UNFINISHED_MODE });
      await describeFolder(this.#root, clean, options, this.#accounts, check);
    });
  }

  async create(
    path: string,
    options: UfsCreateOptions & UfsReplacing & UfsFounding & UfsConfirming,
  ): Promise<UfsWriter> {
    const begin = async (check: StepCheck) => {
      const clean = this.#check(path);
      const parent = await this.#holdParent(clean, options, check);
      const file = await makeTemporary(parent, clean, options.mode, this.#notes, check);
      const { handle } = file;
      const held = (at: string) => (options.isStaging ? `${parent.path}/${basename(at)}` : at);
      const temporary = held(file.temporary);
      return new LocalWriter(file, async (checkCommit) => {
        const isOnOwnDisk = await this.#exact.has(dirname(clean));
        // Before it has its name: a repeated write trusts what it finds, and others may write.
        const written = await sealFile({ handle, temporary }, options, this.#accounts, isOnOwnDisk);
        await options.confirm?.();
        checkCommit();
        if (options.replaces === true) await rename(temporary, held(clean));
        else await moveToFree(temporary, clean, { check: checkCommit });
        file.forget();
        if (!options.isStaging) await parent.sync();
        await this.#noteDisk(clean, written);
        return this.#statusOf(clean, written);
      });
    };
    const writer = await this.#inTurn("create", path, begin, (late) => late.abort());
    return this.#limiter.writer({
      write: (bytes) => writer.write(bytes),
      commit: () => this.#watched([path], (check) => writer.commit(check)),
      abort: () => writer.abort(),
    });
  }

  /**
   * Opens the folder of a new file, which is made if it is missing.
   * @throws RockpoolError ALREADY_EXISTS, so that the caller does not write all bytes for nothing
   */
  async #holdParent(
    path: string,
    options: UfsReplacing & UfsFounding & UfsConfirming,
    check: StepCheck,
  ): Promise<HeldFolder> {
    const folder = dirname(path);
    const there = await this.#holdToChange(path);
    try {
      if (options.replaces !== true && (await isTaken(path))) throw nameTaken(path);
      if (there !== null) return there;
      if (options.makesParents !== false || folder === this.#root)
        await this.#makeFolders(folder, check, { confirm: options.confirm });
      return await holdFolder(folder);
    } catch (error) {
      there?.close();
      if (codeOf(error) === "ENOTDIR") throw nameTaken(path, "is below a file in the under store");
      throw error;
    }
  }

  async open(path: string): Promise<UfsReader> {
    const begin = async () => {
      const clean = await this.#locate(path);
      const stats = await this.#stats(clean);
      if (stats === null) await this.#disks?.requireFolder(this.#root);
      if (stats === null || !stats.isFile())
        throw new RockpoolError(
          "NOT_FOUND",
          `${path} is not a file in the under store`,
          "It may have been removed there",
        );
      return await openFile(clean, (now) => this.#noteDisk(clean, now));
    };
    const file = await this.#inTurn("open", path, begin, (late) => late.handle.close());
    return await this.#readers.of(file, path);
  }

  async rename(from: string, to: string, options: UfsMoving = {}): Promise<void> {
    const { confirm, onCopiedBelow, isFirst } = options;
    await this.#atOnce("rename", [from, to], async (check) => {
      const { replaces, recheck } = await checkedReplace(to, options, (versions) =>
        this.#hasAnyOf(to, versions),
      );
      const move = { replaces, check, confirm, onCopiedBelow, isFirst };
      const source = this.#check(from);
      const folder = await this.#holdToChange(source);
      let targetFolder: HeldFolder | null = null;
      try {
        // Another name in the same folder, which was just looked at.
        const target = this.#check(to);
        const isBeside = dirname(target) === dirname(source);
        if (!isBeside) targetFolder = await this.#holdToChange(target);
        else if ((await this.innerDiskOf(target)) === target)
          await this.#disks?.require(this.#root, target);
        const stats = await lstat(source); // fails before parents of the target are made
        if (Array.isArray(options.source) && stats.isDirectory()) throw directoryStays(from);
        // Within one directory, the move itself refuses a name that is taken.
        const there = isBeside && !replaces ? null : await this.#stats(target);
        if (there?.isDirectory())
          throw nameTaken(to, "exists in the under store and is a directory");
        await recheck?.();
        if (!isBeside && targetFolder === null)
          await this.#makeFolders(dirname(target), check, { confirm });
        const isElsewhere = there?.isFile() === true && there.dev !== stats.dev;
        if (isElsewhere && stats.isFile() && !replaces)
          return moveAcross(this, source, target, move);
        // In the place of its own target, a link would lead to itself, and the bytes would be gone.
        const isAlias = replaces && stats.isSymbolicLink() && (await leadsTo(source, target));
        await confirm?.();
        check();
        try {
          if (isAlias) await unlink(source);
          else if (stats.isDirectory()) await moveFolder(source, target, move);
          else await (replaces ? moveOver : moveToFree)(source, target, move);
        } catch (error) {
          if (codeOf(error) !== "EXDEV" || !stats.isFile()) throw error;
          return moveAcross(this, source, target, move);
        }
        check();
        if (!isBeside) await (targetFolder?.sync() ?? syncFolder(dirname(target)));
        await (folder?.sync() ?? syncFolder(dirname(source)));
      } catch (error) {
        if (isFirst === false && !replaces)
          await releaseClaim(source, await this.#locate(to), move);
        throw error;
      } finally {
        folder?.close();
        targetFolder?.close();
      }
    });
  }

  async #hasAnyOf(path: string, versions: readonly StoreVersion[]): Promise<boolean | null> {
    const clean = await this.#locate(path);
    // A client of a network file system trusts for a while that a name is missing.
    const stats =
      (await this.#stats(clean)) ?? (await lookAnew(dirname(clean)).then(() => this.#stats(clean)));
    if (stats === null) return null;
    return (stats.isFile() || stats.isSymbolicLink()) && meetsCondition(clean, stats, { versions });
  }

  async remove(
    path: string,
    isRecursive: boolean,
    { confirm, refusesLinks, ...condition }: UfsRemoval = {},
  ): Promise<boolean> {
    return this.#atOnce("remove", [path], async (check) => {
      const clean = await this.#locateToChange(path);
      if (clean === this.#root) throw rootStays(path);
      if (refusesLinks === true) await requireNoLinkAbove(this.#root, clean);
      try {
        const stats = await lstat(clean);
        if (stats.isFile() && !(await meetsCondition(clean, stats, condition)))
          throw othersStay(path);
        await confirm?.();
        check();
        if (!stats.isDirectory()) await unlink(clean);
        else if (isRecursive) await removeTree(unescaped(clean), { confirm, check });
        else await rmdir(clean);
        await syncFolder(dirname(clean));
        return true;
      } catch (error) {
        // It never existed, or another program has removed it or its folder.
        if (!leadsNowhere(error)) throw error;
        await this.#locateToChange(path); // fails if the whole store has gone away
        return false;
      }
    });
  }

  async findUnknown(path: string, known: KnownDirectory): Promise<string | null> {
    const clean = this.#check(path);
    const stats = await this.#inTurn("look into", path, async () => {
      await this.#checkLinks(clean);
      return lstat(clean).catch(nullIfNowhere);
    });
    // Only the link itself would be removed, not its target.
    if (stats === null || stats.isSymbolicLink()) return null;
    if (!stats.isDirectory()) return clean;
    return this.#atOnce("look into", [path], (check) =>
      findUnknownIn(this.#treeFor(check), clean, known),
    );
  }

  findArrived(path: string, sinceMs: number): Promise<string | null> {
    return this.#atOnce("look into", [path], async (check) =>
      findArrived(await this.#locate(path), sinceMs, check),
    );
  }

  async removeKnown(path: string, known: KnownDirectory): Promise<string | null> {
    return this.#atOnce("remove", [path], async (check) => {
      const clean = await this.#locateToChange(path);
      if (clean === this.#root) throw rootStays(path);
      await requireNoLinkAbove(this.#root, clean);
      const stats = await lstat(clean).catch(nullIfNowhere);
      if (stats !== null && !stats.isDirectory() && !stats.isSymbolicLink()) return clean;
      const tree = this.#treeFor(check, known);
      const left = stats?.isDirectory() ? await removeKnownIn(tree, clean, known) : null;
      check();
      if (stats?.isSymbolicLink()) await tree.removeFile(clean);
      if (stats !== null) await syncFolder(dirname(clean)).catch(nullIfNowhere);
      // Files that went away with the store half way only seem to be removed.
      await this.#locateToChange(path);
      return left;
    });
  }

  async sync(path: string, how: UfsSyncing = {}): Promise<void> {
    await this.#inTurn("sync", path, async (check) =>
      syncPlace(this.#root, await this.#locateToChange(path), how, check),
    );
  }

  async setMode(path: string, mode: number): Promise<void> {
    await this.#inTurn("change the mode of", path, async (check) =>
      setRights(this.#root, await this.#locateToChange(path), mode, check),
    );
  }

  async setOwner(path: string, owner: string, group: string): Promise<void> {
    await this.#inTurn("change the owner of", path, async (check) =>
      this.#give(await this.#locateToChange(path), { owner, group }, check),
    );
  }

  #give(
    path: string,
    to: Pick<UfsCreateOptions, "owner" | "group">,
    check: StepCheck,
  ): Promise<void> {
    const give = (uid: number, gid: number) =>
      changeInside(this.#root, path, (itself) => chown(itself, uid, gid), check);
    return this.#accounts.give(give, to.owner, to.group);
  }

  clockOffsetMs(): Promise<number> {
    return this.#inTurn("look at", this.#root, async () => {
      if (!(await this.#exact.has(this.#root))) await readClock(this.#root, this.#clock);
      return this.#clock.offsetMs ?? 0;
    });
  }

  async space(): Promise<UfsSpace | null> {
    try {
      return await this.#limiter.run(() => this.#watched([this.#root], () => spaceOf(this.#root)));
    } catch (error) {
      if (codeOf(error) === "ENOENT") return null;
      throw translated(error, "measure", this.#root);
    }
  }
}
