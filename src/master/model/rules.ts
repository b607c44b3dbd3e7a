/**
 * Versions of the rules by which masters apply journal entries. Pure.
 *
 * Every master must compute the same rows from the same entries, also when it replays old ones, and
 * while two builds run side by side during an update. So a change of what an entry does gets a new
 * rules number, and `view.rules()` tells which number applies at that position in the log:
 *
 * | rules | since then |
 * |---|---|
 * | 0 | as the release 62bc5f7 |
 * | 1 | commands of kinds 33 and up may be in the log, and times to live that end with DELETE_ALLUXIO; removals and renames leave in the under store what others put there; temporary names there differ from those of other clusters |
 * | 2 | an inode that was loaded without times gets them when its attributes change, or when its directory is compared with the store: a time to live counts from its creation |
 * | 3 | what is removed from the cluster alone is listed again, as its under store has it |
 * | 4 | a directory whose under store may have a file that is not shown keeps a mark that it was listed; the under store keeps a file until the one that replaces it is persisted; temporary files are removed there when it refuses them, not when their files are removed |
 * | 5 | a change that the under store refuses is undone where its directory is by then, and later changes follow a rename that is undone; what the writer of a replaced file has put there gives way to the new file; a file ends with the block that is committed with it |
 * | 6 | the intent of a rename over a persisted file holds the versions that it may replace; `updateMount` may change the root; a time to live that has ended with FREE leaves that action; a file that is just getting its name in the under store is kept until a rename over it is made; a cached file gets its name back after a refused rename over it, also when the renamed file has moved on; a file in the under store keeps no copies when its client has asked for too few blocks |
 * | 7 | a directory loses the mark that it was listed when a stored child is removed from the cluster alone |
 * | 8 | after a refused rename over a cached file, that file is back also when the renamed one is persisted and cannot move back, or has moved on in the namespace alone; it waits for a later rename to its name; a directory that has taken the name of one whose removal or rename is refused is listed again |
 * | 9 | a file in the under store keeps no copies when only its first blocks were committed, unless `finishFile` completes it; it keeps its id and its copies when blocks are missing, but `finishFile` names a last block of the right number |
 * | 10 | a refused rename that was taken back is marked, and never retried; a file replaces the copy that its refused persisting may have left |
 * | 11 | an entry may have the time of the one before |
 * | 12 | commands of kinds 56 and up may be in the log, and inodes may have optional fields; a command that changes an under store is held until the store has done so |
 * | 13 | commands of kinds 64 to 66 may be in the log |
 * | 14 | commands of kinds 67 to 69 may be in the log; the uploads of a file that keeps changing are spaced by its length; a sync keeps a bucket's directory that the cluster has emptied |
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
import { row, uint } from "../../common/codec.ts";
import { RockpoolError } from "../../common/errors.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../kv/kv.ts";

/** The newest rules that this build knows. */
export const RULES = 14;

/** Whether commands are applied only after their under store has changed. */
export const reserves = (view: { rules(): number }): boolean => view.rules() >= 12;

export const RULES_TABLE = 0xf7;
const RULES_KEY = Uint8Array.of(RULES_TABLE);
const rulesRow = row(uint);

/** @throws RockpoolError FAILED_PRECONDITION for rules that this build does not know */
function requireKnown(rules: number): number {
  if (rules <= RULES) return rules;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The masters follow rules ${rules}, and this build knows those up to ${RULES}`,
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
