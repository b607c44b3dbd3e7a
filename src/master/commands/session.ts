/**
 * Commands for client sessions and file locks, and the guard of an entry. Pure.
 *
 * A session's id is a secret of its client, which may act for several users.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { conflictOf, type FileLock, withLock } from "../../base/common/file_lock.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { CommandOf } from "../model/command.ts";
import { type NamespaceView, targetOf } from "../model/inode_tree.ts";
import { inodeOfNode, nodeIdOf } from "../model/node_index.ts";
import { mayAccess, READ, WRITE } from "../model/permissions.ts";
import { idKey } from "../model/row_keys.ts";
import {
  type Guard,
  lockedNodes,
  locksOf,
  putLocks,
  SESSIONS,
  sessionOf,
  sessionRow,
} from "../model/session.ts";
import { type ChangeContext, type CheckContext, NOTHING, type Outcome } from "./context.ts";

/** All locks of a file are one row. */
const FILE_LOCKS_MAX = 10_000;

export function sessionEnded(): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    "The client's session has ended, and its locks with it",
    "Take the locks again, and read the files again before you change them",
    { reason: "SESSION_ENDED" },
  );
}

function checkSession(view: NamespaceView, sessionId: bigint): void {
  if (sessionOf(view.rows, sessionId) === null) throw sessionEnded();
}

/** @throws RockpoolError with the reason NODE_MOVED */
export function checkNodes(view: NamespaceView, { nodes }: Guard): void {
  for (const { path, nodeId } of nodes) {
    const found = targetOf(view.walk(path));
    if (found !== null && nodeIdOf(found) === nodeId) continue;
    throw new RockpoolError(
      "ABORTED",
      `${path} was moved, replaced or removed meanwhile`,
      "Look the path up again",
      { reason: "NODE_MOVED" },
    );
  }
}

/** @throws RockpoolError with the reason SESSION_ENDED or NODE_MOVED */
export function checkGuard(view: NamespaceView, guard: Guard | undefined): void {
  if (guard === undefined) return;
  if (guard.sessionId !== null) checkSession(view, guard.sessionId);
  checkNodes(view, guard);
}

export function openSession(
  { editor: { transaction }, principal: { user } }: ChangeContext,
  { sessionId, label, timeoutMs }: CommandOf<"openSession">,
): Outcome {
  if (sessionOf(transaction, sessionId) === null)
    transaction.put(idKey(SESSIONS, sessionId), sessionRow.encode({ user, label, timeoutMs }));
  return NOTHING;
}

export function endSession(
  { editor: { transaction } }: ChangeContext,
  { sessionId }: CommandOf<"endSession">,
): Outcome {
  transaction.remove(idKey(SESSIONS, sessionId));
  for (const nodeId of lockedNodes(transaction)) {
    const locks = locksOf(transaction, nodeId);
    const kept = locks.filter((lock) => lock.sessionId !== sessionId);
    if (kept.length < locks.length) putLocks(transaction, nodeId, kept);
  }
  return NOTHING;
}

/** Those who can open a file may lock it. A removed one may still be open. */
export function checkMayLock(
  { view, principal }: Omit<CheckContext, "mounts">,
  nodeId: InodeId,
): void {
  const inode = inodeOfNode(view, nodeId);
  if (inode === null || inode.owner === principal.user) return;
  if (mayAccess(principal, inode, READ) || mayAccess(principal, inode, WRITE)) return;
  throw new RockpoolError(
    "PERMISSION_DENIED",
    `User ${principal.user} may neither read nor write file ${nodeId}, and so cannot lock it`,
    "Ask the owner for access",
  );
}

/** @returns the file's locks after the command @throws RockpoolError with the reason LOCKED */
export function checkSetLock(
  context: CheckContext,
  { nodeId, lock }: CommandOf<"setLock">,
): readonly FileLock[] {
  checkSession(context.view, lock.sessionId);
  const held = locksOf(context.view.rows, nodeId);
  if (lock.type !== "unlock") checkMayLock(context, nodeId);
  if (conflictOf(held, lock) !== null)
    throw new RockpoolError("ABORTED", `File ${nodeId} is locked`, "Wait for its holder", {
      reason: "LOCKED",
    });
  const locks = withLock(held, lock);
  if (locks.length <= FILE_LOCKS_MAX) return locks;
  throw new RockpoolError(
    "RESOURCE_EXHAUSTED",
    `File ${nodeId} has ${FILE_LOCKS_MAX} locks`,
    "Lock fewer, larger ranges",
  );
}

export function setLock(
  { editor }: ChangeContext,
  nodeId: InodeId,
  locks: readonly FileLock[],
): Outcome {
  putLocks(editor.transaction, nodeId, locks);
  return NOTHING;
}
