/**
 * The disk as the block store uses it. Reads and writes at a position are never partial, and errors
 * name the path.
 *
 * An interface, so that tests can let the n-th call fail. A file is closed once and never used
 * after that: the system reuses descriptor numbers at once, so a late write through an old one
 * would go into another file.
 * @module
 */
import * as fs from "node:fs";
import * as fsp from "node:fs/promises";
import { dirname } from "node:path";
import { codeOf, ignoring, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { libc } from "../../base/world/libc.ts";
import { GroupSync } from "../../base/world/shared_calls.ts";

export interface DiskFile {
  /** Reads until `into` is full or the file ends. @returns bytes read */
  read(into: Uint8Array, positionBytes: number): Promise<number>;
  /** The same at once, for a file system in memory. Left out: every read takes the usual way. */
  readNow?(into: Uint8Array, positionBytes: number): number;
  /** Fills `into` at once, if the page cache has all of it. It never waits for the device. */
  readCached?(into: Uint8Array, positionBytes: number): boolean;
  /** Writes all bytes. The caller must not change them until the promise settles. */
  write(bytes: Uint8Array, positionBytes: number): Promise<void>;
  truncate(lengthBytes: number): Promise<void>;
  /** fdatasync. */
  sync(): Promise<void>;
  lengthBytes(): Promise<number>;
  close(): Promise<void>;
}

/**
 * `create` makes an empty file, which all users may read, and replaces an existing one. `reuse`
 * opens an existing file for writing and leaves its bytes.
 */
export type OpenMode = "read" | "create" | "reuse";

/**
 * Errors are RockpoolErrors: NOT_FOUND, RESOURCE_EXHAUSTED (full), PERMISSION_DENIED, DATA_LOSS
 * (the device fails), INTERNAL.
 */
export interface Disk {
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  readAll(path: string): Promise<Uint8Array>;
  /** Creates or replaces a file, not atomically. */
  writeAll(path: string, bytes: Uint8Array, isSynced: boolean): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Gives a file a second name. */
  link(from: string, to: string): Promise<void>;
  /** Deletes a file. False when there was none. */
  remove(path: string): Promise<boolean>;
  /** Length of a file; null when there is none. */
  lengthOf(path: string): Promise<number | null>;
  /** The same on this thread, at a fifth of the cost. */
  lengthNow(path: string): number | null;
  /** When a file was last written; null when there is none. */
  modifiedMsOf(path: string): Promise<number | null>;
  /** Free bytes of the file system that has this path; Infinity when the system does not tell. */
  freeBytes(path: string): Promise<number>;
  /** Whether a path is on a file system in memory. Left out: it is not known. */
  isInMemory?(path: string): Promise<boolean>;
  /** The device of a path; null when it is missing. Left out: there is only one. */
  deviceOf?(path: string): Promise<number | null>;
  /** Names of the plain files in a directory, in any order. */
  files(path: string): Promise<readonly string[]>;
  makeDirectory(path: string, mode: number): Promise<void>;
  setMode(path: string, mode: number): Promise<void>;
  /** fsync of a directory: makes renames in it durable. */
  syncDirectory(path: string): Promise<void>;
}

/** Turns an error of the system into a RockpoolError with a remedy. */
export function diskError(error: unknown, action: string, path: string): RockpoolError {
  if (error instanceof RockpoolError) return error;
  const text = `Cannot ${action} ${path}: ${messageOf(error)}`;
  switch (codeOf(error)) {
    case "ENOENT":
      return new RockpoolError("NOT_FOUND", text, "", { cause: error });
    case "ENOSPC":
    case "EDQUOT":
      return new RockpoolError(
        "RESOURCE_EXHAUSTED",
        text,
        "Free space on that file system, or lower the quota of the worker's directory",
        { cause: error },
      );
    case "EACCES":
    case "EPERM":
    case "EROFS":
      return new RockpoolError(
        "PERMISSION_DENIED",
        text,
        "Give the worker's user the right to write there",
        { cause: error },
      );
    case "EIO":
      return new RockpoolError("DATA_LOSS", text, "Replace the device or take it out of the tier", {
        cause: error,
      });
    case "EMFILE":
    case "ENFILE":
      return new RockpoolError(
        "INTERNAL",
        text,
        "Let the worker open more files (ulimit -n), or the system (fs.file-max)",
        { cause: error },
      );
    case "ENOTDIR":
    case "EISDIR":
    case "ENOTEMPTY":
      return new RockpoolError(
        "INTERNAL",
        text,
        "Something else lies where the worker keeps its blocks: move it away, and give the worker a folder of its own",
        { cause: error },
      );
    default:
      return new RockpoolError(
        "INTERNAL",
        text,
        `The system failed with ${codeOf(error) || "an error without a code"}: check the file system that has this path`,
        { cause: error },
      );
  }
}

/** For `catch`: null for an error of a `Disk`; throws all others. */
export const unlessOfDisk = ignoring();

function readOnce(fd: number, into: Uint8Array, at: number, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.read(fd, into, at, into.length - at, position, (error, count) => {
      if (error === null) resolve(count);
      else reject(error);
    });
  });
}

