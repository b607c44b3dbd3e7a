/**
 * An under store in HDFS, through WebHDFS.
 *
 * - A file is written as `.rockpool.tmp.<random>.<name>` in its final folder, and renamed once it
 *   is complete. Otherwise HDFS would show the cut file of an interrupted writer like a complete
 *   one.
 * - When the answer of a rename is lost, the file's id in HDFS tells whether it was done. So a
 *   rename that was done is not reported as failed, and none is done twice.
 * - A file that others hold open is not replaced, nor removed as a known version or in a known tree
 *   (`hdfs_open_files.ts`).
 * - A root that was there and is missing is not made again, and changes in it fail
 *   (`hdfs_folder.ts`, `hdfs_directories.ts`).
 * @module
 */

import { randomBytes } from "node:crypto";
import { isRockpoolError, RockpoolError, withStatus } from "../../base/common/errors.ts";
import { STICKY } from "../../base/common/posix.ts";
import { backgroundTimers } from "../../base/world/node_world.ts";
import { retryPrepared, sleep } from "../../base/world/waiting.ts";
import { storeRetries } from "../attempts.ts";
import { checkedReplace } from "../checked_replace.ts";
import { findUnknownIn, removeKnownIn, type TreeEntry, type TreeStore } from "../known_tree.ts";
import { KnownDisks } from "../local/known_disks.ts";
import {
  type Capabilities,
  type Confirm,
  directoryStays,
  joinPieces,
  type KnownDirectory,
  nameTaken,
  othersStay,
  rootStays,
  type TakePiece,
  TEMPORARY_PREFIX,
  type UfsConfirming,
  type UfsCreateOptions,
  type UfsFounding,
  type UfsMoving,
  type UfsPlace,
  type UfsReader,
  type UfsRemoval,
  type UfsReplacing,
  type UfsSpace,
  type UfsStatus,
  type UfsWriter,
  type UnderFileSystem,
} from "../under_file_system.ts";
import { type DeleteCondition, mayDelete, permits } from "../version.ts";
import { HdfsDirectories } from "./hdfs_directories.ts";
import { HdfsFolder } from "./hdfs_folder.ts";
import { isWrittenByOthers } from "./hdfs_open_files.ts";
import { HdfsPages, limitAfter } from "./hdfs_pages.ts";
import { hdfsReader } from "./hdfs_reader.ts";
import { renameOnce } from "./hdfs_rename.ts";
import { type HdfsStatus, statusOf } from "./hdfs_status.ts";
import { HdfsWriter } from "./hdfs_writer.ts";
import {
  objectOf,
  type Parameters,
  UnknownOutcome,
  WebHdfsClient,
  type WebHdfsOptions,
} from "./webhdfs_client.ts";

const NAME_BYTES_MAX = 255;
const RENAME_ATTEMPTS_MAX = 4;
const REMOVE_ATTEMPTS_MAX = 4;
const CREATE_ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 20;
/** Pauses before a file is removed again that a data node may have made late. */
const LATE_MS = [1000, 20_000];

const IN_THE_WAY = "is not to be replaced";

type Renaming = UfsConfirming & { readonly source: string; readonly target: string };

export class HdfsUnderFileSystem implements UnderFileSystem {
  readonly type = "hdfs";
  readonly capabilities: Capabilities = { paging: this, clock: this, root: this, blocks: this };
  readonly #client: WebHdfsClient;
  readonly #root: string;
  readonly #folder: HdfsFolder;
  readonly #directories: HdfsDirectories;
  readonly #pages: HdfsPages;

  /**
   * @param root absolute path of the mount's root within HDFS
   * @param disks remembers that the root was there; null: only this object does
   */
  constructor(root: string, options: WebHdfsOptions, disks: KnownDisks | null = null) {
    this.#client = new WebHdfsClient(options);
    this.#pages = new HdfsPages(this.#client);
    this.#root = root.replace(/\/+$/, "") || "/";
    const exists = async () => this.#root === "/" || (await this.status(this.#root)) !== null;
    this.#folder = new HdfsFolder(options.uri + this.#root, disks ?? new KnownDisks(null), exists);
    this.#directories = new HdfsDirectories(this.#client, this.#root, (path) => this.#find(path));
  }

