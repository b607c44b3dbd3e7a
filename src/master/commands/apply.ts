/**
 * Applies one entry of the journal. The leader runs the same checks before it proposes an entry.
 *
 * Pure and deterministic: what an entry does depends on the rows and the entry alone. An operation
 * with an id is applied once. A retry by the same user gets the first result, as long as it is in
 * the dedupe table.
 * @module
 */

import { type ErrorReason, isRockpoolError, type StatusName } from "../../base/common/errors.ts";
import type { Command, CommandOf, JournalEntry } from "../model/command.ts";
import type { ApplyValue } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { setBackTo, setsTimeBack, steadyMsOf } from "../model/journal_time.ts";
import { adoptRules, SINCE } from "../model/rules.ts";
import {
  checkRename,
  checkSchedulePersist,
  checkSetAttribute,
  checkSetMedia,
  persistLater,
  rename,
  schedulePersist,
  setAttribute,
  setMedia,
} from "./change.ts";
import {
  type ChangeContext,
  type CheckContext,
  NOTHING,
  type Outcome,
  type Replay,
} from "./context.ts";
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
import { checkUnlocked } from "./object_locks.ts";
import {
  checkPathConfiguration,
  removePathConfiguration,
  setPathConfiguration,
} from "./path_configuration.ts";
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
import { restrictModes } from "./store_modes.ts";
import {
  fileStaged,
  filesCopied,
  intentsDone,
  intentsResolved,
  partlyDeleted,
} from "./store_ops/commit.ts";
import { checkYieldName, yieldName } from "./store_ops/conflicts.ts";
import { settleRefusals } from "./store_ops/refusals.ts";
import { checkUnreserved, reserve } from "./store_ops/reserve.ts";
import { resume, suspend } from "./suspend.ts";
import {
  applyObservation,
  checkFilePersisted,
  filePersisted,
  initializeNamespace,
} from "./under_store_facts.ts";
import { amendFile, checkAmendFile, checkUnamended } from "./writes/amend.ts";
import {
  checkLease,
  checkOpenFile,
  checkOpenReserved,
  checkRevokeLease,
  openFile,
  reserveIds,
  revokeLease,
} from "./writes/open.ts";
import {
  checkPublishFile,
  checkWithAttributes,
  publishFile,
  publishWithAttributes,
} from "./writes/publish.ts";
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

type Apply = (change: ChangeContext) => Outcome;
type Check<C, Plan> = (context: CheckContext, command: C) => Plan;
type Change<C> = (context: ChangeContext, command: C) => Outcome;
type Handler<C> = Check<C, Apply>;

/** A command whose change needs the result of its check. */
function planned<C, Plan>(
  makePlan: Check<C, Plan>,
  apply: (context: ChangeContext, plan: Plan, command: C) => Outcome,
): Handler<C> {
  return (context, command) => {
    const plan = makePlan(context, command);
    return (change) => apply(change, plan, command);
  };
}

function checked<C>(validate: Check<C, void>, apply: Change<C>): Handler<C> {
  return planned(validate, (change, _, command) => apply(change, command));
}

function unchecked<C>(apply: Change<C>): Handler<C> {
  return (_, command) => (change) => apply(change, command);
}

