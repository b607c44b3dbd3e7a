/**
 * Computes the blocks of a file: converts the index of a block in its file to the sequence number
 * in its id, and back.
 *
 * Pure. Both are equal unless sequence numbers were lost. A client asks for a block without an
 * operation id, so when the answer is lost (the leader died), it asks again and gets the next
 * number. The first number is never written. A lost number never becomes part of the file, and a
 * copy of such a block is garbage. A file in the under store must have no lost numbers: clients
 * compute a block's offset there as sequence × block size.
 *
 * The blocks of edits have other numbers, which the inode lists (edits/edit_state.ts).
 * @module
 */

import { type BlockId, blockIdOf, containerIdOf, sequenceOf } from "../../base/common/ids.ts";
import { sequenceOfSerial } from "../../base/common/revisions.ts";
import type { FileInode } from "./inode.ts";
import { SINCE } from "./rules.ts";

/** Limit for one file; a client loses at most one with each change of leaders. */
export const LOST_SEQUENCES_MAX = 1000;

/** The blocks of a file in order; for an incomplete file, all that were allocated. */
export function blockIdsOf({ id, blockCount, lostSequences, extras }: FileInode): BlockId[] {
  const container = containerIdOf(id);
  const ids: BlockId[] = [];
  let lostBefore = 0;
  for (let index = 0; index < blockCount; index++) {
    while (lostSequences[lostBefore] === index + lostBefore) lostBefore += 1;
    ids.push(blockIdOf(container, index + lostBefore));
  }
  for (const { index, serial, count } of extras?.edits?.runs ?? [])
    for (let at = 0; at < count; at++)
      ids[index + at] = blockIdOf(container, sequenceOfSerial(serial + at));
  return ids;
}

/** The index of a block in its file; null when the file has no such block. */
export function blockIndexIn(file: FileInode, blockId: BlockId): number | null {
  const sequence = sequenceOf(blockId);
  if (containerIdOf(file.id) !== containerIdOf(blockId)) return null;
  for (const run of file.extras?.edits?.runs ?? []) {
    const at = sequence - sequenceOfSerial(run.serial);
    if (at >= 0 && at < run.count) return run.index + at;
    if (sequence >= run.index && sequence < run.index + run.count) return null;
  }
  let index = sequence;
  for (const lost of file.lostSequences) {
    if (lost === sequence) return null;
    if (lost > sequence) break;
    index -= 1;
  }
  return index < file.blockCount ? index : null;
}

/** The length of the block at an index that a complete file has. */
export function lengthAt(file: FileInode, index: number): number {
  return Math.min(file.blockSizeBytes, file.lengthBytes - index * file.blockSizeBytes);
}

/** The length of a block of an incomplete file; null when neither committed nor named as last. */
export function writtenLengthOf(
  view: { blockRow(id: BlockId): number | null },
  blockId: BlockId,
  lastBlock?: { readonly blockId: BlockId; readonly lengthBytes: number } | null,
): number | null {
  return blockId === lastBlock?.blockId ? lastBlock.lengthBytes : view.blockRow(blockId);
}

/** Length and blocks of a file that its client completes. */
export type Completion = {
  readonly lengthBytes: number;
  readonly blockCount: number;
  readonly lostSequences: readonly number[];
  /**
   * False: the copies of its blocks may be wrong, so the file gets a new id and they are dropped.
   */
  readonly keepsId: boolean;
};

/**
 * The lengths of the blocks that were committed, by sequence number; null for those that were not.
 */
type Committed = (sequence: number) => number | null;

/**
 * Completes a file whose data only workers have: it consists of all committed blocks, in order.
 * @param endSequence the first number that does not count
 * @returns null when a block other than the last is shorter than the block size
 */
export function completionOfCommitted(
  file: FileInode,
  committed: Committed,
  endSequence = file.blockCount,
): Completion | null {
  const lostSequences: number[] = [];
  let gapFrom = 0;
  let lengthBytes = 0;
  let blockCount = 0;
  for (let sequence = 0; sequence < endSequence; sequence++) {
    const blockBytes = committed(sequence) ?? 0;
    if (blockBytes === 0) continue;
    if (lengthBytes !== blockCount * file.blockSizeBytes) return null;
    // Numbers after the last committed block do not count as lost: the file ends before them.
    for (; gapFrom < sequence; gapFrom++) lostSequences.push(gapFrom);
    gapFrom = sequence + 1;
    lengthBytes += blockBytes;
    blockCount += 1;
  }
  return { lengthBytes, blockCount, lostSequences, keepsId: true };
}

type Circumstances = {
  readonly rules: number;
  /** The client is known to cache from the first byte on, or not at all. */
  readonly isFromStart: boolean;
  /** The number that the client has got for the file's last block, if it says so. */
  readonly lastSequence: number | null;
};

/**
 * Completes a file that its client also wrote to the under store. Sequence numbers are valid up to
 * the first block that was not committed with its expected length. After a lost number they are
 * ahead of the content, even when the lengths match.
 *
 * Alluxio's client leaves out the bytes for which it got no first number, and begins that block
 * with later ones. Only blocks that add up to the whole file show that it has not. Such a stream
 * may also take numbers of its process's next file at that path, which then has too many.
 */
export function completionInUfs(
  file: FileInode,
  lengthBytes: number,
  committed: Committed,
  { rules, isFromStart, lastSequence }: Circumstances,
): Completion {
  const blockCount = Math.ceil(lengthBytes / file.blockSizeBytes);
  const known = { lengthBytes, blockCount, lostSequences: [] };
  const complete: FileInode = { ...file, ...known };
  const handedOut = Math.min(file.blockCount, blockCount);
  // No number was lost if the last one is right, so missing blocks just were not cached.
  const mayMiss = rules >= SINCE.gapsInBlocks && lastSequence === blockCount - 1;
  const isSound = (sequence: number) => {
    const blockBytes = committed(sequence);
    return blockBytes === null ? mayMiss : blockBytes === lengthAt(complete, sequence);
  };
  let sound = 0;
  while (sound < handedOut && isSound(sound)) sound++;
  const mayBeShifted = rules >= SINCE.gapsInBlocks && !isFromStart;
  const hasSurplus = rules >= SINCE.surplusBlocks && file.blockCount > blockCount;
  if (mayBeShifted && sound > 0 && (sound < blockCount || hasSurplus))
    return { ...known, keepsId: false };
  // The first missing number is either lost, or its block arrives late with the right content. For
  // numbers after it, this cannot be known.
  const isFirstMissing = sound < handedOut && committed(sound) === null;
  return { ...known, keepsId: handedOut <= (isFirstMissing ? sound + 1 : sound) };
}
