/**
 * The election for a single master: it is chosen as soon as it stands.
 *
 * If a second master uses the same journal, their appends collide in the log, and each ends the
 * other's leadership again and again. They log that, and no data is lost.
 * @module
 */
import type { Timers } from "../../base/world/ports.ts";
import type { Candidate, Elector, ElectorListener } from "./elector.ts";

/** Delay before standing again after another master on the same journal took over. */
const AGAIN_MS = 1000;

export class AloneElector implements Elector {
  readonly #address: string;
  readonly #timers: Timers;
  #listener: ElectorListener | null = null;

  constructor(address: string, timers: Timers) {
    this.#address = address;
    this.#timers = timers;
  }

  async start(listener: ElectorListener): Promise<void> {
    this.#listener = listener;
    this.#timers.soon(() => this.#listener?.onChosen());
  }

  async confirm(): Promise<boolean> {
    return true;
  }

  async announce(): Promise<void> {}

  async resign(): Promise<void> {
    this.#timers.after(AGAIN_MS, () => this.#listener?.onChosen());
  }

  candidates(): readonly Candidate[] {
    return [{ address: this.#address, isSelf: true, isChosen: true, readiness: null }];
  }

  publish(): void {}

  lost(): readonly string[] {
    return [];
  }

  async forget(): Promise<void> {}

  async close(): Promise<void> {
    this.#listener = null;
  }
}
