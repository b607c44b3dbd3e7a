/**
 * Revisions of a file, which edits (appends and patches) create under the same file id. Pure.
 *
 * Edits number their new blocks consecutively from 1; original blocks have the *serial* 0. A
 * revision is the highest serial of its edit, so it has no block with a higher one. The sequence
 * number of an edited block holds its serial, not its position in the file.
 * @module
 */
import { type BlockId, sequenceOf, wholeIdOf } from "./ids.ts";

/** Original blocks have lower sequence numbers, partial ids higher ones. */
const FIRST_EDITED_SEQUENCE = 0x40_0000;
/** One more would give a partial id that equals the file's id. */
export const SERIAL_MAX = 0x3f_ffff;

/** An edit that is not renewed for this long gives way to the next one. */
export const EDIT_LEASE_MS = 6000;

/** The name under which a condition on extended attributes compares the revision. */
export const REVISION_ATTRIBUTE = "rockpool.revision";

export function revisionAttributeOf(revision: number): Uint8Array {
  return new TextEncoder().encode(revision === 0 ? "" : String(revision));
}

export function sequenceOfSerial(serial: number): number {
  return FIRST_EDITED_SEQUENCE + serial - 1;
}

export function serialOf(blockId: bigint): number {
  return Math.max(0, sequenceOf(wholeIdOf(blockId as BlockId)) - FIRST_EDITED_SEQUENCE + 1);
}

/**
 * Whether the under store has a block of a file. That lasts as long as the file has the block,
 * since all revisions in between have it, too.
 * @param storedRevision null when the store has none
 */
export function isBlockStored(blockId: bigint, storedRevision: number | null): boolean {
  return storedRevision !== null && serialOf(blockId) <= storedRevision;
}

/** The revision in the under store by a FileInfo message, which states it only for edited files. */
export function storedRevisionIn(info: {
  readonly storedRevision?: number | undefined;
  readonly persistenceState?: string | undefined;
}): number | null {
  return info.storedRevision ?? (info.persistenceState === "PERSISTED" ? 0 : null);
}
