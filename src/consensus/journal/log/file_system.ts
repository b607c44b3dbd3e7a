/**
 * The journal's file operations as a port. Tests replace it to fail, shorten or record the n-th
 * operation; the simulator, to provide its own disk.
 *
 * Writes and fdatasync run in libuv's pool or in a thread for the disk, and do not block the
 * calling thread, except on a master without peers (disk_writer.ts). Recovery and reads of old
 * entries are synchronous, because the Raft core cannot wait. So are operations on small files,
 * which are rare.
 * Nothing about a name (a creation, a rename, a removal) is durable before `syncFolder`.
 * @module
 */
import {
  closeSync,
  constants,
  existsSync,
  fdatasync,
  fstatSync,
  fsync,
  fsyncSync,
  ftruncate,
  mkdirSync,
  open,
  openSync,
  read,
  readdirSync,
  readFileSync,
  readSync,
  rename,
  renameSync,
  rm,
  rmSync,
  type StatsFs,
  statfs,
  write,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { messageOf } from "../../../base/common/errors.ts";
import { type FolderLockOptions, lockFolderAt } from "../../../base/world/folder_lock.ts";
import { namingFullDisk } from "../../../base/world/full_disk.ts";

export interface JournalFile {
  /** @returns bytes written, which may be fewer than asked for */
  write(bytes: Uint8Array, positionBytes: number): Promise<number>;
  /**
   * Resolves once everything written is on stable storage. After a failure the state of the file is
   * unknown: never call it again.
   */
  datasync(): Promise<void>;
  /** @returns bytes read; fewer only at the end of the file */
  read(into: Uint8Array, positionBytes: number): Promise<number>;
  /** @returns bytes read; fewer only at the end of the file */
  readSync(into: Uint8Array, positionBytes: number): number;
  sizeSync(): number;
  /** Cuts the file or extends it with zeros. Durable after the next `datasync`. */
  truncate(sizeBytes: number): Promise<void>;
  close(): void;
  /** As {@link writeDurably}. Present where it is cheaper than `write` and then `datasync`. */
  writeDurably?(parts: readonly WritePart[]): Promise<DiskMs>;
}

/** How long the disk took, where that may be less than the call did. */
export type DiskMs = number | undefined;

export type WritePart = { readonly bytes: Uint8Array; readonly positionBytes: number };

/** fdatasync failed: what was written may or may not be on the disk. */
export class SyncError extends Error {
  override readonly name = "SyncError";
  constructor(cause: unknown) {
    super(messageOf(cause), { cause });
  }
}

/** Writes and syncs in a thread of its own: see disk_thread.ts. */
export interface DurableWriter {
  takes(parts: readonly WritePart[]): boolean;
  write(descriptor: number, parts: readonly WritePart[]): Promise<DiskMs>;
  /**
   * Tells whether anything waits for the disk; at first it does. While nothing does, the end of a
   * write need not wake the caller, and its promise may stay pending.
   */
  setAwaited?(isAwaited: boolean): void;
  /** Tells whether this master has no peers. Then the journal thread may write itself. */
  setAlone?(isAlone: boolean): void;
}

export interface JournalFileSystem {
  /** Names in a folder, sorted. */
  listSync(folder: string): readonly string[];
  existsSync(path: string): boolean;
  openSync(path: string, mode: "read" | "readWrite"): JournalFile;
  /** Makes an empty file, or empties an existing one. */
  create(path: string): Promise<JournalFile>;
  /** Replaces a file at `to`. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file, if it exists. */
  remove(path: string): Promise<void>;
  /** As `remove`, for small files only: removing a large one blocks the thread. */
  removeSync(path: string): void;
  /** Makes creations, renames and removals in a folder durable. */
  syncFolder(folder: string): Promise<void>;
  /** Free bytes on the folder's disk that this process may use; a quota may allow less. */
  freeBytes(folder: string): Promise<number>;
  /** Makes a folder and its missing parents. */
  makeFolderSync(folder: string): void;
  /** Reads a whole small file; null when it does not exist. */
  readFileSync(path: string): Uint8Array | null;
  /**
   * Replaces a whole small file durably: writes `<path>.new`, syncs it, renames it, and syncs the
   * folder. A crash leaves the old file or the new one.
   */
  replaceFileSync(path: string, bytes: Uint8Array): void;
  /**
   * Marks a folder as open in this process by a lock file at `path`.
   * @returns a function that releases the lock
   * @throws RockpoolError UNAVAILABLE when a live process holds the lock
   */
  lockSync(path: string, options: FolderLockOptions): () => void;
  /** For these two, see {@link DurableWriter}. */
  setAwaited?(isAwaited: boolean): void;
  setAlone?(isAlone: boolean): void;
}

const writeAt = promisify(write);
const readAt = promisify(read);
const fdatasyncOf = promisify(fdatasync);
const truncateTo = promisify(ftruncate);
const openFile = promisify(open);
const fsyncOf = promisify(fsync);
const renameFile = promisify(rename);
const removeFile = promisify(rm);
const statfsOf = promisify<string, StatsFs>(statfs);

class NodeJournalFile implements JournalFile {
  readonly #descriptor: number;
  readonly #writer: DurableWriter | null;
  #isOpen = true;

  constructor(descriptor: number, writer: DurableWriter | null) {
    this.#descriptor = descriptor;
    this.#writer = writer;
  }

  writeDurably(parts: readonly WritePart[]): Promise<DiskMs> {
    const writer = this.#writer;
    if (writer?.takes(parts)) return writer.write(this.#descriptor, parts);
    return writeThenSync(this, parts);
  }

  async write(bytes: Uint8Array, positionBytes: number): Promise<number> {
    const { bytesWritten } = await writeAt(this.#descriptor, bytes, 0, bytes.length, positionBytes);
    return bytesWritten;
  }

  datasync(): Promise<void> {
    return fdatasyncOf(this.#descriptor);
  }

  async read(into: Uint8Array, positionBytes: number): Promise<number> {
    let done = 0;
    while (done < into.length) {
      const left = into.length - done;
      const { bytesRead } = await readAt(this.#descriptor, into, done, left, positionBytes + done);
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return done;
  }

  readSync(into: Uint8Array, positionBytes: number): number {
    let done = 0;
    while (done < into.length) {
      const got = readSync(this.#descriptor, into, done, into.length - done, positionBytes + done);
      if (got === 0) break;
      done += got;
    }
    return done;
  }

  sizeSync(): number {
    return fstatSync(this.#descriptor).size;
  }

  truncate(sizeBytes: number): Promise<void> {
    return truncateTo(this.#descriptor, sizeBytes);
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    closeSync(this.#descriptor);
  }
}

function withDescriptor(path: string, flags: string, act: (descriptor: number) => void): void {
  const descriptor = openSync(path, flags);
  try {
    act(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function replaceFileSync(path: string, bytes: Uint8Array): void {
  const fill = (descriptor: number) => {
    for (let done = 0; done < bytes.length;) done += writeSync(descriptor, bytes, done);
    fsyncSync(descriptor);
  };
  namingFullDisk(path, () => withDescriptor(`${path}.new`, "w", fill));
  renameSync(`${path}.new`, path);
  withDescriptor(dirname(path), "r", fsyncSync);
}

/** @param writer writes and syncs batches; null: libuv's pool does */
export function nodeFileSystem(writer: DurableWriter | null = null): JournalFileSystem {
  return {
    setAwaited: (isAwaited) => writer?.setAwaited?.(isAwaited),
    setAlone: (isAlone) => writer?.setAlone?.(isAlone),
    listSync: (folder) => readdirSync(folder).sort(),
    existsSync,
    openSync: (path, mode) =>
      new NodeJournalFile(
        openSync(path, mode === "read" ? constants.O_RDONLY : constants.O_RDWR),
        writer,
      ),
    create: async (path) => new NodeJournalFile(await openFile(path, "w+"), writer),
    rename: renameFile,
    remove: (path) => removeFile(path, { force: true }),
    removeSync: (path) => rmSync(path, { force: true }),
    async syncFolder(folder) {
      const descriptor = await openFile(folder, "r");
      try {
        await fsyncOf(descriptor);
      } finally {
        closeSync(descriptor);
      }
    },
    async freeBytes(folder) {
      const { bavail, bsize } = await statfsOf(folder);
      return bavail * bsize;
    },
    makeFolderSync(folder) {
      mkdirSync(folder, { recursive: true });
    },
    readFileSync: (path) => (existsSync(path) ? readFileSync(path) : null),
    replaceFileSync,
    lockSync: lockFolderAt,
  };
}

/** Writes all bytes, with as many system calls as that takes. */
export async function writeFully(
  file: JournalFile,
  bytes: Uint8Array,
  positionBytes: number,
): Promise<void> {
  let done = 0;
  while (done < bytes.length) {
    const count = await file.write(done === 0 ? bytes : bytes.subarray(done), positionBytes + done);
    done += progress(count);
  }
}

/** As `writeFully`, but blocks the thread. */
export function writeFullySync(descriptor: number, bytes: Uint8Array, positionBytes: number): void {
  for (let done = 0; done < bytes.length;)
    done += progress(writeSync(descriptor, bytes, done, bytes.length - done, positionBytes + done));
}

/** Fails when a write wrote nothing without an error, or the caller would loop for ever. */
function progress(count: number): number {
  if (count <= 0) throw Object.assign(new Error("A write made no progress"), { code: "EIO" });
  return count;
}

/**
 * Writes all parts. When it resolves, they and all earlier writes to the file are on stable
 * storage. One call at a time.
 * @throws SyncError when fdatasync failed; or the error of a write
 */
export function writeDurably(file: JournalFile, parts: readonly WritePart[]): Promise<DiskMs> {
  return file.writeDurably?.(parts) ?? writeThenSync(file, parts);
}

async function writeThenSync(file: JournalFile, parts: readonly WritePart[]): Promise<undefined> {
  const results = await Promise.allSettled(
    parts.map(({ bytes, positionBytes }) => writeFully(file, bytes, positionBytes)),
  );
  for (const result of results) if (result.status === "rejected") throw result.reason;
  try {
    await file.datasync();
  } catch (cause) {
    throw new SyncError(cause);
  }
}
