/**
 * Jobs that commit as Hadoop's do. Staged files stay out of the store until something demands them,
 * and the rename that takes them out waits for the store. With write-back, the job's marker does.
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { orNull } from "../../../../src/base/common/or_null.ts";
import { OUTAGE_MAX_MS } from "../../../../src/master/leader/durability/job_commits.ts";
import { bytesOf, type Content, contentOf, EMPTY } from "../contract/content.ts";
import { awaitsStore, ROOT, typed } from "../contract/history.ts";
import { STAGING_DELAY_MS } from "../daemons.ts";
import { defaultOf } from "../dice.ts";
import {
  type Context,
  eventually,
  outcomeOf,
  type Steps,
  type Workload,
  withFault,
} from "./workload.ts";

const STAGING_NAMES = ["_temporary", ".spark-staging-1", ".hive-staging_1"];
const FAULTS = ["killLeader", "killWorker", "resetLeader", "lostReply", "outage"] as const;
/** Several scans of the persist queue. */
const SCANS_MS = 700;

type Job = {
  readonly output: string;
  readonly staging: string;
  readonly marker: string;
  /** By name. */
  readonly parts: ReadonlyMap<string, Content>;
};

export class Jobs implements Workload {
  readonly steps: Steps = {
    commit: [3, () => this.#run((job) => this.#commit(job))],
    commitWithFault: [
      6,
      () => this.#run((job) => withFault(this.#context, FAULTS, () => this.#commit(job))),
    ],
    commitWithoutWorker: [1, () => this.#run((job) => this.#commitWithoutWorker(job))],
    commitWithoutMarker: [2, () => this.#run((job) => this.#commitWithoutMarker(job))],
    demand: [4, () => this.#run((job) => this.#demand(job).then(() => this.#commit(job)))],
    abort: [1, () => this.#run(async () => {})],
    writeWithFault: [6, () => this.#writeWithFault()],
  };
  readonly #context: Context;
  #jobCount = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  get #files() {
    return this.#context.cluster.auditor;
  }

  start(): Promise<void> {
    return this.#files.createDirectory(ROOT, { writeType: "THROUGH", allowExists: true });
  }

  async finish(): Promise<void> {
    for await (const { path } of this.#files.listStatus(ROOT, { loadMetadata: "ALWAYS" }))
      assert.fail(`${path} is left`);
  }

  #newJob(): Job {
    const { dice } = this.#context;
    const output = `${ROOT}/job${this.#jobCount++}`;
    const contents = [
      dice.version([1, 2, 8]),
      dice.pick([EMPTY, dice.version([1])]),
      dice.version([1]),
    ];
    const parts = new Map(contents.map((content, at) => [`part${at}`, content]));
    return {
      output,
      staging: `${output}/${dice.pick(STAGING_NAMES)}`,
      marker: `${output}/_SUCCESS`,
      parts,
    };
  }

  /** How many of a job's files the store has in a directory. */
  #storedIn(directory: string, { parts }: Job): number {
    const { store } = this.#context.cluster;
    return [...parts].filter(([name, content]) => {
      const path = `${directory}/${name}`;
      return store.contents([path]).get(path) === content;
    }).length;
  }

  /** Runs and commits a task, ends its job with `end`, and deletes the output. */
  async #run(end: (job: Job) => Promise<void>): Promise<void> {
    const job = this.#newJob();
    const { output, staging, parts } = job;
    for (const [name, content] of parts)
      await this.#files.writeFile(`${staging}/attempt/${name}`, bytesOf(content));
    await this.#files.rename(`${staging}/attempt`, `${staging}/task`);
    await sleep(SCANS_MS);
    assert.equal(this.#storedIn(`${staging}/task`, job), 0, "staged files are stored");
    await end(job);
    await this.#files.delete(output, { isRecursive: true });
  }

  async #move(job: Job): Promise<void> {
    const { dice } = this.#context;
    const [task, target] = [`${job.staging}/task`, `${job.output}/k=1`];
    const assertStored = (count: number) =>
      assert.ok(dice.setup.writesBack || this.#storedIn(target, job) >= count, "a rename is early");
    if (dice.chance(0.5)) {
      await this.#files.rename(task, target);
      assertStored(job.parts.size);
    } else {
      await this.#files.createDirectory(target);
      for (const [at, name] of [...job.parts.keys()].entries()) {
        await this.#files.rename(`${task}/${name}`, `${target}/${name}`);
        assertStored(at + 1);
      }
    }
    await this.#files.delete(job.staging, { isRecursive: true });
  }

  async #mark(job: Job): Promise<void> {
    const { output, marker, parts } = job;
    const how = this.#context.dice.pick(["named", "staged", "renamed"]);
    this.#context.note(how);
    const path = how === "renamed" ? `${marker}._COPYING_` : marker;
    await this.#files.writeFile(path, "", { isOverwrite: true, isStaged: how === "staged" });
    if (path !== marker) await this.#files.rename(path, marker);
    assert.equal(
      this.#storedIn(`${output}/k=1`, job),
      parts.size,
      "a job has succeeded without its files",
    );
  }

  async #commit(job: Job): Promise<void> {
    await this.#move(job);
    await this.#mark(job);
  }

  async #commitWithoutMarker(job: Job): Promise<void> {
    await this.#move(job);
    await sleep(2 * SCANS_MS);
    assert.equal(
      this.#storedIn(`${job.output}/k=1`, job),
      job.parts.size,
      "moved files still wait",
    );
  }

  async #commitWithoutWorker(job: Job): Promise<void> {
    const { cluster, dice } = this.#context;
    cluster.inject({ kind: "killWorker", on: "ms", nth: 1, durationMs: 2 * OUTAGE_MAX_MS });
    await sleep(5);
    const outcome = await outcomeOf(this.#commit(job));
    // Another worker may have all files.
    if (outcome !== "ok" || dice.setup.workers === 1) assert.equal(outcome, "DATA_LOSS");
    assert.equal(await this.#files.exists(job.marker), outcome === "ok");
    await cluster.heal();
    if (outcome === "ok") return;
    // A rename that has failed has moved its files all the same.
    for (const name of job.parts.keys())
      await orNull(this.#files.rename(`${job.staging}/task/${name}`, `${job.output}/k=1/${name}`));
    await this.#mark(job);
  }

  async #demand(job: Job): Promise<void> {
    const { cluster, dice, note } = this.#context;
    const task = `${job.staging}/task`;
    const each = (call: (path: string) => Promise<unknown>) =>
      Promise.all(Array.from(job.parts.keys(), (name) => call(`${task}/${name}`)));
    const demands = {
      fsync: () => each((path) => this.#files.getStatus(path, { awaitsPersist: true })),
      persist: () => each((path) => this.#files.persist(path)),
      pressure: () => cluster.fillCaches(),
      delay: () => sleep(STAGING_DELAY_MS),
      failover: () => withFault(this.#context, ["killLeader"]).then(() => sleep(2 * SCANS_MS)),
    };
    const [name, demand] = dice.pick(Object.entries(demands));
    note(name);
    await demand();
    await sleep(2 * SCANS_MS);
    assert.equal(this.#storedIn(task, job), job.parts.size, "demanded files still wait");
  }

  /** The leases of small files are lost with their leader, and do not show in the namespace. */
  async #writeWithFault(): Promise<void> {
    const { dice } = this.#context;
    const job = this.#newJob();
    const writeType = dice.pick([
      defaultOf(dice.setup),
      "ASYNC_THROUGH",
      "CACHE_THROUGH",
      "THROUGH",
    ] as const);
    const write = (name: string, content: Content) =>
      this.#files.writeFile(`${job.output}/${name}`, bytesOf(content), typed(writeType));
    for (const name of ["first", "second"]) await write(name, EMPTY);
    await withFault(this.#context, [...FAULTS, "killLeader", "pauseLeader", "fullCache"], () =>
      Promise.all(Array.from(job.parts, ([name, content]) => write(name, content))).then(() => {
        if (awaitsStore(writeType)) assert.equal(this.#storedIn(job.output, job), job.parts.size);
      }),
    );
    for (const [name, content] of job.parts)
      assert.equal(contentOf(await this.#files.readFile(`${job.output}/${name}`)), content);
    await eventually(
      "the files are stored",
      () => this.#storedIn(job.output, job) === job.parts.size,
    );
    await this.#files.delete(job.output, { isRecursive: true });
  }
}
