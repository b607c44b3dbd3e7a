/**
 * Tracks which revision of an edited file (edit.ts) is stored, and which goes next. Pure.
 * @module
 */

import { editsOf, heldBlockIdsOf, revisionOf, withEdits } from "../model/edits/revisions.ts";
import type { FileInode } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { steadyMsOf } from "../model/journal_time.ts";
import { persistWaitKey } from "../model/persist_wait_index.ts";
import { SINCE } from "../model/rules.ts";
import type { ChangeContext } from "./context.ts";

/** Each persist writes the whole file, so longer ones wait longer: a second per 16 MiB. */
const PERSIST_DELAY = { minMs: 2000, maxMs: 60_000, bytesPerMs: 16 * 1024 };
/** Between the uploads of a file that keeps changing: a second per 512 KiB. */
const SPACING_BYTES_PER_MS = 512;

/** Arranges that the next revision gets persisted, without disturbing a persist under way. */
export function beforeChange(
  context: ChangeContext,
  file: FileInode,
  waitMs: number | null,
): FileInode {
  const { revision, runs, queued, persistFromMs } = editsOf(file);
  const { persistence, lengthBytes } = file;
  if (persistence === "PERSISTED")
    return delayed(context, aheadOfStore(file, revision, lengthBytes), waitMs ?? 0);
  if (persistence === "TO_BE_PERSISTED")
    return withEdits(file, { queued: queued ?? { revision, runs, lengthBytes } });
  return persistFromMs === null && waitMs !== null ? delayed(context, file, waitMs) : file;
}

/** Turns a persisted file into one that is to replace its stored revision. */
function aheadOfStore(file: FileInode, storedRevision: number, lengthBytes: number): FileInode {
  return {
    ...withEdits(file, { storedRevision }),
    persistence: "NOT_PERSISTED",
    isInUfs: false,
    ufsFingerprint: "",
    replaces: [{ ufsFingerprint: file.ufsFingerprint, lengthBytes }],
  };
}

function delayed({ editor, timeMs }: ChangeContext, file: FileInode, leastMs: number): FileInode {
  const { minMs, maxMs, bytesPerMs } = PERSIST_DELAY;
  const byLengthMs = Math.min(maxMs, Math.floor(file.lengthBytes / bytesPerMs));
  const isSpaced = editor.view.rules() >= SINCE.spacedUploads && revisionOf(file) > 0;
  const costMs = Math.min(maxMs, Math.floor(file.lengthBytes / SPACING_BYTES_PER_MS));
  const spacingMs = isSpaced ? costMs - Math.max(0, timeMs - file.modifiedMs) : 0;
  const fromMs = steadyMsOf(editor.state, timeMs) + Math.max(minMs, byLengthMs, spacingMs, leastMs);
  editor.transaction.put(persistWaitKey({ fileId: file.id, fromMs }), new Uint8Array(0));
  return withEdits(file, { persistFromMs: fromMs });
}

/** Stores an edited file whose queued revision has reached the store. Later ones go next. */
export function revisionPersisted(context: ChangeContext, persisted: FileInode): void {
  const { editor } = context;
  const { queued, persistFromMs: fromMs } = editsOf(persisted);
  if (fromMs !== null) editor.transaction.remove(persistWaitKey({ fileId: persisted.id, fromMs }));
  const file = withEdits(persisted, { queued: null, persistFromMs: null });
  const ahead = queued && aheadOfStore(file, queued.revision, queued.lengthBytes);
  putRevised(editor, ahead === null ? file : delayed(context, ahead, 0));
}

/** Stores a file, and frees the blocks that it no longer holds. */
export function putRevised(editor: NamespaceEditor, file: FileInode): void {
  const held = new Set(heldBlockIdsOf(file));
  editor.freeBlocks(heldBlockIdsOf(editor.file(file.id)).filter((id) => !held.has(id)));
  editor.put(file);
}
