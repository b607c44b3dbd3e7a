/**
 * Decodes the kernel's requests.
 *
 * Each begins with a header of 40 bytes. All numbers are little-endian, as on every machine that
 * Node supports:
 *
 *     0        4        8                 16                24       28       32       36
 *     | length | opcode | unique          | node            | uid    | gid    | pid    | 0      |
 *
 * What follows depends on the opcode: numbers at fixed offsets, then names that end with a zero
 * byte, or data. `request.test.ts` has requests that a kernel sent.
 *
 * Pure. A decoded WRITE refers to the received bytes; they must be copied before the
 * buffer receives the next request.
 * @module
 */
import { type LockRange, TO_END } from "../../../base/common/file_lock.ts";
import type { Instant } from "../../../base/common/posix.ts";
import { FuseError } from "./errno.ts";
import {
  ATTRIBUTE_FLAG,
  GETATTR_HANDLE,
  LOCK_FLOCK,
  LOCK_TYPES,
  OPCODE,
  OPEN_MODE,
  READ_FLAG,
  RESENT_BIT,
  WRITE_FLAG,
} from "./protocol.ts";

/** The process that a request comes from. */
export type Caller = { readonly uid: number; readonly gid: number; readonly pid: number };

/** Attributes that a SETATTR changes; absent ones stay. */
export type AttributeChange = {
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
  readonly sizeBytes?: number;
  readonly accessed?: Instant | "now";
  readonly modified?: Instant | "now";
};

export type Operation =
  | { readonly kind: "init"; readonly minor: number; readonly readaheadBytes: number }
  | { readonly kind: "destroy" }
  | { readonly kind: "lookup"; readonly name: string }
  /** The kernel forgets nodes, each after it was told of it `count` times. Has no answer. */
  | { readonly kind: "forget"; readonly nodes: readonly Forgotten[] }
  | { readonly kind: "interrupt"; readonly unique: number }
  | { readonly kind: "getAttributes"; readonly handle?: number }
  | {
      readonly kind: "setAttributes";
      readonly change: AttributeChange;
      readonly handle: number | null;
    }
  | { readonly kind: "makeDirectory"; readonly name: string; readonly mode: number }
  | {
      readonly kind: "makeFile";
      readonly name: string;
      readonly mode: number;
      readonly device: number;
    }
  | { readonly kind: "unlink"; readonly name: string }
  | { readonly kind: "removeDirectory"; readonly name: string }
  | {
      readonly kind: "rename";
      readonly name: string;
      readonly toNode: number;
      readonly toName: string;
      readonly flags: number;
    }
  | { readonly kind: "open"; readonly flags: number }
  | {
      readonly kind: "create";
      readonly name: string;
      readonly mode: number;
      readonly flags: number;
    }
  | {
      readonly kind: "read";
      readonly handle: number;
      readonly offsetBytes: number;
      readonly lengthBytes: number;
      /** For the kernel's page cache, instead of a program's own memory. */
      readonly isPaged?: boolean;
    }
  | {
      readonly kind: "write";
      readonly handle: number;
      readonly offsetBytes: number;
      readonly data: Uint8Array;
      /** By O_APPEND: the offset is the kernel's length, unless the call has RWF_NOAPPEND. */
      readonly isAppended: boolean;
      /** Pages that programs have changed through mappings. */
      readonly isMapped: boolean;
      /** It goes through the page cache, where it may hold a page. */
      readonly isPaged?: boolean;
      /** By O_SYNC or O_DSYNC, of the descriptor or of this call. */
      readonly isSynchronous?: boolean;
    }
  | {
      readonly kind: "allocate";
      readonly handle: number;
      readonly endBytes: number;
      readonly mode: number;
    }
  | { readonly kind: "flush"; readonly handle: number; readonly lockOwner: bigint }
  | { readonly kind: "testLock"; readonly handle: number; readonly lock: LockRange }
  | {
      readonly kind: "setLock";
      readonly handle: number;
      readonly lock: LockRange;
      readonly waits: boolean;
    }
  | { readonly kind: "fsync"; readonly handle: number }
  | { readonly kind: "release"; readonly handle: number }
  | { readonly kind: "openDirectory" }
  | {
      readonly kind: "readDirectory";
      readonly handle: number;
      readonly offset: number;
      readonly lengthBytes: number;
      /** With the attributes of each entry. */
      readonly isPlus: boolean;
    }
  | { readonly kind: "releaseDirectory"; readonly handle: number }
  | { readonly kind: "syncDirectory" }
  | { readonly kind: "statistics" }
  | { readonly kind: "access"; readonly bits: number }
  | { readonly kind: "listXattr"; readonly lengthBytes: number }
  | { readonly kind: "getXattr"; readonly name: string; readonly lengthBytes: number }
  | {
      readonly kind: "setXattr";
      readonly name: string;
      readonly value: Uint8Array;
      /** 1: the attribute must be new; 2: it must exist. */
      readonly flags: number;
    }
  | { readonly kind: "removeXattr"; readonly name: string }
  | { readonly kind: "link"; readonly name: string; readonly existingNode: number }
  | { readonly kind: "makeSymbolicLink"; readonly name: string; readonly target: string }
  | { readonly kind: "readSymbolicLink" }
  | { readonly kind: "unknown"; readonly opcode: number };

