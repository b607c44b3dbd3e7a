/**
 * The virtual file from which a mount's profile is read. Unlike a socket, it is there wherever the
 * mount is, as in a pod, and the kernel tells who reads it and when that reader is gone.
 *
 * Each descriptor gets the records since its open. Reads never wait, and so may be empty.
 * @module
 */
import { constants } from "node:os";
import {
  type Attributes,
  attributesAnswer,
  entryAnswer,
  headerOf,
  openedAnswer,
  statusAnswer,
} from "../kernel/answer.ts";
import { OPEN_FLAG, ROOT_NODE } from "../kernel/protocol.ts";
import type { FuseRequest } from "../kernel/request.ts";
import { PROFILE_NAME, type ProfileGap, type ProfileRecord } from "./records.ts";

/** Other nodes count up from the root. */
const NODE = 2 ** 52;
const READERS_PER_USER_MAX = 4;
/** Does not hold for those who see all requests, so that others cannot lock them out. */
const READERS_MAX = 16;
const BACKLOG_CHARS_MAX = 4 * 1024 * 1024;
const EPOCH = { seconds: 0, nanoseconds: 0 };
const ATTRIBUTES: Attributes = {
  ...{ inode: NODE, sizeBytes: 0, mode: 0o100444, linkCount: 1, uid: 0, gid: 0, device: 0 },
  ...{ accessed: EPOCH, modified: EPOCH, changed: EPOCH },
};
const { EBUSY, ENODATA, EPERM } = constants.errno;

const seesAll = (uid: number) => uid === 0 || uid === process.getuid?.();

class Reader {
  readonly uid: number;
  #backlog = "";
  #droppedCount = 0;
  #unread = Buffer.alloc(0);

  constructor(uid: number) {
    this.uid = uid;
  }

  sees(uid: number): boolean {
    return uid === this.uid || seesAll(this.uid);
  }

  add(line: string): void {
    if (this.#backlog.length < BACKLOG_CHARS_MAX) this.#backlog += line;
    else this.#droppedCount++;
  }

  take(lengthBytes: number): Buffer {
    if (this.#unread.length === 0) {
      const gap = this.#droppedCount === 0 ? "" : lineOf({ droppedCount: this.#droppedCount });
      this.#unread = Buffer.from(this.#backlog + gap);
      this.#backlog = "";
      this.#droppedCount = 0;
    }
    const bytes = this.#unread.subarray(0, lengthBytes);
    this.#unread = this.#unread.subarray(bytes.length);
    return bytes;
  }
}

const lineOf = (record: ProfileRecord | ProfileGap) => `${JSON.stringify(record)}\n`;

export function isForProfile({ node, operation }: FuseRequest): boolean {
  // ENOSYS, the answer to an unknown request, holds for the whole mount.
  if (node === NODE) return operation.kind !== "forget" && operation.kind !== "unknown";
  return node === ROOT_NODE && operation.kind === "lookup" && operation.name === PROFILE_NAME;
}

export class ProfileFile {
  /** By handle: the number of the open request, which stays unique across restarts. */
  readonly #readers = new Map<number, Reader>();

  get isOpen(): boolean {
    return this.#readers.size > 0;
  }

  /** Whether a reader would get the records of a user. */
  isWatching(uid: number): boolean {
    return this.isOpen && [...this.#readers.values()].some((reader) => reader.sees(uid));
  }

  /** Root and the mount's user get the requests of all users. */
  publish(record: ProfileRecord): void {
    const line = lineOf(record);
    for (const reader of this.#readers.values()) if (reader.sees(record.uid)) reader.add(line);
  }

  answer({ unique, uid, operation }: FuseRequest): Buffer {
    switch (operation.kind) {
      case "lookup":
        return entryAnswer(unique, {
          node: NODE,
          attributes: ATTRIBUTES,
          validMs: 0,
          attributesValidMs: 0,
        });
      case "getAttributes":
        return attributesAnswer(unique, ATTRIBUTES, 0);
      case "open":
        return this.#readerOf(Math.abs(unique), uid) === undefined
          ? statusAnswer(unique, EBUSY)
          : openedAnswer(unique, Math.abs(unique), OPEN_FLAG.DIRECT_IO);
      case "read": {
        const bytes = this.#readerOf(operation.handle, uid)?.take(operation.lengthBytes);
        if (bytes === undefined) return statusAnswer(unique, EBUSY);
        return Buffer.concat([headerOf(unique, bytes.length), bytes]);
      }
      case "release":
        this.#readers.delete(operation.handle);
        return statusAnswer(unique, 0);
      case "access":
      case "flush":
        return statusAnswer(unique, 0);
      default:
        return statusAnswer(unique, operation.kind === "getXattr" ? ENODATA : EPERM);
    }
  }

  #admits(uid: number): boolean {
    const own = [...this.#readers.values()].filter((reader) => reader.uid === uid);
    return own.length < READERS_PER_USER_MAX && (seesAll(uid) || this.#readers.size < READERS_MAX);
  }

  /** Also continues a descriptor that the previous process has opened. */
  #readerOf(handle: number, uid: number): Reader | undefined {
    if (!this.#readers.has(handle) && this.#admits(uid)) this.#readers.set(handle, new Reader(uid));
    return this.#readers.get(handle);
  }
}
