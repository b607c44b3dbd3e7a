/**
 * Keeps inodes from allowing more than their files in a store that has modes. Pure.
 *
 * A sync only takes permissions away. It adds none, and changes no owner: a store may not keep
 * those that it is given, as when the daemons are not root.
 * @module
 */

import { STICKY } from "../../base/common/posix.ts";
import type { CommandOf } from "../model/command.ts";
import type { Inode } from "../model/inode.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { isRegularFile, specialBitsOf, withExtras } from "../model/posix/attributes.ts";
import { SINCE } from "../model/rules.ts";
import type { ChangeContext, Outcome } from "./context.ts";
import { attributesChanged } from "./posix/attributes.ts";

const OWNER_BITS = 0o700;

export type Restriction = CommandOf<"restrictModes">["inodes"][number];

/** Gives a directory the sticky bit, if its mode in the store has it. */
export function withStickyOfStore<T extends Inode>(
  view: Pick<NamespaceView, "rules">,
  inode: T,
  storeMode: number,
): T {
  const isSticky = inode.kind === "directory" && (storeMode & STICKY) !== 0;
  if (!isSticky || view.rules() < SINCE.storeModes) return inode;
  return withExtras(inode, { specialBits: specialBitsOf(inode) | STICKY, isStickyInStore: true });
}

/** An ACL is a grant of which the store knows nothing. Files also take their mode from one. */
function followsStore(view: NamespaceView, inode: Inode): boolean {
  if (inode.acl !== null || inode.persistence !== "PERSISTED") return false;
  if (inode.kind === "directory") return true;
  const parent = view.inode(inode.parentId);
  return isRegularFile(inode) && parent?.kind === "directory" && parent.defaultAcl === null;
}

/** Null when the inode allows no more than its mode in the store. */
export function restrictionOf(
  view: NamespaceView,
  inode: Inode,
  storeMode: number,
): Restriction | null {
  const isWider = (inode.mode & ~(storeMode | OWNER_BITS)) !== 0;
  const lacksSticky = (storeMode & STICKY & ~specialBitsOf(inode)) !== 0;
  if (!(isWider || lacksSticky) || view.rules() < SINCE.storeModes) return null;
  return followsStore(view, inode) ? { id: inode.id, mode: inode.mode, storeMode } : null;
}

export function restrictModes(
  context: ChangeContext,
  { inodes }: CommandOf<"restrictModes">,
): Outcome {
  const { editor } = context;
  const { view } = editor;
  const intentIds: number[] = [];
  for (const { id, mode, storeMode } of inodes) {
    const inode = view.pathOf(id) === null ? null : view.inode(id);
    // A change that was ahead in the log is newer than the store's answer.
    if (inode?.mode !== mode || !followsStore(view, inode)) continue;
    const narrowed = { ...inode, mode: mode & (storeMode | OWNER_BITS) };
    const after = withStickyOfStore(view, narrowed, storeMode);
    editor.put(after);
    intentIds.push(...attributesChanged(context, after));
  }
  return { value: { kind: "none" }, intentIds };
}
