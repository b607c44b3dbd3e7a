/**
 * Completes a file in one step with what its client would otherwise change before and after: the
 * length of the last block, and the name. Pure; see commands/context.ts for what a check and a
 * change may do.
 * @module
 */
import { fileIdOfBlock } from "../../base/common/ids.ts";
import type { CommandOf } from "../model/command.ts";
import { checkRename, type RenamePlan, rename } from "./change.ts";
import {
  type ChangeContext,
  type CheckContext,
  invalid,
  NOTHING,
  type Outcome,
} from "./context.ts";
import {
  checkCommitBlock,
  checkCompleteFile,
  checkIsWriting,
  completeFile,
  type FileCompletion,
} from "./create.ts";

export type FinishPlan = {
  readonly done: FileCompletion;
  /** Null: the file keeps its name. */
  readonly move: RenamePlan | null;
};

export function checkFinishFile(
  context: CheckContext,
  { fileId, completion, lastBlock, place }: CommandOf<"finishFile">,
): FinishPlan {
  const { path } = completion;
  checkIsWriting(context, fileId, path);
  if (lastBlock !== null) {
    if (fileIdOfBlock(lastBlock.blockId) !== fileId)
      throw invalid(`Block ${lastBlock.blockId} is not one of ${path}`, "Write the file again");
    checkCommitBlock(context, lastBlock);
  }
  const done = checkCompleteFile(context, { kind: "completeFile", ...completion }, { lastBlock });
  if (place === null) return { done, move: null };
  const { path: dstPath, isOverwrite } = place;
  return { done, move: checkRename(context, { kind: "rename", path, dstPath, isOverwrite }) };
}

export function finishFile(
  context: ChangeContext,
  { done, move }: FinishPlan,
  { completion }: CommandOf<"finishFile">,
): Outcome {
  const { editor } = context;
  const command = { kind: "completeFile", ...completion } as const;
  // A file in the under store is moved there, too. Others are persisted under their new name.
  const isInUfs = completion.ufsLengthBytes !== null;
  const persists = !isInUfs && completion.isAsyncPersist;
  if (isInUfs) completeFile(context, done, command);
  const source = editor.file(editor.view.currentId(done.file.id));
  const moved = move === null ? NOTHING : rename(context, { ...move, source }, persists);
  if (!isInUfs) completeFile(context, { ...done, file: editor.file(done.file.id) }, command);
  return moved;
}
