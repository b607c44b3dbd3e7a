/**
 * Contexts in which commands are checked and applied, and checks that several commands share.
 *
 * Pure. A command is checked on the leader before it is proposed, and again when it is applied, by
 * the same function: a check only reads and throws, a change only writes. So an entry that fails
 * leaves nothing behind.
 * @module
 */

import { RockpoolError, withoutStack } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { nameOf, type Path } from "../../base/common/path.ts";
import { TEMPORARY_PREFIX } from "../../ufs/under_file_system.ts";
import type { Principal } from "../model/api.ts";
import type { IntentOutcome } from "../model/command.ts";
import type { ApplyValue, DirectoryInode, Inode } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { lastOf, type NamespaceView, type Walk } from "../model/inode_tree.ts";
import type { IntentAction, IntentRow } from "../model/intent.ts";
import type { MountTable } from "../model/mount_table.ts";
import {
  checkAccessTo,
  checkSticky,
  checkTraversal,
  EXECUTE,
  WRITE,
} from "../model/permissions.ts";
import { reserves } from "../model/rules.ts";

export type CheckContext = {
  readonly view: NamespaceView;
  readonly mounts: MountTable;
  readonly principal: Principal;
  /** The command was held, and its store has changed. Its conditions were checked before. */
  readonly isCommit?: boolean;
};

export type ChangeContext = {
  readonly editor: NamespaceEditor;
  readonly principal: Principal;
  readonly timeMs: number;
  readonly replay: Replay;
};

/**
 * Treatment of a removed path in the under store, below level 12. "removeTree" removes everything
 * that the namespace knows, and keeps what others put there; at level 0 it removes everything, as
 * "removeAll" does. "removeExpired" also keeps files that others have written since the namespace
 * saw them: these have no time to live.
 */
export type InUfs = "keep" | "removeEmpty" | "removeTree" | "removeAll" | "removeExpired";

/** Ends intents whose commands were applied before their under store changed. */
export type Rollback = {
  /** The action of an intent, with the paths that it has after later renames. */
  atPresent(id: number, action: IntentAction): IntentAction;
  /** Undoes a refused rename, or frees what a change has kept. @returns the row to keep */
  settle(found: IntentRow, outcome: IntentOutcome): IntentRow;
};

/**
 * The steps of commands that only entries, intents and files from below level 12 reach. They are
 * implemented in master/migration/, which builds on the commands.
 */
export type Replay = {
  /** Removes a tree ahead of its under store. @returns the intents that a client must wait for */
  detach(context: ChangeContext, target: Inode, inUfs: InUfs): number[];
  /** Detaches the file that a rename replaces. @returns the intents for the under store */
  rename(context: ChangeContext, plan: { source: Inode; to: Walk }, isKept: boolean): number[];
  rollback(context: ChangeContext, outcomes: readonly IntentOutcome[]): Rollback;
  /** Called before a level above 0 is adopted. */
  leaveLevelZero(editor: NamespaceEditor): void;
};

/**
 * The result of a change: its value, and the intents that must be done before the client gets its
 * answer.
 */
export type Outcome = { readonly value: ApplyValue; readonly intentIds: readonly number[] };

export const NOTHING: Outcome = { value: { kind: "none" }, intentIds: [] };

export function notFound(path: string): RockpoolError {
  const remedy = "Check the path with `rockpool fs ls`";
  return withoutStack(
    () => new RockpoolError("NOT_FOUND", `Path "${path}" does not exist.`, remedy),
  );
}

export function invalid(message: string, remedy = ""): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", message, remedy);
}

/** Looks up a path that must exist, and checks traversal. */
export function walkToExisting({ view, principal }: CheckContext, path: Path): Walk {
  const walk = view.walk(path);
  checkTraversal(principal, walk);
  if (walk.missing.length > 0) throw notFound(path);
  return walk;
}

/** The parent of the first missing name of a walk; checks that this name can be created. */
export function checkParentOfMissing(
  context: CheckContext,
  walk: Walk,
  what: "File" | "Directory",
  isRecursive: boolean,
): DirectoryInode {
  const parent = lastOf(walk);
  const depth = walk.names.length - walk.missing.length;
  const name = walk.missing[0] ?? "";
  if (parent.kind === "file")
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Traversal failed for path ${walk.path}. Component ${depth}(${parent.name}) is a file, not a directory.`,
      "Choose a path whose parents are directories",
      { reason: "PARENT_IS_FILE" },
    );
  if (walk.missing.length > 1 && !isRecursive)
    throw new RockpoolError(
      "NOT_FOUND",
      `${what} ${walk.path} creation failed. Component ${depth + 1}(${name}) does not exist`,
      "Create the parent first, or ask for parents to be created",
    );
  checkAccessTo(context.principal, walk, parent, WRITE | EXECUTE);
  return parent;
}

/** Checks that the principal may change the entries of the target's parent directory. */
export function checkMayChangeEntries(context: CheckContext, walk: Walk): void {
  const parent = walk.inodes[walk.names.length - 1];
  invariant(parent !== undefined, "a path below the root has a parent");
  checkAccessTo(context.principal, walk, parent, WRITE | EXECUTE);
  if (walk.missing.length === 0) checkSticky(context.principal, walk, parent, lastOf(walk));
}

/**
 * @throws RockpoolError INVALID_ARGUMENT for names that are reserved for temporary files in under
 * stores
 */
export function checkName(path: Path): void {
  if (path.includes(`/${TEMPORARY_PREFIX}`))
    throw invalid(
      `Path "${path}" is invalid: ${nameOf(path)} begins with ${TEMPORARY_PREFIX}`,
      "Choose another name",
    );
}

/** Replaces the times that the store of an inode has not told, which are 0. */
export function withTimes(inode: Inode, timeMs: number): Inode {
  const { createdMs, modifiedMs, accessedMs } = inode;
  return {
    ...inode,
    createdMs: createdMs || timeMs,
    modifiedMs: modifiedMs || timeMs,
    accessedMs: accessedMs || timeMs,
  };
}

/**
 * Marks the directories of a chain as present in their under store.
 * @param chain the inodes from the root to the last directory
 * @param makes whether to add intents that create them; false when the under store has them already
 * @returns the ids of these intents
 */
export function ensureInUfs(
  { editor, timeMs }: ChangeContext,
  chain: readonly Inode[],
  makes: boolean,
): number[] {
  const intentIds: number[] = [];
  const target = chain[chain.length - 1];
  const path = target === undefined ? null : editor.view.pathOf(target.id);
  if (path === null) return intentIds;
  // Directories above the mount point are in another store.
  for (const { id, kind } of chain.slice(editor.mounts().depthOfMount(path))) {
    if (kind !== "directory") continue;
    const inode = editor.directory(id);
    // Users see it as persisted only once the store has it.
    const persistence = makes && reserves(editor.view) ? inode.persistence : "PERSISTED";
    if (inode.isInUfs && (persistence === inode.persistence || !reserves(editor.view))) continue;
    editor.put({ ...inode, isInUfs: true, persistence });
    if (!makes) continue;
    const { owner, group, mode } = inode;
    const ufsPath = ufsPathOf(editor, id);
    intentIds.push(
      editor.addIntent({ kind: "makeDirectory", ufsPath, owner, group, mode }, timeMs),
    );
  }
  return intentIds;
}

/** The path of an inode in its under store. */
export function ufsPathOf(editor: NamespaceEditor, id: InodeId): string {
  const path = editor.view.pathOf(id);
  invariant(path !== null, "only inodes of the tree have a place in the under store");
  return editor.mounts().resolve(path).ufsPath;
}
