/**
 * A mount sends the attributes of a new file only with its commit, and says when each was set. So
 * that they do not undo a later change by others, such a file records when its attributes were set,
 * and the later change of each wins. Pure.
 * @module
 */

import { ATTRIBUTE_NAMES, type AttributeName, NEVER_SET } from "../../../base/common/posix.ts";
import type { CommandOf } from "../../model/command.ts";
import type { Inode } from "../../model/inode.ts";
import { withExtras } from "../../model/posix/attributes.ts";
import { SINCE } from "../../model/rules.ts";
import type { ChangeContext } from "../context.ts";

type Change = CommandOf<"setPosixAttributes">;

/** Only a file that is or was changed while open keeps these times. */
export function withSetTimes(
  { editor, timeMs }: ChangeContext,
  inode: Inode,
  change: Partial<Record<AttributeName | "madeMs", unknown>>,
): Inode {
  const known = inode.extras?.setMs;
  const isOpen =
    inode.kind === "file" && !inode.isCompleted && editor.view.rules() >= SINCE.deferredAttributes;
  if (known === undefined && !isOpen) return inode;
  const setMs = { ...(known ?? NEVER_SET) };
  if (change.madeMs === undefined)
    for (const name of ATTRIBUTE_NAMES) if ((change[name] ?? null) !== null) setMs[name] = timeMs;
  return withExtras(inode, { setMs });
}

export function withoutSuperseded(inode: Inode, change: Change): Change {
  const [setMs, madeMs] = [inode.extras?.setMs, change.madeMs];
  if (setMs === undefined || madeMs === undefined) return change;
  const rest = { ...change };
  for (const name of ATTRIBUTE_NAMES) if (setMs[name] > madeMs[name]) rest[name] = null;
  return rest;
}
