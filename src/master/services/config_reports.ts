/**
 * Configurations that standby masters and workers have reported. Every master keeps them in memory;
 * the leader compares them.
 *
 * Workers report to all masters when they register, standbys to each new leader. Number, length and
 * age of the reports are limited.
 * @module
 */
import { createHash } from "node:crypto";
import type { WorkerId } from "../../base/common/ids.ts";
import type { NodeConfiguration, ReportedProperty } from "../../base/conf/consistency.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { ConfigProperty } from "../../network/proto/gen/common.ts";
import type { BlockMaster } from "../model/api.ts";

/** Far more than any quorum has; limits the memory that callers can use. */
const MASTERS_MAX = 64;
const PROPERTIES_MAX = 5000;
const TEXT_LENGTH_MAX = 8192;

const DIRECTORIES_MAX = 1000;

type LostDirectories = ReadonlyMap<string, { readonly storage: readonly string[] }>;

type MasterReport = {
  readonly address: string;
  properties: ReadonlyMap<string, ReportedProperty> | null;
  /** The newest rules that the master knows; 0 for builds that do not report any. */
  rules: number;
  /** Monotonic clock. */
  heardAtMs: number;
};

/** @returns the stored part of a report */
function kept(configs: readonly ConfigProperty[]): ReadonlyMap<string, ReportedProperty> {
  const cut = (text: string) => text.slice(0, TEXT_LENGTH_MAX);
  return new Map(
    configs
      .slice(0, PROPERTIES_MAX)
      .map(({ name = "", value, source = "" }) => [
        cut(name),
        { value: value === undefined ? null : cut(value), source: cut(source) },
      ]),
  );
}

const REVISION = /^rules-(\d{1,9})$/;

/** The revision text with which a master reports the rules that it knows. */
export function revisionOfRules(rules: number): string {
  return `rules-${rules}`;
}

function rulesOfRevision(revision: string): number {
  return Number(REVISION.exec(revision)?.[1] ?? 0);
}

function idOf(address: string): bigint {
  return createHash("sha256").update(address).digest().readBigUInt64BE() >> 1n;
}

export class ConfigReports {
  readonly #clock: Clock;
  readonly #standbyTimeoutMs: () => number;
  readonly #masters = new Map<bigint, MasterReport>();
  readonly #lost = new Map<WorkerId, Map<string, readonly string[]>>();
  readonly #workers = new Map<WorkerId, ReadonlyMap<string, ReportedProperty>>();

  constructor(clock: Clock, standbyTimeoutMs: () => number) {
    this.#clock = clock;
    this.#standbyTimeoutMs = standbyTimeoutMs;
  }

  /** The id of a standby at "host:rpcPort", which is the same on every master. */
  masterIdOf(address: string): bigint {
    const id = idOf(address);
    if (!this.#masters.has(id)) {
      const [oldest] = this.#masters.keys();
      if (this.#masters.size >= MASTERS_MAX && oldest !== undefined) this.#masters.delete(oldest);
      const heardAtMs = this.#clock.monotonicMs();
      this.#masters.set(id, { address, properties: null, rules: 0, heardAtMs });
    }
    return id;
  }

  /** @returns false for an unknown id, which another master may have given out */
  registerMaster(id: bigint, configs: readonly ConfigProperty[] = [], revision = ""): boolean {
    const report = this.#masters.get(id);
    if (report === undefined) return false;
    report.properties = kept(configs);
    report.rules = rulesOfRevision(revision);
    report.heardAtMs = this.#clock.monotonicMs();
    return true;
  }

  /** @returns whether the configuration of this master is known; if not, it must register */
  heard(id: bigint): boolean {
    const report = this.#masters.get(id);
    if (report === undefined || report.properties === null) return false;
    report.heardAtMs = this.#clock.monotonicMs();
    return true;
  }

  /** The values of a property, as the standbys that have registered here report them. */
  valuesOf(key: string): readonly { readonly address: string; readonly value: string }[] {
    return [...this.#masters.values()].flatMap(({ address, properties }) => {
      const value = properties?.get(key)?.value ?? null;
      return value === null ? [] : [{ address, value }];
    });
  }

  /** Whether the expected number of other masters is live, and all know these rules. */
  doAllKnow(rules: number, self: string, otherCount: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const others = [...this.#masters.values()].filter(
      ({ address, heardAtMs }) => address !== self && nowMs - heardAtMs < this.#standbyTimeoutMs(),
    );
    return others.length >= otherCount && others.every((other) => other.rules >= rules);
  }

  registerWorker(id: WorkerId, configs: readonly ConfigProperty[]): void {
    if (configs.length > 0) this.#workers.set(id, kept(configs));
  }

  /**
   * Adds failed storage directories of a worker, by tier. A registration lists all of them, and
   * Alluxio's heartbeats only new ones.
   */
  noteLostStorage(id: WorkerId, lost: LostDirectories, isAll: boolean): void {
    const known = isAll ? new Map<string, readonly string[]>() : (this.#lost.get(id) ?? new Map());
    for (const [tier, { storage }] of lost) {
      const paths = new Set([...(known.get(tier) ?? []), ...storage.slice(0, DIRECTORIES_MAX)]);
      known.set(tier, [...paths].slice(0, DIRECTORIES_MAX));
    }
    if (known.size === 0) this.#lost.delete(id);
    else this.#lost.set(id, known);
  }

  /** Lost storage directories of live workers. */
  lostStorage(blocks: Pick<BlockMaster, "workers">) {
    const known = blocks.workers();
    const ids = new Set(known.map(({ id }) => id));
    for (const id of this.#lost.keys()) if (!ids.has(id)) this.#lost.delete(id);
    return known.flatMap(({ id, isLive, address }) => {
      const lost = this.#lost.get(id);
      return isLive && lost !== undefined ? [{ address, lost }] : [];
    });
  }

  /**
   * The configurations of all live processes that have reported, with that of this master first.
   * @param self address and configuration of this master
   */
  nodes(
    self: { readonly address: string; readonly configs: readonly ConfigProperty[] },
    blocks: Pick<BlockMaster, "workers">,
  ): readonly NodeConfiguration[] {
    const nowMs = this.#clock.monotonicMs();
    const nodes: NodeConfiguration[] = [
      { kind: "master", address: self.address, properties: kept(self.configs) },
    ];
    for (const [id, { address, properties, heardAtMs }] of this.#masters) {
      if (nowMs - heardAtMs >= this.#standbyTimeoutMs()) this.#masters.delete(id);
      else if (properties !== null && address !== self.address)
        nodes.push({ kind: "master", address, properties });
    }
    const known = blocks.workers();
    const ids = new Set(known.map(({ id }) => id));
    for (const id of this.#workers.keys()) if (!ids.has(id)) this.#workers.delete(id);
    for (const { id, isLive, address } of known) {
      const properties = this.#workers.get(id);
      if (isLive && properties !== undefined)
        nodes.push({ kind: "worker", address: `${address.host}:${address.rpcPort}`, properties });
    }
    return nodes;
  }
}
