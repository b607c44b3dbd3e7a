/**
 * Appends and patches of complete files (docs/internals/edits.md). Pure; see commands/context.ts.
 *
 * A file has at most one pending edit. `beginEdit` drops the previous one, whose commit then fails.
 * So an edit commits only onto the revision from which its blocks were derived.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { FILE_BLOCKS_MAX } from "../../base/common/limits.ts";
import type { Path } from "../../base/common/path.ts";
import { SERIAL_MAX } from "../../base/common/revisions.ts";
import type { CommandOf } from "../model/command.ts";
import { xattrForNewContent } from "../model/edits/content_attributes.ts";
import { type EditShape, type PendingEdit, planEdit } from "../model/edits/next_layout.ts";
import {
  asLastPatch,
  atLayout,
  editsOf,
  isRestored,
  revisionOf,
  withEdits,
  withoutEdits,
} from "../model/edits/revisions.ts";
import type { FileInode } from "../model/inode.ts";
import { lastOf, type NamespaceView } from "../model/inode_tree.ts";
import { checkAccessTo, mayTraverse, WRITE } from "../model/permissions.ts";
import { isRegularFile } from "../model/posix/attributes.ts";
import { otherPathsOf, primaryOf, siblingsOf } from "../model/posix/hard_links.ts";
import {
  type ChangeContext,
  type CheckContext,
  invalid,
  NOTHING,
  type Outcome,
  walkToExisting,
} from "./context.ts";
import { afterWrite } from "./posix/attributes.ts";
import { holdingCopies, nameAfterEdit } from "./posix/name_copies.ts";
import { beforeChange, putRevised } from "./revisions.ts";

/** Bounds the inode's row. */
const RUNS_MAX = 10_000;

export type EditPlan = { readonly file: FileInode; readonly pending: PendingEdit };
export type EditRef = { readonly fileId: InodeId; readonly revision: number };

/** The owner may write whatever the mode is, as through a descriptor that was opened earlier. */
export function checkEditable(context: CheckContext, fileId: InodeId) {
  const { view, mounts, principal } = context;
  const path = view.pathOf(view.currentId(fileId));
  if (path === null)
    throw new RockpoolError("NOT_FOUND", `File ${fileId} was removed or replaced`, "Open it again");
  const isReachable = (name: Path) => mayTraverse(principal, view.walk(name));
  const walk = walkToExisting(context, otherPathsOf(view, path).find(isReachable) ?? path);
  const file = primaryOf(view, lastOf(walk));
  if (file.kind !== "file" || !isRegularFile(file))
    throw invalid(`Path "${path}" must be a file.`, "Name a file");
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
  return (
    isRestored(view, file) ||
    file.lostSequences.length > 0 ||
    revision > SERIAL_MAX ||
    runs.length > RUNS_MAX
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
  const { editor } = context;
  const names = siblingsOf(editor.view, file);
  const held = holdingCopies(file, names);
  const next = atLayout(beforeChange(context, held, persistWaitMs), pending.layout);
  const lastPatch = pending.isAppend ? editsOf(file).lastPatch : asLastPatch(next);
  const edited = {
    ...afterWrite(context.principal, withEdits(next, { pending: null, lastPatch })),
    modifiedMs: context.timeMs,
    xattr: xattrForNewContent(file.xattr, { isRewrite: false, rules: editor.view.rules() }),
  };
  putRevised(editor, edited);
  for (const name of names) editor.put(nameAfterEdit(context, name, edited, persistWaitMs));
  return NOTHING;
}