const HANDLERS: { readonly [K in Command["kind"]]: Handler<CommandOf<K>> } = {
  abortEdit: planned(checkPendingEdit, abortEdit),
  addBlock: planned(
    (context, command) =>
      checkMayGrow(context, checkUnamended(checkLease(context, command).file), command),
    newBlock,
  ),
  addToken: checked(checkAddToken, addToken),
  adoptRules: unchecked(({ editor, replay }, { rules }) => {
    if (rules > 0) replay.leaveLevelZero(editor);
    adoptRules(editor.transaction, rules);
    return NOTHING;
  }),
  amendFile: planned(checkAmendFile, amendFile),
  beginEdit: planned(checkBeginEdit, beginEdit),
  byWriter: (context, { fileId, change }) => {
    checkIsWriting(context, fileId, change.path);
    return check(context, change);
  },
  commitBlock: planned(checkCommitBlock, commitBlock),
  commitEdit: planned(checkPendingEdit, commitEdit),
  completeFile: planned(checkCompleteFile, completeFile),
  createDirectory: planned(checkCreateDirectory, createDirectory),
  createFile: planned(checkCreateFile, createFile),
  createWithParents: (context, { creation, parentMode }) => {
    if (creation.kind === "createDirectory") {
      const walk = checkCreateDirectory(context, creation);
      return (change) => createDirectory(change, walk, creation, parentMode);
    }
    const walk = checkCreateFile(context, creation);
    return (change) => createFile(change, walk, creation, parentMode);
  },
  endRestore: checked(checkRestoreEnd, endRestore),
  endSession: unchecked(endSession),
  expire: unchecked(expire),
  filePersisted: planned(checkFilePersisted, filePersisted),
  fileStaged: unchecked(fileStaged),
  filesCopied: unchecked(filesCopied),
  finishFile: planned(checkFinishFile, finishFile),
  free: unchecked(free),
  handOver: planned(checkHandOver, handOver),
  ifUnchanged: (context, command) => {
    checkUnchanged(context, command);
    return check(context, command.change);
  },
  initializeNamespace: unchecked(initializeNamespace),
  intentsDone: unchecked(intentsDone),
  intentsResolved: unchecked((change, command) => intentsResolved(change, command, check)),
  link: planned(checkLink, link),
  loadedFromUfs: unchecked(applyObservation),
  makeSpecial: planned(checkMakeSpecial, makeSpecial),
  mount: planned(checkMount, mount),
  newBlock: planned(checkNewBlock, newBlock),
  noteTime: unchecked(() => NOTHING),
  openFile: planned(checkOpenFile, openFile),
  openReserved: planned(checkOpenReserved, (context, walk, { change, fileId }) =>
    openFile(context, walk, change, fileId),
  ),
  openSession: unchecked(openSession),
  partlyDeleted: unchecked(partlyDeleted),
  persistLater: unchecked(persistLater),
  publishDeferred: planned(
    (context, { change }) => checkPublishFile(context, change),
    (context, plan, { change }) => publishFile(context, plan, change, true),
  ),
  publishFile: planned(checkPublishFile, publishFile),
  publishWithAttributes: planned(checkWithAttributes, publishWithAttributes),
  putLoadJob: unchecked(putLoadJob),
  reclaim: unchecked(reclaim),
  remove: planned(checkRemove, remove),
  removeAbandoned: unchecked(removeAbandoned),
  removePathConfiguration: unchecked(removePathConfiguration),
  removeTokens: checked(checkRemoveTokens, removeTokens),
  removeUnchecked: planned(checkRemoveUnchecked, removeUnchecked),
  rename: planned(checkRename, (change, plan) => rename(change, plan)),
  renameToPersist: planned(checkRename, (change, plan) => rename(change, plan, true)),
  replaceFile: planned(checkCreateFile, createFile),
  reserveIds: unchecked(reserveIds),
  restoreBegin: checked(checkRestoreBegin, restoreBegin),
  restoreEnd: checked(checkRestoreEnd, restoreEnd),
  restoreRows: planned(checkRestoreRows, restoreRows),
  restrictModes: unchecked(restrictModes),
  resume: unchecked(resume),
  revokeLease: planned(checkRevokeLease, revokeLease),
  schedulePersist: planned(checkSchedulePersist, schedulePersist),
  setAcl: planned(checkSetAcl, setAcl),
  setAttribute: planned(checkSetAttribute, setAttribute),
  setCacheShare: planned(checkSetFolderQuota, setFolderQuota),
  setFolderQuota: planned(checkSetFolderQuota, setFolderQuota),
  setLock: planned(checkSetLock, (change, locks, { nodeId }) => setLock(change, nodeId, locks)),
  setMedia: planned(checkSetMedia, setMedia),
  setPathConfiguration: checked(checkPathConfiguration, setPathConfiguration),
  setPosixAttributes: planned(checkSetPosixAttributes, setPosixAttributes),
  setUserQuota: checked(checkSetUserQuota, setUserQuota),
  setXattr: planned(checkSetXattr, setXattr),
  settleRefusals: unchecked(settleRefusals),
  suspend: unchecked(suspend),
  skipIds: unchecked(({ editor }, { nextContainerId }) => {
    const ids = editor.ids();
    editor.setIds({ ...ids, nextContainerId: Math.max(ids.nextContainerId, nextContainerId) });
    return NOTHING;
  }),
  syncedWithUfs: unchecked(applyObservation),
  unmount: planned(checkUnmount, unmount),
  updateMount: planned(
    (context, command) =>
      checkUpdateMount(context, command, context.view.rules() >= SINCE.readOnlyRoot),
    updateMount,
  ),
  yieldName: planned(checkYieldName, yieldName),
};

/**
 * Checks a command against the rows, without changing them.
 * @returns a function that applies the command
 * @throws RockpoolError the answer that the client gets
 */
export function check(context: CheckContext, command: Command): Apply {
  return (HANDLERS[command.kind] as Handler<Command>)(context, command); // that of its kind
}

/** The time of day at which an entry takes effect. A new leader's clock may be behind. */
function timeOf(editor: NamespaceEditor, entryMs: number, maySetBack: boolean): number {
  const rules = editor.view.rules();
  if (maySetBack && rules >= SINCE.timeSetBack && setsTimeBack(editor.state.lastTimeMs, entryMs))
    editor.setState(setBackTo(editor.state, entryMs, editor.ids().nextContainerId));
  return Math.max(entryMs, editor.state.lastTimeMs + (rules >= SINCE.equalTimes ? 0 : 1));
}

export function applyEntry(
  editor: NamespaceEditor,
  entry: JournalEntry,
  { dedupeEntriesMax, replay }: { readonly dedupeEntriesMax: number; readonly replay: Replay },
): ApplyResult {
  const { command, principal } = entry;
  const key = resultKey(entry.operationId, command, principal.user);
  const first = firstResult(editor.transaction, entry);
  if (first !== null) return { isOk: true, ...first };
  let carryOut: Apply;
  try {
    const restoring = editor.view.restoring();
    if (restoring !== null && !isRestore(command)) throw restoreRefusal(restoring);
    checkUnreserved(editor.view, command);
    checkGuard(editor.view, entry.guard);
    carryOut = check({ view: editor.view, mounts: editor.mounts(), principal }, command);
    checkHandedOver(editor.view, command);
    checkUnlocked(editor.view, entry);
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    const { status, message, remedy, reason } = error;
    return { isOk: false, status, message, remedy, reason };
  }
  // adoptRules can be applied during a restore, and must leave the namespace equal to its backup.
  const movesTime = !isRestore(command) && command.kind !== "adoptRules";
  const timeMs = timeOf(editor, entry.timeMs, movesTime);
  const context = { editor, principal, timeMs, replay };
  const outcome = reserve(context, entry) ?? carryOut(context);
  if (outcome.value.kind !== "held") editor.noteApplied(command);
  if (movesTime) editor.setState({ lastTimeMs: timeMs });
  const steadyMs = steadyMsOf(editor.state, timeMs);
  if (key !== null) rememberResult(editor, { key, result: outcome, steadyMs }, dedupeEntriesMax);
  return { isOk: true, ...outcome };
}
