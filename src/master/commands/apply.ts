/**
 * Applies one entry of the journal. The leader runs the same checks before it proposes an entry.
 *
 * Pure and deterministic: what an entry does depends on the rows and the entry alone. An operation
 * with an id is applied once. A retry by the same user gets the first result, as long as it is in
 * the dedupe table.
 * @module
 */

import { type ErrorReason, isRockpoolError, type StatusName } from "../../common/errors.ts";
import { unreachable } from "../../common/invariant.ts";
import type { Command, JournalEntry } from "../model/command.ts";
import { endFirstIntents } from "../model/first_intents.ts";
import type { ApplyValue } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { adoptRules } from "../model/rules.ts";
import {
  checkRename,
  checkSchedulePersist,
  checkSetAttribute,
  checkSetMedia,
  rename,
  schedulePersist,
  setAttribute,
  setMedia,
} from "./change.ts";
import { type ChangeContext, type CheckContext, NOTHING, type Outcome } from "./context.ts";
import {
  checkCommitBlock,
  checkCompleteFile,
  checkCreateDirectory,
  checkCreateFile,
  checkIsWriting,
  checkMayGrow,
  checkNewBlock,
  commitBlock,
  completeFile,
  createDirectory,
  createFile,
  newBlock,
} from "./create.ts";
import { abortEdit, beginEdit, checkBeginEdit, checkPendingEdit, commitEdit } from "./edit.ts";
import { expire, free } from "./expire.ts";
import { checkFinishFile, finishFile } from "./finish.ts";
import { firstResult, rememberResult, resultKey } from "./first_results.ts";
import { checkUnchanged } from "./if_unchanged.ts";
import { putLoadJob } from "./load_job.ts";
import { addToken, checkAddToken, checkRemoveTokens, removeTokens } from "./login_token.ts";
import {
  checkMount,
  checkUnmount,
  checkUpdateMount,
  mount,
  unmount,
  updateMount,
} from "./mount.ts";
import {
  checkPathConfiguration,
  removePathConfiguration,
  setPathConfiguration,
} from "./path_configuration.ts";
import { persistLater } from "./persist_later.ts";
import { checkSetPosixAttributes, setPosixAttributes } from "./posix/attributes.ts";
import { checkHandedOver, checkHandOver, handOver } from "./posix/handover.ts";
import { checkLink, link } from "./posix/hard_links.ts";
import { checkMakeSpecial, makeSpecial } from "./posix/special_files.ts";
import { checkSetFolderQuota, checkSetUserQuota, setFolderQuota, setUserQuota } from "./quota.ts";
import {
  checkRemove,
  checkRemoveUnchecked,
  reclaim,
  remove,
  removeAbandoned,
  removeUnchecked,
} from "./remove.ts";
import {
  checkRestoreBegin,
  checkRestoreEnd,
  checkRestoreRows,
  endRestore,
  isRestore,
  restoreBegin,
  restoreEnd,
  restoreRefusal,
  restoreRows,
} from "./restore.ts";
import { checkGuard, checkSetLock, endSession, openSession, setLock } from "./session.ts";
import { checkSetAcl, setAcl } from "./set_acl.ts";
import {
  fileStaged,
  filesCopied,
  intentsDone,
  intentsResolved,
  partlyDeleted,
} from "./store_ops/commit.ts";
import { settleRefusals } from "./store_ops/refusals.ts";
import { checkUnreserved, reserve } from "./store_ops/reserve.ts";
import {
  checkFilePersisted,
  filePersisted,
  initializeNamespace,
  loadedFromUfs,
  syncedWithUfs,
} from "./under_store_facts.ts";
import {
  checkLease,
  checkOpenFile,
  checkRevokeLease,
  openFile,
  revokeLease,
} from "./writes/open.ts";
import { checkPublishFile, publishFile } from "./writes/publish.ts";
import { checkSetXattr, setXattr } from "./xattr.ts";

/** The result of an entry, which is the same on every master; errors are results too. */
export type ApplyResult =
  | { readonly isOk: true; readonly value: ApplyValue; readonly intentIds: readonly number[] }
  | {
      readonly isOk: false;
      readonly status: StatusName;
      readonly message: string;
      readonly remedy: string;
      readonly reason: ErrorReason | null;
    };

/**
 * Checks a command against the rows, without changing them.
 * @returns a function that applies the command
 * @throws RockpoolError the answer that the client gets
 */
