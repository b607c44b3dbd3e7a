/**
 * Default writes of every client. The store has one when it succeeds, whatever fails meanwhile. One
 * that fails leaves the store as it was, without an open multipart upload or a hidden file.
 * @module
 */
import assert from "node:assert/strict";
import { constants } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { orNull } from "../../../../src/base/common/or_null.ts";
import { PUT_LEASE_MS } from "../../../../src/base/common/staging.ts";
import { ABSENT, bytesOf, type Content, EMPTY, halvesOf } from "../contract/content.ts";
import { ROOT, storedAt } from "../contract/history.ts";
import { COMMIT_INTERVAL_MS } from "../front_ends/mount_process.ts";
import type { FaultKind } from "../scenario.ts";
import { libraryHost } from "./hosts.ts";
import {
  type Context,
  eventually,
  outcomeOf,
  Remote,
  type Steps,
  type Workload,
  withFault,
} from "./workload.ts";
import { clientProgram, javaProgram, mountProgram, type Program } from "./writers.ts";

const { O_APPEND, O_CREAT, O_WRONLY } = constants;
const WRITERS = ["client", "java", "mount"] as const;
const STORE_FAULTS = ["lostRequest", "lostReply", "slowRequest", "slowReply", "outage"] as const;
const PROCESS_FAULTS = [
  "killLeader",
  "resetLeader",
  "pauseLeader",
  "killWorker",
  "resetWorker",
] as const;
/** An empty file, one PUT of a part of a block or of more, and multipart uploads. */
const CELL_COUNTS = [0, 1, 2, 8, 26];
const SPOOL_BYTES = 2 ** 20;
const SLOW_PUT_MS = 10_000;

type Writer = (typeof WRITERS)[number];
type OpenFile = {
  readonly writer: Writer;
  readonly path: string;
  readonly content: Content;
  /** The stored version at the time of the open. */
  readonly old: Content;
  close(): Promise<unknown>;
  abort(): Promise<unknown>;
};

