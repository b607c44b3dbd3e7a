/**
 * Removes the hidden files that a killed master was writing into local stores, such as a backup.
 *
 * The notes are in the metadata folder. A master also starts where it cannot keep them.
 * @module
 */
import { join } from "node:path";
import { codeOf, isRockpoolError, messageOf } from "../../common/errors.ts";
import { TEMPORARIES_FOLDER, TemporaryFiles } from "../../ufs/temporary_files.ts";
import type { DaemonContext } from "../daemon.ts";

type Logger = DaemonContext["telemetry"]["logger"];

export class MasterLeftovers {
  readonly notes: TemporaryFiles;
  readonly #logger: Logger;

  constructor(metastore: string, logger: Logger) {
    this.notes = new TemporaryFiles(join(metastore, TEMPORARIES_FOLDER));
    this.#logger = logger;
  }

  /** Called once this process has the metadata folder. */
  async start(): Promise<void> {
    try {
      if (await this.notes.open()) void this.#remove(); // not awaited, since a store may hang
    } catch (error) {
      if (!isRockpoolError(error) && codeOf(error) === undefined) throw error;
      this.#logger.log("warn", "main", "cannot note unfinished files", { error: messageOf(error) });
    }
  }

  async #remove(): Promise<void> {
    const { removed, failures } = await this.notes.removeLeftovers();
    if (removed.length > 0)
      this.#logger.log("info", "main", "removed unfinished files of the under store", { removed });
    if (failures.length > 0)
      this.#logger.log("warn", "main", "cannot remove unfinished files", { failures });
  }
}
