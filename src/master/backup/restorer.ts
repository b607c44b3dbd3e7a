/**
 * Restores a backup into an empty cluster, on the leader.
 *
 * The file is read twice: first to check it completely, then to propose its rows, which all masters
 * get through the journal. Afterwards this master compares its rows with those that it has read.
 * After an interruption, by the end of a process or of a leadership, any leader resumes the restore
 * when the same backup is restored again.
 *
 * The namespace equals that of the backup, except for what the time since then has outdated:
 * directories are compared with their under stores again (unlisted_directories.ts), and files that
 * were being written are removed: their under stores may have them whole. Its times to live and
 * mounts are suspended (model/suspension.ts).
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { KeyValue } from "../../base/kv/kv.ts";
import type { World } from "../../base/world/ports.ts";
import { Turns } from "../../base/world/turns.ts";
import type { JournalSystem } from "../../consensus/journal/api/journal_system.ts";
import type { ApplyResult } from "../commands/apply.ts";
import { restoreText } from "../commands/restore.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { Proposer, SYSTEM } from "../leader/proposer.ts";
import type { RestoreRow } from "../model/cluster_rows.ts";
import type { Command, CommandOf } from "../model/command.ts";
import { minimumRules } from "../model/command_rules.ts";
import { isUnfinishedRow, STORE_SCHEMA_VERSION } from "../model/inode.ts";
import { idOfKey, TABLE } from "../model/row_keys.ts";
import { RULES } from "../model/rules.ts";
import {
  BackupReader,
  type BackupSource,
  type BackupSummary,
  type BackupTrailer,
  digestText,
  isTrailer,
  RowDigest,
  verifyBackup,
} from "./backup_file.ts";
import { firstNewId } from "./first_new_id.ts";
import { stateDigest } from "./state_digest.ts";
import { unlisted } from "./unlisted_directories.ts";

/** Files removed by one entry; with the longest paths they take half of its maximum size. */
const PATHS = 128;
/** Maximum number of proposed entries: the journal syncs them while the next rows are read. */
const PROPOSALS_MAX = 16;
/** Size of the rows in one entry, which is applied within some milliseconds. */
const ENTRY_ROWS_BYTES = 32 * 1024;
/** Why changes of under stores are not repeated after a restore. */
const REFUSAL =
  "It was under way when the backup was made. Other files may have these names in the under store now: look at them, and repeat the change if it is still needed";

/** Splits the rows of a block for journal entries; several are needed when a row is very long. */
function* piecesOf(rows: readonly KeyValue[]): Iterable<readonly KeyValue[]> {
  let piece: KeyValue[] = [];
  let sizeBytes = 0;
  for (const row of rows) {
    const rowBytes = row.key.length + row.value.length;
    if (piece.length > 0 && sizeBytes + rowBytes > ENTRY_ROWS_BYTES) {
      yield piece;
      [piece, sizeBytes] = [[], 0];
    }
    piece.push(row);
    sizeBytes += rowBytes;
  }
  if (piece.length > 0) yield piece;
}

function* pagesOf<T>(all: readonly T[], size: number): Iterable<readonly T[]> {
  for (let at = 0; at < all.length; at += size) yield all.slice(at, at + size);
}

/** Facts about the rows of a backup, for the end of its restore. */
type Restored = {
  /** Counts and digest of the restored rows. */
  readonly trailer: BackupTrailer;
  /** Files that were being written. */
  readonly unfinished: readonly InodeId[];
};

export type RestoreProgress = { readonly rowsDone: number; readonly rowCount: number };

export type RestorerParts = {
  readonly state: MasterState;
  readonly journal: JournalSystem<ApplyResult>;
  readonly world: Pick<World, "clock" | "timers">;
  /** Called after the restore, so that the leader's background work can start. */
  readonly onRestored: () => void;
};

/**
 * Checks a whole backup; only its header when its rows have another version.
 * @param pause awaited between blocks
 * @throws RockpoolError FAILED_PRECONDITION when it has another version; DATA_LOSS when it is
 * damaged; INVALID_ARGUMENT when the file is no backup
 */
