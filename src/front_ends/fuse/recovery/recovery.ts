/**
 * This process's part in a mount that outlives it: the folder, the log and the standby.
 * @module
 */
import { rmSync } from "node:fs";
import { RockpoolError } from "../../../base/common/errors.ts";
import { PidFile } from "../../../base/world/pid_file.ts";
import type { SavedState } from "./rows.ts";
import { draftOf } from "./saved_draft.ts";
import { Standby } from "./standby.ts";
import { PID_FILE_VARIABLE, StateFolder } from "./state_folder.ts";
import { LOG_VERSION, readStateLog, StateLog } from "./state_log.ts";

export class Recovery {
  readonly folder: StateFolder;
  readonly log: StateLog;
  readonly #onFailure: (error: unknown) => void;
  #standby: Standby | null = null;
  #mainScript: string | null = null;

  /** @param onFailure the mount goes on, but would not survive this process at the moment */
  constructor(path: string, onFailure: (error: unknown) => void) {
    this.folder = new StateFolder(path);
    this.log = new StateLog(this.folder.log, onFailure);
    this.#onFailure = onFailure;
  }

  /** @returns what the previous process has left; null for a new mount */
  begin(mainScript: string): SavedState | null {
    const { folder } = this;
    folder.create();
    folder.countStart(Date.now());
    this.#mainScript = mainScript;
    folder.setSuccessor(mainScript);
    folder.note("server", process.pid);
    const pidFile = process.env[PID_FILE_VARIABLE];
    try {
      if (pidFile !== undefined) new PidFile(pidFile).note(process.pid);
    } catch (error) {
      this.#onFailure(error); // only commands need this file, which is on the disk of the logs
    }
    return folder.device === null ? null : readStateLog(folder.log);
  }

  /** To be called once all tables are complete, and before the first answer. */
  protect(descriptor: number, device: string): void {
    this.log.snapshot();
    this.folder.noteDevice(device);
    this.#standby = new Standby(this.folder, descriptor, this.#onFailure);
    // After a fatal error, Node's exit would wait for the threads that drop pages.
    process.once("exit", () => this.#standby !== null && process.kill(process.pid, "SIGKILL"));
  }

  /**
   * Writes all rows, once the files are suspended.
   * @returns why the next process would not resume from them, or null if it would
   */
  prepareHandover(): RockpoolError | null {
    if (this.#standby?.isRunning !== true || !this.log.snapshot())
      return new RockpoolError("UNAVAILABLE", "The mount has no standby, or cannot save its state");
    if (!this.#wouldLoseDrafts()) return null;
    this.folder.setSuccessor(this.#mainScript); // nor may a crash start that build
    return new RockpoolError(
      "FAILED_PRECONDITION",
      "The older version could lose files that are being written",
      "Close them and try again, or mount again",
    );
  }

  #wouldLoseDrafts(): boolean {
    if ((this.folder.successorVersion ?? LOG_VERSION) >= LOG_VERSION) return false;
    const { rows } = readStateLog(this.folder.log).files;
    return [...rows.values()].some((row) => draftOf(row) !== row.draft);
  }

  /** The mount is about to end. No process may resume from the log, which now falls behind. */
  disable(): void {
    this.#standby?.dismiss();
    this.#standby = null;
    this.log.close();
    rmSync(this.folder.log, { force: true });
  }
}
