/**
 * A reader's view of the ejected workers. While its reads wait, it tells the leader for which
 * workers. That has them probed, and the answer shows whether this view is out of date.
 * @module
 */
import { ignoring } from "../../base/common/errors.ts";
import { type Ejectable, ejectionDigest } from "../../base/common/worker_faults.ts";

const REPORT_EVERY_MS = 400;
const REPORTED_MAX = 16;

export type ListedWorker = Ejectable & { readonly id: bigint; readonly host: string };

type Deps = {
  /** @returns the leader's digest */
  readonly report: (workerIds: bigint[]) => Promise<string | undefined>;
  /** Fetches the list of workers, and passes it to `set`. */
  readonly refresh: () => Promise<unknown>;
};

export class Ejections {
  readonly #deps: Deps;
  readonly #awaited = new Set<bigint>();
  #workers: ReadonlyMap<string, ListedWorker> = new Map();
  #digest = "";
  #spansHosts = false;
  #reportAtMs = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** @param workers by address */
  set(workers: ReadonlyMap<string, ListedWorker>): void {
    const all = [...workers.values()];
    this.#workers = workers;
    this.#digest = ejectionDigest(all);
    this.#spansHosts = all.some(({ host }) => host !== all[0]?.host);
  }

  /** An ejected worker still serves what it holds, unless that must cross its slow link. */
  avoids(address: string, isHolder: boolean, isLocal = false): boolean {
    const cause = this.#workers.get(address)?.ejection;
    return cause === "link" ? !isLocal : cause !== undefined && !isHolder;
  }

  noteWait(address: string): void {
    const worker = this.#workers.get(address);
    if (worker === undefined || !this.#spansHosts) return;
    if (this.#awaited.size < REPORTED_MAX) this.#awaited.add(worker.id);
    if (performance.now() >= this.#reportAtMs) void this.#report().catch(ignoring());
  }

  async #report(): Promise<void> {
    const workerIds = [...this.#awaited];
    this.#awaited.clear();
    this.#reportAtMs = Infinity;
    try {
      if (((await this.#deps.report(workerIds)) ?? "") !== this.#digest) await this.#deps.refresh();
    } finally {
      this.#reportAtMs = performance.now() + REPORT_EVERY_MS;
    }
  }
}