  #check(path: string): string {
    const clean = path.replace(/\/+$/, "") || "/";
    const names = clean.split("/").slice(1);
    const isInside =
      this.#root === "/" || clean === this.#root || clean.startsWith(`${this.#root}/`);
    if (!clean.startsWith("/") || !isInside || names.includes("..") || names.includes("."))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `${path} is not in the under store ${this.#client.uri}${this.#root}`,
        "Use a path below the root of the mount",
      );
    return clean;
  }

  async status(path: string): Promise<HdfsStatus | null> {
    const clean = this.#check(path);
    const answer = await orNothing(() => this.#client.call("GET", clean, "GETFILESTATUS"));
    if (answer === null) return null;
    await this.#folder.noteSeen();
    return statusOf(nameOf(clean), objectOf(answer)["FileStatus"]);
  }

  /** As `status`. @throws RockpoolError UNAVAILABLE when the path is missing with the root */
  async #find(path: string): Promise<HdfsStatus | null> {
    const status = await this.status(path);
    if (status === null) await this.#folder.require();
    return status;
  }

  /** Whether the folder of a path is missing, and may be made. */
  async #lacksParent(path: string): Promise<boolean> {
    const parent = parentOf(path);
    return parent !== "" && path !== this.#root && (await this.#find(parent)) === null;
  }

  requireFolder(): Promise<void> {
    return this.#folder.require();
  }

  knownDisk(): Promise<string | null> {
    return this.#folder.known();
  }

  expectDisk(known: string | null): Promise<void> {
    return this.#folder.expect(known);
  }

  async beginAnew(): Promise<void> {
    if (await this.#folder.isAway())
      await this.#client.call("PUT", this.#root, "MKDIRS", { permission: "755" });
  }

  async clockOffsetMs(): Promise<number> {
    if (this.#client.clock.offsetMs === null) await this.status(this.#root);
    return this.#client.clock.offsetMs ?? 0;
  }

  /** A tree is deleted atomically, so only others change the times of its directories. */
  async findArrived(path: string, sinceMs: number): Promise<string | null> {
    const top = await this.status(path);
    if (top === null) return null;
    // The tree itself may have been moved here.
    const parentMs = (await this.status(parentOf(path)))?.lastModifiedMs ?? 0;
    if (Math.max(top.lastModifiedMs, parentMs) > sinceMs) return path;
    const directories = [path];
    for (const directory of directories)
      for (const { name, isDirectory, lastModifiedMs } of (await this.list(directory)) ?? []) {
        if (lastModifiedMs > sinceMs) return `${directory}/${name}`;
        if (isDirectory) directories.push(`${directory}/${name}`);
      }
    return null;
  }

  list(path: string): Promise<readonly UfsStatus[] | null> {
    return joinPieces((take) => this.listInPieces(path, take));
  }

  listInPieces(path: string, take: TakePiece): Promise<boolean> {
    return this.#listAll(this.#check(path), (children, before) =>
      take(
        children.filter(({ name }) => !name.startsWith(TEMPORARY_PREFIX)),
        before,
      ),
    );
  }

  /**
   * Passes everything in a directory, including temporary files, in the pieces that HDFS gives.
   * @returns false when the path is not a directory
   */
  async #listAll(clean: string, take: TakePiece): Promise<boolean> {
    for (let startAfter = ""; ;) {
      const page = await orNothing(() => this.#pages.after(clean, startAfter));
      if (page === null) return false;
      await this.#folder.noteSeen();
      if (page.statuses.has("")) return false; // a file lists itself
      const children = [...page.statuses].map(([name, status]) => statusOf(name, status));
      startAfter = children.at(-1)?.name ?? "";
      await take(children, page.isLast ? undefined : limitAfter(startAfter));
      if (page.isLast) return true;
    }
  }

  async placesOf(path: string): Promise<readonly UfsPlace[]> {
    const answer = await this.#client.call("GET", this.#check(path), "GETFILEBLOCKLOCATIONS");
    const blocks = objectOf(objectOf(answer)["BlockLocations"])["BlockLocation"];
    return (Array.isArray(blocks) ? blocks : []).map((block) => {
      const { offset, length, hosts } = objectOf(block);
      return {
        offsetBytes: Number(offset),
        lengthBytes: Number(length),
        hosts: Array.isArray(hosts) ? hosts.map(String) : [],
      };
    });
  }

  isBeingWritten(path: string): Promise<boolean> {
    return isWrittenByOthers(this.#client, this.#check(path));
  }

  async createDirectory(path: string, options: UfsCreateOptions & UfsConfirming): Promise<void> {
    const clean = this.#check(path);
    const there = await this.#find(clean);
    if (there?.isDirectory === true) return;
    if (there !== null) throw exists(path, "is a file");
    await this.#directories.make(clean, options.mode, options.confirm);
    await this.#folder.noteSeen();
    await this.#give(clean, options.owner, options.group);
  }

  async create(
    path: string,
    options: UfsCreateOptions & UfsReplacing & UfsFounding & UfsConfirming,
  ): Promise<UfsWriter> {
    const clean = this.#check(path);
    // Checked here as well as at `commit`, so that the caller does not write all bytes for nothing.
    if (options.replaces !== true && (await this.status(clean)) !== null)
      throw exists(path, IN_THE_WAY);
    const mayMake = options.makesParents !== false || (parentOf(clean) || "/") === this.#root;
    const needsParents = async () => {
      // Only when they are missing: the root may be renamed before the data node makes the file.
      const isLacking = (await this.#lacksParent(clean)) && mayMake;
      return (
        isLacking && !(await this.#directories.makeById(parentOf(clean), null, options.confirm))
      );
    };
    // The name node may have named a data node that is gone. The next attempt excludes it.
    const retryIf = (error: unknown) =>
      isRockpoolError(error, "UNAVAILABLE") || (mayMake && isRockpoolError(error, "NOT_FOUND"));
    const retries = { ...storeRetries(CREATE_ATTEMPTS_MAX, PAUSE_MIN_MS), retryIf };
    return retryPrepared(retries, needsParents, (makesParents) =>
      this.#begin(clean, { ...options, makesParents }).catch((error: unknown) => {
        throw isNotADirectory(error)
          ? nameTaken(path, "is below a file in the under store")
          : error;
      }),
    );
  }

  async #begin(
    path: string,
    options: UfsCreateOptions & UfsReplacing & UfsFounding & UfsConfirming,
  ): Promise<UfsWriter> {
    const name = nameOf(path);
    const suffix = Buffer.byteLength(name) > NAME_BYTES_MAX - 32 ? "long" : name;
    const temporary = `${parentOf(path)}/${TEMPORARY_PREFIX}${randomBytes(6).toString("hex")}.${suffix}`;
    const permission = options.mode.toString(8);
    const createparent = options.makesParents === true;
    const parameters = { overwrite: false, createparent, permission };
    const location = await this.#client.location("PUT", temporary, "CREATE", parameters);
    const body = this.#client.toDataNode(location, "PUT", {
      "content-type": "application/octet-stream",
      expect: "100-continue",
    });
    const writer = new HdfsWriter({
      client: this.#client,
      body,
      path,
      isMade: async () => (await this.status(temporary)) !== null,
      finish: (lengthBytes) => this.#publish(temporary, path, options, lengthBytes),
      discard: () => this.#discard(temporary),
    });
    try {
      await writer.opened();
    } catch (error) {
      await this.#discardUnseen(temporary);
      throw error;
    }
    return writer;
  }

  /**
   * Removes a file that a data node may have made, or may still make: it asks the name node some
   * time after it took the request. Later attempts do not delay the caller.
   */
  async #discardUnseen(temporary: string): Promise<void> {
    const discard = () => this.#discard(temporary).catch(() => {}); // the caller throws the reason
    await discard();
    const later = async () => {
      for (const pauseMs of LATE_MS) {
        await sleep(pauseMs, { timers: backgroundTimers });
        await discard();
      }
    };
    void later();
  }

  async #publish(
    temporary: string,
    path: string,
    {
      owner,
      group,
      mode,
      replaces = false,
      confirm,
    }: UfsCreateOptions & UfsReplacing & UfsConfirming,
    lengthBytes: number,
  ): Promise<UfsStatus> {
    const written = await this.#find(temporary);
    if (written === null || written.lengthBytes !== lengthBytes)
      throw new RockpoolError(
        "UNAVAILABLE",
        `${this.#client.uri}${path} has ${written?.lengthBytes ?? 0} of ${lengthBytes} bytes after it was written`,
        "It is tried again; check the data nodes",
      );
    if (written.mode !== mode) await this.setMode(temporary, mode);
    await this.#give(temporary, owner, group);
    await this.#rename(written, { source: temporary, target: path, replaces, confirm });
    const status = await this.#find(path).catch((error: unknown) => {
      if (!isRockpoolError(error, "UNAVAILABLE")) throw error;
      return written; // it has its name, and a failed write would leave it unknown to the masters
    });
    if (status === null)
      throw new RockpoolError("NOT_FOUND", `${path} was removed while it was written`, "");
    // Others may have changed it already: theirs is not the version that was written.
    return {
      ...(status.fingerprint === written.fingerprint ? status : written),
      name: nameOf(path),
    };
  }

  async #discard(temporary: string): Promise<void> {
    const remove = () => this.#client.call("DELETE", temporary, "DELETE", { recursive: false });
    await remove().catch((error: unknown) => {
      if (!(error instanceof UnknownOutcome)) throw error;
      return remove();
    });
  }

  async open(path: string): Promise<UfsReader> {
    const clean = this.#check(path);
    const status = await this.#find(clean);
    if (status === null || status.isDirectory)
      throw new RockpoolError(
        "NOT_FOUND",
        `${path} is not a file in the under store`,
        "It may have been removed there",
      );
    return hdfsReader(this.#client, clean, status, () => this.status(clean));
  }

  async rename(from: string, to: string, options: UfsMoving = {}): Promise<void> {
    const source = this.#check(from);
    const target = this.#check(to);
    const status = await this.#find(source);
    if (status === null)
      throw new RockpoolError("NOT_FOUND", `${from} does not exist in the under store`, "");
    if (Array.isArray(options.source) && status.isDirectory) throw directoryStays(from);
    if (await this.#lacksParent(target))
      await this.#directories.make(parentOf(target), 0o755, options.confirm);
    const { replaces, recheck } = await checkedReplace(to, options, async (versions) => {
      const there = await this.status(target);
      return there && !there.isDirectory && permits(versions, there);
    });
    await this.#rename(status, { source, target, replaces, confirm: recheck });
  }

  async #requireClosed(path: string): Promise<void> {
    if (!(await isWrittenByOthers(this.#client, path))) return;
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `${path} is being written by others in the under store, and stays as it is`,
      "Move one of the two files away",
    );
  }

  /**
   * Renames atomically. Fails when the target is a directory, or is a file and `replaces` is false.
   */
  async #rename(
    status: HdfsStatus,
    { source, target, replaces, confirm }: Renaming & { readonly replaces: boolean },
  ): Promise<void> {
    const there = await this.status(target);
    if (there?.isDirectory === true) throw exists(target, "is a directory");
    if (there !== null && !replaces) throw exists(target, IN_THE_WAY);
    const isThere = async (path: string) => (await this.#find(path)) !== null;
    for (let attempt = 1; ; attempt++)
      try {
        // Each time: others may write while a name node hangs. `confirm` may compare the version,
        // which changes when a file is closed, so it comes last.
        if (replaces) await this.#requireClosed(target);
        await confirm?.();
        await renameOnce(this.#client, { source, target, replaces }, isThere);
        break;
      } catch (error) {
        const isUnknown = isRockpoolError(error, "UNAVAILABLE");
        if (!isUnknown && attempt === 1) throw error;
        // An earlier attempt whose answer was lost may have been carried out meanwhile.
        if ((await this.status(target))?.fileId === status.fileId) return;
        const mayRetry = isUnknown && attempt < RENAME_ATTEMPTS_MAX;
        if (!mayRetry || (await this.status(source))?.fileId !== status.fileId) throw error;
      }
    if (there === null || there.fingerprint === status.fingerprint) return;
    // A router renames within one name space, and may show the old file of another one first.
    const shown = await this.status(target).catch((error: unknown) => {
      if (!isRockpoolError(error)) throw error;
      return null; // the rename is done
    });
    if (shown?.fingerprint === there.fingerprint)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${this.#client.uri}${target} is still the old file: the new one is in another name space`,
        "Write to no mount point of a router that has several destinations",
      );
  }

  async remove(
    path: string,
    isRecursive: boolean,
    { takesOpen = false, confirm, ...condition }: UfsRemoval = {},
  ): Promise<boolean> {
    const clean = this.#check(path);
    if (clean === this.#root) throw rootStays(path);
    const before = await this.#find(clean);
    if (before === null) return false;
    const isExact = condition.versions !== undefined && !before.isDirectory;
    if (
      isExact &&
      !(takesOpen ? mayDelete(condition, before) : await this.#mayDelete(clean, before, condition))
    )
      throw othersStay(path);
    // An exact removal is not repeated here: others may have appended to the file by then.
    if (await this.#remove(clean, isRecursive, isExact ? null : before.fileId, confirm))
      return true;
    await this.#folder.require();
    return false;
  }

  /** Whether a file is of the version to remove, and has no bytes that its status does not show. */
  async #mayDelete(path: string, found: HdfsStatus, condition: DeleteCondition): Promise<boolean> {
    if (!mayDelete(condition, found)) return false;
    return !(await isWrittenByOthers(this.#client, path, found.lengthBytes));
  }

  /**
   * @param fileId what is to be removed; null: whatever has the name, which is tried only once
   */
  async #remove(
    clean: string,
    isRecursive: boolean,
    fileId: number | null,
    confirm: Confirm | undefined,
  ): Promise<boolean> {
    const parameters = { recursive: isRecursive };
    const isGone = async (attempt: number) => {
      // It may be done, and the name may be somebody else's by now.
      if (attempt > 1 && (await this.#find(clean))?.fileId !== fileId) return true;
      await confirm?.();
      return false;
    };
    const attemptsMax = fileId === null ? 1 : REMOVE_ATTEMPTS_MAX;
    return retryPrepared(
      { attemptsMax, retryIf: withStatus("UNAVAILABLE") },
      isGone,
      async (isDone) => {
        if (isDone) return true;
        const answer = await this.#client.call("DELETE", clean, "DELETE", parameters, true);
        return objectOf(answer)["boolean"] === true;
      },
    );
  }

  async findUnknown(path: string, known: KnownDirectory): Promise<string | null> {
    const clean = this.#check(path);
    const status = await this.status(clean);
    if (status === null) return null;
    return status.isDirectory ? findUnknownIn(this.#tree(known), clean, known) : clean;
  }

  async removeKnown(path: string, known: KnownDirectory): Promise<string | null> {
    const clean = this.#check(path);
    const status = await this.#find(clean);
    if (status === null) return null;
    if (!status.isDirectory) return clean;
    const left = await removeKnownIn(this.#tree(known), clean, known);
    // Files that went away with the root half way only seem to be removed.
    await this.#folder.require();
    return left;
  }

  readonly #tree = ({ confirm }: UfsConfirming): TreeStore => ({
    entries: async (path) => {
      const found: TreeEntry[] = [];
      const isThere = await this.#listAll(path, async (children) => {
        for (const { name, isDirectory } of children)
          found.push({ name, kind: isDirectory ? "directory" : "file" });
      });
      return isThere ? found : null;
    },
    removeFile: async (path, condition) => {
      if (condition === undefined) {
        if (await this.isBeingWritten(path)) return false;
        await this.#remove(path, false, null, confirm);
        return true;
      }
      const found = await this.status(path);
      if (found === null) return true;
      if (found.isDirectory || !(await this.#mayDelete(path, found, condition))) return false;
      await this.#remove(path, false, null, confirm);
      return true;
    },
    removeEmpty: async (path) => {
      try {
        await this.#remove(path, false, null, confirm);
        return true;
      } catch (error) {
        if (!isRockpoolError(error, "FAILED_PRECONDITION")) throw error;
        // An empty one is refused for another reason, such as its snapshots.
        if ((await this.#tree({}).entries(path))?.length === 0) throw error;
        return false;
      }
    },
  });

  async setMode(path: string, mode: number): Promise<void> {
    const sticky = ((await this.status(path))?.mode ?? 0) & STICKY;
    const permission = (mode | sticky).toString(8);
    await this.#change(this.#check(path), "SETPERMISSION", { permission });
  }

  async setOwner(path: string, owner: string, group: string): Promise<void> {
    await this.#give(this.#check(path), owner, group);
  }

  async #change(path: string, op: string, parameters: Parameters): Promise<void> {
    try {
      await this.#client.call("PUT", path, op, parameters);
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) await this.#folder.require();
      throw error;
    }
  }

  /** Changes owner and group if HDFS allows it. Only its superuser may change owners. */
  async #give(path: string, owner: string, group: string): Promise<void> {
    if (owner === "" && group === "") return;
    const parameters = { ...(owner === "" ? {} : { owner }), ...(group === "" ? {} : { group }) };
    try {
      await this.#change(path, "SETOWNER", parameters);
    } catch (error) {
      if (!isRockpoolError(error, "PERMISSION_DENIED")) throw error;
    }
  }

  async space(): Promise<UfsSpace | null> {
    const state = await this.#client.bean("Hadoop:service=NameNode,name=FSNamesystemState");
    const [capacityBytes, usedBytes] = [state["CapacityTotal"], state["CapacityUsed"]];
    if (typeof capacityBytes !== "number" || typeof usedBytes !== "number") return null;
    const freeBytes = state["CapacityRemaining"];
    return { capacityBytes, usedBytes, ...(typeof freeBytes === "number" ? { freeBytes } : {}) };
  }
}

function exists(path: string, what: string): RockpoolError {
  return new RockpoolError(
    "ALREADY_EXISTS",
    `${path} exists in the under store and ${what}`,
    "Remove it first",
  );
}

async function orNothing<T>(ask: () => Promise<T>): Promise<T | null> {
  try {
    return await ask();
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return null;
    // A parent of the path is a file, so nothing exists there.
    if (isNotADirectory(error)) return null;
    throw error;
  }
}

/** Whether the path lies below a file. HDFS may report that with an AccessControlException, too. */
function isNotADirectory(error: unknown): boolean {
  const isTold =
    isRockpoolError(error, "PERMISSION_DENIED") || isRockpoolError(error, "FAILED_PRECONDITION");
  return isTold && /ParentNotDirectoryException|is not a directory/i.test(error.message);
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}
