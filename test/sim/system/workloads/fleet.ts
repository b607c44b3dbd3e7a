/**
 * Hosts that read through their own workers, while workers fail, leave and join. Without a fault,
 * the bucket sends each byte once. No read waits for a timeout, as it would after a loop.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { WorkerNetAddress } from "../../../../src/base/common/file_facts.ts";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { BlockWorker } from "../../../../src/network/proto/gen/block_worker.ts";
import { bytesOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import { machine } from "../machine/machine.ts";
import { partition } from "../machine/sockets.ts";
import { Bucket } from "../stores/bucket.ts";
import { damagePeerReads } from "../substitutes/current_plane.ts";
import { type Context, eventually, type Steps, type Workload, withFault } from "./workload.ts";

/** Less than the time for which a worker waits for a peer that answers pings. */
const READ_MS_MAX = 15_000;
/** Until all workers have polled the membership, and pinged each other again. */
const SETTLE_MS = 7000;

type File = { readonly path: string; readonly bytes: Buffer };

export class Fleet implements Workload {
  readonly #context: Context;
  readonly #hosts: FileSystem[] = [];
  #workers: readonly WorkerNetAddress[] = [];
  #fileCount = 0;
  /** After a fault, workers and clients avoid each other until a ping is answered. */
  #hasFailed = false;

  readonly steps: Steps = {
    fanOut: [3, () => this.#fanOut(this.#stored(), 1)],
    fanOutWritten: [2, async () => this.#fanOut(await this.#written(), 0)],
    scale: [2, () => this.#scale()],
    disagree: [1, () => this.#disagree()],
    evict: [1, () => this.#evict()],
    fail: [2, () => this.#fail()],
  };

  constructor(context: Context) {
    this.#context = context;
  }

  async start(): Promise<void> {
    const { cluster, dice } = this.#context;
    this.#workers = (await cluster.auditor.workers()).map(({ address }) => address);
    for (const hostName of [...this.#workers.map(({ host }) => host), "elsewhere"]) {
      const defaults = { cachesPassively: dice.chance(0.85) };
      this.#hosts.push(await cluster.connect({ hostName, defaults }));
    }
    await sleep(SETTLE_MS);
  }

  async finish(): Promise<void> {
    await this.#fanOut(this.#stored(), 1);
    await this.#readThroughNoise();
  }

  /** Peers fail at any byte of a range, so that other peers and the bucket must continue it. */
  async #readThroughNoise(): Promise<void> {
    damagePeerReads(0.5);
    for (let count = 0; count < 3; count++) await this.#readEverywhere(this.#stored());
  }

  get #bucket(): Bucket {
    const { store } = this.#context.cluster;
    return store instanceof Bucket ? store : assert.fail("this workload needs a bucket");
  }

  #next() {
    const content = this.#context.dice.version([1, 7, 16, 26]);
    return { path: `${ROOT}/f${this.#fileCount++}`, content, bytes: bytesOf(content) };
  }

  #stored(): File {
    const file = this.#next();
    this.#bucket.set(file.path, file.content);
    return file;
  }

  async #written(): Promise<File> {
    const file = this.#next();
    const writer = this.#context.dice.pick(this.#hosts.slice(0, -1));
    await writer.writeFile(file.path, file.bytes, { writeType: "CACHE_THROUGH" });
    return file;
  }

  async #readEverywhere({ path, bytes }: File): Promise<void> {
    const { cluster, dice } = this.#context;
    await cluster.auditor.getStatus(path, { loadMetadata: "ALWAYS" });
    const read = async (host: FileSystem) => {
      await sleep(dice.below(dice.pick([2, 40])));
      const begunMs = performance.now();
      assert.ok(bytes.equals(await host.readFile(path)), "wrong bytes");
      assert.ok(performance.now() - begunMs < READ_MS_MAX, "a read has waited for a timeout");
    };
    await Promise.all(this.#hosts.map(read));
  }

  async #fanOut(file: File, fetchCount: number): Promise<void> {
    const before = this.#bucket.sentBytes;
    await this.#readEverywhere(file);
    await sleep(300); // for blocks that are being cached
    if (!this.#hasFailed)
      assert.equal(this.#bucket.sentBytes - before, fetchCount * file.bytes.length);
  }

  /** A worker leaves, and returns with an empty disk. */
  async #scale(): Promise<void> {
    const { cluster, dice } = this.#context;
    const { auditor } = cluster;
    const [file, worker] = [this.#stored(), dice.pick(this.#workers)];
    await auditor.getStatus(file.path, { loadMetadata: "ALWAYS" });
    await auditor.load(file.path);
    const heldCount = async () =>
      (await auditor.getStatus(file.path)).blocks.filter(({ locations }) =>
        locations.some(({ address }) => address.host === worker.host),
      ).length;
    const [share, before] = [await heldCount(), this.#bucket.sentBytes];
    await auditor.admin.decommission(worker, true);
    await sleep(SETTLE_MS);
    const { workers } = cluster.connectPorts("member");
    await workers.unary(worker, BlockWorker.methods.FreeWorker, {}, READ_MS_MAX);
    await auditor.admin.enable(worker);
    await sleep(SETTLE_MS);
    if (this.#hasFailed) return this.#fanOut(file, 0);
    await eventually("the worker has its share again", async () => (await heldCount()) === share);
    await this.#fanOut(file, 0);
    assert.equal(this.#bucket.sentBytes, before);
  }

  /** Each view of the membership lacks another worker. */
  async #disagree(): Promise<void> {
    const { cluster, dice } = this.#context;
    const { admin } = cluster.auditor;
    for (const worker of this.#workers) {
      await admin.decommission(worker, true);
      await Promise.all([this.#readEverywhere(this.#stored()), sleep(dice.below(2500))]);
      await admin.enable(worker);
    }
    this.#hasFailed = true;
  }

  async #evict(): Promise<void> {
    const { cluster } = this.#context;
    await Promise.all([cluster.fillCaches(), this.#readEverywhere(this.#stored())]);
    await sleep(300);
  }

  async #fail(): Promise<void> {
    const { dice } = this.#context;
    const read = () => this.#readEverywhere(this.#stored());
    this.#hasFailed = true;
    if (dice.chance(0.6))
      return withFault(this.#context, ["killWorker", "resetWorker", "outage", "killLeader"], read);
    const workers = machine().processes.filter((one) => one.isAlive && /^worker/.test(one.name));
    const cut = () => partition(dice.pick(workers), workers, READ_MS_MAX + 1000);
    await Promise.all([read(), sleep(dice.below(30)).then(cut)]);
  }
}
