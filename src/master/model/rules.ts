/**
 * Versions of the rules by which masters apply journal entries. Pure.
 *
 * Every master must compute the same rows from the same entries, also when it replays old ones, and
 * while two builds run side by side during an update. So a change of what an entry does gets a new
 * rules number, and `view.rules()` tells which number applies at that position in the log:
 *
 * | rules | since then |
 * |---|---|
 * | 0 | as release 0.1.0 |
 * | 11 | commands of kinds 33 to 55 may be in the log, and TTLs that end with DELETE_ALLUXIO; removals and renames name the versions that they may take from the under store; a rollback restores cached files; an entry may have the time of the one before. No release had 1 to 10 |
 * | 12 | commands of kinds 56 and up may be in the log, and inodes may have optional fields; a command that changes an under store is held until the store has done so |
 * | 13 | commands of kinds 64 to 66 may be in the log |
 * | 14 | commands of kinds 67 to 69 may be in the log; the uploads of a file that keeps changing are spaced by its length; a sync keeps a bucket's directory that the cluster has emptied |
 * | 15 | new content drops the S3 headers, metadata and tags that describe the old bytes; the command of kind 97 may be in the log; an entry whose time is far behind sets the time of day back |
 * | 16 | new content keeps S3 metadata such as `git-hash`, and a `Content-Encoding` that its bytes show |
 *
 * The leader raises the number by an entry of its own, `adoptRules`, once all masters know the new
 * rules (rules_adoption.ts); a new cluster starts with the newest. To change a rule of a release:
 * raise {@link RULES}, add a row above, and check the number where the rule is applied. A master
 * that does not know the current rules exits with an error that asks for an update.
 *
 * ```
 * f7                           → u8 version (1), varint: the rules in force
 * ```
 * @module
 */
import { row, uint } from "../../base/common/codec.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";

/** The newest rules that this build knows. */
export const RULES = 16;

/** Whether commands are applied only after their under store has changed. */
export const reserves = (view: { rules(): number }): boolean => view.rules() >= 12;

export const RULES_TABLE = 0xf7;
const RULES_KEY = Uint8Array.of(RULES_TABLE);
const rulesRow = row(uint);

/** @throws RockpoolError FAILED_PRECONDITION for rules that this build does not know */
function requireKnown(rules: number): number {
  if (rules === 0 || (rules >= 11 && rules <= RULES)) return rules;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The masters follow rules ${rules}, and this build knows 0 and 11 up to ${RULES}`,
    "Start the build that the other masters run",
  );
}

export function rulesOf(rows: KeyValueReader): number {
  const value = rows.get(RULES_KEY);
  return value === undefined ? 0 : requireKnown(rulesRow.decode(value));
}

/** Switches to newer rules; ignored when these or newer ones already apply. */
export function adoptRules(transaction: KeyValueTransaction, rules: number): void {
  if (requireKnown(rules) > rulesOf(transaction))
    transaction.put(RULES_KEY, rulesRow.encode(rules));
}