function writeOnce(fd: number, bytes: Uint8Array, at: number, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.write(fd, bytes, at, bytes.length - at, position, (error, count) => {
      if (error === null) resolve(count);
      else reject(error);
    });
  });
}

function statsOf(fd: number): Promise<fs.Stats> {
  return new Promise((resolve, reject) => {
    fs.fstat(fd, (error, stats) => (error === null ? resolve(stats) : reject(error)));
  });
}

class NodeDiskFile implements DiskFile {
  readonly #path: string;
  readonly #fd: number;
  #busy = 0;
  #isClosed = false;

  constructor(path: string, fd: number) {
    this.#path = path;
    this.#fd = fd;
  }

  async #run<T>(action: string, work: (fd: number) => Promise<T>): Promise<T> {
    invariant(!this.#isClosed, "a block file is not used after it was closed");
    this.#busy++;
    try {
      return await work(this.#fd);
    } catch (error) {
      throw diskError(error, action, this.#path);
    } finally {
      this.#busy--;
    }
  }

  read(into: Uint8Array, positionBytes: number): Promise<number> {
    return this.#run("read", async (fd) => {
      let done = 0;
      while (done < into.length) {
        const count = await readOnce(fd, into, done, positionBytes + done);
        if (count === 0) break;
        done += count;
      }
      return done;
    });
  }

