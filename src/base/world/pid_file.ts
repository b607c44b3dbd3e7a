/**
 * Pid files of daemons: "pid starttime".
 *
 * Process ids are reused. So a process counts as the noted one only when its start time and its
 * command line fit, too.
 * @module
 */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { isDiskFull } from "./full_disk.ts";
import { type ProcessIdentity, readProcess } from "./process_table.ts";

export class PidFile {
  readonly path: string;
  readonly #isOurs: (command: string) => boolean;

  /** @param isOurs whether a command line is that of the daemon */
  constructor(path: string, isOurs = (_command: string) => true) {
    this.path = path;
    this.#isOurs = isOurs;
  }

  /** The content; empty when there is no file. */
  noted(): string {
    return existsSync(this.path) ? readFileSync(this.path, "utf8") : "";
  }

  /** Records a process, unless it has ended. The file is renamed, so it is never incomplete. */
  note(pid: number | undefined): void {
    const found = pid === undefined ? null : readProcess(pid);
    if (found === null) return;
    const temporary = `${this.path}.${process.pid}.tmp`;
    const text = `${pid} ${found.startTicks}\n`;
    try {
      writeFileSync(temporary, text);
      renameSync(temporary, this.path);
    } catch (error) {
      rmSync(temporary, { force: true });
      const before = this.noted();
      if (!isDiskFull(error) || before === "") throw error;
      // Pid files lie beside the logs. One write in place needs no space on their disk.
      writeFileSync(this.path, text.padEnd(before.length), { flag: "r+" });
    }
  }

  /** Removes the file, unless another start has written a new one meanwhile. */
  forget(noted: string): void {
    if (noted !== "" && this.noted() === noted) rmSync(this.path, { force: true });
  }

  /** Null when there is no file, or its process no longer runs. */
  running(): ProcessIdentity | null {
    const noted = this.noted();
    if (noted === "") return null;
    const [pid = Number.NaN, startTicks = Number.NaN] = noted.trim().split(" ").map(Number);
    if (!Number.isInteger(pid)) return null;
    const found = readProcess(pid);
    const isRunning = found?.startTicks === startTicks && this.#isOurs(found.command);
    return isRunning ? { pid, startTicks } : null;
  }
}
