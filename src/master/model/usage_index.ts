/**
 * Sums of bytes, files and directories below each directory and of each user, for quotas.
 *
 * Pure. Each master derives them from its inodes, in the transaction that changes these. Without a
 * quota there are no sums. They are not part of the namespace:
 * ```
 * f9 directoryId:8             → u64 bytes, files, directories below it
 * fa user                      → the same, of all that the user owns
 * fb                           → {@link progressRow}: progress of the counting
 * ```
 * After the first quota, the inodes are counted in order of their ids. Inodes that were counted are
 * kept up to date; changes of others are ignored until it is their turn. So the sums are too small
 * while they are counted, never too large. A build without this index leaves the position behind,
 * and the next one with it counts anew.
 *
 * A file that is being written counts with its full blocks, all but the last. Removed trees leave
 * the sums of directories at once, and those of users while their inodes are deleted.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { decode, encode, oneOf, struct, u64, uint, type ValueOf } from "../../base/common/codec.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";
import { inodeId } from "./command.ts";
import { type Inode, inodeRow, NO_PARENT } from "./inode.ts";
import { hasQuotas, QUOTA_USER_CHARS_MAX, userKey } from "./quota.ts";
import { idKey, TABLE } from "./row_keys.ts";

const FOLDERS = 0xf9;
const USERS = 0xfa;
const PROGRESS_KEY = Uint8Array.of(0xfb);
const VERSION = 1;

const sums = struct({ bytes: u64, files: uint, directories: uint });
export type Usage = ValueOf<typeof sums>;
type Sums = { -readonly [K in keyof Usage]: Usage[K] };

const progressRow = struct({
  version: uint,
  /** Index of the last entry that the sums include. */
  appliedIndex: uint,
  /** "none": there are no quotas and no sums. */
  step: oneOf("none", "clear", "fill", "done"),
  /** While the inodes are counted: the next one. */
  nextId: inodeId,
});
export type UsageProgress = Pick<ValueOf<typeof progressRow>, "step" | "nextId">;

const FIRST = 0n as InodeId;
const NONE: UsageProgress = { step: "none", nextId: FIRST };
/** Clears the sums, then counts all inodes. */
export const COUNT_ANEW: UsageProgress = { step: "clear", nextId: FIRST };
const NOTHING: Usage = { bytes: 0n, files: 0, directories: 0 };

/** How complete the sums are, for a state at a position in the log. */
export function usageProgress(rows: KeyValueReader, appliedIndex: number): UsageProgress {
  const value = rows.get(PROGRESS_KEY);
  if (value === undefined) return hasQuotas(rows) ? COUNT_ANEW : NONE;
  try {
    const row = decode(progressRow, value);
    return row.version === VERSION && row.appliedIndex === appliedIndex ? row : COUNT_ANEW;
  } catch (error) {
    // Written by a later version, whose rows this build cannot interpret.
    if (error instanceof DecodeError) return COUNT_ANEW;
    throw error;
  }
}

/** Must be called in every transaction that advances the position of the state. */
export function putUsageProgress(
  transaction: KeyValueTransaction,
  appliedIndex: number,
  before: UsageProgress,
  { step, nextId }: UsageProgress,
): void {
  if (step !== "none")
    transaction.put(
      PROGRESS_KEY,
      encode(progressRow, { version: VERSION, appliedIndex, step, nextId }),
    );
  else if (before.step !== "none") transaction.remove(PROGRESS_KEY);
}

/** The progress after quotas were set or removed. */
export function usageProgressFor(rows: KeyValueReader, progress: UsageProgress): UsageProgress {
  const isWanted = hasQuotas(rows);
  if (progress.step === "none") return isWanted ? COUNT_ANEW : NONE;
  return isWanted ? progress : COUNT_ANEW; // which ends with no sums
}

function sumsAt(rows: KeyValueReader, key: Uint8Array): Usage {
  const value = rows.get(key);
  return value === undefined ? NOTHING : decode(sums, value);
}

/** What is below a directory, without itself. */
export function usageBelow(rows: KeyValueReader, directoryId: InodeId): Usage {
  return sumsAt(rows, idKey(FOLDERS, directoryId));
}

export function usageOfUser(rows: KeyValueReader, user: string): Usage {
  return sumsAt(rows, userKey(USERS, user));
}

/** What an inode adds to the sums of the directories above it. */
export function ownUsage(inode: Inode): Usage {
  if (inode.kind === "directory") return { bytes: 0n, files: 0, directories: 1 };
  const bytes = inode.isCompleted
    ? inode.lengthBytes
    : Math.max(0, inode.blockCount - 1) * inode.blockSizeBytes;
  return { bytes: BigInt(bytes), files: 1, directories: 0 };
}

function isSame(one: Usage, other: Usage): boolean {
  return (
    one.bytes === other.bytes && one.files === other.files && one.directories === other.directories
  );
}

function add(to: Sums, { bytes, files, directories }: Usage, sign: 1 | -1): void {
  to.bytes += sign === 1 ? bytes : -bytes;
  to.files += sign * files;
  to.directories += sign * directories;
}

/** Changes the sums within a transaction. */
export class UsageEditor {
  readonly #transaction: KeyValueTransaction;
  readonly #inodeOf: (id: InodeId) => Inode | null;
  /** The first inode that was not counted yet; null: all were. */
  readonly #nextId: InodeId | null;
  readonly #below = new Map<InodeId, Sums>();
  readonly #owned = new Map<string, Sums>();
  readonly #gone = new Set<InodeId>();

