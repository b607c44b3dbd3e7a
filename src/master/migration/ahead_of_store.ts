/**
 * Deletes and renames as rules before 12 apply them: at once, with intents that make the under
 * store follow. Pure; frozen, since old entries are replayed by it.
 * @module
 */

import { type ChangeContext, ensureInUfs, type InUfs, ufsPathOf } from "../commands/context.ts";
import { free, noteAbandoned } from "../commands/unlink.ts";
import { type Inode, NO_PARENT, versionsInStore } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { targetOf, type Walk } from "../model/inode_tree.ts";
import type { IntentAction, MoveAction } from "../model/intent.ts";
import { SINCE } from "../model/rules.ts";

/**
 * Removes an inode and everything below it from the tree.
 * @returns the intents that a client must wait for
 */
export function detachAhead(
  { editor, timeMs }: ChangeContext,
  target: Inode,
  inUfs: InUfs,
): number[] {
  const takesTree = inUfs === "removeTree" || inUfs === "removeExpired";
  const intentIds: number[] = [];
  const isNew = editor.view.rules() >= SINCE.storeVersions;
  const hasTree = target.kind === "directory" && target.childCount > 0;
  const isKnownOnly = isNew && takesTree && target.isInUfs && hasTree;
  if (target.kind === "file" && target.replaces.length > 0) {
    const versions = versionsInStore(target);
    const ufsPath = ufsPathOf(editor, target.id);
    if (inUfs !== "keep")
      intentIds.push(editor.addIntent({ kind: "removeVersions", ufsPath, versions }, timeMs));
  } else if (target.isInUfs && inUfs !== "keep") {
    const ufsPath = ufsPathOf(editor, target.id);
    const takesAll = inUfs === "removeAll" || (takesTree && !isNew);
    const isRecursive = target.kind === "directory" && takesAll;
    const { ufsFingerprint, persistence } = target;
    // A file that is on its way may be refused, because others have taken its name there.
    const isExact = inUfs === "removeExpired" || persistence === "TO_BE_PERSISTED";
    const action: IntentAction = isKnownOnly
      ? { kind: "removeKnown", directoryId: target.id, ufsPath }
      : isNew && target.kind === "file"
        ? { kind: "removeFile", ufsPath, ufsFingerprint, lengthBytes: target.lengthBytes, isExact }
        : { kind: "remove", ufsPath, isRecursive };
    intentIds.push(editor.addIntent(action, timeMs));
  }
  removeTemporary(editor, target, timeMs);
  editor.unlink(target, timeMs);
  // The removal in the under store needs these inodes, so they are deleted when it ends
  // (rollback.ts).
  if (isKnownOnly) editor.put({ ...target, parentId: NO_PARENT });
  else free(editor, target);
  if (isNew && target.kind === "file" && !target.isCompleted) noteAbandoned(editor, target);
  return intentIds;
}

/**
 * Removes the temporary file of an unfinished persist task; no client waits for this. Since rules
 * 11 such a file is removed when its worker reports it, or the store refuses it.
 */
function removeTemporary(editor: NamespaceEditor, { id }: Inode, timeMs: number): void {
  if (editor.view.rules() >= SINCE.temporaryCleanup) return;
  const task = editor.view.persistRow(id);
  if (task?.state === "waiting")
    editor.addIntent({ kind: "remove", ufsPath: task.tempUfsPath, isRecursive: false }, timeMs);
}

/** Takes a file's name, but keeps its inode, until rollback.ts settles it. */
function setAside({ editor, timeMs }: ChangeContext, file: Inode): void {
  editor.removePersist(file.id);
  editor.unlink(file, timeMs);
  editor.put({ ...file, parentId: NO_PARENT });
}

/**
 * Detaches the file that a rename replaces, and adds the intents for the under store.
 * @param isKept whether the store keeps that file until the renamed one gets there
 */
export function renameAhead(
  context: ChangeContext,
  { source, to }: { readonly source: Inode; readonly to: Walk },
  isKept: boolean,
): number[] {
  const { editor, timeMs } = context;
  const replaced = targetOf(to);
  const fromUfsPath = ufsPathOf(editor, source.id);
  const toUfsPath = editor.mounts().resolve(to.path).ufsPath;
  const places = { inodeId: source.id, fromUfsPath, toUfsPath };
  const makeParents = () => ensureInUfs(context, to.inodes.slice(0, to.names.length), true);
  const versions = versionsInStore(source);
  // Without an inode at the destination, a file with that name in the under store was put there by
  // others, and must not be replaced.
  const isTaken = replaced !== null && versionsInStore(replaced).length > 0;
  // A file that only workers have takes what it is to replace along, to a name that is free.
  const isMoved = source.isInUfs || (versions.length > 0 && !isTaken);
  // A rename in the under store replaces the destination atomically, so no removal is needed.
  if (replaced !== null && isMoved && isOnlyCached(editor, replaced)) {
    setAside(context, replaced);
    const action = { kind: "renameOver", ...places, replacedId: replaced.id } as const;
    return [...makeParents(), editor.addIntent(action, timeMs)];
  }
  const action = moveOf(editor.view.rules(), places, isTaken ? replaced : null);
  const inUfs = source.isInUfs || isKept ? "keep" : "removeTree";
  const intentIds = replaced === null ? [] : detachAhead(context, replaced, inUfs);
  if (isMoved) intentIds.push(...makeParents(), editor.addIntent(action, timeMs));
  else if (versions.length > 0)
    intentIds.push(
      editor.addIntent({ kind: "removeVersions", ufsPath: fromUfsPath, versions }, timeMs),
    );
  return intentIds;
}

/** @param replaced the file of which the under store has a version at the new name */
function moveOf(
  rules: number,
  places: Pick<MoveAction, "inodeId" | "fromUfsPath" | "toUfsPath">,
  replaced: Inode | null,
): MoveAction {
  if (rules < SINCE.storeVersions) return { kind: "rename", ...places };
  if (replaced === null) return { kind: "renameNew", ...places };
  const versions = versionsInStore(replaced);
  return { kind: "renameOverVersions", ...places, versions, isExact: false };
}

/** Whether the store's refusal of a rename must not cost the file that it replaces. */
function isOnlyCached(editor: ChangeContext["editor"], inode: Inode): boolean {
  // The store may have a file of others by now under a name that is being overwritten.
  const isKept = inode.kind === "file" && (inode.isCompleted || inode.replaces.length > 0);
  // It may also refuse a file that is just getting its name there.
  const isArriving = inode.persistence === "TO_BE_PERSISTED";
  return isKept && (!inode.isInUfs || isArriving) && editor.view.rules() >= SINCE.rollback;
}