export type OperationOf<K extends Operation["kind"]> = Extract<Operation, { kind: K }>;

export type Forgotten = { readonly node: number; readonly count: number };

export type FuseRequest = Caller & {
  /** The answer names the request by this number. It is negated when the request is resent. */
  readonly unique: number;
  readonly node: number;
  readonly operation: Operation;
};

const HEADER_BYTES = 40;

/** Reads 64 bits. Kernels count requests and nodes from 1; offsets beyond 2^53 lose precision. */
function u64(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32;
}

function uniqueAt(bytes: Buffer, at: number): number {
  if ((bytes.readUInt8(at + 7) & RESENT_BIT) === 0) return u64(bytes, at);
  return -Number(BigInt.asUintN(63, bytes.readBigUInt64LE(at)));
}

/** @throws FuseError EILSEQ for a name that is not UTF-8, because the cluster's names are */
function nameOf(bytes: Buffer, start: number, end: number): string {
  const name = bytes.toString("utf8", start, end);
  if (name.includes("\ufffd") && !Buffer.from(name).equals(bytes.subarray(start, end)))
    throw new FuseError("EILSEQ");
  return name;
}

/** The texts from `at` on, each of which ends with a zero byte. */
function names(bytes: Buffer, at: number): readonly string[] {
  const found: string[] = [];
  for (let start = at; start < bytes.length;) {
    const end = bytes.indexOf(0, start);
    if (end < 0) throw new FuseError("EINVAL");
    found.push(nameOf(bytes, start, end));
    start = end + 1;
  }
  return found;
}

function firstName(bytes: Buffer, at: number): string {
  const end = bytes.indexOf(0, at);
  if (end < 0) throw new FuseError("EINVAL");
  return nameOf(bytes, at, end);
}

function instantAt(bytes: Buffer, secondsAt: number, nanosecondsAt: number): Instant {
  const seconds = Number(bytes.readBigInt64LE(secondsAt));
  return { seconds, nanoseconds: bytes.readUInt32LE(nanosecondsAt) };
}

/** struct fuse_setattr_in: flags, handle, size, lock owner, three times, mode, uid, gid. */
function setAttributes(body: Buffer): Operation {
  const flags = body.readUInt32LE(0);
  const has = (flag: number) => (flags & flag) !== 0;
  const accessed = has(ATTRIBUTE_FLAG.ATIME_NOW) ? "now" : instantAt(body, 32, 56);
  const modified = has(ATTRIBUTE_FLAG.MTIME_NOW) ? "now" : instantAt(body, 40, 60);
  const change: AttributeChange = {
    ...(has(ATTRIBUTE_FLAG.MODE) ? { mode: body.readUInt32LE(68) } : {}),
    ...(has(ATTRIBUTE_FLAG.UID) ? { uid: body.readUInt32LE(76) } : {}),
    ...(has(ATTRIBUTE_FLAG.GID) ? { gid: body.readUInt32LE(80) } : {}),
    ...(has(ATTRIBUTE_FLAG.SIZE) ? { sizeBytes: u64(body, 16) } : {}),
    ...(has(ATTRIBUTE_FLAG.ATIME) ? { accessed } : {}),
    ...(has(ATTRIBUTE_FLAG.MTIME) ? { modified } : {}),
  };
  return {
    kind: "setAttributes",
    change,
    handle: has(ATTRIBUTE_FLAG.HANDLE) ? u64(body, 8) : null,
  };
}

