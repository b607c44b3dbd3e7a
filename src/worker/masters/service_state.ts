/**
 * Whether this worker is decommissioned. A decommissioned worker serves the blocks that it has, and
 * says in each heartbeat that it is decommissioned; the masters then place no new blocks on it.
 *
 * The worker holds this state, not the masters: so all masters learn it, and a new leader knows it
 * from the start. The state ends with the process unless it is to be kept over restarts; then an
 * empty file `decommissioned` is made in each folder of blocks. One of them is enough, since a RAM
 * disk is empty after a reboot. Formatting the worker removes them.
 * @module
 */

import { existsSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Mutex } from "../../base/world/concurrency.ts";
import type { Timers } from "../../base/world/ports.ts";
import { orTimeout } from "../../base/world/waiting.ts";

/** Name of the file that keeps a worker decommissioned over restarts, in a folder of blocks. */
export const STANDING_FILE = "decommissioned";
/**
 * How long `set` waits for the masters. A master that hangs learns the state from a later
 * heartbeat.
 */
const TELL_WITHIN_MS = 6000;

export type DecommissionRequest = {
  readonly isDecommissioned: boolean;
  /** Whether it stays so when the worker is restarted. */
  readonly isKept: boolean;
};

export class ServiceState {
  readonly #paths: readonly string[];
  readonly #timers: Timers;
  /** Reports the state to the masters. Resolves when every master that can be reached knows it. */
  readonly #tell: () => Promise<void>;
  #isDecommissioned: boolean;
  #isKept = true;
  readonly #changes = new Mutex();

  constructor(folders: readonly string[], timers: Timers, tell: () => Promise<void>) {
    this.#paths = folders.map((folder) => join(folder, STANDING_FILE));
    this.#timers = timers;
    this.#tell = tell;
    this.#isDecommissioned = this.#paths.some((path) => existsSync(path));
  }

  get isDecommissioned(): boolean {
    return this.#isDecommissioned;
  }

  /**
   * Sets the state. Resolves when the masters know it, or after TELL_WITHIN_MS; it is on disk then
   * if it is to be kept. @throws Error of the disk: then nothing changed
   */
  set(request: DecommissionRequest): Promise<void> {
    return this.#changes.run(() => this.#set(request));
  }

  /** Writes the state again, since a folder may have been emptied. */
  async noteRestored(): Promise<void> {
    await this.#changes.idle();
    if (this.#isDecommissioned) await this.set({ isDecommissioned: true, isKept: this.#isKept });
  }

  /** A folder whose disk fails does not prevent it, as long as another one takes the file. */
  async #keep(): Promise<void> {
    const made = await Promise.allSettled(this.#paths.map(makeFile));
    const [first] = made;
    if (first?.status === "rejected" && made.every(({ status }) => status === "rejected"))
      throw first.reason;
  }

  async #set({ isDecommissioned, isKept }: DecommissionRequest): Promise<void> {
    if (isDecommissioned && isKept) await this.#keep();
    else for (const path of this.#paths) await removeFile(path);
    this.#isDecommissioned = isDecommissioned;
    this.#isKept = isKept;
    await orTimeout(this.#tell(), TELL_WITHIN_MS, { timers: this.#timers });
  }
}

async function makeFile(path: string): Promise<void> {
  await (await open(path, "a")).close();
  await syncFolder(dirname(path));
}

async function removeFile(path: string): Promise<void> {
  if (!existsSync(path)) return;
  await rm(path, { force: true });
  await syncFolder(dirname(path));
}

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}
