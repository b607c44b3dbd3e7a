/**
 * Appends and patches of complete files (docs/internals/edits.md). Pure; see commands/context.ts.
 *
 * A file has at most one pending edit. `beginEdit` drops the previous one, whose commit then fails.
 * So an edit commits only onto the revision from which its blocks were derived.
 * @module
 */
import { RockpoolError } from "../../common/errors.ts";
import { containerIdOf, type InodeId } from "../../common/ids.ts";
import { invariant } from "../../common/invariant.ts";
import { FILE_BLOCKS_MAX } from "../../common/limits.ts";
import { SERIAL_MAX } from "../../common/revisions.ts";
import type { CommandOf } from "../model/command.ts";
import { xattrForNewContent } from "../model/edits/content_attributes.ts";
import { type EditShape, type PendingEdit, planEdit } from "../model/edits/next_layout.ts";
import {
  asLastPatch,
  atLayout,
  editsOf,
  heldBlockIdsOf,
  revisionOf,
  withEdits,
  withoutEdits,
} from "../model/edits/revisions.ts";
import type { FileInode } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { lastOf, type NamespaceView } from "../model/inode_tree.ts";
import { checkAccessTo, WRITE } from "../model/permissions.ts";
import { persistWaitKey } from "../model/persist_wait_index.ts";
import {
  type ChangeContext,
  type CheckContext,
  invalid,
  NOTHING,
  type Outcome,
  walkToExisting,
} from "./context.ts";
import { afterWrite } from "./posix/attributes.ts";

/** Bounds the inode's row. */
const RUNS_MAX = 10_000;
/** Each persist writes the whole file, so longer ones wait longer: a second per 16 MiB. */
const PERSIST_DELAY = { minMs: 2000, maxMs: 60_000, bytesPerMs: 16 * 1024 };

export type EditPlan = { readonly file: FileInode; readonly pending: PendingEdit };
export type EditRef = { readonly fileId: InodeId; readonly revision: number };

/** The owner may write whatever the mode is, as through a descriptor that was opened earlier. */
export function checkEditable(context: CheckContext, fileId: InodeId) {
  const { view, mounts, principal } = context;
  const path = view.pathOf(view.currentId(fileId));
  if (path === null)
    throw new RockpoolError("NOT_FOUND", `File ${fileId} was removed or replaced`, "Open it again");
  const walk = walkToExisting(context, path);
  const file = lastOf(walk);
  if (file.kind !== "file") throw invalid(`Path "${path}" must be a file.`, "Name a file");
  if (file.owner !== principal.user) checkAccessTo(principal, walk, file, WRITE);
  mounts.checkWritable(path);
  if (!file.isCompleted)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot change ${path}: it is being written`,
      "Wait until its writer has closed it",
    );
  return { file, path };
}

/**
 * Whether the file's id cannot name the blocks of this edit. After a restore, workers may have
 * other bytes under its next serials.
 */
export function needsNewId(view: NamespaceView, file: FileInode, shape: EditShape): boolean {
  const { revision, runs } = planEdit(file, shape).layout;
  const isRestored = containerIdOf(file.id) < BigInt(view.ids().frozenBelow);
  return (
    isRestored || file.lostSequences.length > 0 || revision > SERIAL_MAX || runs.length > RUNS_MAX
  );
}

export function checkBeginEdit(context: CheckContext, command: CommandOf<"beginEdit">): EditPlan {
  const { fileId, ifRevision, ranges } = command;
  const { file, path } = checkEditable(context, fileId);
  if (ifRevision !== null && (file.id !== fileId || revisionOf(file) !== ifRevision))
    throw new RockpoolError(
      "ABORTED",
      `${path} was changed since its revision ${ifRevision}`,
      "Read it again, and repeat the change if it is still wanted",
    );
  if (ranges.length >= RUNS_MAX)
    throw invalid(
      `Cannot change ${ranges.length} distant parts of ${path} at once`,
      "Split the patch",
    );
  const pending = planEdit(file, command);
  if (pending.layout.lengthBytes > Math.min(FILE_BLOCKS_MAX * file.blockSizeBytes, 2 ** 51))
    throw invalid(
      `File ${path} would have more than ${FILE_BLOCKS_MAX} blocks`,
      "Use larger blocks",
    );
  if (file.persistence !== "PERSISTED" && needsNewId(context.view, file, command))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot change ${path} in place before it is persisted or copied: it needs new block ids`,
      "Run `rockpool fs persist` on it, or replace it by a copy",
      { reason: "NOT_EDITABLE" },
    );
  return { file, pending };
}

export function beginEdit({ editor }: ChangeContext, plan: EditPlan, shape: EditShape): Outcome {
  const isReissued = needsNewId(editor.view, plan.file, shape);
  const file = isReissued ? editor.reissue(plan.file, withoutEdits(plan.file)) : plan.file;
  const pending = isReissued ? planEdit(file, shape) : plan.pending;
  const { revision } = pending.layout;
  putRevised(editor, withEdits(file, { pending, lastSerial: revision }));
  return { value: { kind: "edit", fileId: file.id, revision }, intentIds: [] };
}

export function checkPendingEdit(context: CheckContext, { fileId, revision }: EditRef): EditPlan {
  const { file, path } = checkEditable(context, fileId);
  const { pending } = editsOf(file);
  if (file.id === fileId && pending?.layout.revision === revision) return { file, pending };
  throw new RockpoolError("ABORTED", `The change of ${path} has expired`, "Repeat it", {
    reason: "EDIT_EXPIRED",
  });
}

export function abortEdit({ editor }: ChangeContext, { file }: EditPlan): Outcome {
  putRevised(editor, withEdits(file, { pending: null }));
  return NOTHING;
}

export function commitEdit(
  context: ChangeContext,
  { file, pending }: EditPlan,
  { persistWaitMs }: CommandOf<"commitEdit">,
): Outcome {
  invariant(pending.layout.revision > revisionOf(file), "revisions grow");
  const next = atLayout(beforeChange(context, file, persistWaitMs), pending.layout);
  const lastPatch = pending.isAppend ? editsOf(file).lastPatch : asLastPatch(next);
  putRevised(context.editor, {
    ...afterWrite(context.principal, withEdits(next, { pending: null, lastPatch })),
    modifiedMs: context.timeMs,
    xattr: xattrForNewContent(file.xattr),
  });
  return NOTHING;
}

/** Arranges that the next revision gets persisted, without disturbing a persist under way. */
function beforeChange(context: ChangeContext, file: FileInode, waitMs: number | null): FileInode {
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
  const fromMs = timeMs + Math.max(minMs, byLengthMs, leastMs);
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
function putRevised(editor: NamespaceEditor, file: FileInode): void {
  const held = new Set(heldBlockIdsOf(file));
  editor.freeBlocks(heldBlockIdsOf(editor.file(file.id)).filter((id) => !held.has(id)));
  editor.put(file);
}
