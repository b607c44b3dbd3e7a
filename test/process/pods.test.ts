/**
 * An update of the Helm chart's pods while clients go on. The test ends and starts processes as
 * Kubernetes does with stateful sets: masters and workers at the same time, of each kind the one
 * with the highest number first, the next when the one before has been ready for long enough. All
 * periods are those of the chart. Promise under test: no call fails, and every content is right.
 * @module
 */
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "../../src/base/common/errors.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import type { NodeKind } from "../../src/tools/local/plan.ts";
import { startNode } from "../../src/tools/local/processes.ts";
import { LocalCluster } from "./local_cluster.ts";

const MASTERS = 3;
const WORKERS = 2;
const LARGE_BYTES = 16 * 1024 * 1024;
const SMALL_BYTES_MAX = 100_000;
/** Leaves some of the machine to the processes that start. */
const REST_MS = 5;

const template = (name: string) =>
  readFileSync(`deploy/helm/rockpool/templates/${name}`, "utf8").replace(/^ *#.*$/gm, "");
const digest = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");

/** A number that the chart sets for a kind of pods. */
function secondsOf(text: string, name: RegExp): number {
  const found = new RegExp(`${name.source}: (\\d+)$`, "m").exec(text);
  assert.ok(found !== null, `the chart sets ${name.source}`);
  return Number(found[1]);
}

/** How Kubernetes updates the pods of a kind. */
function periodsOf(kind: NodeKind) {
  const own = template(`${kind}s.yaml`);
  const shared = template("_names.tpl");
  for (const unknown of ["updateStrategy", "preStop", "postStart", "initContainers"])
    assert.ok(!(own + shared).includes(unknown), `this test does what ${unknown} asks for`);
  return {
    graceSeconds: secondsOf(shared, /terminationGracePeriodSeconds/),
    askEverySeconds: secondsOf(shared, /readinessProbe:\n.*\n +periodSeconds/),
    minReadySeconds: secondsOf(own, /minReadySeconds/),
  };
}

/** Clients that call without pause, and note what fails. */
class Traffic {
  readonly failures: string[] = [];
  readonly callCounts = new Map<string, number>();
  readonly #digests = new Map<string, string>();
  readonly #files: FileSystem;
  #isOver = false;
  #done: Promise<unknown> = Promise.resolve();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  start(): void {
    const streams = ["/small-0", "/small-1"].map((folder) =>
      this.#repeat((at) => this.#use(folder, at)),
    );
    this.#done = Promise.all([...streams, this.#repeat(() => this.#readLarge())]);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#done;
  }

  async #repeat(act: (at: number) => Promise<void>): Promise<void> {
    for (let at = 0; !this.#isOver; at++) {
      await act(at);
      await delay(REST_MS);
    }
  }

  async #call<T>(what: string, work: () => Promise<T>): Promise<T | null> {
    const kind = what.split(" ")[0] ?? "";
    this.callCounts.set(kind, (this.callCounts.get(kind) ?? 0) + 1);
    try {
      return await work();
    } catch (error) {
      this.failures.push(`${new Date().toISOString()} ${what}: ${messageOf(error)}`);
      return null;
    }
  }

  async write(path: string, lengthBytes: number): Promise<void> {
    const content = randomBytes(lengthBytes);
    const options = { writeType: "CACHE_THROUGH" } as const;
    const written = await this.#call(`write ${path}`, async () => {
      await this.#files.writeFile(path, content, options);
      return true;
    });
    if (written === true) this.#digests.set(path, digest(content));
  }

  async #read(path: string): Promise<void> {
    const content = await this.#call(`read ${path}`, () => this.#files.readFile(path));
    if (content !== null && digest(content) !== this.#digests.get(path))
      this.failures.push(`read ${path}: ${content.length} B that nobody wrote`);
  }

  #readLarge = () => this.#read("/large");

  async #use(folder: string, at: number): Promise<void> {
    const path = `${folder}/${at}`;
    await this.write(path, (at * 7919) % SMALL_BYTES_MAX);
    await this.#read(path);
    await this.#call(`rename ${path}`, () => this.#files.rename(path, `${path}-done`));
    this.#digests.set(`${path}-done`, this.#digests.get(path) ?? "");
    this.#digests.delete(path);
    await this.#call(`status ${path}-done`, () => this.#files.getStatus(`${path}-done`));
    const earlier = [...this.#digests.keys()][(at * 31) % this.#digests.size];
    if (earlier?.startsWith(folder) === true) await this.#read(earlier);
  }

  /** Reads every file that was written. */
  async readAll(): Promise<void> {
    for (const path of this.#digests.keys()) await this.#read(path);
  }
}

describe("an update of the Helm chart's pods", () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let traffic: Traffic;

  before(async () => {
    cluster = await LocalCluster.start({ masters: MASTERS, workers: WORKERS });
    files = await FileSystem.connect({ masters: cluster.masters });
    traffic = new Traffic(files);
    await traffic.write("/large", LARGE_BYTES);
  });
  after(async () => {
    await traffic?.stop();
    await files?.close();
    await cluster?.stop();
  });

  /** Asks a process to end, and kills it when it has not done so in time. @returns how it ended */
  async function end(kind: NodeKind, number: number, graceSeconds: number): Promise<string> {
    const killMs = performance.now() + 1000 * graceSeconds;
    let how = "ended";
    cluster.kill(kind, number, "SIGTERM");
    await cluster.until(`${kind} ${number} ends`, () => {
      if (!cluster.isRunning(kind, number)) return true;
      if (performance.now() > killMs) {
        cluster.kill(kind, number, "SIGKILL");
        how = "was killed";
      }
      return false;
    });
    return how;
  }

  async function update(kind: NodeKind, count: number): Promise<void> {
    const { graceSeconds, askEverySeconds, minReadySeconds } = periodsOf(kind);
    for (let number = count; number > 0; number--) {
      const how = await end(kind, number, graceSeconds);
      startNode(cluster.processes, cluster.node(kind, number));
      do await delay(1000 * askEverySeconds);
      while (!(await cluster.isHealthy(kind, number)));
      console.log(`${kind} ${number} ${how}, and is ready again`);
      if (number > 1) await delay(1000 * minReadySeconds);
    }
  }

  test("no call fails, and every content is right", async () => {
    traffic.start();
    await Promise.all([update("master", MASTERS), update("worker", WORKERS)]);
    await traffic.stop();
    console.log([...traffic.callCounts].map(([kind, count]) => `${count} × ${kind}`).join(", "));
    assert.deepEqual(traffic.failures, []);
    await traffic.readAll();
    assert.deepEqual(traffic.failures, []);
  });
});
