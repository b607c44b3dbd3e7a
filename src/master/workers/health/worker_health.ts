/**
 * The health of workers that answer, and the ejection of outliers.
 *
 *     cause   suspected when               faulty when
 *     disk                                 it reports that no cache directory is usable
 *     store   its reads or uploads stall   the store answers a witness, but not the worker
 *     link    reads wait for it            it is much slower than two witnesses, and not busy
 *
 * Suspicion only starts a probe (probes.ts), so no client can have a worker ejected. Heartbeats
 * drive the checks. Nothing is journaled: a new leader finds the same faults within seconds.
 * @module
 */

import type { WorkerId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import { formatSize } from "../../../base/common/units.ts";
import {
  type DegradedWorker,
  FAULT_CAUSES,
  type FaultCause,
} from "../../../base/common/worker_faults.ts";
import type { World } from "../../../base/world/ports.ts";
import type { WorkerCondition } from "../../../network/proto/gen/worker_condition.ts";
import type { WorkerInfo } from "../../model/api.ts";
import { Check } from "./check.ts";
import { chooseEjected, type EjectionLimits } from "./ejection.ts";
import {
  isCutOff,
  OUTLIER_FACTOR,
  type Probe,
  type ProbeCalls,
  probeLink,
  type StorePlace,
} from "./probes.ts";

const WITNESSES_MAX = 3;
/** An upload may queue its worker's other requests for seconds. */
const STORE_TIMEOUT_MS = { read: 600, upload: 3000 };
/** Each review looks at all workers. */
const REVIEW_EVERY_MS = 200;
const SUSPICION_TTL_MS = 2000;
const LINK_SPEED_TTL_MS = 60_000;

export type HealthEvent =
  | { readonly kind: "workerEjected"; readonly worker: string; readonly reason: string }
  | { readonly kind: "workerReturned"; readonly worker: string };

type Parts = {
  readonly workers: () => readonly WorkerInfo[];
  readonly nameOf: (worker: WorkerInfo) => string;
  readonly calls: ProbeCalls;
  readonly world: Pick<World, "clock" | "timers" | "random">;
  readonly isServing: () => boolean;
  readonly limits: () => EjectionLimits;
  readonly onEvent: (event: HealthEvent) => void;
};

class Checks {
  readonly disk = new Check();
  readonly link = new Check();
  readonly stores = new Map<bigint, { readonly check: Check; readonly place: StorePlace }>();
  condition: WorkerCondition | null = null;
  /** Reads that have waited since the last probe of its link. */
  waits = { count: 0, lastMs: -Infinity };

  get linkBytesPerSecond(): number {
    return this.condition?.linkBytesPerSecond ?? 0;
  }

  /** The gravest first. */
  faults() {
    const store = [...this.stores.values()].map(({ check }) => check);
    const byCause = { link: [this.link], store, disk: [this.disk] };
    return FAULT_CAUSES.flatMap((cause) =>
      byCause[cause].flatMap(({ fault }) => (fault === null ? [] : { cause, ...fault })),
    );
  }
}

export class WorkerHealth {
  readonly #parts: Parts;
  readonly #checks = new Map<WorkerId, Checks>();
  #ejected: ReadonlyMap<WorkerId, FaultCause> = new Map();
  /** The most that a witness, or the median worker, has lately carried. */
  #linkSpeed = { bytesPerSecond: 0, untilMs: -Infinity };
  #isProbingLink = false;
  #reviewAtMs = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  ejectionOf(id: WorkerId): FaultCause | undefined {
    return this.#ejected.get(id);
  }

  /** For how long a worker has been cut off from a store; null when it is not. */
  cutOffMs(id: WorkerId, mountId: bigint): number | null {
    const fault = this.#checks.get(id)?.stores.get(mountId)?.check.fault;
    return fault ? this.#nowMs - fault.sinceMs : null;
  }

  isCutOff(id: WorkerId): boolean {
    return (
      this.#checks
        .get(id)
        ?.faults()
        .some(({ cause }) => cause === "store") ?? false
    );
  }

  /** Includes failed directories of workers that have others left. */
  degraded(): DegradedWorker[] {
    const { nameOf } = this.#parts;
    return this.#live().flatMap((worker) => {
      const checks = this.#checksOf(worker.id);
      const partial = checks.disk.fault === null ? (checks.condition?.diskFaults ?? []) : [];
      const all = [
        ...checks.faults(),
        ...partial.map((text) => ({ cause: "disk", text }) as const),
      ];
      const isEjected = this.#ejected.has(worker.id);
      return all.map(({ cause, text }) => ({ worker: nameOf(worker), cause, text, isEjected }));
    });
  }

  /** Workers whose throughput one of their threads limits. */
  saturated(): { readonly worker: string; readonly threads: readonly string[] }[] {
    return this.#live().flatMap((worker) => {
      const threads = this.#checksOf(worker.id).condition?.saturatedThreads ?? [];
      return threads.length === 0 ? [] : { worker: this.#parts.nameOf(worker), threads };
    });
  }

  /** Call when a worker has registered: it may have been repaired. */
  reset(id: WorkerId): void {
    if (this.#checks.delete(id) && this.#ejected.has(id)) this.#review();
  }

  noteCondition(id: WorkerId, condition: WorkerCondition): void {
    const checks = this.#checksOf(id);
    checks.condition = condition;
    const { disk } = checks;
    const text = condition.canCache === false ? condition.diskFaults.join("; ") : null;
    if (disk.fault === null ? text !== null : disk.isDue(this.#nowMs)) this.#end(disk, text);
    for (const place of condition.stalledReads) this.suspectStore(id, place, "read");
    for (const { check, place } of checks.stores.values())
      if (check.fault !== null) this.suspectStore(id, place, "read");
    this.noteWaits(id, condition.openReadCount ?? 0);
  }

  noteWaits(id: WorkerId, count: number): void {
    const [checks, nowMs] = [this.#checks.get(id), this.#nowMs];
    if (checks !== undefined && count > 0)
      checks.waits = { count: this.#waitCountOf(checks) + count, lastMs: nowMs };
    if (nowMs >= this.#reviewAtMs) this.#review();
  }

  suspectStore(id: WorkerId, place: StorePlace, use: keyof typeof STORE_TIMEOUT_MS): void {
    const { stores } = this.#checksOf(id);
    const check = stores.get(place.mountId)?.check ?? new Check();
    const worker = check.isDue(this.#nowMs) && this.#live().find((one) => one.id === id);
    if (!worker) return;
    stores.set(place.mountId, { check, place });
    check.begin(this.#nowMs);
    // Not all who may read the report may see the file's name.
    const store = /^[\w+.-]+:\/\/[^/]+/.exec(place.ufsPath)?.[0] ?? "a mounted folder";
    const text = `it cannot reach ${store}, which other workers can`;
    void isCutOff(this.#probeOf(worker), place, STORE_TIMEOUT_MS[use]).then((isCut) =>
      this.#end(check, isCut ? text : null),
    );
  }

  get #nowMs(): number {
    return this.#parts.world.clock.monotonicMs();
  }

  #live(): WorkerInfo[] {
    return this.#parts.workers().filter(({ isLive }) => isLive);
  }

  #checksOf(id: WorkerId): Checks {
    const checks = this.#checks.get(id) ?? new Checks();
    this.#checks.set(id, checks);
    return checks;
  }

  #end(check: Check, text: string | null): void {
    check.end(this.#nowMs, text);
    this.#review();
  }

  #review(): void {
    this.#reviewAtMs = this.#nowMs + REVIEW_EVERY_MS;
    const live = this.#live();
    const ids = new Set(live.map(({ id }) => id));
    for (const id of this.#checks.keys()) if (!ids.has(id)) this.#checks.delete(id);
    this.#eject(live.filter(({ isDecommissioned }) => !isDecommissioned));
    const speeds = live
      .map(({ id }) => this.#checksOf(id).linkBytesPerSecond)
      .sort((a, b) => a - b);
    // Traffic alone is no measure: a slow worker slows down all.
    if (this.#nowMs < this.#linkSpeed.untilMs) this.#noteLinkSpeed(speeds[speeds.length >> 1] ?? 0);
    const suspect = this.#isProbingLink ? undefined : this.#nextSuspect(live);
    if (suspect !== undefined) void this.#probeLink(suspect);
  }

  #eject(workers: readonly WorkerInfo[]): void {
    const { limits, nameOf, onEvent } = this.#parts;
    const faulty = workers.flatMap((worker) => {
      const [fault] = this.#checksOf(worker.id).faults();
      return fault === undefined ? [] : { fault, ...worker };
    });
    faulty.sort((a, b) => a.fault.sinceMs - b.fault.sinceMs);
    const chosen = new Set(chooseEjected(workers, faulty, limits()));
    const ejected = faulty.filter(({ id }) => chosen.has(id));
    for (const worker of ejected)
      if (!this.#ejected.has(worker.id)) {
        mark("worker.ejected");
        onEvent({ kind: "workerEjected", worker: nameOf(worker), reason: worker.fault.text });
      }
    for (const worker of workers)
      if (this.#ejected.has(worker.id) && !chosen.has(worker.id) && !worker.isSilent)
        onEvent({ kind: "workerReturned", worker: nameOf(worker) });
    this.#ejected = new Map(ejected.map(({ id, fault }) => [id, fault.cause]));
  }

  #waitCountOf({ waits }: Checks): number {
    return this.#nowMs - waits.lastMs < SUSPICION_TTL_MS ? waits.count : 0;
  }

  #noteLinkSpeed(bytesPerSecond: number): void {
    if (this.#nowMs >= this.#linkSpeed.untilMs || bytesPerSecond > this.#linkSpeed.bytesPerSecond)
      this.#linkSpeed = { bytesPerSecond, untilMs: this.#nowMs + LINK_SPEED_TTL_MS };
  }

  /** Reads wait for a popular worker, too. But its link carries as much as any. */
  #isBusy({ linkBytesPerSecond }: Checks): boolean {
    const { bytesPerSecond, untilMs } = this.#linkSpeed;
    return this.#nowMs < untilMs && OUTLIER_FACTOR * linkBytesPerSecond > bytesPerSecond;
  }

  #nextSuspect(live: readonly WorkerInfo[]): WorkerInfo | undefined {
    const urgencyOf = ({ id, isSilent }: WorkerInfo) => {
      const checks = this.#checksOf(id);
      if (isSilent || checks.condition === null || !checks.link.isDue(this.#nowMs)) return 0;
      if (checks.link.fault !== null) return Number.MAX_SAFE_INTEGER;
      return this.#isBusy(checks) ? 0 : this.#waitCountOf(checks);
    };
    return live.filter((one) => urgencyOf(one) > 0).sort((a, b) => urgencyOf(b) - urgencyOf(a))[0];
  }

  /** One at a time in the whole cluster, which bounds the traffic of probes. */
  async #probeLink(worker: WorkerInfo): Promise<void> {
    const checks = this.#checksOf(worker.id);
    const { link, condition: before } = checks;
    const wasSlow = link.fault !== null;
    link.begin(this.#nowMs);
    this.#isProbingLink = true;
    const hasReported = () => checks.condition !== before;
    const result = await probeLink(this.#probeOf(worker), wasSlow, hasReported);
    this.#isProbingLink = false;
    checks.waits.count = 0;
    if (result === null) return link.abandon(this.#nowMs);
    this.#noteLinkSpeed(result.referenceBytesPerSecond);
    if (!result.isSlow) return this.#end(link, null);
    if (wasSlow || this.#isBusy(checks)) return link.abandon(this.#nowMs);
    const speed = `${formatSize(Math.round(this.#linkSpeed.bytesPerSecond))}/s`;
    this.#end(link, `it sends at less than 1/${OUTLIER_FACTOR} of the other workers' ${speed}`);
  }

  /** Witnesses are drawn from different hosts, healthy ones first. A standby has none. */
  #probeOf({ address: suspect }: WorkerInfo): Probe {
    const { calls, world, isServing } = this.#parts;
    const others = (isServing() ? this.#live() : [])
      .filter(({ address, isSilent }) => !isSilent && address.host !== suspect.host)
      .map(({ id, address }) => {
        const rank = this.#checksOf(id).faults().length + world.random.uint32() / 2 ** 32;
        return { address, rank };
      })
      .sort((a, b) => a.rank - b.rank);
    const byHost = new Map(others.map(({ address }) => [address.host, address]));
    return { calls, world, suspect, witnesses: [...byHost.values()].slice(0, WITNESSES_MAX) };
  }
}
