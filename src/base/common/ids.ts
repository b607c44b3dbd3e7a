/**
 * Ids of the system. They are branded types, so that one kind cannot be passed for another.
 *
 * A block id consists of a container id (40 bits) and a sequence number (24 bits). A file's id is
 * its container id with all bits of the sequence set, so a file's id and its blocks' ids can be
 * computed from each other. A directory's id is a plain container id. Container ids whose low 24
 * bits are all ones are never used, so a directory never looks like a file.
 * Alluxio's Java client relies on this (UFS offset = sequence × block size).
 * @module
 */
import { invariant } from "./invariant.ts";

declare const brand: unique symbol;
export type InodeId = bigint & { readonly [brand]: "InodeId" };
export type BlockId = bigint & { readonly [brand]: "BlockId" };
export type WorkerId = bigint & { readonly [brand]: "WorkerId" };
/** Raft member id: 63 bits of a hash of the member's journal address. */
export type MemberId = bigint & { readonly [brand]: "MemberId" };
/** Raft log index, 1 for the first entry. Stays below 2^53 for any log that can be written. */
export type LogIndex = number;
/** Raft term, 0 before the first election. */
export type Term = number;

const SEQUENCE_BITS = 24n;
/** The sequence number that marks a file's id. A block's sequence is below it. */
export const SEQUENCE_MAX = 0xff_ffff;
const SEQUENCE_MASK = BigInt(SEQUENCE_MAX);
/** Above it no new file is numbered: container ids have 39 bits, since ids are signed. */
export const CONTAINER_ID_MAX = 2 ** 39 - 2 ** 33;

export const ROOT_INODE_ID = 0n as InodeId;
/** The mount id of the root's under store. Other mounts have larger ids, which are never reused. */
export const ROOT_MOUNT_ID = 1n;

export function blockIdOf(containerId: bigint, sequence: number): BlockId {
  invariant(sequence >= 0 && sequence < SEQUENCE_MAX, "a block's sequence fits in 24 bits");
  return ((containerId << SEQUENCE_BITS) | BigInt(sequence)) as BlockId;
}

export function fileIdOf(containerId: bigint): InodeId {
  return ((containerId << SEQUENCE_BITS) | SEQUENCE_MASK) as InodeId;
}

/** True for a file's id. Directories have plain container ids. */
export function isFileId(id: InodeId): boolean {
  return (id & SEQUENCE_MASK) === SEQUENCE_MASK;
}

/** Id of the file to which a block belongs. */
export function fileIdOfBlock(blockId: BlockId): InodeId {
  return (blockId | SEQUENCE_MASK) as bigint as InodeId;
}

/** Container id of a block or file. */
export function containerIdOf(id: BlockId | InodeId): bigint {
  return id >> SEQUENCE_BITS;
}

export function sequenceOf(id: BlockId): number {
  return Number(id & SEQUENCE_MASK);
}

/** The first usable container id from `counter` on. */
export function usableContainerId(counter: bigint): bigint {
  return (counter & SEQUENCE_MASK) === SEQUENCE_MASK ? counter + 1n : counter;
}

/**
 * Files have at most a million blocks, so the two highest bits of a sequence are free. The other
 * one marks the blocks of edits (revisions.ts).
 */
const PARTIAL_BIT = 0x80_0000n;

/**
 * The id under which a worker keeps and reports some pages of a block. Masters free it together
 * with the block, and never offer it to readers.
 */
export function partialIdOf(id: BlockId): BlockId {
  return (id | PARTIAL_BIT) as BlockId;
}

/** False for numbers that no file has as the id of a block. */
export function hasPartialId(id: BlockId): boolean {
  return id >= 0n && (id & SEQUENCE_MASK) < PARTIAL_BIT - 1n;
}

export function isPartialId(id: BlockId): boolean {
  return (id & PARTIAL_BIT) !== 0n && (id & SEQUENCE_MASK) !== SEQUENCE_MASK;
}

/** The block that an id stands for, whole or in part. */
export function wholeIdOf(id: BlockId): BlockId {
  return isPartialId(id) ? ((id ^ PARTIAL_BIT) as BlockId) : id;
}
