/**
 * The first results of operations with an id, which answer repeated calls. Pure.
 *
 * A result is kept for as long as clients repeat a call, and at least until enough later ones
 * came. If it were forgotten sooner, a repeated removal could remove a file that others have made
 * at its path since. A call that waits for an under store may come again much later; it is refused
 * when its result may be forgotten.
 * @module
 */

import type { KeyValueReader } from "../../base/kv/kv.ts";
import type { OperationId } from "../model/api.ts";
import { type Command, innerOf, type JournalEntry } from "../model/command.ts";
import { type DedupeRow, dedupeRow } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { resultOrderRow } from "../model/result_order.ts";
import { dedupeKey, idKey, TABLE } from "../model/row_keys.ts";
import { SINCE } from "../model/rules.ts";

/** How much the clocks of leaders may differ. */
const SKEW_MS = 30_000;
/** Clients repeat a call for two minutes. */
const KEPT_MS = 120_000 + SKEW_MS;
/** Old results are looked for once in so many new ones, since a range of rows costs more. */
const SWEEP_EVERY = 64;

/**
 * Part of the dedupe key, so that the same id in two kinds of calls means two operations. Results
 * of kinds without a tag are not remembered.
 */
const DEDUPE_TAGS: Partial<Record<Command["kind"], number>> = {
  amendFile: 68,
  commitEdit: 81,
  createDirectory: 2,
  createFile: 3,
  replaceFile: 3, // the same call
  openFile: 3, // the same call
  newBlock: 4,
  addBlock: 4, // the same call
  completeFile: 5,
  finishFile: 5, // the same call
  publishFile: 5, // the same call
  remove: 6,
  revokeLease: 6, // the same call
  removeUnchecked: 6, // the same call
  rename: 7,
  renameToPersist: 7, // the same call
  mount: 26,
  unmount: 27,
  updateMount: 28,
  setLock: 72,
  link: 88,
  makeSpecial: 90,
  setPosixAttributes: 91,
};

export function resultKey(
  operationId: OperationId | null,
  command: Command,
  user: string,
): Uint8Array | null {
  const { kind } = innerOf(command);
  const tag = DEDUPE_TAGS[kind];
  return operationId === null || tag === undefined ? null : dedupeKey(operationId, tag, user);
}

/** The result of an earlier entry with the same operation id; null when there is none. */
export function firstResult(
  rows: KeyValueReader,
  { operationId, principal, command }: Omit<JournalEntry, "timeMs">,
): DedupeRow | null {
  const key = resultKey(operationId, command, principal.user);
  const value = key === null ? undefined : rows.get(key);
  return value === undefined ? null : dedupeRow.decode(value);
}

/** Replaces the result of an entry that was held, if it is still remembered; null forgets it. */
export function replaceResult(
  { transaction }: NamespaceEditor,
  { operationId, principal, command }: JournalEntry,
  result: DedupeRow | null,
): void {
  const key = resultKey(operationId, command, principal.user);
  if (key === null || transaction.get(key) === undefined) return;
  if (result === null) transaction.remove(key);
  else transaction.put(key, dedupeRow.encode(result));
}

export function rememberResult(
  editor: NamespaceEditor,
  operation: { readonly key: Uint8Array; readonly result: DedupeRow; readonly steadyMs: number },
  entriesMin: number,
): void {
  const { transaction } = editor;
  const { key, result, steadyMs } = operation;
  const number = editor.state.nextDedupeNumber;
  const isTimed = editor.view.rules() >= SINCE.timedResults;
  transaction.put(key, dedupeRow.encode(result));
  transaction.put(
    idKey(TABLE.dedupeOrder, BigInt(number)),
    isTimed ? resultOrderRow.encode(steadyMs, key) : key,
  );
  editor.setState({ nextDedupeNumber: number + 1 });
  const newest = number - entriesMin;
  if (newest <= 0) return;
  if (!isTimed) forget(editor, newest, newest, Number.POSITIVE_INFINITY);
  else if (number % Math.min(SWEEP_EVERY, entriesMin) === 0)
    forget(editor, 0, newest, steadyMs - KEPT_MS);
}

/**
 * Whether the result of an operation that began `ageMs` ago may have been forgotten.
 * @param nowMs the steady time (journal_time.ts)
 */
export function mayBeForgotten(rows: KeyValueReader, ageMs: number, nowMs: number): boolean {
  if (ageMs + SKEW_MS < KEPT_MS) return false;
  const start = idKey(TABLE.dedupeOrder, 0n);
  const [oldest] = rows.range({ start, end: Uint8Array.of(TABLE.dedupeOrder + 1), limit: 1 });
  if (oldest === undefined || rows.get(idKey(TABLE.dedupeOrder, 1n)) !== undefined) return false;
  return resultOrderRow.decode(oldest.value).timeMs >= nowMs - ageMs - SKEW_MS;
}

/** Forgets results with these numbers, the oldest first, up to the first one that is too new. */
function forget(editor: NamespaceEditor, first: number, last: number, untilMs: number): void {
  const { transaction } = editor;
  const rows = [
    ...transaction.range({
      start: idKey(TABLE.dedupeOrder, BigInt(first)),
      end: idKey(TABLE.dedupeOrder, BigInt(last + 1)),
      limit: 2 * SWEEP_EVERY,
    }),
  ];
  for (const row of rows) {
    const { timeMs, key } = resultOrderRow.decode(row.value);
    if (timeMs > untilMs) return;
    transaction.remove(row.key);
    transaction.remove(key);
  }
}