function rename(body: Buffer, namesAt: number, flags: number): Operation {
  const [name = "", toName = ""] = names(body, namesAt);
  return { kind: "rename", name, toNode: u64(body, 0), toName, flags };
}

function setXattr(body: Buffer): Operation {
  const sizeBytes = body.readUInt32LE(0);
  return {
    kind: "setXattr",
    name: firstName(body, 8),
    value: Buffer.from(body.subarray(body.length - sizeBytes)),
    flags: body.readUInt32LE(4),
  };
}

/** struct fuse_lk_in: handle, owner, first and last byte, type, pid, flags. */
function lockOf(body: Buffer): LockRange {
  const type = LOCK_TYPES[body.readUInt32LE(32)];
  if (type === undefined) throw new FuseError("EINVAL");
  return {
    owner: body.readBigInt64LE(8),
    family: (body.readUInt32LE(40) & LOCK_FLOCK) === 0 ? "posix" : "flock",
    type,
    startBytes: Math.min(u64(body, 16), TO_END - 1),
    endBytes: Math.min(u64(body, 24) + 1, TO_END),
    pid: body.readInt32LE(36),
  };
}

function forgotten(body: Buffer): Operation {
  const nodes = Array.from({ length: body.readUInt32LE(0) }, (_, at) => ({
    node: u64(body, 8 + at * 16),
    count: u64(body, 16 + at * 16),
  }));
  return { kind: "forget", nodes };
}

