/**
 * The known workers, with address, capacity, state and time of last contact. Every master builds
 * its registry from the workers' calls; nothing of it is journaled.
 *
 * States: known (asked for its id) → live (registered) → lost (silent too long) → live again, or
 * forgotten. A worker that shuts down is forgotten at once. A live one may be decommissioned.
 *
 * A worker is lost when it was silent for `workerTimeoutMs` *and* is still silent `CONFIRM_MS`
 * after we first noticed: after a suspension of the master's own machine all workers seem silent,
 * so it must first wait for their heartbeats.
 *
 * Long before that it is *silent*: it has missed three heartbeats while other workers were heard.
 * That only keeps clients away from it.
 *
 * A silent or lost worker is *replaced*, and forgotten at once, if it has not been heard since
 * another one registered with its disks, which the block master judges. Live clones are both heard.
 * @module
 */
import { createHash } from "node:crypto";
import { isIPv4 } from "node:net";
import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import type { BlockId, WorkerId } from "../../base/common/ids.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { TierUsage } from "../model/api.ts";

/** Two heartbeats, at one a second. */
const CONFIRM_MS = 2000;
const HEARTBEAT_INTERVAL_MS = 1000;
const MISSED_HEARTBEATS = 3;
/** Far more than any cluster has; limits the memory that clients can use by asking for ids. */
const WORKERS_MAX = 20_000;

export type WorkerBuild = {
  readonly buildVersion: string;
  readonly buildRevision: string;
  readonly vcpuCount: number;
};

/** Only the registry and the block master change it. */
export type Worker = {
  readonly id: WorkerId;
  /**
   * The same object is used in worker lists and block locations, since clients compare both field
   * by field.
   */
  address: WorkerNetAddress;
  placementId?: bigint | undefined;
  /** The IP address of its host, if it relays for Alluxio's clients. */
  relayIp?: string | undefined;
  state: "known" | "live" | "lost";
  /** As last reported by the worker: it serves its blocks, and gets no new ones. */
  isDecommissioned: boolean;
  /** Whether another worker has registered with its disks since it was last heard. */
  hasSuccessor: boolean;
  /** Some of the blocks that it had when it was lost. */
  lostSample: readonly BlockId[];
  tiers: TierUsage[];
  build: WorkerBuild;
  /** Wall clock, for display. */
  registeredMs: number;
  lastContactMs: number;
  /** Monotonic clock. */
  heardAtMs: number;
  suspectedAtMs: number | null;
  heartbeatIntervalMs: number;
};

export type Expired = { readonly lost: readonly Worker[]; readonly forgotten: readonly Worker[] };

/**
 * Computes the id of a worker, which is the same on every master and after every restart.
 * @returns 1 to 2^63 - 1
 */
export function workerIdOf(address: WorkerNetAddress): WorkerId {
  const { host, rpcPort, dataPort, webPort } = address;
  const hash = createHash("sha256").update(`${host}:${rpcPort}:${dataPort}:${webPort}`).digest();
  const id = hash.readBigUInt64BE() >> 1n;
  return (id === 0n ? 1n : id) as WorkerId; // the only place that creates worker ids
}

/** Read each time, since they may change while the master runs. */
export type RegistryOptions = {
  readonly workerTimeoutMs: number;
  readonly lostWorkerForgetMs: number;
};

/**
 * Reads an own property only, since a tier may have the name of an inherited one, such as
 * "constructor".
 */
function bytesOf(byTier: Readonly<Record<string, number>>, alias: string): number | undefined {
  return Object.hasOwn(byTier, alias) ? byTier[alias] : undefined;
}

export class WorkerRegistry {
  readonly #workers = new Map<WorkerId, Worker>();
  readonly #clock: Clock;
  readonly #options: RegistryOptions;
  /** When any worker was heard last. */
  #lastHeardMs = 0;
  /** End of the last time in which no worker was heard: this master may have been the cause. */
  #resumedMs = 0;

