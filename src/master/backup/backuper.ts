/**
 * Makes backups of the namespace on the leader.
 *
 * The rows come from a snapshot, so a backup is consistent while changes continue. Reading pauses
 * every few milliseconds for other work.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { Timers, World } from "../../base/world/ports.ts";
import { Turns } from "../../base/world/turns.ts";
import { within } from "../../base/world/waiting.ts";
import type { JournalSystem } from "../../consensus/journal/api/journal_system.ts";
import type { StatePosition } from "../../consensus/raft/messages.ts";
import type { ApplyResult } from "../commands/apply.ts";
import { restoreRefusal } from "../commands/restore.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { STORE_SCHEMA_VERSION } from "../model/inode.ts";
import { type ExportOptions, exportToAlluxio } from "./alluxio/export.ts";
import { type BackupSink, type BackupTrailer, BackupWriter } from "./backup_file.ts";
import { namespaceSlice } from "./state_digest.ts";

/**
 * Aborts a backup whose destination accepts no data for this long, since the store cannot reuse the
 * space of changed rows while the snapshot exists.
 */
const WRITE_TIMEOUT_MS = 120_000;
/** More rows than fit into a block. */
const BLOCK_ROWS_MAX = 4096;

export type BackuperParts = {
  readonly state: MasterState;
  readonly journal: Pick<JournalSystem<ApplyResult>, "readBarrier">;
  readonly world: Pick<World, "clock" | "timers">;
  /** Host of this master, for the header. */
  readonly host: string;
};

export type BackupResult = BackupTrailer & { readonly position: StatePosition };

function withWriteTimeout(sink: BackupSink, timers: Timers): BackupSink {
  const late = () =>
    new RockpoolError(
      "DEADLINE_EXCEEDED",
      `The destination of the backup has accepted no data for ${WRITE_TIMEOUT_MS / 1000} s`,
      "Check the store that it is written to",
    );
  return { write: (bytes) => within(sink.write(bytes), WRITE_TIMEOUT_MS, late, { timers }) };
}

export class Backuper {
  readonly #parts: BackuperParts;

  constructor(parts: BackuperParts) {
    this.#parts = parts;
  }

  /**
   * Writes a backup that includes all changes that were confirmed before the call.
   * @param onProgress called with the number of files and directories written so far
   * @throws RockpoolError UNAVAILABLE unless this master leads, and while the cluster is being
   * restored; errors of the sink, after which the file is unusable
   */
  async backup(
    sink: BackupSink,
    onProgress: (entryCount: number) => void = () => {},
  ): Promise<BackupResult> {
    await this.#parts.journal.readBarrier();
    return this.backupAsApplied(sink, onProgress);
  }

  /** As `backup`, but on any master. It lacks the entries that this one has not applied. */
  async backupAsApplied(
    sink: BackupSink,
    onProgress: (entryCount: number) => void = () => {},
  ): Promise<BackupResult> {
    const { state, world, host } = this.#parts;
    this.#requireNamespace();
    const { view, stateMachine } = state;
    const position = stateMachine.position();
    const { clusterId } = view.state();
    const { nextContainerId } = view.ids();
    const snapshot = state.store.snapshot();
    const turns = new Turns(world);
    try {
      await snapshot.check(turns.pause);
      const writer = new BackupWriter(withWriteTimeout(sink, world.timers));
      const { index, term } = position;
      const madeAtMs = world.clock.wallMs();
      const schemaVersion = STORE_SCHEMA_VERSION;
      await writer.begin({
        ...{ madeAtMs, host, clusterId, index, term, schemaVersion, nextContainerId },
      });
      let after: Uint8Array | null = null;
      do {
        turns.begin();
        after = await writer.writeBlock(namespaceSlice(snapshot, after, BLOCK_ROWS_MAX), () =>
          turns.isOver(),
        );
        onProgress(writer.entryCount);
        await turns.pause();
      } while (after !== null);
      return { ...(await writer.end()), position };
    } finally {
      snapshot.close();
    }
  }

  /**
   * Writes a backup for Alluxio 2.9, also when clients change the namespace meanwhile.
   * @returns the number of files and directories
   * @throws RockpoolError as `backup`; FAILED_PRECONDITION while under stores lack changes
   */
  async backupForAlluxio(
    sink: BackupSink,
    stores: Pick<ExportOptions, "storeTypeOf" | "openOptions">,
    onProgress: (entryCount: number) => void = () => {},
  ): Promise<number> {
    const { state, journal, world } = this.#parts;
    await journal.readBarrier();
    this.#requireNamespace();
    return exportToAlluxio({
      ...{
        store: state.store,
        sink: withWriteTimeout(sink, world.timers),
        ...stores,
        world,
        onProgress,
      },
    });
  }

  #requireNamespace(): void {
    const { state } = this.#parts;
    const restoring = state.view.restoring();
    if (restoring !== null) throw restoreRefusal(restoring);
    if (!state.view.isInitialized())
      throw new RockpoolError("UNAVAILABLE", "This cluster is not initialized yet", "Try again");
  }
}
