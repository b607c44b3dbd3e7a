/**
 * An amendment is a patch of a file that is still being written, such as the header of an archive.
 * It is the file's pending edit (../edit.ts), and its publication commits it. So nobody sees the
 * bytes without it. Pure.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import { ROOT_PATH } from "../../../base/common/path.ts";
import type { CommandOf } from "../../model/command.ts";
import { planEdit } from "../../model/edits/next_layout.ts";
import { asLastPatch, atLayout, withEdits } from "../../model/edits/revisions.ts";
import type { FileInode } from "../../model/inode.ts";
import { leaseOf } from "../../model/lease.ts";
import { checkTraversal } from "../../model/permissions.ts";
import { SINCE } from "../../model/rules.ts";
import { type ChangeContext, type CheckContext, invalid, type Outcome } from "../context.ts";
import { completionOf } from "../create.ts";
import { type EditPlan, needsNewId } from "../edit.ts";
import { putRevised } from "../revisions.ts";
import { checkLease } from "./open.ts";

type Amend = CommandOf<"amendFile">;

function notAmendable({ name }: FileInode, why: string): RockpoolError {
  const message = `Cannot amend ${name}: ${why}`;
  return new RockpoolError("FAILED_PRECONDITION", message, "Patch it afterwards", {
    reason: "NOT_EDITABLE",
  });
}

/** An open file with the length and blocks that it would be published with. */
export function writtenSoFar(context: CheckContext, { fileId }: Amend): FileInode {
  const { view, principal } = context;
  const opened = leaseOf(view, fileId)?.path;
  // The error for a complete file tells its name.
  if (opened === undefined)
    checkTraversal(principal, view.walk(view.pathOf(view.currentId(fileId)) ?? ROOT_PATH));
  const { lease, file, path } = checkLease(context, { fileId, path: opened ?? ROOT_PATH });
  if (lease.writeType === "through" && view.rules() < SINCE.amendedDefaultWrites)
    throw notAmendable(file, "some masters are not upgraded yet");
  const { completion } = completionOf(context, file, { path, ufsLengthBytes: null }, null);
  return { ...file, ...completion };
}

export function checkAmendFile(context: CheckContext, command: Amend): EditPlan {
  const file = writtenSoFar(context, command);
  const shape = { ...command, isFromEnd: false };
  const pending = planEdit(file, shape);
  // Quotas count the written bytes.
  if (pending.layout.lengthBytes > file.lengthBytes)
    throw invalid(`An amendment cannot extend ${file.name}`, "Write those bytes first");
  if (needsNewId(context.view, file, shape)) throw notAmendable(file, "it needs new block ids");
  return { file, pending };
}

export function amendFile({ editor }: ChangeContext, { file, pending }: EditPlan): Outcome {
  const { revision } = pending.layout;
  putRevised(editor, withEdits(editor.file(file.id), { pending, lastSerial: revision }));
  return { value: { kind: "edit", fileId: file.id, revision }, intentIds: [] };
}

/** An amendment fixes the file's blocks. @returns the file */
export function checkUnamended(file: FileInode): FileInode {
  if (!file.extras?.edits?.pending) return file;
  throw invalid(`${file.name} takes no blocks after its amendment`, "Write the file again");
}

/** Only the author of an amendment knows that its blocks are written. */
export function checkRevision(file: FileInode, { path, revision }: CommandOf<"publishFile">): void {
  const pending = file.extras?.edits?.pending?.layout.revision ?? 0;
  if (revision === undefined || revision === pending) return;
  throw new RockpoolError(
    "ABORTED",
    `${path} was amended by another client`,
    "Write the file again",
  );
}

/** Commits the amendment of a file that has just been completed. */
export function commitAmendment({ editor }: ChangeContext, { file, pending }: EditPlan): FileInode {
  const next = atLayout(file, pending.layout);
  const amended = withEdits(next, { pending: null, lastPatch: asLastPatch(next) });
  putRevised(editor, amended);
  return amended;
}