export class Storing implements Workload {
  readonly steps: Steps = {
    closeUnderFault: [8, () => this.#closeUnderFault()],
    faultWhileOpen: [3, () => this.#faultWhileOpen()],
    putUnderFault: [2, () => this.#putUnderFault()],
    refusal: [3, () => this.#tidily(() => this.#refusal())],
    takenName: [3, () => this.#tidily(() => this.#takenName())],
    giveUp: [3, () => this.#tidily(() => this.#giveUp())],
    loseWorker: [2, () => this.#tidily(() => this.#loseWorker())],
    cutOffWorker: [1, () => this.#cutOffWorker()],
    orphanedPut: [2, () => this.#orphanedPut()],
    closeTwice: [1, () => this.#closeTwice()],
    leaveStaging: [1, () => this.#tidily(() => this.#leaveStaging())],
  };
  readonly #context: Context;
  readonly #hosts = new Map<Writer, Remote<Program>>();
  #count = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  get #files() {
    return this.#context.cluster.auditor;
  }

  start(): Promise<void> {
    return this.#files.createDirectory(ROOT, { writeType: "THROUGH", allowExists: true });
  }

  finish(): Promise<void> {
    return eventually("nothing is left to store", async () => {
      const { files, pendingCount = 0 } = await this.#files.admin.unfinishedInStores();
      return files.length + pendingCount === 0;
    });
  }

  #newPath(): string {
    return `${ROOT}/n${this.#count++}`;
  }

  #stored(path: string): Content {
    return storedAt(this.#context.cluster.store.contents([path]), path);
  }

  #read(path: string): Promise<Content> {
    return libraryHost(this.#files).read(path);
  }

  /** Other steps lose the reply that names an upload, or both processes that know it. */
  async #tidily(step: () => Promise<void>): Promise<void> {
    const { store } = this.#context.cluster;
    const before = store.leftovers();
    await step();
    const added = () => store.leftovers().filter((one) => !before.includes(one));
    await eventually(`the store is rid of ${added()}`, () => added().length === 0);
  }

  #host(writer: Writer): Remote<Program> {
    const { cluster, dice } = this.#context;
    const start = async () => {
      if (writer === "mount") return mountProgram(await cluster.mountWith("DEFAULT", SPOOL_BYTES));
      const files = await cluster.connect();
      if (writer === "client") return clientProgram(files);
      return javaProgram(cluster.connectPorts(), dice.pick(await files.workers()).address);
    };
    const host = this.#hosts.get(writer) ?? new Remote(writer, start);
    this.#hosts.set(writer, host);
    return host;
  }

  #kill(writer: Writer): void {
    this.#host(writer).process.kill();
    this.#hosts.delete(writer);
  }

  /** Writes the first half of a file. */
  async #open({
    writer = this.#context.dice.pick(WRITERS),
    cellCounts = CELL_COUNTS,
    path = this.#newPath(),
    overwrites = this.#context.dice.chance(0.3),
  } = {}): Promise<OpenFile> {
    const { dice, note } = this.#context;
    const [content, old] = [dice.version(cellCounts), overwrites ? dice.version([2]) : ABSENT];
    if (overwrites) await this.#files.writeFile(path, bytesOf(old));
    const mode = overwrites ? "overwrite" : "create";
    note(writer, mode, path, content);
    const write = { kind: "write", path, content, mode, writeType: "DEFAULT", openMs: 0 } as const;
    const [head, tail] = halvesOf(content);
    const host = this.#host(writer);
    const stream = await host.run((open) => open(write, bytesOf(head)));
    await sleep(dice.pick([0, 100]));
    const close = () => host.run(() => stream.close(bytesOf(tail)));
    return { writer, path, content, old, close, abort: () => host.run(() => stream.abort()) };
  }

  /** @param mayFail it then leaves the old version, or the new one if only its answer is lost */
  async #close({ path, content, old, close }: OpenFile, mayFail = false): Promise<void> {
    const closing = close();
    const outcome = await outcomeOf(closing);
    if (outcome !== "ok" && mayFail) return assert.ok([old, content].includes(this.#stored(path)));
    await closing;
    assert.equal(this.#stored(path), content, "a closed file is not stored");
    assert.equal(await this.#read(path), content);
  }

  #anyFault(): FaultKind {
    return this.#context.dice.pick([...STORE_FAULTS, ...PROCESS_FAULTS]);
  }

  /** Strikes at one of the upload's requests. Alluxio's client cannot send a block again. */
  async #closeUnderFault(): Promise<void> {
    const { cluster, dice, note } = this.#context;
    const [file, kind] = [await this.#open(), this.#anyFault()];
    note(kind);
    const [nth, durationMs] = [1 + dice.below(dice.pick([2, 6])), dice.pick([100, 1500, 6000])];
    cluster.inject({ kind, on: dice.pick(["request", "change", "ms"]), nth, durationMs });
    await this.#close(file, file.writer === "java" && kind.endsWith("Worker"));
    await cluster.heal();
  }

  /** The early upload is lost, and the close begins another one. */
  async #faultWhileOpen(): Promise<void> {
    const { dice } = this.#context;
    const [writer, kind] = [dice.pick(["client", "mount"] as const), this.#anyFault()];
    let file!: OpenFile;
    await withFault(this.#context, [kind], async () => {
      file = await this.#open({ writer, cellCounts: [26], overwrites: false });
    });
    await this.#close(file);
  }

  /** The S3 API runs in a worker. */
  async #putUnderFault(): Promise<void> {
    const { cluster, dice } = this.#context;
    const write = { ...dice.write("s3", this.#newPath()), aborts: false, openMs: 0 };
    await withFault(this.#context, [...STORE_FAULTS, "killLeader", "resetLeader"], async () => {
      assert.deepEqual(await cluster.perform("s3", write), { outcome: "ok" });
      assert.equal(this.#stored(write.path), write.content);
    });
  }

  /** Shells ignore the error of a close, so a mount keeps the file. */
  async #refusal(): Promise<void> {
    const { cluster } = this.#context;
    const { writer, path, content, old, close } = await this.#open();
    cluster.inject({ kind: "fullStore", on: "ms", nth: 1, durationMs: 5000 });
    await sleep(2);
    const outcome = await outcomeOf(close());
    assert.equal(this.#stored(path), outcome === "ok" ? content : old);
    await cluster.heal();
    const expected = outcome === "ok" || writer === "mount" ? content : old;
    assert.equal(await this.#read(path), expected);
    await eventually(`${path} is stored`, () => this.#stored(path) === expected);
  }

  /** Of two exclusive creates one fails. The other one is that of an external writer. */
  async #takenName(): Promise<void> {
    const { cluster, dice } = this.#context;
    const { writer, path, content, close } = await this.#open({ overwrites: false });
    const [{ id }, theirs] = [await this.#files.getStatus(path), dice.version([2])];
    cluster.store.set(path, theirs);
    assert.match(await outcomeOf(close()), /EXIST/);
    await sleep(1000);
    assert.deepEqual([this.#stored(path), await this.#read(path)], [theirs, theirs]);
    const kept = this.#stored(path.replace(/[^/]*$/, `.$&.conflict-${id}`));
    assert.equal(kept, writer === "mount" && content !== EMPTY ? content : ABSENT);
  }

  /** An open file is aborted, or deleted, perhaps after its writer's death. */
  async #giveUp(): Promise<void> {
    const { dice, note } = this.#context;
    const file = await this.#open({ writer: "client", cellCounts: [26] });
    const how = dice.pick(["abort", "delete", "kill"]);
    note(how);
    if (how === "kill") this.#kill("client");
    await (how === "abort" ? file.abort() : this.#files.delete(file.path));
    if (how === "delete") assert.notEqual(await outcomeOf(file.close()), "ok");
    assert.equal(this.#stored(file.path), how === "abort" ? file.old : ABSENT);
  }

  /** A worker that has died cannot abort its upload. */
  async #loseWorker(): Promise<void> {
    const file = await this.#open({ writer: "client", cellCounts: [26] });
    // In a folder, only the dead worker knew the name of its partial file.
    const isBucket = this.#context.dice.setup.store === "bucket";
    await sleep(200);
    await withFault(this.#context, isBucket ? ["killWorker", "resetWorker"] : ["resetWorker"]);
    await (this.#context.dice.chance(0.5) ? this.#close(file) : file.abort());
  }

  /** The worker with a small file's block cannot reach the store. */
  async #cutOffWorker(): Promise<void> {
    const { cluster, dice } = this.#context;
    if (dice.setup.workers === 1) return;
    const file = await this.#open({ writer: "client", cellCounts: [1] });
    cluster.cutOff(dice.pick(cluster.workerProcesses).name);
    await this.#close(file);
    cluster.cutOff(null);
  }

  /** A worker still sends the PUT of a former leader and of a dead writer. */
  async #orphanedPut(): Promise<void> {
    const { cluster, dice } = this.#context;
    if (dice.setup.store !== "bucket") return;
    const { path, close } = await this.#open({
      writer: "client",
      cellCounts: [1],
      overwrites: false,
    });
    cluster.slowDown(new RegExp(`${path.slice(1)}\\b`), SLOW_PUT_MS);
    const closing = Promise.allSettled([close()]);
    await sleep(SLOW_PUT_MS - dice.between(0.5, 1.2) * PUT_LEASE_MS);
    this.#kill("client");
    cluster.isolateWorkers(SLOW_PUT_MS);
    cluster.inject({ kind: "killLeader", on: "ms", nth: 1, durationMs: 1 });
    await sleep(10);
    await orNull(this.#files.delete(path));
    await Promise.all([closing, cluster.heal(), sleep(SLOW_PUT_MS + PUT_LEASE_MS)]);
    assert.equal(this.#stored(path), ABSENT, "a deleted file has come back");
  }

  /** A timer has committed a log, whose descriptor and a copy of it are then closed. */
  async #closeTwice(): Promise<void> {
    const { cluster, dice } = this.#context;
    const [path, line] = [this.#newPath(), dice.version([1])];
    const kernel = await cluster.mountWith("DEFAULT", SPOOL_BYTES);
    cluster.slowDown(new RegExp(`${path.slice(1)}\\b`), 3 * COMMIT_INTERVAL_MS);
    const file = await kernel.open(path, O_WRONLY | O_CREAT | O_APPEND);
    await kernel.write(file, bytesOf(line), 0);
    await eventually(
      "the line is shown",
      async () => (await this.#files.getStatus(path)).isCompleted,
    );
    const close = async (delayMs: number) => {
      await sleep(delayMs);
      await kernel.send(file.node, { kind: "flush", handle: file.handle, lockOwner: 0n });
      assert.equal(this.#stored(path), line, "a close returns before the store has the log");
    };
    await Promise.all([close(0), close(dice.pick([0, 5, 500]))]);
    await kernel.close(file);
  }

  /** The directory of an open file is renamed out of staging, so its close must wait. */
  async #leaveStaging(): Promise<void> {
    const [job, writer] = [this.#newPath(), this.#context.dice.pick(WRITERS)];
    await this.#files.createDirectory(`${job}/_temporary/task`);
    const file = await this.#open({
      writer,
      path: `${job}/_temporary/task/part`,
      overwrites: false,
    });
    await this.#files.rename(`${job}/_temporary/task`, `${job}/k=1`);
    await this.#close({ ...file, path: `${job}/k=1/part` });
  }
}
