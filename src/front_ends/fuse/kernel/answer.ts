/**
 * Encodes answers to the kernel.
 *
 * An answer is a header of 16 bytes, and a body that depends on the request:
 *
 *     0        4        8                 16
 *     | length | -errno | unique          | body …
 *
 * Attributes take 88 bytes:
 *
 *     0   inode       8   size        16  blocks of 512 bytes
 *     24  atime       32  mtime       40  ctime            in seconds
 *     48  atime       52  mtime       56  ctime            the nanoseconds
 *     60  mode        64  links       68  uid       72  gid
 *     76  device      80  block size  84  flags
 *
 * Pure. `answer.test.ts` has messages that must stay as they are.
 * @module
 */

import { type LockRange, TO_END } from "../../../base/common/file_lock.ts";
import type { Instant } from "../../../base/common/posix.ts";
import {
  INIT_FLAG,
  INIT_FLAG_2,
  LOCK_TYPES,
  NOTIFY_INVAL_INODE,
  NOTIFY_RESEND,
  NOTIFY_STORE,
  PROTOCOL_MAJOR,
  PROTOCOL_MINOR,
  RESENT_BIT,
  TRANSFER_BYTES_MAX,
} from "./protocol.ts";

/** The facts of a file that stat(2) returns. */
export type Attributes = {
  readonly inode: number;
  readonly sizeBytes: number;
  readonly accessed: Instant;
  readonly modified: Instant;
  readonly changed: Instant;
  /** Type and permissions. */
  readonly mode: number;
  readonly linkCount: number;
  readonly uid: number;
  readonly gid: number;
  readonly device: number;
};

/** A name that leads to a node. */
export type Entry = {
  readonly node: number;
  readonly attributes: Attributes;
  /** For how long the kernel may use the name without asking. */
  readonly validMs: number;
  /** The same for the attributes. */
  readonly attributesValidMs: number;
};

export type Statistics = {
  readonly capacityBytes: number;
  /** Room for new files. */
  readonly freeBytes: number;
  /** The same with what the store keeps in reserve. */
  readonly unusedBytes: number;
};

const HEADER_BYTES = 16;
const ATTRIBUTE_BYTES = 88;
const ENTRY_BYTES = 40 + ATTRIBUTE_BYTES;
const DIRECTORY_ENTRY_BYTES = 24;
const DIRECTORY_FIRST_BYTES = 8192;
const PREFERRED_BLOCK_BYTES = TRANSFER_BYTES_MAX;
/** Python fills a buffer of this size to read a header, and the kernel reads four times that. */
const LARGE_FILE_BLOCK_BYTES = 128 * 1024;
const STATISTICS_BLOCK_BYTES = 4096;

/**
 * Requests that the kernel sends ahead, such as readahead, before it waits for answers. All files
 * share them, so reads that wait for a slow store must not use them up.
 */
const BACKGROUND_MAX = 4096;
const CONGESTED_AT = 3072;

function writeU64(into: Buffer, value: number, at: number): void {
  into.writeUInt32LE(value % 2 ** 32, at);
  into.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}

/** As writeBigInt64LE, which takes twice as long. */
function writeI64(into: Buffer, value: number, at: number): void {
  const high = Math.floor(value / 2 ** 32);
  into.writeUInt32LE(value - high * 2 ** 32, at);
  into.writeInt32LE(high, at + 4);
}

/** An answer without its body's length; `headerOf` fills it in when the body is elsewhere. */
function message(unique: number, bodyBytes: number): Buffer {
  const into = Buffer.allocUnsafe(HEADER_BYTES + bodyBytes).fill(0); // from the pool
  into.writeUInt32LE(into.length, 0);
  writeU64(into, Math.abs(unique), 8);
  if (unique < 0) into.writeUInt8(RESENT_BIT, 15);
  return into;
}

/** The header of an answer whose body is sent from where it is. */
export function headerOf(unique: number, bodyBytes: number): Buffer {
  const header = message(unique, 0);
  header.writeUInt32LE(HEADER_BYTES + bodyBytes, 0);
  return header;
}

/** An answer without a body. @param errno 0 for success */
export function statusAnswer(unique: number, errno: number): Buffer {
  const into = message(unique, 0);
  into.writeInt32LE(-errno, 4);
  return into;
}

function writeAttributes(into: Buffer, at: number, attributes: Attributes): void {
  const { accessed, modified, changed } = attributes;
  writeU64(into, attributes.inode, at);
  writeU64(into, attributes.sizeBytes, at + 8);
  writeU64(into, Math.ceil(attributes.sizeBytes / 512), at + 16);
  writeI64(into, accessed.seconds, at + 24);
  writeI64(into, modified.seconds, at + 32);
  writeI64(into, changed.seconds, at + 40);
  into.writeUInt32LE(accessed.nanoseconds, at + 48);
  into.writeUInt32LE(modified.nanoseconds, at + 52);
  into.writeUInt32LE(changed.nanoseconds, at + 56);
  into.writeUInt32LE(attributes.mode, at + 60);
  into.writeUInt32LE(attributes.linkCount, at + 64);
  into.writeUInt32LE(attributes.uid, at + 68);
  into.writeUInt32LE(attributes.gid, at + 72);
  into.writeUInt32LE(attributes.device, at + 76);
  const isLarge = attributes.sizeBytes > PREFERRED_BLOCK_BYTES;
  into.writeUInt32LE(isLarge ? LARGE_FILE_BLOCK_BYTES : PREFERRED_BLOCK_BYTES, at + 80);
}