function operationOf(opcode: number, node: number, body: Buffer): Operation {
  switch (opcode) {
    case OPCODE.INIT:
      return { kind: "init", minor: body.readUInt32LE(4), readaheadBytes: body.readUInt32LE(8) };
    case OPCODE.DESTROY:
      return { kind: "destroy" };
    case OPCODE.LOOKUP:
      return { kind: "lookup", name: firstName(body, 0) };
    case OPCODE.FORGET:
      return { kind: "forget", nodes: [{ node, count: u64(body, 0) }] };
    case OPCODE.BATCH_FORGET:
      return forgotten(body);
    case OPCODE.INTERRUPT:
      return { kind: "interrupt", unique: uniqueAt(body, 0) };
    case OPCODE.GETATTR:
      if (((body[0] ?? 0) & GETATTR_HANDLE) === 0) return { kind: "getAttributes" };
      return { kind: "getAttributes", handle: u64(body, 8) };
    case OPCODE.SETATTR:
      return setAttributes(body);
    case OPCODE.MKDIR:
      return { kind: "makeDirectory", mode: body.readUInt32LE(0), name: firstName(body, 8) };
    case OPCODE.MKNOD:
      return {
        kind: "makeFile",
        mode: body.readUInt32LE(0),
        device: body.readUInt32LE(4),
        name: firstName(body, 16),
      };
    case OPCODE.UNLINK:
      return { kind: "unlink", name: firstName(body, 0) };
    case OPCODE.RMDIR:
      return { kind: "removeDirectory", name: firstName(body, 0) };
    case OPCODE.RENAME:
      return rename(body, 8, 0);
    case OPCODE.RENAME2:
      return rename(body, 16, body.readUInt32LE(8));
    case OPCODE.OPEN:
      return { kind: "open", flags: body.readUInt32LE(0) };
    case OPCODE.CREATE: {
      const [flags, mode] = [body.readUInt32LE(0), body.readUInt32LE(4)];
      return { kind: "create", name: firstName(body, 16), mode, flags };
    }
    case OPCODE.READ: {
      const lengthBytes = body.readUInt32LE(16);
      const isPaged = (body.readUInt32LE(20) & READ_FLAG.LOCK_OWNER) === 0;
      const [handle, offsetBytes] = [u64(body, 0), u64(body, 8)];
      return { kind: "read", handle, offsetBytes, lengthBytes, isPaged };
    }
    case OPCODE.WRITE: {
      const [how, mode] = [body.readUInt32LE(20), body.readUInt32LE(32)];
      return {
        kind: "write",
        handle: u64(body, 0),
        offsetBytes: u64(body, 8),
        data: body.subarray(40, 40 + body.readUInt32LE(16)),
        isAppended: (mode & OPEN_MODE.APPEND) !== 0,
        isMapped: (how & WRITE_FLAG.CACHE) !== 0,
        isPaged: (how & WRITE_FLAG.LOCK_OWNER) === 0,
        isSynchronous: (mode & OPEN_MODE.DATA_SYNC) !== 0,
      };
    }
    case OPCODE.FALLOCATE: {
      const endBytes = u64(body, 8) + u64(body, 16);
      return { kind: "allocate", handle: u64(body, 0), endBytes, mode: body.readUInt32LE(24) };
    }
    case OPCODE.FLUSH:
      return { kind: "flush", handle: u64(body, 0), lockOwner: body.readBigInt64LE(16) };
    case OPCODE.GETLK:
      return { kind: "testLock", handle: u64(body, 0), lock: lockOf(body) };
    case OPCODE.SETLK:
    case OPCODE.SETLKW:
      return {
        kind: "setLock",
        handle: u64(body, 0),
        lock: lockOf(body),
        waits: opcode === OPCODE.SETLKW,
      };
    case OPCODE.FSYNC:
      return { kind: "fsync", handle: u64(body, 0) };
    case OPCODE.RELEASE:
      return { kind: "release", handle: u64(body, 0) };
    case OPCODE.OPENDIR:
      return { kind: "openDirectory" };
    case OPCODE.READDIR:
    case OPCODE.READDIRPLUS: {
      const [offset, lengthBytes] = [u64(body, 8), body.readUInt32LE(16)];
      const isPlus = opcode === OPCODE.READDIRPLUS;
      return { kind: "readDirectory", handle: u64(body, 0), offset, lengthBytes, isPlus };
    }
    case OPCODE.RELEASEDIR:
      return { kind: "releaseDirectory", handle: u64(body, 0) };
    case OPCODE.FSYNCDIR:
      return { kind: "syncDirectory" };
    case OPCODE.STATFS:
      return { kind: "statistics" };
    case OPCODE.ACCESS:
      return { kind: "access", bits: body.readUInt32LE(0) };
    case OPCODE.LISTXATTR:
      return { kind: "listXattr", lengthBytes: body.readUInt32LE(0) };
    case OPCODE.GETXATTR:
      return { kind: "getXattr", lengthBytes: body.readUInt32LE(0), name: firstName(body, 8) };
    case OPCODE.SETXATTR:
      return setXattr(body);
    case OPCODE.REMOVEXATTR:
      return { kind: "removeXattr", name: firstName(body, 0) };
    case OPCODE.LINK:
      return { kind: "link", existingNode: u64(body, 0), name: firstName(body, 8) };
    case OPCODE.SYMLINK: {
      const [name = "", target = ""] = names(body, 0);
      return { kind: "makeSymbolicLink", name, target };
    }
    case OPCODE.READLINK:
      return { kind: "readSymbolicLink" };
    default:
      return { kind: "unknown", opcode };
  }
}

/** The number by which the answer to a request names it. */
export function uniqueOf(message: Buffer): number {
  return uniqueAt(message, 8);
}

/**
 * @param message one request, as long as its header says
 * @throws FuseError EILSEQ, EINVAL
 */
export function decodeRequest(message: Buffer): FuseRequest {
  const node = u64(message, 16);
  return {
    unique: uniqueOf(message),
    node,
    uid: message.readUInt32LE(24),
    gid: message.readUInt32LE(28),
    pid: message.readUInt32LE(32),
    operation: operationOf(message.readUInt32LE(4), node, message.subarray(HEADER_BYTES)),
  };
}
