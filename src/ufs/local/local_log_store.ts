/**
 * Keeps a log's objects in a folder, on a file system that the masters share (NFS, GlusterFS) or on
 * this machine.
 *
 * An object is written under a temporary name in its folder and synced. It gets its final name by
 * link(2), which fails if the name is taken, on network file systems too; rename would replace the
 * other file. Then the folder is synced. A network file system may repeat a request whose answer
 * was lost: so when the name "exists", the object counts as created if it is the same file. Each
 * read opens the file again, and so sees what another machine has written.
 *
 * If the file system is unmounted, an empty local folder is left. Nothing is written there, and it
 * does not count as the end of the log. A folder that was moved away is not made again.
 * @module
 */
import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import {
  copyFile,
  type FileHandle,
  link,
  mkdir,
  open,
  readdir,
  readFile,
  rmdir,
  stat,
  unlink,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { codeOf, messageOf, RockpoolError, type StatusName } from "../../base/common/errors.ts";
import { type LogStore, missingJournal } from "../log_store.ts";
import { probeFolder, probeLogStore } from "../log_store_probe.ts";
import { KnownDisks } from "./known_disks.ts";
import { nullIfNowhere } from "./local_errors.ts";
import { isSameFile } from "./local_old_name.ts";

const UNFINISHED = ".new-";
/** Unfinished files older than this were left by a crash: no write takes so long. */
const UNFINISHED_MS = 3_600_000;
const LARGE_FOLDER = "checkpoint";

const STATUS_OF_CODE: Readonly<Record<string, StatusName>> = {
  EACCES: "PERMISSION_DENIED",
  EPERM: "PERMISSION_DENIED",
  EROFS: "PERMISSION_DENIED",
  ENOSPC: "RESOURCE_EXHAUSTED",
  EDQUOT: "RESOURCE_EXHAUSTED",
  ENAMETOOLONG: "INVALID_ARGUMENT",
  ENOTDIR: "FAILED_PRECONDITION",
};
const REMEDIES: Readonly<Partial<Record<StatusName, string>>> = {
  PERMISSION_DENIED: "Give the user of this process the right to read and write there",
  RESOURCE_EXHAUSTED: "Make room there; the journal goes on by itself",
  UNAVAILABLE: "Check that the file system is mounted and its servers are up; it is tried again",
};

export class LocalLogStore implements LogStore {
  readonly #folder: string;
  readonly #disks: KnownDisks;

  /**
   * @param folder absolute; made with the first object
   * @param disks for tests
   */
  constructor(folder: string, disks = new KnownDisks(null)) {
    this.#folder = folder;
    this.#disks = disks;
  }

  get uri(): string {
    return this.#folder;
  }

  create(name: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    return this.#create(name, async (path) => {
      const file = await open(path, "wx");
      try {
        await file.writeFile(bytes);
        await file.sync();
      } finally {
        await file.close();
      }
    });
  }

  createFromFile(name: string, localPath: string): Promise<"created" | "exists"> {
    return this.#create(name, async (path) => {
      await copyFile(localPath, path, constants.COPYFILE_EXCL);
      await syncPath(path);
    });
  }

  async #create(
    name: string,
    write: (path: string) => Promise<void>,
  ): Promise<"created" | "exists"> {
    const path = this.#path(name);
    const folder = dirname(path);
    const unfinished = join(folder, `${UNFINISHED}${randomBytes(8).toString("hex")}`);
    let mayBeThere = false;
    try {
      await this.#disks.require(this.#folder);
      await this.#makeWithin(dirname(name));
      await write(unfinished);
      mayBeThere = true;
      const isOurs = await linked(unfinished, path);
      // Also when the object existed: its maker may have failed before the name was durable.
      await syncPath(folder);
      return isOurs ? "created" : "exists";
    } catch (error) {
      throw this.#failure(name, error, mayBeThere);
    } finally {
      await unlink(unfinished).catch(() => {}); // the file was not made, or the folder is gone
    }
  }

  /** Makes one level at a time: the journal's own folder may be moved away at any moment. */
  async #makeWithin(name: string): Promise<void> {
    if (name === ".") {
      if (await this.#disks.isMissed(this.#folder)) throw missingJournal(this.#folder);
      if (!(await this.#disks.isExpected(this.#folder))) await this.#makeFolder(this.#folder);
      return;
    }
    const folder = this.#path(name);
    if ((await stat(folder).catch(nullIfNowhere)) !== null) return;
    await this.#makeWithin(dirname(name));
    await mkdir(folder).catch((error: unknown) => {
      if (codeOf(error) !== "EEXIST") throw error; // else another master has just made it
    });
    await syncPath(folder);
    await syncPath(dirname(folder));
  }

  async #makeFolder(folder: string): Promise<void> {
    const made = await mkdir(folder, { recursive: true });
    if (made === undefined) return;
    for (let at = folder; at.length >= dirname(made).length; at = dirname(at)) {
      await syncPath(at);
      if (at === dirname(at)) break;
    }
  }

  async read(name: string): Promise<Uint8Array | null> {
    try {
      const path = this.#path(name);
      const found = (await contentOf(path)) ?? (await lookedUp(path));
      if (found === null) await this.#disks.require(this.#folder);
      else await this.#disks.note(this.#folder);
      return found;
    } catch (error) {
      throw this.#failure(name, error, false);
    }
  }

  async readToFile(name: string, localPath: string): Promise<boolean> {
    try {
      await copyFile(this.#path(name), localPath, constants.COPYFILE_EXCL);
      return true;
    } catch (error) {
      if (codeOf(error) === "ENOENT") return false;
      throw this.#failure(name, error, false);
    }
  }

  async list(folder: string, after = ""): Promise<readonly string[]> {
    try {
      const names = await readdir(this.#path(folder));
      return names.filter((name) => !name.startsWith(UNFINISHED) && name > after).sort();
    } catch (error) {
      if (codeOf(error) === "ENOENT") return [];
      throw this.#failure(folder, error, false);
    }
  }

  async remove(name: string): Promise<void> {
    try {
      await unlink(this.#path(name));
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw this.#failure(name, error, false);
    }
  }

  async probe(): Promise<void> {
    try {
      await this.#makeFolder(this.#folder);
      await this.#sweep(Date.now());
    } catch (error) {
      throw this.#failure("", error, false);
    }
    const folder = probeFolder();
    try {
      await probeLogStore(this, folder);
    } finally {
      await rmdir(this.#path(folder)).catch(() => {}); // the folder was never made
    }
  }

  /**
   * Removes unfinished large objects that crashes have left. Large objects lie in folders named
   * LARGE_FOLDER.
   */
  async #sweep(nowMs: number): Promise<void> {
    const groups = await readdir(this.#folder);
    for (const group of groups) {
      const folder = join(this.#folder, group, LARGE_FOLDER);
      const names = await readdir(folder).catch((): readonly string[] => []); // this group has no such folder
      for (const name of names.filter((each) => each.startsWith(UNFINISHED))) {
        const left = await stat(join(folder, name)).catch(() => null); // another master has removed it
        if (left !== null && nowMs - left.mtimeMs > UNFINISHED_MS)
          await unlink(join(folder, name)).catch(() => {}); // another master has removed it
      }
    }
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }

  /** @param isOpen whether the object may have been made despite the error */
  #failure(name: string, error: unknown, isOpen: boolean): RockpoolError {
    if (error instanceof RockpoolError) return error;
    const status = isOpen ? "UNAVAILABLE" : (STATUS_OF_CODE[codeOf(error)] ?? "UNAVAILABLE");
    const remedy = REMEDIES[status] ?? `Check ${this.#folder}`;
    const message = `${this.#path(name)}: ${messageOf(error)}`;
    return new RockpoolError(status, message, remedy, { cause: error });
  }
}

/** Gives a file its final name. @returns false when another file has that name */
async function linked(unfinished: string, path: string): Promise<boolean> {
  try {
    await link(unfinished, path);
    return true;
  } catch (error) {
    if (codeOf(error) !== "EEXIST") throw error;
    // The network file system may have repeated the request, and found the link that the first one
    // made.
    const [own, there] = await Promise.all([
      stat(unfinished, { bigint: true }),
      stat(path, { bigint: true }),
    ]);
    return isSameFile(own, there);
  }
}

/** Content of a file; null when it does not exist. */
async function contentOf(path: string): Promise<Uint8Array | null> {
  try {
    return await readFile(path);
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    throw error;
  }
}

/**
 * Opens the folder, then reads the file again. An NFS client may remember for long that a name is
 * missing; opening the folder makes it ask the server again.
 */
async function lookedUp(path: string): Promise<Uint8Array | null> {
  try {
    await (await open(dirname(path), "r")).close();
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    throw error;
  }
  return contentOf(path);
}

async function syncPath(path: string): Promise<void> {
  const handle: FileHandle = await open(path, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
