/**
 * Tells the intents of rules 0 from later ones, since they may outlast an update. Pure.
 *
 * Their `remove` stands for a file or an empty directory, and later only for a directory. Entries
 * only write this row, so it needs no rules; a build that does not know it leaves it as it is.
 *
 * ```
 * fd                           → u8 version (1), varint: the id of the first intent after rules 0
 * ```
 * @module
 */
import { row, uint } from "../../base/common/codec.ts";
import type { KeyValueReader } from "../../base/kv/kv.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { FIRST_INTENTS } from "../model/row_keys.ts";
import { rulesOf } from "../model/rules.ts";

const KEY = Uint8Array.of(FIRST_INTENTS);
const endRow = row(uint);

/** Called before newer rules are adopted. */
export function endFirstIntents({ transaction, view, state }: NamespaceEditor): void {
  if (rulesOf(transaction) === 0 && view.intents(0, 1).length > 0)
    transaction.put(KEY, endRow.encode(state.nextIntentId));
}

export function isOfFirstRules(rows: KeyValueReader, intentId: number): boolean {
  const value = rows.get(KEY);
  return value === undefined ? rulesOf(rows) === 0 : intentId < endRow.decode(value);
}