export function check(context: CheckContext, command: Command): (change: ChangeContext) => Outcome {
  switch (command.kind) {
    case "initializeNamespace":
      return (change) => initializeNamespace(change, command);
    case "createDirectory": {
      const walk = checkCreateDirectory(context, command);
      return (change) => createDirectory(change, walk, command);
    }
    case "createFile":
    case "replaceFile": {
      const walk = checkCreateFile(context, command);
      return (change) => createFile(change, walk, command);
    }
    case "createWithParents": {
      const { creation, parentMode } = command;
      if (creation.kind === "createDirectory") {
        const walk = checkCreateDirectory(context, creation);
        return (change) => createDirectory(change, walk, creation, parentMode);
      }
      const walk = checkCreateFile(context, creation);
      return (change) => createFile(change, walk, creation, parentMode);
    }
    case "setXattr": {
      const ids = checkSetXattr(context, command);
      return (change) => setXattr(change, ids, command);
    }
    case "beginEdit": {
      const plan = checkBeginEdit(context, command);
      return (change) => beginEdit(change, plan, command);
    }
    case "commitEdit": {
      const plan = checkPendingEdit(context, command);
      return (change) => commitEdit(change, plan, command);
    }
    case "abortEdit": {
      const plan = checkPendingEdit(context, command);
      return (change) => abortEdit(change, plan);
    }
    case "persistLater":
      return (change) => persistLater(change, command);
    case "newBlock": {
      const file = checkNewBlock(context, command);
      return (change) => newBlock(change, file);
    }
    case "openFile": {
      const walk = checkOpenFile(context, command);
      return (change) => openFile(change, walk, command);
    }
    case "addBlock": {
      const file = checkMayGrow(context, checkLease(context, command).file, command);
      return (change) => newBlock(change, file);
    }
    case "publishFile": {
      const plan = checkPublishFile(context, command);
      return (change) => publishFile(change, plan, command);
    }
    case "revokeLease": {
      const lease = checkRevokeLease(context, command);
      return (change) => revokeLease(change, lease, command);
    }
    case "byWriter":
      checkIsWriting(context, command.fileId, command.change.path);
      return check(context, command.change);
    case "ifUnchanged":
      checkUnchanged(context, command);
      return check(context, command.change);
    case "finishFile": {
      const plan = checkFinishFile(context, command);
      return (change) => finishFile(change, plan, command);
    }
    case "completeFile": {
      const completion = checkCompleteFile(context, command);
      return (change) => completeFile(change, completion, command);
    }
    case "remove": {
      const target = checkRemove(context, command);
      return (change) => remove(change, target, command);
    }
    case "removeUnchecked": {
      const target = checkRemoveUnchecked(context, command);
      return (change) => removeUnchecked(change, target);
    }
    case "rename": {
      const plan = checkRename(context, command);
      return (change) => rename(change, plan);
    }
    case "renameToPersist": {
      const plan = checkRename(context, command);
      return (change) => rename(change, plan, true);
    }
    case "setAttribute": {
      const inodes = checkSetAttribute(context, command);
      return (change) => setAttribute(change, inodes, command);
    }
    case "link": {
      const plan = checkLink(context, command);
      return (change) => link(change, plan);
    }
    case "handOver": {
      const names = checkHandOver(context, command);
      return (change) => handOver(change, names);
    }
    case "makeSpecial": {
      const walk = checkMakeSpecial(context, command);
      return (change) => makeSpecial(change, walk, command);
    }
    case "setPosixAttributes": {
      const inode = checkSetPosixAttributes(context, command);
      return (change) => setPosixAttributes(change, inode, command);
    }
    case "setMedia": {
      const inodes = checkSetMedia(context, command);
      return (change) => setMedia(change, inodes, command);
    }
    case "commitBlock": {
      const known = checkCommitBlock(context, command);
      return (change) => commitBlock(change, known, command);
    }
    case "schedulePersist": {
      const inode = checkSchedulePersist(context, command);
      return (change) => schedulePersist(change, inode);
    }
    case "filePersisted": {
      const file = checkFilePersisted(context, command);
      return (change) => filePersisted(change, file, command);
    }
    case "loadedFromUfs":
      return (change) => loadedFromUfs(change, command);
    case "syncedWithUfs":
      return (change) => syncedWithUfs(change, command);
    case "putLoadJob":
      return (change) => putLoadJob(change, command);
    case "adoptRules":
      return ({ editor }) => {
        if (command.rules > 0) endFirstIntents(editor);
        adoptRules(editor.transaction, command.rules);
        return NOTHING;
      };
    case "skipIds":
      return ({ editor }) => {
        const ids = editor.ids();
        const nextContainerId = Math.max(ids.nextContainerId, command.nextContainerId);
        editor.setIds({ ...ids, nextContainerId });
        return NOTHING;
      };
    case "openSession":
      return (change) => openSession(change, command);
    case "endSession":
      return (change) => endSession(change, command);
    case "setLock": {
      const locks = checkSetLock(context, command);
      return (change) => setLock(change, command.nodeId, locks);
    }
    case "addToken":
      checkAddToken(context, command);
      return (change) => addToken(change, command);
    case "removeTokens":
      checkRemoveTokens(context, command);
      return (change) => removeTokens(change, command);
    case "setFolderQuota": {
      const folder = checkSetFolderQuota(context, command);
      return (change) => setFolderQuota(change, folder, command);
    }
    case "setUserQuota":
      checkSetUserQuota(context, command);
      return (change) => setUserQuota(change, command);
    case "intentsDone":
      return (change) => intentsDone(change, command);
    case "intentsResolved":
      return (change) => intentsResolved(change, command, check);
    case "filesCopied":
      return (change) => filesCopied(change, command);
    case "fileStaged":
      return (change) => fileStaged(change, command);
    case "partlyDeleted":
      return (change) => partlyDeleted(change, command);
    case "settleRefusals":
      return (change) => settleRefusals(change, command);
    case "removeAbandoned":
      return (change) => removeAbandoned(change, command);
    case "reclaim":
      return (change) => reclaim(change, command);
    case "restoreBegin":
      checkRestoreBegin(context, command);
      return (change) => restoreBegin(change, command);
    case "restoreRows": {
      const restored = checkRestoreRows(context, command);
      return (change) => restoreRows(change, restored);
    }
    case "restoreEnd":
      checkRestoreEnd(context);
      return (change) => restoreEnd(change, command);
    case "endRestore":
      checkRestoreEnd(context);
      return (change) => endRestore(change, command);
    case "setPathConfiguration":
      checkPathConfiguration(context, command);
      return (change) => setPathConfiguration(change, command);
    case "removePathConfiguration":
      return (change) => removePathConfiguration(change, command);
    case "expire":
      return (change) => expire(change, command);
    case "free":
      return (change) => free(change, command);
    case "setAcl": {
      const changes = checkSetAcl(context, command);
      return (change) => setAcl(change, changes);
    }
    case "mount": {
      const plan = checkMount(context, command);
      return (change) => mount(change, plan, command);
    }
    case "unmount": {
      const plan = checkUnmount(context, command);
      return (change) => unmount(change, plan);
    }
    case "updateMount": {
      const row = checkUpdateMount(context, command, context.view.rules() >= 6);
      return (change) => updateMount(change, row, command);
    }
    default:
      return unreachable(command);
  }
}

