/**
 * A mount lives as long as any process holds its descriptor of /dev/fuse. The standby is a shell
 * that holds it, waits for the end of the mount's process, and then becomes the next one. Each of
 * the two replaces the other, so no process stays through an upgrade.
 * @module
 */
import { type ChildProcess, spawn } from "node:child_process";
import { DESCRIPTOR_VARIABLE } from "../kernel/fusermount.ts";
import { STATE_VARIABLE, type StateFolder } from "./state_folder.ts";

/**
 * The pipe closes with the last thread of the parent. But a thread that drops pages cannot be
 * killed before the reads of those pages are answered, so a zombie main thread counts too.
 */
const SCRIPT = [
  'while read -r -t 0.5; (($? > 128)) && read -r stat </proc/$PPID/stat && [[ $stat != *") Z "* ]]',
  "do :; done",
  `{ read -r node && read -r script; } <"$${STATE_VARIABLE}/program" || exit`,
  'exec "$node" --enable-source-maps "$script" "$@" </dev/null',
].join("; ");

export class Standby {
  readonly #state: StateFolder;
  readonly #descriptor: number;
  readonly #onFailure: (error: unknown) => void;
  #child: ChildProcess | null = null;

  constructor(state: StateFolder, descriptor: number, onFailure: (error: unknown) => void) {
    this.#state = state;
    this.#descriptor = descriptor;
    this.#onFailure = onFailure;
    this.#start();
  }

  get isRunning(): boolean {
    return (
      this.#child?.pid !== undefined &&
      this.#child.exitCode === null &&
      this.#child.signalCode === null
    );
  }

  #start(): void {
    try {
      const words = ["--norc", "-c", SCRIPT, "rockpool-standby", ...process.argv.slice(2)];
      this.#child = spawn("bash", words, {
        stdio: ["pipe", "inherit", "inherit", this.#descriptor],
        env: { ...process.env, [DESCRIPTOR_VARIABLE]: "3" },
      });
      this.#child.on("error", this.#onFailure).on("exit", (code) => {
        if (code === null) this.#start();
        else this.#onFailure(new Error(`The standby has ended with exit code ${code}`));
      });
      this.#state.note("standby", this.#child.pid);
    } catch (error) {
      this.#onFailure(error);
    }
  }

  /** From now on, the mount ends with this process. */
  dismiss(): void {
    this.#child?.removeAllListeners("exit").kill("SIGKILL");
    this.#child = null;
  }
}
