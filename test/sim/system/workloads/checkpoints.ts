/**
 * Several hosts write the shards of a checkpoint without fsync, and the first then deletes the
 * previous one, file by file. Any host may die at any time, so the store must always have a whole
 * checkpoint. The deletes must not wait for the files of another job.
 * @module
 */
import assert from "node:assert/strict";
import { dirname } from "node:path/posix";
import { setTimeout as sleep } from "node:timers/promises";
import { bytesOf, type Content } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import { DAY_MS } from "../deployments.ts";
import type { RecoveringMount } from "../front_ends/mount_process.ts";
import { type Host, libraryHost, mountHost } from "./hosts.ts";
import { type Context, eventually, type Steps, type Workload, withFault } from "./workload.ts";

const RUN = `${ROOT}/jobs/training`;
const OTHER_JOBS = [`${ROOT}/jobs/other`, `${ROOT}/logs/other`, `${ROOT}/other`];
const LOGS = `${ROOT}/logs/training`;

/** The name of a rank's shard within its checkpoint. */
const LAYOUTS: Readonly<Record<string, (rank: number) => string>> = {
  flat: (rank) => `rank${rank}`,
  byRank: (rank) => `rank${rank}/shard`,
  indexAbove: (rank) => (rank === 0 ? "index" : `state/rank${rank}/shard`),
  indexBeside: (rank) => (rank === 0 ? "meta/data/index" : `state/rank${rank}`),
};
/** One of these is all that ties the first host to the new checkpoint. */
const ROLES = [
  "writesShard",
  "writesShard",
  "createsDirectory",
  "renames",
  "writesPointer",
] as const;

/** Contents by path. */
type Checkpoint = ReadonlyMap<string, Content>;
type Fault = () => Promise<unknown>;

export class Checkpoints implements Workload {
  readonly steps: Steps = {
    rotate: [6, () => this.#besideAnotherJob(() => this.#rotate())],
    reconnect: [2, () => this.#besideAnotherJob(() => this.#rotate(() => this.#reconnect()))],
    cleanUp: [1, () => this.#cleanUp()],
    failover: [2, () => this.#rotate(() => withFault(this.#context, ["killLeader"]))],
  };
  readonly #context: Context;
  readonly #hosts: Host[] = [];
  readonly #leftovers = [`${ROOT}/scratch/a`, `${ROOT}/scratch/b`];
  #firstMount: RecoveringMount | null = null;
  #last: Checkpoint = new Map();
  #count = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  get #first(): Host {
    return this.#hosts[0] ?? assert.fail("the job has hosts");
  }

  async start(): Promise<void> {
    const { cluster, dice } = this.#context;
    await cluster.auditor.createDirectory(ROOT, { writeType: "THROUGH", allowExists: true });
    for (const rank of [0, 1, 2]) {
      const mount = dice.chance(0.6) ? await cluster.recoveringMount(`mount${rank}`) : null;
      const defaults = { persistWaitMs: dice.pick([0, 3000]) };
      this.#hosts.push(
        mount ? mountHost(mount.kernel) : libraryHost(await cluster.connect({ defaults })),
      );
      if (rank === 0) this.#firstMount = mount;
    }
    for (const path of this.#leftovers)
      await cluster.auditor.writeFile(path, bytesOf(dice.version()), { writeType: "THROUGH" });
    // The first job makes the directories that all jobs share.
    for (const path of [RUN, LOGS]) await this.#first.mkdir(path);
    cluster.slowDown(/rank[12]/, 2000);
    await this.#rotate();
  }

  async finish(): Promise<void> {
    for (const [path, content] of this.#last) assert.equal(await this.#first.read(path), content);
  }

  #reconnect(): Promise<void> {
    return this.#firstMount?.crash(10) ?? withFault(this.#context, ["resetLeader"]);
  }

  #isStored(checkpoint: Checkpoint): boolean {
    const stored = this.#context.cluster.store.contents([...checkpoint.keys()]);
    return [...checkpoint].every(([path, content]) => stored.get(path) === content);
  }

  /** The other job's file reaches the store only if something waits for it. */
  async #besideAnotherJob(work: () => Promise<void>): Promise<void> {
    const { cluster, dice } = this.#context;
    const [directory, content] = [dice.pick(OTHER_JOBS) + this.#count, dice.version()];
    const path = `${directory}/output`;
    await cluster.auditor.writeFile(path, bytesOf(content), { persistWaitMs: DAY_MS });
    const logs = dice.setup.isNested ? dice.pick([LOGS, ROOT]) : LOGS;
    await this.#first.write(`${logs}/log`, dice.version([1]));
    await work();
    assert.ok(!this.#isStored(new Map([[path, content]])), `a delete has waited for ${path}`);
    await cluster.auditor.delete(directory, { isRecursive: true });
  }

  /** A file that is older than all directories does not make them one job's. */
  async #cleanUp(): Promise<void> {
    const path = this.#leftovers.pop();
    if (path === undefined) return;
    await this.#context.cluster.age(DAY_MS);
    const other = libraryHost(await this.#context.cluster.connect());
    await this.#besideAnotherJob(async () => {
      await other.write(`${LOGS}/cleanup`, this.#context.dice.version([1]));
      await other.unlink(path);
    });
  }

  async #rotate(fault?: Fault): Promise<void> {
    const { dice } = this.#context;
    const { checkpoint, calls } = this.#planNext();
    if (fault !== undefined) calls.splice(1 + dice.below(calls.length), 0, fault);
    for (const call of calls) await call();
    await sleep(dice.pick([0, 0, 100]));
    for (const path of dice.shuffled([...this.#last.keys()])) {
      await this.#first.unlink(path);
      assert.ok(this.#isStored(checkpoint), `without ${path}, neither checkpoint is whole`);
    }
    await eventually("the checkpoint is stored", () => this.#isStored(checkpoint));
    this.#last = checkpoint;
  }

  #planNext() {
    const { dice, note } = this.#context;
    const [[layout, nameOf], role] = [dice.pick(Object.entries(LAYOUTS)), dice.pick(ROLES)];
    const directory = `${RUN}/${++this.#count}`;
    const written = role === "renames" ? `${directory}.tmp` : directory;
    note(directory, layout, role);
    const checkpoint = new Map<string, Content>();
    const writers = [...this.#hosts.entries()].slice(role === "writesShard" ? 0 : 1);
    const calls = dice.shuffled(writers).map(([rank, host]) => {
      const [path, content] = [`${written}/${nameOf(rank)}`, dice.version([1, 8])];
      checkpoint.set(`${directory}/${nameOf(rank)}`, content);
      return () => host.mkdir(dirname(path)).then(() => host.write(path, content));
    });
    const first = this.#first;
    if (role === "createsDirectory") calls.unshift(() => first.mkdir(directory));
    if (role === "renames") calls.push(() => first.rename(written, directory));
    if (role === "writesPointer") calls.push(() => first.write(`${RUN}/latest`, dice.version([1])));
    return { checkpoint, calls };
  }
}
