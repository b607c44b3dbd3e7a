/**
 * A simulated client that creates files with a TTL in its own directory. Some expire during the
 * faults, and some never. After all faults have ended, whichever master leads must delete the
 * expired files, and no others may be missing.
 * @module
 */
import { type Path, parsePath } from "../../src/base/common/path.ts";
import type { Principal } from "../../src/master/model/api.ts";
import { ttlEnds } from "../../src/master/model/ttl_index.ts";
import type { MasterProcess, SimNode } from "./node.ts";
import type { SimRandom } from "./random.ts";
import { callMaster } from "./rpc.ts";
import { Host, Lane, type Scheduler } from "./scheduler.ts";

const ROOT: Principal = { user: "root", groups: ["root"], isSuperuser: true };
const DEADLINE_MS = 300;
/** Longer than the sum of all clock jumps. */
const LONG_MS = 1e12;

export class Mortals {
  readonly lane = new Lane("mortals", new Host("mortals"));
  readonly #scheduler: Scheduler;
  readonly #random: SimRandom;
  readonly #masters: () => readonly SimNode[];
  /** Acknowledged files that do not expire in this run. */
  readonly #lasting: Path[] = [];
  #count = 0;
  isStopped = false;
  isBusy = false;

  constructor(scheduler: Scheduler, random: SimRandom, masters: () => readonly SimNode[]) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#masters = masters;
  }

  begin(): void {
    this.#scheduler.after(10, this.lane, "begin", () => {
      void this.#run(); // it never rejects, because every call returns an answer
    });
  }

  async #run(): Promise<void> {
    while (!this.isStopped) {
      await new Promise<void>((resolve) =>
        this.#scheduler.after(this.#random.skewed(20, 1000), this.lane, "sleep", resolve),
      );
      this.isBusy = true;
      if (!this.isStopped) await this.#make();
      this.isBusy = false;
    }
  }

  async #make(): Promise<void> {
    this.#count += 1;
    const path = parsePath(`/mortals/f${this.#count}`);
    const ttlMs = this.#random.pick([-1, LONG_MS, 0, this.#random.skewed(1, 5000)]);
    const call = { principal: ROOT, operationId: { high: 2_000_000n, low: BigInt(this.#count) } };
    const create = ({ namespace }: MasterProcess) =>
      namespace.fileSystem.createFile(call, path, {
        isRecursive: true,
        isOverwrite: false,
        blockSizeBytes: 100,
        mode: 0o644,
        replicationMin: 0,
        replicationMax: -1,
        ttlMs: Math.floor(ttlMs),
        ttlAction: "DELETE",
        xattr: {},
      });
    for (const master of this.#masters()) {
      const reply = await callMaster(this.lane, master, create, DEADLINE_MS);
      if (reply.kind === "error") continue;
      if (ttlMs === -1 || ttlMs === LONG_MS) this.#lasting.push(path);
      return;
    }
  }

  /** @returns the number of expired files that a master still has */
  leftAt({ state }: MasterProcess, throughMs: number): number {
    return ttlEnds(state.store, { throughMs, after: null, limit: 1000 }).length;
  }

  /** @returns files that are missing although they have not expired */
  lostAt({ state: { view } }: MasterProcess): readonly Path[] {
    return this.#lasting.filter((path) => view.walk(path).missing.length > 0);
  }
}