export function applyEntry(
  editor: NamespaceEditor,
  entry: JournalEntry,
  { dedupeEntriesMax }: { readonly dedupeEntriesMax: number },
): ApplyResult {
  const { command, principal } = entry;
  const key = resultKey(entry.operationId, command, principal.user);
  const first = firstResult(editor.transaction, entry);
  if (first !== null) return { isOk: true, ...first };
  // The clock of a new leader may be behind the time of the last entry.
  const stepMs = editor.view.rules() >= 11 ? 0 : 1;
  const timeMs = Math.max(entry.timeMs, editor.state.lastTimeMs + stepMs);
  let carryOut: (change: ChangeContext) => Outcome;
  try {
    const restoring = editor.restoring();
    if (restoring !== null && !isRestore(command)) throw restoreRefusal(restoring);
    checkUnreserved(editor.view, command);
    checkGuard(editor.view, entry.guard);
    carryOut = check({ view: editor.view, mounts: editor.mounts(), principal }, command);
    checkHandedOver(editor.view, command);
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    const { status, message, remedy, reason } = error;
    return { isOk: false, status, message, remedy, reason };
  }
  const context = { editor, principal, timeMs };
  const outcome = reserve(context, entry) ?? carryOut(context);
  if (outcome.value.kind !== "held") editor.noteApplied(command);
  // adoptRules can be applied during a restore, and must leave the namespace equal to its backup.
  if (!isRestore(command) && command.kind !== "adoptRules") editor.setState({ lastTimeMs: timeMs });
  if (key !== null) rememberResult(editor, { key, result: outcome, timeMs }, dedupeEntriesMax);
  return { isOk: true, ...outcome };
}
