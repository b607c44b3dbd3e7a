/**
 * The command that changes access control lists. Pure; see commands/context.ts for what a check and
 * a change may do, and acl.ts for the rules of lists.
 * @module
 */
import type { AclAction, AclEntry } from "../../base/common/acl.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { changeLists, checkAclChange, type InodeLists } from "../model/acl.ts";
import type { CommandOf } from "../model/command.ts";
import type { Inode } from "../model/inode.ts";
import { checkOwner } from "../model/permissions.ts";
import { checkEach } from "./change.ts";
import {
  type ChangeContext,
  type CheckContext,
  invalid,
  type Outcome,
  ufsPathOf,
} from "./context.ts";
import { attributesChanged } from "./posix/attributes.ts";
import { withSetTimes } from "./posix/deferred_changes.ts";

type AclChange = Pick<CommandOf<"setAcl">, "action" | "entries">;

/**
 * The commands that apply an ACL change to a tree. Files get no default entries, since they have no
 * default list.
 */
export function aclCommands(inodes: readonly Inode[], change: AclChange): CommandOf<"setAcl">[] {
  const { action, entries } = change;
  const own = entries.filter(({ isDefault }) => !isDefault);
  const isForFiles = action === "REMOVE_ALL" || own.length > 0;
  return [
    { kind: "setAcl" as const, ids: idsOf(inodes, "directory"), ...change },
    { kind: "setAcl" as const, ids: isForFiles ? idsOf(inodes, "file") : [], action, entries: own },
  ].filter(({ ids }) => ids.length > 0);
}

function idsOf(inodes: readonly Inode[], wanted: Inode["kind"]): InodeId[] {
  return inodes.filter(({ kind }) => kind === wanted).map(({ id }) => id);
}

/** The inodes with their new ACLs. */
export type AclPlan = readonly Inode[];

function listsOf(inode: Inode): InodeLists {
  const { mode, acl: extended } = inode;
  const inherited = inode.kind === "directory" ? inode.defaultAcl : null;
  return { access: { mode, extended }, default: inherited };
}

function changed(
  inode: Inode,
  path: string,
  action: AclAction,
  entries: readonly AclEntry[],
): Inode {
  if (inode.kind === "file" && entries.some(({ isDefault }) => isDefault))
    throw invalid(
      `${path} is a file, and cannot have a default ACL`,
      "Set it on the directory: new files in it inherit it",
    );
  const { access, default: defaultAcl } = changeLists(listsOf(inode), action, entries);
  const after = { ...inode, mode: access.mode, acl: access.extended };
  return after.kind === "directory" ? { ...after, defaultAcl } : after;
}

export function checkSetAcl(context: CheckContext, command: CommandOf<"setAcl">): AclPlan {
  const { ids, action, entries } = command;
  checkAclChange(action, entries);
  return checkEach(context, ids, (inode, { path }) => {
    checkOwner(context.principal, inode, path);
    context.mounts.checkWritable(path);
    return changed(inode, path, action, entries);
  });
}

export function setAcl(context: ChangeContext, inodes: AclPlan): Outcome {
  const { editor, timeMs } = context;
  const intentIds: number[] = [];
  for (const after of inodes) {
    const { id, mode, isInUfs } = after;
    const hasNewMode = mode !== editor.view.existing(id).mode;
    editor.put(withSetTimes(context, after, { mode }));
    intentIds.push(...attributesChanged(context, after));
    if (!isInUfs || !hasNewMode) continue;
    // The under store has only modes, no ACLs.
    const action = { kind: "setAttributes", owner: null, group: null, mode } as const;
    intentIds.push(editor.addIntent({ ...action, ufsPath: ufsPathOf(editor, id) }, timeMs));
  }
  return { value: { kind: "none" }, intentIds };
}
