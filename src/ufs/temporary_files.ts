/**
 * Notes on the local disk which unfinished files this process has in under stores. If the process
 * is killed, the next one on the same folder removes them.
 *
 *     <folder>/lock          the process that notes here, see world/folder_lock.ts
 *     <folder>/paths         slots of 4,096 bytes: the path of a file, a byte 0, and any bytes
 *     <folder>/<12 hex>      symbolic link to a file, as builds before `paths` noted it
 *     <folder>/disks.json    see known_disks.ts
 *
 * A finished file's slot is written over by the next one, so it may name a file that is gone.
 * One file for each note would cost more: for minutes ext4 does not use the inodes of removed files
 * again, and passes over them whenever it makes a file.
 *
 * Only the holder of the lock removes files, and only those whose name begins with TEMPORARY_PREFIX
 * and random digits, in a link those of its name. Notes are not synced: after a crash of the
 * machine, unfinished files may stay in the under store, where they are hidden.
 * @module
 */
import { constants } from "node:fs";
import { basename, join } from "node:path";
import { codeOf, isRockpoolError, messageOf } from "../base/common/errors.ts";
import { lockFolderAt } from "../base/world/folder_lock.ts";
import { type FileHandle, mkdir, open, readdir, readlink, unlink } from "./local/local_fs.ts";
import { TEMPORARY_PREFIX } from "./under_file_system.ts";

/**
 * Takes notes of a store's unfinished files. Neither call fails: a missing note only means that a
 * leftover file keeps taking room.
 */
export interface TemporaryNotes {
  /**
   * Notes a file before it is made. @param key the 12 hexadecimal digits after TEMPORARY_PREFIX in
   * its name
   */
  note(key: string, path: string): Promise<void>;
  /** Called once the file has its final name or is gone. */
  forget(key: string): void;
}

export type Leftovers = {
  /** Paths of the removed files. */
  readonly removed: readonly string[];
  readonly failures: readonly string[];
};

/**
 * In each folder of cached blocks, for its lock. The first one has the worker's notes, too. Those
 * of a master are in its metadata folder.
 */
export const TEMPORARIES_FOLDER = "unfinished";
export const NOTES_LOCK = "lock";

const KEY = /^[0-9a-f]{12}$/;
const TEMPORARY_NAME = /^\.rockpool\.tmp\.[0-9a-f]{12}\./;
const PATHS_FILE = "paths";
/** The longest path of Linux, with the byte 0 at its end. */
const CHUNK_BYTES = 4096;

/** A note of an earlier process. */
type Leftover = {
  /** Null: it names no file that may be removed. */
  readonly path: string | null;
  /** Called once the file is gone. */
  readonly forget: () => Promise<void> | void;
};

export class TemporaryFiles implements TemporaryNotes {
  readonly #folder: string;
  /** Releases the lock. Null while this process does not hold it; nothing is noted then. */
  #unlock: (() => void) | null = null;
  #leftovers: readonly Leftover[] = [];
  /** Null when the disk refuses it. */
  #paths: FileHandle | null = null;
  #slotCount = 0;
  readonly #freeSlots: number[] = [];
  readonly #slots = new Map<string, number>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  /**
   * Locks the folder for this process. Its parent must exist.
   * @returns false when another running process has it
   */
  async open(): Promise<boolean> {
    await mkdir(this.#folder).catch(unlessExists);
    try {
      this.#unlock = lockFolderAt(join(this.#folder, NOTES_LOCK), {
        subject: `The folder ${this.#folder}`,
        remedy: "Give each worker folders of its own",
        onTakenOver: () => undefined, // expected: its leftovers are removed below
        reservesSpace: true, // the folder is mostly on a RAM disk that blocks fill
      });
    } catch (error) {
      if (isRockpoolError(error, "UNAVAILABLE")) return false;
      throw error;
    }
    this.#leftovers = [...(await this.#linked()), ...(await this.#noted())];
    return true;
  }

  async #linked(): Promise<readonly Leftover[]> {
    const keys = (await readdir(this.#folder)).filter((name) => KEY.test(name));
    return Promise.all(
      keys.map(async (key) => {
        const link = join(this.#folder, key);
        const path = await readlink(link).catch(onlySystem); // it may be a file
        const isOwn = basename(path ?? "").startsWith(`${TEMPORARY_PREFIX}${key}.`);
        return { path: isOwn && path !== undefined ? path : null, forget: () => unlink(link) };
      }),
    );
  }

  async #noted(): Promise<readonly Leftover[]> {
    try {
      // Only its user may read it: it names files of others.
      const flags = constants.O_RDWR | constants.O_CREAT;
      this.#paths = await open(join(this.#folder, PATHS_FILE), flags, 0o600);
      const slots = await this.#paths.readFile();
      this.#slotCount = Math.ceil(slots.length / CHUNK_BYTES);
      return Array.from({ length: this.#slotCount }, (_, slot) => {
        const bytes = slots.subarray(slot * CHUNK_BYTES, (slot + 1) * CHUNK_BYTES);
        const path = bytes.subarray(0, Math.max(0, bytes.indexOf(0))).toString();
        const isOwn = path.startsWith("/") && TEMPORARY_NAME.test(basename(path));
        return { path: isOwn ? path : null, forget: () => void this.#freeSlots.push(slot) };
      });
    } catch (error) {
      onlySystem(error);
      return [];
    }
  }

  /**
   * Removes files that earlier processes left. Call it at any time after `open`. The next process
   * tries again what cannot be removed.
   */
  async removeLeftovers(): Promise<Leftovers> {
    const removed: string[] = [];
    const failures: string[] = [];
    const left: Leftover[] = [];
    for (const leftover of this.#leftovers)
      try {
        const { path, forget } = leftover;
        if (path !== null && (await unlink(path).then(() => true, unlessNothing)))
          removed.push(path);
        await forget();
      } catch (error) {
        onlySystem(error);
        failures.push(messageOf(error));
        left.push(leftover);
      }
    this.#leftovers = left;
    return { removed, failures };
  }

  async note(key: string, path: string): Promise<void> {
    const text = Buffer.from(`${path}\0`);
    if (this.#paths === null || text.length > CHUNK_BYTES) return;
    const slot = this.#freeSlots.pop() ?? this.#slotCount++;
    this.#slots.set(key, slot);
    await this.#paths.write(text, 0, text.length, slot * CHUNK_BYTES).catch(onlySystem);
  }

  forget(key: string): void {
    const slot = this.#slots.get(key);
    if (slot !== undefined) this.#freeSlots.push(slot);
    this.#slots.delete(key);
  }

  async close(): Promise<void> {
    const paths = this.#paths;
    this.#paths = null;
    const isDone = this.#slots.size === 0 && this.#leftovers.length === 0;
    if (isDone) await paths?.truncate().catch(onlySystem);
    await paths?.close();
    this.#unlock?.();
    this.#unlock = null;
  }
}

/**
 * Ignores errors of the system: a full or read-only local disk must not fail a write to the under
 * store.
 */
function onlySystem(error: unknown): undefined {
  if (codeOf(error) === undefined) throw error;
}

function unlessExists(error: unknown): void {
  if (codeOf(error) !== "EEXIST") throw error;
}

function unlessNothing(error: unknown): false {
  if (codeOf(error) === "ENOENT" || codeOf(error) === "ENOTDIR") return false;
  throw error;
}