export async function verifyRestorable(
  source: BackupSource,
  pause: () => Promise<void>,
): Promise<BackupSummary> {
  if (source.summary !== undefined) return source.summary;
  const { schemaVersion } = (await BackupReader.open(source)).header;
  if (schemaVersion === STORE_SCHEMA_VERSION) return await verifyBackup(source, pause);
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The rows of the backup are of version ${schemaVersion}, and this program uses version ${STORE_SCHEMA_VERSION}`,
    "Restore it with the build that wrote it",
  );
}

/** @throws RockpoolError DATA_LOSS */
function requireSame(found: BackupTrailer, { digest, rowCount }: BackupTrailer): void {
  if (Buffer.compare(found.digest, digest) === 0) return;
  throw new RockpoolError(
    "DATA_LOSS",
    `The restored namespace has ${found.rowCount} rows with digest ${digestText(found.digest)}, and the backup ${rowCount} with ${digestText(digest)}`,
    "The cluster stays as it is, and serves nothing: format the journals of all masters and try again",
  );
}

export class Restorer {
  readonly #state: MasterState;
  readonly #proposer: Proposer;
  readonly #journal: JournalSystem<ApplyResult>;
  readonly #world: Pick<World, "clock" | "timers">;
  readonly #onRestored: () => void;
  #isRunning = false;

  constructor({ state, journal, world, onRestored }: RestorerParts) {
    this.#state = state;
    this.#journal = journal;
    this.#world = world;
    this.#onRestored = onRestored;
    this.#proposer = new Proposer(journal, state, world.clock);
  }

  /**
   * Progress of an unfinished restore, which an earlier leader may have begun; null when there is
   * none.
   */
  progress(): RestoreRow | null {
    return this.#state.view.restoring();
  }

  /** The progress as text for users. */
  progressText(): string | null {
    const restoring = this.progress();
    return restoring === null ? null : restoreText(restoring);
  }

  /**
   * Restores a backup.
   * @throws RockpoolError DATA_LOSS when the backup is damaged, INVALID_ARGUMENT when the file is
   * no backup; FAILED_PRECONDITION when it has another version, when this cluster has or had files,
   * or when a restore of another backup was interrupted in it. In these cases nothing is changed.
   * UNAVAILABLE when leadership was lost meanwhile
   */
  async restore(
    source: BackupSource,
    onProgress: (progress: RestoreProgress) => void = () => {},
  ): Promise<BackupSummary> {
    if (this.#isRunning)
      throw new RockpoolError("FAILED_PRECONDITION", "A restore is under way", "Wait for its end");
    this.#isRunning = true;
    try {
      const summary = await verifyRestorable(source, new Turns(this.#world).pause);
      await this.#journal.readBarrier();
      const { trailer, unfinished } = await this.#bringIn(source, summary, onProgress);
      // The rows cannot have changed, since all other commands are refused. Those that an earlier
      // build has restored may say that their directory is listed.
      requireSame(await stateDigest(this.#state, this.#world, unlisted), trailer);
      const nowMs = this.#world.clock.wallMs();
      const nextContainerId = firstNewId(summary.header.nextContainerId, nowMs);
      // A migration from Alluxio is planned, and its clients go on writing.
      const holdsMounts = source.summary === undefined;
      const suspension = {
        throughMs: Math.floor(nowMs),
        belowContainerId: nextContainerId,
        holdsMounts,
      };
      await this.#end({ kind: "suspend", ...suspension }, unfinished);
      this.#onRestored();
      return summary;
    } finally {
      this.#isRunning = false;
    }
  }

  async #bringIn(
    source: BackupSource,
    summary: BackupSummary,
    onProgress: (progress: RestoreProgress) => void,
  ): Promise<Restored> {
    const { digest, rowCount, entryCount } = summary;
    const begin = { kind: "restoreBegin", digest, rowCount, entryCount } as const;
    const { view } = this.#state;
    if (view.restoring() === null && view.rules() < RULES) {
      this.#proposer.check(SYSTEM, begin);
      // All masters of a cluster without files run the same build, as those of a new one.
      await this.#proposer.propose(SYSTEM, { kind: "adoptRules", rules: RULES });
    }
    const begun = await this.#proposer.propose(SYSTEM, begin);
    // Every master checks the rows that it applies.
    const reader = await BackupReader.open(source, { checksRows: false });
    let left = begun.value.kind === "restoring" ? begun.value.rowsDone : 0;
    let firstRow = left;
    const underWay: Promise<unknown>[] = [];
    const turns = new Turns(this.#world);
    const restored = new RowDigest();
    const unfinished: InodeId[] = [];
    for (;;) {
      const read = await reader.next();
      if (isTrailer(read)) {
        // Another file may have taken its place since it was checked.
        requireSame(read, summary);
        break;
      }
      const part = read.map(unlisted);
      restored.add(part);
      for (const { key, value } of part)
        if (key[0] === TABLE.inode && isUnfinishedRow(value))
          unfinished.push(idOfKey(key) as InodeId); // a key of that table
      const rows = part.slice(Math.min(left, part.length)); // skips rows that are already restored
      left -= part.length - rows.length;
      for (const piece of piecesOf(rows)) {
        if (underWay.length >= PROPOSALS_MAX) await underWay.shift();
        underWay.push(this.#proposeRows(firstRow, piece));
        firstRow += piece.length;
        await turns.pause();
      }
      onProgress({ rowsDone: firstRow, rowCount });
    }
    await Promise.all(underWay);
    return { trailer: restored.trailer(), unfinished };
  }

  /**
   * Journals all entries in one turn: after the first alone, another leader would make changes of
   * under stores, and end times to live.
   */
  async #end(suspension: CommandOf<"suspend">, unfinished: readonly InodeId[]): Promise<void> {
    const { view } = this.#state;
    const propose = (command: Command) => this.#proposer.propose(SYSTEM, command);
    const nextContainerId = suspension.belowContainerId;
    // The level cannot change during a restore, which an earlier release may have begun.
    const isBehind = view.rules() < minimumRules(suspension);
    const commands: Command[] = [
      { kind: "endRestore", nextContainerId, refusal: REFUSAL },
      isBehind ? { kind: "adoptRules", rules: RULES } : suspension,
    ];
    const written = unfinished.flatMap((id) => {
      const path = view.pathOf(id);
      return path === null ? [] : { id, path };
    });
    for (const gone of pagesOf(written, PATHS))
      commands.push({ kind: "removeAbandoned", ended: gone });
    await Promise.all(commands.map(propose));
    if (isBehind) await propose(suspension);
  }

  /** The promise is awaited later; until then its rejection must not count as unhandled. */
  #proposeRows(firstRow: number, rows: readonly KeyValue[]): Promise<unknown> {
    const proposed = this.#proposer.propose(SYSTEM, { kind: "restoreRows", firstRow, rows });
    proposed.catch(() => {});
    return proposed;
  }
}