  readNow(into: Uint8Array, positionBytes: number): number {
    invariant(!this.#isClosed, "a block file is not used after it was closed");
    try {
      let done = 0;
      while (done < into.length) {
        const count = fs.readSync(this.#fd, into, done, into.length - done, positionBytes + done);
        if (count === 0) break;
        done += count;
      }
      return done;
    } catch (error) {
      throw diskError(error, "read", this.#path);
    }
  }

  readCached(into: Uint8Array, positionBytes: number): boolean {
    invariant(!this.#isClosed, "a block file is not used after it was closed");
    return libc?.readCached(this.#fd, into, positionBytes) ?? false;
  }

  write(bytes: Uint8Array, positionBytes: number): Promise<void> {
    return this.#run("write", async (fd) => {
      let done = 0;
      while (done < bytes.length) done += await writeOnce(fd, bytes, done, positionBytes + done);
    });
  }

  truncate(lengthBytes: number): Promise<void> {
    return this.#run("truncate", (fd) => callback((done) => fs.ftruncate(fd, lengthBytes, done)));
  }

  sync(): Promise<void> {
    return this.#run("fdatasync", (fd) => callback((done) => fs.fdatasync(fd, done)));
  }

  lengthBytes(): Promise<number> {
    return this.#run("stat", async (fd) => (await statsOf(fd)).size);
  }

  async close(): Promise<void> {
    invariant(!this.#isClosed, "a block file is closed once");
    invariant(this.#busy === 0, "a block file is not closed while it is being read or written");
    this.#isClosed = true;
    try {
      await callback((done) => fs.close(this.#fd, done));
    } catch (error) {
      throw diskError(error, "close", this.#path);
    }
  }
}

function callback(start: (done: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    start((error) => (error ? reject(error) : resolve()));
  });
}

async function named<T>(action: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw diskError(error, action, path);
  }
}

/** Runs `work`. Null when the file does not exist. */
async function orNull<T>(action: string, path: string, work: () => Promise<T>): Promise<T | null> {
  try {
    return await work();
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    throw diskError(error, action, path);
  }
}

/** Types of file systems that statfs names: tmpfs and ramfs. */
const MEMORY_TYPES: ReadonlySet<number> = new Set([0x0102_1994, 0x8584_58f6]);

const ALL_READ = 0o644;
const FLAGS = { read: "r", create: "w+", reuse: "r+" } as const satisfies Record<OpenMode, string>;

function opened(path: string, flags: string, mode: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.open(path, flags, mode, (error, fd) => (error === null ? resolve(fd) : reject(error)));
  });
}

/** Cheaper than `fsp.writeFile`, which makes a FileHandle. */
async function writeAll(path: string, bytes: Uint8Array, isSynced: boolean): Promise<void> {
  const file = new NodeDiskFile(path, await opened(path, "w", 0o666));
  try {
    await file.write(bytes, 0);
    if (isSynced) await file.sync();
  } finally {
    await file.close();
  }
}

/** In batches, since a million entries at once would block the event loop for seconds. */
async function plainFilesIn(path: string): Promise<string[]> {
  const names: string[] = [];
  for await (const entry of await fsp.opendir(path, { bufferSize: 1024 }))
    if (entry.isFile()) names.push(entry.name);
  return names;
}

async function syncDirectory(path: string): Promise<void> {
  const folder = await fsp.open(path, "r");
  await folder.sync().finally(() => folder.close());
}

export function nodeDisk(): Disk {
  const directorySyncs = new Map<string, GroupSync>();
  /** Folders where neither the umask nor a default list of permissions changes new files. */
  const plainFolders = new Set<string>();

  /** Client processes of any user read blocks by path. */
  async function letAllRead(fd: number, folder: string): Promise<void> {
    if (plainFolders.has(folder)) return;
    if (((await statsOf(fd)).mode & 0o777) === ALL_READ) plainFolders.add(folder);
    else await callback((done) => fs.fchmod(fd, ALL_READ, done));
  }

  return {
    open: (path, mode) =>
      named("open", path, async () => {
        const fd = await opened(path, FLAGS[mode], ALL_READ);
        try {
          if (mode === "create") await letAllRead(fd, dirname(path));
          return new NodeDiskFile(path, fd);
        } catch (error) {
          await callback((done) => fs.close(fd, done));
          throw error;
        }
      }),
    readAll: (path) => named("read", path, () => fsp.readFile(path)),
    writeAll: (path, bytes, isSynced) =>
      named("write", path, () => writeAll(path, bytes, isSynced)),
    rename: (from, to) => named("rename", from, () => fsp.rename(from, to)),
    link: (from, to) => named("link", from, () => fsp.link(from, to)),
    remove: async (path) => (await orNull("remove", path, async () => fsp.unlink(path))) !== null,
    lengthOf: (path) => orNull("stat", path, async () => (await fsp.stat(path)).size),
    lengthNow(path) {
      try {
        return fs.statSync(path, { throwIfNoEntry: false })?.size ?? null;
      } catch (error) {
        throw diskError(error, "stat", path);
      }
    },
    modifiedMsOf: (path) => orNull("stat", path, async () => (await fsp.stat(path)).mtimeMs),
    freeBytes: async (path) => {
      const stats = await fsp.statfs(path).catch(() => null);
      return stats === null || stats.blocks === 0 ? Infinity : stats.bavail * stats.bsize;
    },
    deviceOf: (path) =>
      fsp.stat(path).then(
        ({ dev }) => dev,
        () => null,
      ),
    isInMemory: async (path) => {
      const stats = await fsp.statfs(path).catch(() => null);
      return stats !== null && MEMORY_TYPES.has(stats.type);
    },
    files: (path) => named("list", path, () => plainFilesIn(path)),
    makeDirectory: (path, mode) =>
      named("make directory", path, async () => {
        await fsp.mkdir(path, { recursive: true });
        await fsp.chmod(path, mode);
      }),
    setMode: (path, mode) => named("chmod", path, () => fsp.chmod(path, mode)),
    syncDirectory(path) {
      const syncs = directorySyncs.get(path) ?? new GroupSync(() => syncDirectory(path));
      directorySyncs.set(path, syncs);
      return named("sync directory", path, () => syncs.run());
    },
  };
}