/** Node, generation, and two times of validity, each with its nanoseconds; then attributes. */
function writeEntry(into: Buffer, at: number, entry: Entry): void {
  const { node, attributes, validMs, attributesValidMs } = entry;
  writeU64(into, node, at);
  writeU64(into, Math.floor(validMs / 1000), at + 16);
  writeU64(into, Math.floor(attributesValidMs / 1000), at + 24);
  into.writeUInt32LE(Math.floor((validMs % 1000) * 1e6), at + 32);
  into.writeUInt32LE(Math.floor((attributesValidMs % 1000) * 1e6), at + 36);
  writeAttributes(into, at + 40, attributes);
}

/** To LOOKUP, MKDIR and MKNOD. */
export function entryAnswer(unique: number, entry: Entry): Buffer {
  const into = message(unique, ENTRY_BYTES);
  writeEntry(into, HEADER_BYTES, entry);
  return into;
}

/** To GETATTR and SETATTR. */
export function attributesAnswer(unique: number, attributes: Attributes, validMs: number): Buffer {
  const into = message(unique, 16 + ATTRIBUTE_BYTES);
  writeU64(into, Math.floor(validMs / 1000), 16);
  into.writeUInt32LE(Math.floor((validMs % 1000) * 1e6), 24);
  writeAttributes(into, 32, attributes);
  return into;
}

function writeOpened(into: Buffer, at: number, handle: number, flags: number, backingId: number) {
  writeU64(into, handle, at);
  into.writeUInt32LE(flags, at + 8);
  into.writeUInt32LE(backingId, at + 12);
}

/** To OPEN and OPENDIR. @param flags of `OPEN_FLAG` */
export function openedAnswer(unique: number, handle: number, flags: number, backingId = 0): Buffer {
  const into = message(unique, 16);
  writeOpened(into, HEADER_BYTES, handle, flags, backingId);
  return into;
}

/** To CREATE. */
export function createdAnswer(
  unique: number,
  entry: Entry,
  handle: number,
  flags: number,
  backingId = 0,
): Buffer {
  const into = message(unique, ENTRY_BYTES + 16);
  writeEntry(into, HEADER_BYTES, entry);
  writeOpened(into, HEADER_BYTES + ENTRY_BYTES, handle, flags, backingId);
  return into;
}

/** To WRITE, and to GETXATTR and LISTXATTR that ask for a length only. */
export function countAnswer(unique: number, count: number): Buffer {
  const into = message(unique, 8);
  into.writeUInt32LE(count, HEADER_BYTES);
  return into;
}

/** To GETLK. @param lock null: none conflicts */
export function lockAnswer(unique: number, lock: LockRange | null): Buffer {
  const into = message(unique, 24);
  into.writeUInt32LE(LOCK_TYPES.indexOf(lock?.type ?? "unlock"), 32);
  if (lock === null) return into;
  writeU64(into, lock.startBytes, 16);
  into.writeBigInt64LE(lock.endBytes === TO_END ? 2n ** 63n - 1n : BigInt(lock.endBytes - 1), 24);
  into.writeUInt32LE(lock.pid, 36);
  return into;
}

/** A notification, after which the kernel asks for a node's attributes again. */
export function invalidation(node: number, dropsPages: boolean): Buffer {
  const into = message(0, 24);
  into.writeInt32LE(NOTIFY_INVAL_INODE, 4);
  writeU64(into, node, 16);
  writeI64(into, dropsPages ? 0 : -1, 24);
  return into;
}

/** A notification, after which the kernel has these bytes, and a length that includes them. */
export function storeNotification(node: number, offsetBytes: number, bytes: Uint8Array): Buffer {
  const into = message(0, 24 + bytes.length);
  into.writeInt32LE(NOTIFY_STORE, 4);
  writeU64(into, node, 16);
  writeU64(into, offsetBytes, 24);
  into.writeUInt32LE(bytes.length, 32);
  into.set(bytes, 40);
  return into;
}

export function resendNotification(): Buffer {
  const into = message(0, 0);
  into.writeInt32LE(NOTIFY_RESEND, 4);
  return into;
}

