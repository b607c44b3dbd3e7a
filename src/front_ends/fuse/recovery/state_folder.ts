/**
 * The local folder of a mount that outlives its process. It is deleted when the mount ends.
 *
 *     log            see state_log.ts
 *     spool/         drafts and removed files that are too large for memory
 *     device         the number of the mount, such as 0:52
 *     program        lines: the Node.js and the script of the next process, and the newest
 *                    version of the log that it reads
 *     metrics        the port of its metrics, if it serves them
 *     starts         the times of recent starts, one per line
 *     ROLE.pid       the processes that hold /dev/fuse; standby and keeper as descriptor 3
 * @module
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { codeOf, RockpoolError } from "../../../base/common/errors.ts";
import { PidFile } from "../../../base/world/pid_file.ts";
import type { ProcessIdentity } from "../../../base/world/process_table.ts";
import type { SavedState } from "./rows.ts";
import { LOG_VERSION, readStateLog, stateTooOld } from "./state_log.ts";

/** Tells a mount's process its folder. Without one, the mount ends with the process. */
export const STATE_VARIABLE = "ROCKPOOL_FUSE_STATE";
/** A further pid file, in which each process of a mount notes itself. */
export const PID_FILE_VARIABLE = "ROCKPOOL_FUSE_PID_FILE";
/** Asks a mount's process to save its drafts and leave the mount to the next one. */
export const HANDOVER_SIGNAL = "SIGUSR2";

const STARTS_MAX = 20;
const STARTS_WITHIN_MS = 60_000;

type Role = "server" | "standby" | "keeper";

export class StateFolder {
  readonly path: string;
  readonly log: string;
  readonly spool: string;

  constructor(path: string) {
    this.path = path;
    this.log = join(path, "log");
    this.spool = join(path, "spool");
  }

  /** Null for a process that has none. */
  static ofProcess(pid: number): StateFolder | null {
    const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
    const found = variables.find((one) => one.startsWith(`${STATE_VARIABLE}=`));
    return found === undefined ? null : new StateFolder(found.slice(STATE_VARIABLE.length + 1));
  }

  create(): void {
    mkdirSync(this.spool, { recursive: true, mode: 0o700 });
  }

  get exists(): boolean {
    return existsSync(this.path);
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true, maxRetries: 3 });
  }

  #read(name: string): string | null {
    try {
      return readFileSync(join(this.path, name), "utf8");
    } catch (error) {
      if (codeOf(error) === "ENOENT") return null;
      throw error;
    }
  }

  #write(name: string, text: string): void {
    const temporary = join(this.path, `${name}.${process.pid}.new`);
    writeFileSync(temporary, text);
    renameSync(temporary, join(this.path, name));
  }

  /** Null until the first process has mounted. */
  get device(): string | null {
    return this.#read("device");
  }

  noteDevice(device: string): void {
    this.#write("device", device);
  }

  get metricsPort(): number | null {
    return Number(this.#read("metrics")) || null;
  }

  noteMetricsPort(port: number): void {
    this.#write("metrics", `${port}`);
  }

  /** @param mainScript of this build. Null: another program will start the next process */
  setSuccessor(mainScript: string | null): void {
    const program = `${process.execPath}\n${mainScript}\n${LOG_VERSION}\n`;
    this.#write("program", mainScript === null ? "" : program);
  }

  /**
   * Reads the state that this build would resume from, and changes nothing.
   * @throws RockpoolError FAILED_PRECONDITION if it could not resume
   */
  readState(): SavedState {
    // The log of a running mount shows its age only while files are open.
    const [, script, version] = this.#read("program")?.split("\n") ?? [];
    if (script && !version) throw stateTooOld(this.path);
    return readStateLog(this.log);
  }

  /** @throws RockpoolError UNAVAILABLE in a crash loop */
  countStart(nowMs: number): void {
    const earlier = this.#read("starts")?.split("\n").map(Number) ?? [];
    const recent = earlier.filter((atMs) => Math.abs(nowMs - atMs) < STARTS_WITHIN_MS);
    if (recent.length >= STARTS_MAX)
      throw new RockpoolError(
        "UNAVAILABLE",
        `The mount's process has ended ${STARTS_MAX} times within a minute`,
        "Remove the cause, which this log or the kernel's names, and mount again",
      );
    this.#write("starts", [...recent, nowMs].join("\n"));
  }

  #pidFile(role: Role): PidFile {
    return new PidFile(join(this.path, `${role}.pid`));
  }

  note(role: Role, pid: number | undefined): void {
    this.#pidFile(role).note(pid);
  }

  running(role: Role): ProcessIdentity | null {
    try {
      return this.#pidFile(role).running();
    } catch (error) {
      if (codeOf(error) === "ENOENT") return null; // the mount has just ended
      throw error;
    }
  }

  /** A process has mounted or resumed, after which it starts a standby. */
  get isReady(): boolean {
    const [server, standby] = [this.running("server"), this.running("standby")];
    return server !== null && standby !== null && server.pid !== standby.pid;
  }

  /** A process serves the mount, or is about to. A standby becomes the server, hence the order. */
  get isServed(): boolean {
    return this.running("standby") !== null || this.running("server") !== null;
  }
}
