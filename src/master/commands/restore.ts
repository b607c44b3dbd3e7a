/**
 * Commands that restore the rows of a backup into an empty cluster.
 *
 * Pure. Between the first and the last of them the rows are incomplete, and every other command is
 * refused. {@link RestoreRow} stores the progress, so that any leader can resume an interrupted
 * restore of the same backup. Rows are stored as the leader proposes them (backup/restorer.ts). New
 * ids start far above those that the old cluster may have used after the backup, since workers may
 * still have such blocks.
 * @module
 */

import { DecodeError, sameBytes } from "../../base/common/bytes.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { ROOT_INODE_ID } from "../../base/common/ids.ts";
import type { RestoreRow } from "../model/cluster_rows.ts";
import type { Command, CommandOf } from "../model/command.ts";
import { type Inode, mountRow, stateRow } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { PAST_REFUSALS } from "../model/past_refusals.ts";
import { FOLDER_QUOTAS, USER_QUOTAS } from "../model/quota.ts";
import { asksForCopies } from "../model/replication_index.ts";
import { checkRow } from "../model/row_check.ts";
import { FIRST_INTENTS, TABLE } from "../model/row_keys.ts";
import { LOCKS, SESSIONS } from "../model/session.ts";
import { type ChangeContext, type CheckContext, invalid, type Outcome } from "./context.ts";
import { intentsDone } from "./store_ops/commit.ts";
import { unfinishedChanges } from "./unfinished_changes.ts";

const SAME_BACKUP =
  "Restore the same backup again: the restore continues where it stopped. To restore another one, first format the journals of all masters";

/** Tables of the namespace except inodes and state, which the editor caches. */
const CLEARED_TABLES: readonly number[] = [
  ...Object.values<number>(TABLE).filter(
    (table) => table < TABLE.position && table !== TABLE.inode && table !== TABLE.state,
  ),
  FOLDER_QUOTAS,
  USER_QUOTAS,
  // The backup brings its own ids of intents.
  PAST_REFUSALS,
  FIRST_INTENTS,
];

export function isRestore(command: Command): boolean {
  return (
    command.kind === "restoreRows" ||
    command.kind === "restoreBegin" ||
    command.kind === "restoreEnd" ||
    command.kind === "endRestore"
  );
}

function digestText({ digest }: Pick<RestoreRow, "digest">): string {
  return Array.from(digest.subarray(0, 8), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Progress of a restore as text for users. */
export function restoreText(restoring: RestoreRow): string {
  const { rowsDone, rowCount } = restoring;
  return `${rowsDone} of ${rowCount} rows of backup ${digestText(restoring)}`;
}

/** The error for every other command during a restore. */
export function restoreRefusal(restoring: RestoreRow): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    `This cluster is being restored: it has ${restoreText(restoring)}`,
    `Wait until it is done. If it was interrupted: ${SAME_BACKUP}`,
  );
}

/**
 * Whether nothing was ever created in the namespace. (Decided by rows that are current within a
 * batch, which the counters are not.)
 */
export function isFresh(view: NamespaceView): boolean {
  const root = view.inode(ROOT_INODE_ID);
  if (root === null) return true;
  const hadChildren = root.kind === "directory" && (root.childCount > 0 || root.childVersion > 0);
  return !hadChildren && view.intents(0, 1).length === 0;
}