/** To STATFS. Files are not counted, since the cluster has no limit for them. */
export function statisticsAnswer(
  unique: number,
  { capacityBytes, freeBytes, unusedBytes }: Statistics,
): Buffer {
  const into = message(unique, 80);
  for (const [at, bytes] of [capacityBytes, unusedBytes, freeBytes].entries())
    writeU64(into, Math.floor(bytes / STATISTICS_BLOCK_BYTES), 16 + 8 * at);
  into.writeUInt32LE(STATISTICS_BLOCK_BYTES, 56);
  into.writeUInt32LE(255, 60); // longest name
  into.writeUInt32LE(STATISTICS_BLOCK_BYTES, 64);
  return into;
}

/**
 * To INIT: the protocol that both speak from now on.
 * @param options `streams` allows asynchronous direct I/O, whose wait no signal ends.
 */
export function initAnswer(
  unique: number,
  readaheadBytes: number,
  { streams = false, hasPassthrough = false } = {},
): Buffer {
  const into = message(unique, 64);
  const flags =
    INIT_FLAG.ASYNC_READ |
    INIT_FLAG.ATOMIC_O_TRUNC |
    INIT_FLAG.BIG_WRITES |
    INIT_FLAG.DO_READDIRPLUS |
    (streams ? INIT_FLAG.ASYNC_DIO : 0) |
    INIT_FLAG.PARALLEL_DIROPS |
    INIT_FLAG.MAX_PAGES |
    INIT_FLAG.POSIX_LOCKS |
    INIT_FLAG.FLOCK_LOCKS |
    INIT_FLAG.HANDLE_KILLPRIV_V2 |
    INIT_FLAG.INIT_EXT;
  into.writeUInt32LE(PROTOCOL_MAJOR, 16);
  into.writeUInt32LE(PROTOCOL_MINOR, 20);
  into.writeUInt32LE(readaheadBytes, 24);
  into.writeUInt32LE(flags, 28);
  into.writeUInt16LE(BACKGROUND_MAX, 32);
  into.writeUInt16LE(CONGESTED_AT, 34);
  into.writeUInt32LE(TRANSFER_BYTES_MAX, 36);
  into.writeUInt32LE(1, 40); // times are exact to the nanosecond
  into.writeUInt16LE(TRANSFER_BYTES_MAX / 4096, 44);
  const passthrough = hasPassthrough ? INIT_FLAG_2.PASSTHROUGH : 0;
  into.writeUInt32LE(INIT_FLAG_2.DIRECT_IO_ALLOW_MMAP | passthrough, 48);
  // Backing files lie on no stacked file system, so overlayfs can still lie on the mount.
  into.writeUInt32LE(hasPassthrough ? 1 : 0, 52);
  return into;
}

export type DirectoryName = {
  readonly name: string;
  readonly inode: number;
  /** A value of `FILE_TYPE`. */
  readonly type: number;
  /** From where the kernel continues after this one. */
  readonly next: number;
};

/** Fills the answer to a READDIR or READDIRPLUS. */
export class DirectoryAnswer {
  #into: Buffer;
  readonly #bytesMax: number;
  readonly #isPlus: boolean;
  #at = HEADER_BYTES;

  constructor(unique: number, lengthBytes: number, isPlus: boolean) {
    this.#into = message(unique, 0);
    this.#bytesMax = HEADER_BYTES + lengthBytes;
    this.#isPlus = isPlus;
  }

  /**
   * Adds a name if there is room.
   * @param entry for a READDIRPLUS; null for "." and "..", of which the kernel keeps no entry
   */
  add({ name, inode, type, next }: DirectoryName, entry: Entry | null): boolean {
    const nameBytes = Buffer.byteLength(name);
    const entryBytes = this.#isPlus ? ENTRY_BYTES : 0;
    const lengthBytes = entryBytes + Math.ceil((DIRECTORY_ENTRY_BYTES + nameBytes) / 8) * 8;
    if (this.#at + lengthBytes > this.#bytesMax) return false;
    if (this.#at + lengthBytes > this.#into.length) this.#grow(this.#at + lengthBytes);
    if (this.#isPlus && entry !== null) writeEntry(this.#into, this.#at, entry);
    const at = this.#at + entryBytes;
    writeU64(this.#into, inode, at);
    writeU64(this.#into, next, at + 8);
    this.#into.writeUInt32LE(nameBytes, at + 16);
    this.#into.writeUInt32LE(type >> 12, at + 20);
    this.#into.write(name, at + DIRECTORY_ENTRY_BYTES);
    this.#at += lengthBytes;
    return true;
  }

  /** The kernel offers up to a MiB. To allocate that takes longer than to fill most answers. */
  #grow(neededBytes: number): void {
    const wanted = Math.max(DIRECTORY_FIRST_BYTES, neededBytes * 4);
    const larger = Buffer.alloc(Math.min(this.#bytesMax, wanted));
    this.#into.copy(larger, 0, 0, this.#at);
    this.#into = larger;
  }

  end(): Buffer {
    this.#into.writeUInt32LE(this.#at, 0);
    return this.#into.subarray(0, this.#at);
  }
}
