/**
 * Versions of the rules by which masters apply journal entries. Pure.
 *
 * Every master must compute the same rows from the same entries, also when it replays old ones, and
 * while two builds run side by side during an update. So a change of what an entry does gets a new
 * rules number, the feature level, and `view.rules()` tells which applies at that position in the
 * log. {@link SINCE} names the changes, and command_rules.ts has the level of each new command.
 * Levels 1 to 10 were never released.
 *
 * The leader raises the number by an entry of its own, `adoptRules`, once all masters know the new
 * rules (rules_adoption.ts); a new cluster starts with the newest. To change a rule of a release:
 * raise {@link RULES}, add a name to {@link SINCE}, and check it where the rule is applied. A
 * master that does not know the current rules exits with an error that asks for an update.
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
export const RULES = 18;

/**
 * The level of the oldest build that may run beside this one. A leader adopts it before it serves,
 * so lower levels matter only to the replay of old entries.
 */
export const MINIMUM_RULES = 16;

/** The level from which a command has each changed effect. A released entry never changes. */
export const SINCE = {
  /** An entry may have the time of the one before. */
  equalTimes: 11,
  /** A TTL that has ended leaves FREE as its inode's action. */
  freeAsTtlAction: 11,
  /** A file may be completed although blocks are missing. */
  gapsInBlocks: 11,
  /** An inode without a time of creation gets one. */
  knownCreationTimes: 11,
  /** A rename may queue its file for the store. */
  persistingRenames: 11,
  /** The root mount may become read-only. */
  readOnlyRoot: 11,
  /** A directory is listed again when a stored child has left only the namespace. */
  relisting: 11,
  /** A change that the store refuses is rolled back. */
  rollback: 11,
  /** Changes name the versions that they may replace or remove in the store. */
  storeVersions: 11,
  /** A persist's report or refusal removes its temporary file. */
  temporaryCleanup: 11,
  /** Results for retries expire by time. */
  timedResults: 11,
  /** The name of a temporary file has the cluster and the time. */
  uniqueTemporaries: 11,

  /** A directory may change while it is synced. */
  concurrentSyncs: 12,
  /** Links, special files, POSIX attributes, and renames onto directories. */
  posix: 12,
  /** A command is applied only after its under store has changed. */
  reservations: 12,

  /** Attributes of an open file are set with its commit. */
  deferredAttributes: 14,
  /** A sync keeps a bucket's directory that the cluster has emptied. */
  emptiedDirectories: 14,
  /** The uploads of a file that keeps changing are spaced by its length. */
  spacedUploads: 14,

  /** New content drops the S3 metadata that describes the old bytes. */
  droppedMetadata: 15,
  /** An entry whose time is far behind sets the time of day back. */
  timeSetBack: 15,

  /** New content keeps other metadata, and an encoding that its bytes show. */
  keptMetadata: 16,

  /** An open file may be amended under a write-through lease, which default writes have. */
  amendedDefaultWrites: 17,
  /** An edit drops the same digests from S3 metadata as a rewrite. */
  droppedDigests: 17,
  /** A sync moves the times of what it changes, and a rewrite leaves those of its directory. */
  posixTimes: 17,
  /** The object locks of the S3 API bind all commands. */
  objectLocks: 17,
  /** A streamed file of Alluxio's client drops its blocks if more were handed out than it has. */
  surplusBlocks: 17,
  /** Directories get the sticky bit of their store, and a sync restricts modes. */
  storeModes: 17,
  /** Files have the ctime of their store, and a sync renews those whose bytes may have changed. */
  renewals: 17,

  /** No entry changes. Masters admit no process without a proof, which ends an upgrade. */
  provedCallers: 18,
} as const;

/** Whether commands are applied only after their under store has changed. */
export const reserves = (view: { rules(): number }): boolean => view.rules() >= SINCE.reservations;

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
