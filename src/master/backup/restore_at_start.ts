/**
 * Restores a backup into a newly formatted cluster at its first start
 * (`alluxio.master.journal.init.from.backup`).
 *
 * With an unused journal, the whole file is checked before the daemon opens anything; if it is
 * damaged, the start fails. The leader then restores the rows through the journal, and refuses
 * clients meanwhile. After an interruption, the next leader that was started with the same backup
 * continues, at once or after a restart. A cluster that has had files is never changed. The backup
 * may also be one of Alluxio (first_backup.ts).
 * @module
 */

import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { InvariantError } from "../../base/common/invariant.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import type { Timer } from "../../base/world/ports.ts";
import { Turns } from "../../base/world/turns.ts";
import type { JournalSystem } from "../../consensus/journal/api/journal_system.ts";
import { isFresh } from "../commands/restore.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { digestText } from "./backup_file.ts";
import type { BackupContext } from "./backups.ts";
import type { FirstBackup } from "./first_backup.ts";
import { type Restorer, verifyRestorable } from "./restorer.ts";

const TELL_EVERY_MS = 2000;
/** Delay before a failed restore is retried while this master leads; the cause may be temporary. */
const RETRY_MS = 5000;
/** Interval for checking whether the backup is still needed. */
const RELEASE_MS = 1000;
const INTERRUPTED_REMEDY =
  "Start the masters with the same backup again (`process start master --journal-backup-file FILE`): the restore continues where it stopped. To restore another one, first format all masters";

/**
 * Checks the backup that an unused master should restore.
 * @throws RockpoolError with the name of the file
 */
export async function requireSoundBackup(
  { telemetry, world }: Pick<BackupContext, "telemetry" | "world">,
  backup: FirstBackup,
): Promise<void> {
  const { file } = backup;
  if (file === null) return;
  try {
    const source = await backup.open(file);
    try {
      const { pause } = new Turns(world);
      const { header, entryCount, digest } = await verifyRestorable(source, pause);
      telemetry.logger.log("info", "restore", "the backup is undamaged", {
        file,
        entryCount,
        digest: digestText(digest),
        madeBy: header.host,
        madeAt: new Date(header.madeAtMs).toISOString(),
      });
    } finally {
      await source.close();
    }
  } catch (error) {
    if (!(error instanceof RockpoolError)) throw error;
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Cannot restore ${file} (${MasterKeys.initFromBackup.key}): ${error.message}`,
      error.remedy,
      { cause: error },
    );
  }
}

export type MasterRestoreOptions = {
  readonly context: BackupContext;
  readonly backup: FirstBackup;
  readonly state: MasterState;
  readonly journal: JournalSystem<unknown>;
  readonly restorer: Restorer;
};

export class MasterRestore {
  readonly #options: MasterRestoreOptions;
  readonly #file: string | null;
  /** Whether the backup is restored, or does not need to be. */
  #isSettled: boolean;
  #isRestoring = false;
  #release: Timer | null = null;

  constructor(options: MasterRestoreOptions) {
    this.#options = options;
    this.#file = options.backup.file;
    this.#isSettled = this.#file === null;
    if (this.#file !== null) this.#releaseLater();
    options.journal.onLeadership(({ kind }) => {
      if (kind === "gained") void this.#lead(); // handles its own errors; a bug ends the process
    });
  }

  /** While true, all clients are refused, since a new file would prevent the restore. */
  isPending(): boolean {
    return !this.#isSettled && (this.#isFresh() || this.#options.restorer.progress() !== null);
  }

  /** Releases the backup as soon as this master has the restored rows, also as a standby. */
  #releaseLater(): void {
    const { backup, context } = this.#options;
    this.#release = context.world.timers.after(RELEASE_MS, () => {
      const isOver = !this.#isFresh() && this.#options.restorer.progress() === null;
      if (isOver && !this.#isRestoring) backup.release();
      else this.#releaseLater();
    });
  }

  close(): void {
    this.#release?.cancel();
    this.#options.backup.release();
  }

  /** Progress as text for users; null when there is no restore. */
  progressText(): string | null {
    return this.#options.restorer.progressText();
  }

  #isFresh(): boolean {
    return isFresh(this.#options.state.view);
  }

  async #lead(): Promise<void> {
    const { restorer, context } = this.#options;
    const { logger } = context.telemetry;
    const file = this.#file;
    const progress = restorer.progressText();
    if (file === null) {
      if (progress !== null)
        logger.log("error", "restore", "a restore was interrupted", {
          progress,
          remedy: INTERRUPTED_REMEDY,
        });
      return;
    }
    // If an earlier restore of this master is still running, it starts the next one when it ends.
    if (this.#isSettled || this.#isRestoring) return;
    if (progress === null && !this.#isFresh()) {
      this.#isSettled = true;
      logger.log("warn", "restore", "backup is not restored: this cluster has files already", {
        file,
        remedy: `Take ${MasterKeys.initFromBackup.key} out; or format all masters, and all that is in the cluster is lost`,
      });
      return;
    }
    this.#isRestoring = true;
    await this.#restore(file);
    this.#isRestoring = false;
  }

  /**
   * Retries while this master leads. Another leader continues by itself, and so does this one when
   * it regains leadership.
   */
  #retryLater(): void {
    const { journal, context } = this.#options;
    if (!journal.isServing()) return;
    context.world.timers.after(RETRY_MS, () => {
      if (journal.isServing()) void this.#lead(); // handles its own errors
    });
  }

  async #restore(file: string): Promise<void> {
    const { restorer, context, backup } = this.#options;
    const { clock } = context.world;
    const { logger } = context.telemetry;
    const startedMs = clock.monotonicMs();
    let toldMs = Number.NEGATIVE_INFINITY;
    try {
      const source = await backup.open(file);
      try {
        const restored = await restorer.restore(source, ({ rowsDone, rowCount }) => {
          const nowMs = clock.monotonicMs();
          if (nowMs - toldMs < TELL_EVERY_MS) return;
          toldMs = nowMs;
          const progress = `${rowsDone} of ${rowCount} rows`;
          logger.log("info", "restore", "restoring from backup", { file, progress });
        });
        this.#isSettled = true;
        logger.log("info", "restore", `Restored ${restored.entryCount} entries from backup`, {
          file,
          digest: digestText(restored.digest),
          tookMs: Math.round(clock.monotonicMs() - startedMs),
        });
      } finally {
        await source.close();
      }
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      const remedy = isRockpoolError(error) ? error.remedy : "";
      if (isRockpoolError(error, "UNAVAILABLE")) {
        this.#retryLater();
        logger.log("warn", "restore", "a restore was interrupted", {
          progress: restorer.progressText() ?? "nothing yet",
          error: messageOf(error),
          remedy: INTERRUPTED_REMEDY,
        });
      } else
        logger.log("error", "restore", `backup is not restored: ${messageOf(error)}`, {
          file,
          remedy,
        });
    }
  }
}
