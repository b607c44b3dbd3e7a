/**
 * A degraded worker is ejected, spared, and taken back. Slowness that is no worker's fault ejects
 * nobody.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { FaultCause } from "../../../../src/base/common/worker_faults.ts";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { BlockMasterClientService } from "../../../../src/network/proto/gen/block_master.ts";
import { bytesOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import type { Process } from "../machine/machine.ts";
import { type Context, eventually, Remote, type Steps, type Workload } from "./workload.ts";

/** Reads wait, but pings are answered in time. */
const LINK_DELAY_MS = 250;
const OBSERVED_MS = 8000;

type File = { readonly path: string; readonly bytes: Buffer };

function delay(processes: readonly Process[], delayMs: number): () => void {
  for (const process of processes) process.linkDelayMs = delayMs;
  return () => void delay(processes, 0);
}

export class Outliers implements Workload {
  readonly #context: Context;
  readonly #reader: Remote<FileSystem>;
  #fileCount = 0;

  readonly steps: Steps = {
    slowLink: [3, () => this.#ejects("link", (worker) => delay([worker], LINK_DELAY_MS))],
    noRoute: [2, () => this.#ejects("store", (worker) => this.#cutOff(worker))],
    overload: [
      1,
      () => this.#ejectsNobody(delay(this.#workers, this.#context.dice.pick([30, 120]))),
    ],
    slowClient: [1, () => this.#ejectsNobody(delay([this.#reader.process], LINK_DELAY_MS))],
    slowBucket: [1, () => this.#ejectsNobody(this.#delayStore())],
  };

  constructor(context: Context) {
    this.#context = context;
    this.#reader = new Remote("reader", () => context.cluster.connect({ hostName: "reader" }));
  }

  async start(): Promise<void> {}

  finish(): Promise<void> {
    return this.#read(this.#stored());
  }

  get #workers(): Process[] {
    return this.#context.cluster.workerProcesses;
  }

  #cutOff({ name }: Process): () => void {
    this.#context.cluster.cutOff(name);
    return () => this.#context.cluster.cutOff(null);
  }

  #delayStore(): () => void {
    this.#context.cluster.delayStore(1500);
    return () => this.#context.cluster.delayStore(0);
  }

  #next() {
    const content = this.#context.dice.version([26]);
    return { path: `${ROOT}/f${this.#fileCount++}`, content, bytes: bytesOf(content) };
  }

  #stored(): File {
    const file = this.#next();
    this.#context.cluster.store.set(file.path, file.content);
    return file;
  }

  /** @returns a file that only workers have, and their hosts */
  async #writtenOn(hostName: string) {
    const [file, writer] = [this.#next(), await this.#context.cluster.connect({ hostName })];
    await writer.writeFile(file.path, file.bytes, { writeType: "MUST_CACHE" });
    const { blocks } = await writer.getStatus(file.path);
    await writer.close();
    const hosts = blocks.flatMap(({ locations }) => locations.map(({ address }) => address.host));
    return { ...file, hosts };
  }

  async #read({ path, bytes }: File): Promise<void> {
    await this.#context.cluster.auditor.getStatus(path, { loadMetadata: "ALWAYS" });
    assert.ok(bytes.equals(await this.#reader.run((files) => files.readFile(path))), "wrong bytes");
  }

  async #ejections(): Promise<string[]> {
    const workers = await this.#context.cluster.auditor.workers();
    return workers.flatMap(({ address, ejection }) =>
      ejection ? `${address.host} ${ejection}` : [],
    );
  }

  /** Those that Alluxio's client is told of. */
  async #offeredHosts() {
    const { masters } = this.#context.cluster.connectPorts();
    const { GetWorkerInfoList } = BlockMasterClientService.methods;
    const { workerInfos } = await masters.unary(GetWorkerInfoList, {}, null);
    return workerInfos.map(({ address }) => address?.host);
  }

  /** @param degrade returns the repair */
  async #ejects(cause: FaultCause, degrade: (worker: Process) => () => void): Promise<void> {
    const worker = this.#context.dice.pick(this.#workers);
    const only = await this.#writtenOn(worker.name);
    assert.ok(only.hosts.includes(worker.name));
    const repair = degrade(worker);
    await eventually("the worker is ejected", async () => {
      await this.#read(this.#stored());
      return (await this.#ejections()).length > 0;
    });
    assert.deepEqual(await this.#ejections(), [`${worker.name} ${cause}`]);
    assert.ok(!(await this.#offeredHosts()).includes(worker.name), "it is offered");
    assert.ok(!(await this.#writtenOn(worker.name)).hosts.includes(worker.name), "it takes writes");
    await this.#read(only);
    repair();
    await eventually("the worker returns", async () => (await this.#ejections()).length === 0);
  }

  async #ejectsNobody(repair: () => void): Promise<void> {
    for (const endMs = performance.now() + OBSERVED_MS; performance.now() < endMs;) {
      await this.#read(this.#stored());
      assert.deepEqual(await this.#ejections(), []);
      await sleep(300);
    }
    repair();
  }
}
