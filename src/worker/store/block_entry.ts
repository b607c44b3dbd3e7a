/**
 * What the worker knows about each of its blocks, and the answers to a search for space.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";

const LISTED = 1 << 0;
const MOVING = 1 << 1;
const EXPOSED = 1 << 2;
const INSPECTED = 1 << 3;
const VERIFIED = 1 << 4;
const EXPENDABLE = 1 << 5;
const NEEDED = 1 << 6;
const PROBATION = 1 << 7;
const GROWING = 1 << 8;
const EXTRA = 1 << 9;
const PROVEN = 1 << 10;
const FLAG_BITS = 11;

export type BlockFacts = {
  readonly id: BlockId;
  readonly directory: number;
  readonly lengthBytes: number;
};

/** Keeps a block from eviction while the master's list of pinned files may lack its file. */
export type Protection = {
  readonly untilMs: number;
  /**
   * When this worker learned that the file is in the under store. A list of pinned files that was
   * requested later can be trusted for this block. Infinity: not learned.
   */
  readonly persistedAtMs: number;
};

/** The blocks of a directory with a share of the cache, or those without any (share_order.ts). */
export type Pool = {
  /** With the length at which each was counted, since partial blocks grow. Only for a share. */
  readonly members: Map<BlockEntry, number>;
  bytes: number;
  /** Bytes that stay for users' pins (pins.ts). */
  heldBytes: number;
  /** The share of all workers together, and this worker's part of it. */
  shareBytes: number;
  allowedBytes: number;
  usedAtMs: number;
};

/**
 * A worker may have millions of these. Each field costs 8 bytes, and a number that is not a small
 * integer 16 more. So flags share one field, and times are null while they do not matter.
 */
export class BlockEntry {
  readonly id: BlockId;
  /** Grows for a partial block, while it is in use. */
  lengthBytes: number;
  /** Number of open readers and locks. */
  users = 0;
  /** Uses since the block came to its directory. */
  uses = 0;
  /** Bytes that were read from it until it was proven. */
  servedBytes = 0;
  share: Pool | null = null;
  protection: Protection | null = null;
  /** When the master last said that the block is not expendable. */
  neededAtMs: number | null = null;
  /** Neighbours in an `LruOrder`, and the logical time of the last use. */
  older: BlockEntry | null = null;
  newer: BlockEntry | null = null;
  usedAt = 0;
  /** The same on the monotonic clock, in whole seconds. */
  #usedAtSeconds = 0;
  #bits = LISTED | INSPECTED | VERIFIED;

  constructor({ id, directory, lengthBytes }: BlockFacts) {
    this.id = id;
    this.lengthBytes = lengthBytes;
    this.directory = directory;
  }

  /** Index of the directory that has the block. Changes when the block moves. */
  get directory(): number {
    return this.#bits >> FLAG_BITS;
  }
  set directory(index: number) {
    this.#bits = (index << FLAG_BITS) | (this.#bits % (1 << FLAG_BITS));
  }

  noteServed(bytes: number): void {
    if (!this.isProven) this.servedBytes += bytes;
  }

  noteUsed(nowMs: number): void {
    this.#usedAtSeconds = Math.floor(nowMs / 1000) | 0;
  }

  /** Exact to a second. */
  isUsedSince(timeMs: number): boolean {
    return this.users > 0 || this.#usedAtSeconds >= Math.floor(timeMs / 1000);
  }

  isProtected(nowMs: number): boolean {
    return this.protection !== null && this.protection.untilMs > nowMs;
  }

  /** Whether the master's last answer is recent enough. Always true for -Infinity. */
  isAnsweredSince(timeMs: number): boolean {
    return (this.neededAtMs ?? -Infinity) >= timeMs;
  }

  /** False once the block is removed. The entry then only counts its last users. */
  get isListed(): boolean {
    return this.#has(LISTED);
  }
  set isListed(isSet: boolean) {
    this.#set(LISTED, isSet);
  }

  /** Being copied to another directory. It is not evicted meanwhile. */
  get isMoving(): boolean {
    return this.#has(MOVING);
  }
  set isMoving(isSet: boolean) {
    this.#set(MOVING, isSet);
  }

  /** Others may have its file open, or share it, so that is never reused or extended. */
  get isExposed(): boolean {
    return this.#has(EXPOSED);
  }
  set isExposed(isSet: boolean) {
    this.#set(EXPOSED, isSet);
  }

  /** Appends extend its file beyond the block, so clients must not read that by themselves. */
  get isGrowing(): boolean {
    return this.#has(GROWING);
  }
  set isGrowing(isSet: boolean) {
    this.#set(GROWING, isSet);
  }

  /** Whether another block may overwrite its file once it is removed. */
  get isReusable(): boolean {
    return !this.#has(EXPOSED | GROWING);
  }

  /** False for a block found at start-up, until its side file was read (recovery.ts). */
  get isInspected(): boolean {
    return this.#has(INSPECTED);
  }
  set isInspected(isSet: boolean) {
    this.#set(INSPECTED, isSet);
  }

  /** False for a block found at start-up, until one reader has verified all its pages. */
  get isVerified(): boolean {
    return this.#has(VERIFIED);
  }
  set isVerified(isSet: boolean) {
    this.#set(VERIFIED, isSet);
  }

  /** Its bytes are in the under store, or its file was deleted. Never becomes false again. */
  get isExpendable(): boolean {
    return this.#has(EXPENDABLE);
  }
  set isExpendable(isSet: boolean) {
    this.#set(EXPENDABLE, isSet);
  }

  /** The master last said that the file is complete, and that nobody is about to persist it. */
  get isNeeded(): boolean {
    return this.#has(NEEDED);
  }
  set isNeeded(isSet: boolean) {
    this.#set(NEEDED, isSet);
  }

  /** Cached as a side effect of a read, and not reused since (lirs_order.ts). */
  get isOnProbation(): boolean {
    return this.#has(PROBATION);
  }
  set isOnProbation(isSet: boolean) {
    this.#set(PROBATION, isSet);
  }

  /** Read more than once, or loaded on request (lirs_order.ts). */
  get isProven(): boolean {
    return this.#has(PROVEN);
  }
  set isProven(isSet: boolean) {
    this.#set(PROVEN, isSet);
  }

  /** Another worker caches this block for the cluster (extras_first.ts). */
  get isExtra(): boolean {
    return this.#has(EXTRA);
  }
  set isExtra(isSet: boolean) {
    this.#set(EXTRA, isSet);
  }

  #has(flag: number): boolean {
    return (this.#bits & flag) !== 0;
  }

  #set(flag: number, isSet: boolean): void {
    this.#bits = isSet ? this.#bits | flag : this.#bits & ~flag;
  }
}

/** Space was charged in this directory. The caller deletes the victims' files before it writes. */
export type Placement = {
  readonly kind: "placed";
  readonly directory: number;
  readonly victims: readonly BlockEntry[];
};
/** There may be space: the caller finds out whether these blocks are expendable, and asks again. */
export type Questions = { readonly kind: "asking"; readonly blocks: readonly BlockEntry[] };

/** Bytes of all tiers, by what keeps them from being free. */
export type Usage = {
  readonly neededBytes: number;
  /** Blocks that nobody has asked about yet, or for which no master answered. */
  readonly undecidedBytes: number;
  readonly pinnedBytes: number;
  readonly usedBytes: number;
};
