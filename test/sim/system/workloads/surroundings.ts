/**
 * A cluster whose name server is slow, and whose hosts' clocks step, one at a time. Calls succeed,
 * edits reach the store, a majority's time dates files and ends TTLs, and a skewed master is
 * reported. A single master has only its own clock, so there the effects end with the correction.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { CreateFileOptions } from "../../../../src/client/file_system.ts";
import { bytesOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import { DAY_MS } from "../deployments.ts";
import { machine } from "../machine/machine.ts";
import { trueNowMs } from "../machine/time.ts";
import { type Context, eventually, type Steps, type Workload, withFault } from "./workload.ts";

const HOUR_MS = DAY_MS / 24;
const STEPS_MS = [60_000, 8 * HOUR_MS, 400 * DAY_MS];
const DATE_ERROR_MAX_MS = 3000;
/** After it, every master has read the clocks of the others. */
const COMPARED_MS = 6000;
const STEP_NOTICED_MS = 1000;

const isMaster = (host: string) => host.startsWith("master");

export class Surroundings implements Workload {
  readonly steps: Steps = {
    slowLookups: [2, () => this.#slowLookups()],
    stepClock: [5, () => this.#stepClock()],
  };
  readonly #context: Context;
  #count = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  get #files() {
    return this.#context.cluster.auditor;
  }

  async start(): Promise<void> {}

  /** All masters follow a wrong time server, so the journal gets its time. */
  async finish(): Promise<void> {
    const { cluster, dice } = this.#context;
    const { clockErrorsMs } = machine();
    const aheadMs = dice.pick(STEPS_MS);
    for (const host of cluster.hosts) if (isMaster(host)) clockErrorsMs.set(host, aheadMs);
    await sleep(STEP_NOTICED_MS);
    const pending = await this.#write({ persistWaitMs: 3000 });
    clockErrorsMs.clear();
    await this.#untilPersisted(pending);
    await this.#writeAndAppend(true);
  }

  async #slowLookups(): Promise<void> {
    machine().lookupMs = this.#context.dice.pick([1500, 5000]);
    await this.#writeAndAppend(true);
    for (const kinds of [["killLeader"], ["killLeader", "resetLeader", "killWorker"]] as const) {
      await withFault(this.#context, kinds);
      await this.#writeAndAppend(true);
    }
    machine().lookupMs = 0;
  }

  async #stepClock(): Promise<void> {
    const { cluster, dice, note } = this.#context;
    const host = dice.chance(0.6) ? cluster.leaderHost : dice.pick(cluster.hosts);
    const aheadMs = dice.pick(STEPS_MS) * dice.pick([1, 1, -1]);
    const isOutvoted = !isMaster(host) || dice.setup.masters > 1;
    note(host, aheadMs);
    await sleep(COMPARED_MS);
    const expiring = isOutvoted ? await this.#write({ ttlMs: HOUR_MS, ttlAction: "DELETE" }) : null;
    const delayed = await this.#write({ persistWaitMs: 3000 });
    machine().clockErrorsMs.set(host, aheadMs);
    await this.#writeAndAppend(isOutvoted);
    if (isOutvoted && dice.chance(0.4)) await withFault(this.#context, ["killLeader"]);
    if (isMaster(host) && isOutvoted)
      await eventually("it is reported", () => this.#isReported(host));
    const pending = await this.#write({ persistWaitMs: 3000 });
    machine().clockErrorsMs.delete(host);
    for (const path of [delayed, pending]) await this.#untilPersisted(path);
    await this.#writeAndAppend(true);
    await eventually("the report ends", async () => !(await this.#isReported(host)));
    if (expiring !== null) await this.#files.delete(expiring);
  }

  async #write(options: CreateFileOptions = {}): Promise<string> {
    const path = `${ROOT}/file${++this.#count}`;
    const bytes = bytesOf(this.#context.dice.version([2]));
    await this.#files.writeFile(path, bytes, { writeType: "ASYNC_THROUGH", ...options });
    return path;
  }

  async #writeAndAppend(hasTrueDate: boolean): Promise<void> {
    const fromMs = trueNowMs() - DATE_ERROR_MAX_MS;
    const path = await this.#write();
    const { createdMs } = await this.#files.getStatus(path);
    const isTrue = createdMs >= fromMs && createdMs <= trueNowMs() + DATE_ERROR_MAX_MS;
    assert.ok(isTrue || !hasTrueDate, `${path} is dated ${createdMs - trueNowMs()} ms ahead`);
    await this.#untilPersisted(path);
    const bytes = bytesOf(this.#context.dice.version([1]));
    await this.#files.appendFile(path, bytes, { writeType: "ASYNC_THROUGH" });
    await this.#untilPersisted(path);
  }

  #untilPersisted(path: string): Promise<void> {
    const isPersisted = async () => (await this.#files.getStatus(path)).isPersisted;
    return eventually(`${path} is persisted`, isPersisted);
  }

  async #isReported(host: string): Promise<boolean> {
    const report = await this.#files.admin.health();
    return (report?.problems ?? []).some(({ text }) =>
      text.startsWith(`The clock of master ${host}:`),
    );
  }
}
