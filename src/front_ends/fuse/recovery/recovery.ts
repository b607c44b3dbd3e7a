/**
 * This process's part in a mount that outlives it: the folder, the log and the standby.
 * @module
 */
import { rmSync } from "node:fs";
import { RockpoolError } from "../../../base/common/errors.ts";
import { PidFile } from "../../../base/world/pid_file.ts";
import type { SavedState } from "./rows.ts";
import { Standby } from "./standby.ts";
import { PID_FILE_VARIABLE, StateFolder } from "./state_folder.ts";
import { StateLog } from "./state_log.ts";

export class Recovery {
  readonly folder: StateFolder;
  readonly log: StateLog;
  readonly #onFailure: (error: unknown) => void;
  #standby: Standby | null = null;

  /** @param onFailure the mount goes on, but would not survive this process at the moment */
  constructor(path: string, onFailure: (error: unknown) => void) {
    this.folder = new StateFolder(path);
    this.log = new StateLog(this.folder.log, onFailure);
    this.#onFailure = onFailure;
  }

  /**
   * @returns what the previous process has left; null for a new mount
   * @throws RockpoolError FAILED_PRECONDITION if this build cannot resume from that
   */
  savedState(): SavedState | null {
    return this.folder.device === null ? null : this.folder.readState();
  }

  /** Makes this process the mount's server. */
  begin(mainScript: string): void {
    const { folder } = this;
    folder.create();
    folder.countStart(Date.now());
    folder.setSuccessor(mainScript);
    folder.note("server", process.pid);
    const pidFile = process.env[PID_FILE_VARIABLE];
    try {
      if (pidFile !== undefined) new PidFile(pidFile).note(process.pid);
    } catch (error) {
      this.#onFailure(error); // only commands need this file, which is on the disk of the logs
    }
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
    if (this.#standby?.isRunning === true && this.log.snapshot()) return null;
    return new RockpoolError("UNAVAILABLE", "The mount has no standby, or cannot save its state");
  }

  /** The mount is about to end. No process may resume from the log, which now falls behind. */
  disable(): void {
    this.#standby?.dismiss();
    this.#standby = null;
    this.log.close();
    rmSync(this.folder.log, { force: true });
  }
}