  constructor(clock: Clock, options: RegistryOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /**
   * The id of a worker, which is remembered with its address until it registers.
   * @throws RockpoolError RESOURCE_EXHAUSTED when too many workers are known
   */
  identify(address: WorkerNetAddress): WorkerId {
    const id = workerIdOf(address);
    const known = this.#workers.get(id);
    if (known !== undefined) {
      known.address = address;
      if (known.state === "known") this.heard(known);
      return id;
    }
    if (this.#workers.size >= WORKERS_MAX) {
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `Cannot take worker ${address.host}:${address.rpcPort}: ${WORKERS_MAX} workers are known`,
        "Lost workers are forgotten after a while; lower that time if addresses change often",
      );
    }
    this.#workers.set(id, {
      id,
      address,
      state: "known",
      isDecommissioned: false,
      hasSuccessor: false,
      lostSample: [],
      tiers: [],
      build: { buildVersion: "", buildRevision: "", vcpuCount: 0 },
      registeredMs: 0,
      lastContactMs: this.#clock.wallMs(),
      heardAtMs: this.#clock.monotonicMs(),
      suspectedAtMs: null,
      heartbeatIntervalMs: HEARTBEAT_INTERVAL_MS,
    });
    return id;
  }

  find(id: WorkerId): Worker | null {
    return this.#workers.get(id) ?? null;
  }

  /** Marks a worker as live after its registration. */
  registered(
    worker: Worker,
    facts: WorkerBuild & {
      readonly tiers: readonly TierUsage[];
      readonly heartbeatIntervalMs?: number | undefined;
      readonly placementId?: bigint | undefined;
      readonly relayIp?: string;
    },
  ): void {
    const { tiers, buildVersion, buildRevision, vcpuCount } = facts;
    worker.state = "live";
    worker.placementId = facts.placementId;
    const { host } = worker.address;
    worker.relayIp = facts.relayIp !== undefined && isIPv4(host) ? host : facts.relayIp;
    worker.tiers = [...tiers];
    // Faster heartbeats do not make the pauses of a busy machine shorter.
    worker.heartbeatIntervalMs = Math.max(HEARTBEAT_INTERVAL_MS, facts.heartbeatIntervalMs ?? 0);
    worker.build = { buildVersion, buildRevision, vcpuCount };
    worker.registeredMs = this.#clock.wallMs();
    this.heard(worker);
  }

  /** Removes a worker that shuts down. */
  left({ id }: Worker): void {
    this.#workers.delete(id);
  }

  heard(worker: Worker): void {
    worker.lastContactMs = this.#clock.wallMs();
    worker.heardAtMs = this.#clock.monotonicMs();
    worker.suspectedAtMs = null;
    worker.hasSuccessor = false;
    if (worker.heardAtMs - this.#lastHeardMs > 2 * worker.heartbeatIntervalMs)
      this.#resumedMs = worker.heardAtMs;
    this.#lastHeardMs = worker.heardAtMs;
  }

  isSilent({ state, heardAtMs, heartbeatIntervalMs }: Worker): boolean {
    const silentMs = this.#lastHeardMs - Math.max(heardAtMs, this.#resumedMs);
    return state === "live" && silentMs > MISSED_HEARTBEATS * heartbeatIntervalMs;
  }

  /** Updates the usage of tiers from a report; tiers that it does not contain are unchanged. */
  measured(
    worker: Worker,
    usedBytes: Readonly<Record<string, number>>,
    capacityBytes: Readonly<Record<string, number>>,
  ): void {
    const aliases = new Set([
      ...worker.tiers.map(({ alias }) => alias),
      ...Object.keys(capacityBytes),
    ]);
    worker.tiers = [...aliases].map((alias) => {
      const before = worker.tiers.find((tier) => tier.alias === alias);
      return {
        alias,
        capacityBytes: bytesOf(capacityBytes, alias) ?? before?.capacityBytes ?? 0,
        usedBytes: bytesOf(usedBytes, alias) ?? before?.usedBytes ?? 0,
      };
    });
  }

  /** Removes the workers that have returned under another address. @returns them */
  removeReplaced(): readonly Worker[] {
    const replaced = [...this.#workers.values()].filter(
      (worker) => worker.hasSuccessor && (worker.state === "lost" || this.isSilent(worker)),
    );
    for (const worker of replaced) this.left(worker);
    return replaced;
  }

  /** Moves workers that were silent too long to the next state. Must be called regularly. */
  expire(): Expired {
    const now = this.#clock.monotonicMs();
    const { workerTimeoutMs, lostWorkerForgetMs } = this.#options;
    const lost: Worker[] = [];
    const forgotten: Worker[] = [];
    for (const worker of this.#workers.values()) {
      const silentMs = now - worker.heardAtMs;
      if (worker.state === "live") {
        if (silentMs < workerTimeoutMs) continue;
        worker.suspectedAtMs ??= now;
        if (now - worker.suspectedAtMs < CONFIRM_MS) continue;
        worker.state = "lost";
        lost.push(worker);
      } else if (silentMs >= workerTimeoutMs + CONFIRM_MS + lostWorkerForgetMs) {
        this.#workers.delete(worker.id);
        if (worker.state === "lost") forgotten.push(worker);
      }
    }
    return { lost, forgotten };
  }

  /** Live workers, then lost ones, each in the order in which they became known. */
  list(): Worker[] {
    const all = [...this.#workers.values()];
    const inState = (state: Worker["state"]) => all.filter((worker) => worker.state === state);
    return [...inState("live"), ...inState("lost")];
  }
}