export function checkRestoreBegin(
  { view }: CheckContext,
  command: CommandOf<"restoreBegin">,
): void {
  const restoring = view.restoring();
  if (restoring !== null) {
    if (sameBytes(restoring.digest, command.digest)) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Another restore was interrupted: the cluster has ${restoreText(restoring)}`,
      SAME_BACKUP,
    );
  }
  if (!isFresh(view))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "A backup can only be restored into a cluster without any files, and this one has had some",
      "If its files can be deleted, first format the journals of all masters",
    );
}

export function restoreBegin(
  { editor }: ChangeContext,
  { digest, rowCount, entryCount }: CommandOf<"restoreBegin">,
): Outcome {
  const restoring = editor.view.restoring();
  if (restoring !== null) return progress(restoring);
  const root = editor.view.inode(ROOT_INODE_ID);
  if (root !== null) editor.removeInode(root);
  // An empty cluster may have mounts or path configurations; rows that are left would not be in the
  // backup.
  for (const table of CLEARED_TABLES) editor.clearTable(table);
  editor.resetState();
  const begun = { digest, rowCount, entryCount, rowsDone: 0 };
  editor.setRestoring(begun);
  return progress(begun);
}

function progress({ rowsDone }: RestoreRow): Outcome {
  return { value: { kind: "restoring", rowsDone }, intentIds: [] };
}

function checkRestoring({ view }: CheckContext): RestoreRow {
  const restoring = view.restoring();
  if (restoring !== null) return restoring;
  throw new RockpoolError("FAILED_PRECONDITION", "No restore is under way", "Begin it anew");
}

type RestoredRow = {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The value of a row of that table; null for all others. */
  readonly inode: Inode | null;
};
export type RestoredRows = {
  readonly restoring: RestoreRow;
  readonly rows: readonly RestoredRow[];
};

export function checkRestoreRows(
  context: CheckContext,
  { firstRow, rows }: CommandOf<"restoreRows">,
): RestoredRows {
  const restoring = checkRestoring(context);
  if (firstRow !== restoring.rowsDone)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Rows from ${firstRow} on do not follow: the cluster has ${restoreText(restoring)}`,
      SAME_BACKUP,
    );
  if (firstRow + rows.length > restoring.rowCount)
    throw invalid(`The backup has more than its ${restoring.rowCount} rows`, "Check the file");
  try {
    const checked = rows.map(({ key, value }) => ({ key, value, inode: checkRow(key, value) }));
    return { restoring, rows: checked };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw invalid(`The backup holds what is no row: ${error.message}`, "Check the file");
  }
}

export function restoreRows({ editor }: ChangeContext, { restoring, rows }: RestoredRows): Outcome {
  for (const row of rows) putRow(editor, row);
  const reached = { ...restoring, rowsDone: restoring.rowsDone + rows.length };
  editor.setRestoring(reached);
  return progress(reached);
}

/** Puts rows that the editor caches through the editor; the stored bytes are the same. */
function putRow(editor: NamespaceEditor, { key, value, inode }: RestoredRow): void {
  if (inode !== null) putInode(editor, inode, value);
  else if (key[0] === TABLE.state) editor.setState(stateRow.decode(value));
  else if (key[0] === TABLE.mount) editor.putMount(mountRow.decode(value));
  else editor.transaction.put(key, value);
}

function putInode(editor: NamespaceEditor, inode: Inode, value: Uint8Array): void {
  if (inode.isPinned || asksForCopies(inode)) {
    editor.put(inode); // the leader hears of it
    if (asksForCopies(inode)) editor.noteCopies(inode);
  } else editor.putEncoded(inode, value);
}

export function checkRestoreEnd(context: CheckContext): void {
  const restoring = checkRestoring(context);
  if (restoring.rowsDone === restoring.rowCount) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The restore is not complete: the cluster has ${restoreText(restoring)}`,
    SAME_BACKUP,
  );
}

export function restoreEnd(
  { editor }: ChangeContext,
  { nextContainerId }: CommandOf<"restoreEnd">,
): Outcome {
  editor.setRestoring(null);
  // Clients have taken and released locks since the backup, so their sessions must end.
  for (const table of [SESSIONS, LOCKS]) editor.clearTable(table);
  editor.freezeIds(nextContainerId);
  return { value: { kind: "none" }, intentIds: [] };
}

/** Ends a restore, and refuses changes of under stores that must not be repeated, in one step. */
export function endRestore(
  context: ChangeContext,
  { nextContainerId, refusal }: CommandOf<"endRestore">,
): Outcome {
  const outcome = restoreEnd(context, { kind: "restoreEnd", nextContainerId });
  const outcomes = unfinishedChanges(context.editor.view, refusal);
  intentsDone(context, { outcomes });
  return outcome;
}
