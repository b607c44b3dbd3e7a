/**
 * The revisions that a file holds on to, and their blocks. Pure.
 * @module
 */
import type { PersistenceState } from "../../../base/common/file_facts.ts";
import { type BlockId, blockIdOf, containerIdOf, sequenceOf } from "../../../base/common/ids.ts";
import { sequenceOfSerial, serialOf } from "../../../base/common/revisions.ts";
import { blockIdsOf, blockIndexIn, lengthAt } from "../file_blocks.ts";
import type { FileInode, Inode } from "../inode.ts";
import type { NamespaceView } from "../inode_tree.ts";
import type { EditState, Layout } from "./edit_state.ts";

export type FoundBlock = {
  readonly id: BlockId;
  readonly index: number;
  readonly lengthBytes: number;
};

export function revisionOf(inode: Inode): number {
  return inode.extras?.edits?.revision ?? 0;
}

export function storedRevisionOf(inode: Inode): number | null {
  if (inode.persistence === "PERSISTED") return revisionOf(inode);
  return inode.extras?.edits?.storedRevision ?? null;
}

/** Whether some blocks of an unpersisted file may exist only in the version that it replaces. */
export function dependsOnStore(inode: Inode): boolean {
  return isAheadOfStore(inode) && inode.extras?.linkOf === undefined;
}

function isAheadOfStore(inode: Inode): boolean {
  return inode.persistence !== "PERSISTED" && storedRevisionOf(inode) !== null;
}

export function isRestored(view: NamespaceView, { id }: FileInode): boolean {
  return containerIdOf(id) < BigInt(view.ids().frozenBelow);
}

/**
 * Whether a file's unpersisted edits come from a backup. If its stored version has changed, the old
 * cluster went on with it. No later edit is at stake, since that gives the file a new id.
 */
export function isRestoredAhead(view: NamespaceView, inode: Inode): boolean {
  return (
    inode.kind === "file" && !inode.isInUfs && isAheadOfStore(inode) && isRestored(view, inode)
  );
}

/**
 * An edited file counts as queued during its persist delay. In the state NOT_PERSISTED, Alluxio's
 * client would not ask for blocks that no worker has.
 */
export function shownPersistenceOf({ persistence, extras }: Inode): PersistenceState {
  const isDelayed = (extras?.edits?.persistFromMs ?? null) !== null;
  return isDelayed && persistence === "NOT_PERSISTED" ? "TO_BE_PERSISTED" : persistence;
}

/** Describes the current revision as the one that later appends start from. */
export function asLastPatch(file: FileInode): EditState["lastPatch"] {
  const tailIndex = Math.floor(file.lengthBytes / file.blockSizeBytes);
  const tail = blockIdsOf(file)[tailIndex];
  const tailSerial = tail === undefined ? null : serialOf(tail);
  return { revision: revisionOf(file), tailSerial, tailIndex };
}

export function editsOf(file: FileInode): EditState {
  return (
    file.extras?.edits ?? {
      revision: 0,
      runs: [],
      lastSerial: 0,
      lastPatch: asLastPatch(file),
      pending: null,
      queued: null,
      storedRevision: null,
      persistFromMs: null,
    }
  );
}

export function withEdits(file: FileInode, change: Partial<EditState>): FileInode {
  return { ...file, extras: { ...file.extras, edits: { ...editsOf(file), ...change } } };
}

/** The file with the block ids of one that was never edited. */
export function withoutEdits(file: FileInode): FileInode {
  if (file.extras?.edits === undefined) return file;
  const { edits: _, ...extras } = file.extras;
  return { ...file, extras };
}

export function atLayout(file: FileInode, { revision, runs, lengthBytes }: Layout): FileInode {
  const blockCount = Math.ceil(lengthBytes / file.blockSizeBytes);
  return { ...withEdits(file, { revision, runs }), lengthBytes, blockCount };
}

/** The file as it entered the persist queue. Later edits wait for the next round. */
export function queuedVersionOf(file: FileInode): FileInode {
  const queued = file.extras?.edits?.queued;
  return queued ? atLayout(file, queued) : file;
}

/** The content that a queued name of a file is persisted with. */
export function sourceOf(primary: FileInode, name: FileInode): FileInode {
  if (name.id === primary.id) return queuedVersionOf(primary);
  const copy = primary.extras?.copied?.find(({ nameIds }) => nameIds.includes(name.id));
  return copy !== undefined && isEditedSinceQueued(name) ? atLayout(primary, copy.layout) : primary;
}

export function isEditedSinceQueued({ extras }: FileInode): boolean {
  return (extras?.edits?.queued ?? null) !== null;
}

function heldVersionsOf(file: FileInode): FileInode[] {
  if (file.extras?.linkOf !== undefined) return [];
  const { queued, pending } = file.extras?.edits ?? {};
  const copied = file.extras?.copied?.map(({ layout }) => layout) ?? [];
  const layouts = [queued, pending?.layout, ...copied];
  return [file, ...layouts.flatMap((one) => (one ? atLayout(file, one) : []))];
}

/** The blocks of the current, the queued and the pending revision, and of those being copied. */
export function heldBlockIdsOf(file: FileInode): BlockId[] {
  if (file.extras?.edits === undefined) return blockIdsOf(file);
  return [...new Set(heldVersionsOf(file).flatMap(blockIdsOf))];
}

/** An incomplete file knows only the lengths of its amended blocks. */
export function heldBlock(file: FileInode, id: BlockId): FoundBlock | null {
  for (const version of file.isCompleted || serialOf(id) > 0 ? heldVersionsOf(file) : []) {
    const index = blockIndexIn(version, id);
    if (index !== null) return { id, index, lengthBytes: lengthAt(version, index) };
  }
  return null;
}

export function holdsBlock(file: FileInode, id: BlockId): boolean {
  return blockIndexIn(file, id) !== null || heldBlock(file, id) !== null;
}

/**
 * The held block that begins with all bytes of a block: itself, or the one that appends have made
 * of it. Appends take serials in the order of the file, so that has the next higher one.
 * @returns null after a patch
 */
export function successorOf(file: FileInode, id: BlockId): FoundBlock | null {
  const held = heldBlock(file, id);
  if (held !== null || file.extras?.edits === undefined) return held;
  const { runs, lastPatch } = file.extras.edits;
  const serial = serialOf(id);
  const wasTail =
    serial === lastPatch.tailSerial && (serial > 0 || sequenceOf(id) === lastPatch.tailIndex);
  if (serial <= lastPatch.revision && !wasTail) return null;
  const next = runs.find((run) => run.serial > Math.max(serial, lastPatch.revision));
  if (next === undefined) return null;
  return heldBlock(file, blockIdOf(containerIdOf(id), sequenceOfSerial(next.serial)));
}