  constructor(
    transaction: KeyValueTransaction,
    inodeOf: (id: InodeId) => Inode | null,
    nextId: InodeId | null,
  ) {
    this.#transaction = transaction;
    this.#inodeOf = inodeOf;
    this.#nextId = nextId;
  }

  /**
   * Notes a new, changed or removed inode; null: there was none before, or there is none now. Must
   * be called in the order of the changes.
   */
  change(before: Inode | null, after: Inode | null): void {
    const id = (after ?? before)?.id;
    if (id === undefined) return;
    const isCounted = this.#nextId === null || id < this.#nextId;
    const was = before === null || !isCounted ? NOTHING : ownUsage(before);
    const is = after === null || !isCounted ? NOTHING : ownUsage(after);
    const isMoved = before?.parentId !== after?.parentId;
    if (isMoved && (before ?? after)?.kind === "directory") {
      const below = { ...this.#sumsBelow(id) };
      if (before !== null) this.#addAbove(before.parentId, below, -1);
      if (after !== null) this.#addAbove(after.parentId, below, 1);
    }
    if (isMoved || !isSame(was, is)) {
      if (before !== null) this.#addAbove(before.parentId, was, -1);
      if (after !== null) this.#addAbove(after.parentId, is, 1);
    }
    if (before?.owner !== after?.owner || !isSame(was, is)) {
      if (before !== null) this.#addOwned(before.owner, was, -1);
      if (after !== null) this.#addOwned(after.owner, is, 1);
    }
    if (after === null && before?.kind === "directory") this.#gone.add(id);
  }

  /** Counts inodes that no sum includes yet, in any order. */
  count(inodes: Iterable<Inode>): void {
    let parentId: InodeId = NO_PARENT;
    let run: Sums = { ...NOTHING };
    for (const inode of inodes) {
      const own = ownUsage(inode);
      this.#addOwned(inode.owner, own, 1);
      // Neighbours mostly have the same directory.
      if (inode.parentId !== parentId) {
        this.#addAbove(parentId, run, 1);
        parentId = inode.parentId;
        run = { ...NOTHING };
      }
      add(run, own, 1);
    }
    this.#addAbove(parentId, run, 1);
  }

  #addAbove(parentId: InodeId, usage: Usage, sign: 1 | -1): void {
    if (isSame(usage, NOTHING)) return;
    for (let at = parentId; at !== NO_PARENT;) {
      add(this.#sumsBelow(at), usage, sign);
      at = this.#inodeOf(at)?.parentId ?? NO_PARENT;
    }
  }

  #sumsBelow(id: InodeId): Sums {
    let found = this.#below.get(id);
    if (found === undefined) {
      found = { ...usageBelow(this.#transaction, id) };
      this.#below.set(id, found);
    }
    return found;
  }

  #addOwned(user: string, usage: Usage, sign: 1 | -1): void {
    if (user.length > QUOTA_USER_CHARS_MAX) return;
    let found = this.#owned.get(user);
    if (found === undefined) {
      found = { ...usageOfUser(this.#transaction, user) };
      this.#owned.set(user, found);
    }
    add(found, usage, sign);
  }

  flush(): void {
    for (const [id, value] of this.#below)
      this.#put(idKey(FOLDERS, id), this.#gone.has(id) ? NOTHING : value);
    for (const [user, value] of this.#owned) this.#put(userKey(USERS, user), value);
  }

  /** Writes no negative sums: a wrong one must not keep a master from applying entries. */
  #put(key: Uint8Array, { bytes, files, directories }: Usage): void {
    const value: Usage = {
      bytes: bytes < 0n ? 0n : bytes,
      files: Math.max(0, files),
      directories: Math.max(0, directories),
    };
    if (isSame(value, NOTHING)) this.#transaction.remove(key);
    else this.#transaction.put(key, encode(sums, value));
  }
}

/**
 * Clears old sums, or counts further inodes, `rowsMax` at most.
 * @returns the new progress
 */
export function extendUsage(
  transaction: KeyValueTransaction,
  progress: UsageProgress,
  rowsMax: number,
): UsageProgress {
  if (progress.step === "clear") {
    const range = { start: Uint8Array.of(FOLDERS), end: PROGRESS_KEY, limit: rowsMax };
    const rows = [...transaction.range(range)];
    for (const { key } of rows) transaction.remove(key);
    if (rows.length === rowsMax) return COUNT_ANEW;
    return hasQuotas(transaction) ? { step: "fill", nextId: FIRST } : NONE;
  }
  if (progress.step !== "fill") return progress;
  const start = idKey(TABLE.inode, progress.nextId);
  const rows = transaction.range({ start, end: Uint8Array.of(TABLE.inode + 1), limit: rowsMax });
  const inodes = [...rows].map(({ value }) => inodeRow.decode(value));
  const parents = new Map<InodeId, Inode | null>();
  const inodeOf = (id: InodeId): Inode | null => {
    let found = parents.get(id);
    if (found === undefined) {
      const value = transaction.get(idKey(TABLE.inode, id));
      found = value === undefined ? null : inodeRow.decode(value);
      parents.set(id, found);
    }
    return found;
  };
  const editor = new UsageEditor(transaction, inodeOf, null);
  editor.count(inodes);
  editor.flush();
  const last = inodes[rowsMax - 1];
  return last === undefined
    ? { step: "done", nextId: FIRST }
    : { step: "fill", nextId: (last.id + 1n) as InodeId };
}
