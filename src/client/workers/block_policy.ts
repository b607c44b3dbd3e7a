/**
 * Chooses the worker for a new block, and the order of workers to read a block from.
 * Pure: randomness is an argument. The rules are Alluxio's LocalFirstPolicy. A block that no worker
 * has is read through its owner, so that all clients share one fetch.
 * @module
 */

import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { byOwnership } from "../../base/common/placement.ts";
import { type Ejectable, preferHealthy } from "../../base/common/worker_faults.ts";
import type { Random } from "../../base/world/ports.ts";

export type WorkerView = Ejectable & {
  readonly id: bigint;
  /** The id by which it owns blocks. Workers without one do not relay reads. */
  readonly placementId?: bigint;
  readonly address: WorkerNetAddress;
  readonly isLive: boolean;
  readonly capacityBytes: number;
  readonly usedBytes: number;
};

/** The names of the client's host. A worker with one of them is local. */
export type Locality = ReadonlySet<string>;

/** Key of a worker in sets and messages. */
export function addressKey(address: WorkerNetAddress): string {
  return `${connectHost(address)}:${address.dataPort}`;
}

/** The host to connect to: the container's name if the worker runs in one. */
export function connectHost(address: WorkerNetAddress): string {
  return address.containerHost === "" ? address.host : address.containerHost;
}

export function isLocal(address: WorkerNetAddress, here: Locality): boolean {
  if (here.has(address.host)) return true;
  return address.tiers.some((tier) => tier.name === "node" && here.has(tier.value));
}

function pick<T>(items: readonly T[], random: Random): T | null {
  if (items.length === 0) return null;
  return items[random.uint32() % items.length] ?? null;
}

function shuffled<T>(items: readonly T[], random: Random): T[] {
  const mixed = [...items];
  for (let last = mixed.length - 1; last > 0; last--) {
    const other = random.uint32() % (last + 1);
    const held = mixed[last] as T; // both indices are below the length
    mixed[last] = mixed[other] as T;
    mixed[other] = held;
  }
  return mixed;
}

/**
 * The worker for a new block: a local one with enough storage, else any other. An ejected one is
 * the last choice.
 * @param failed keys of workers that this writer found dead or full
 * @returns null when no live worker's storage is as large as a block
 */
export function workerForWrite(
  workers: readonly WorkerView[],
  here: Locality,
  need: {
    readonly blockSizeBytes: number;
    readonly failed: ReadonlySet<string>;
    readonly random: Random;
  },
): WorkerView | null {
  const fitting = workers.filter(
    (worker) =>
      worker.isLive &&
      worker.capacityBytes >= need.blockSizeBytes &&
      !need.failed.has(addressKey(worker.address)),
  );
  const able = preferHealthy(fitting);
  const local = able.filter((worker) => isLocal(worker.address, here));
  return pick(local.length > 0 ? local : able, need.random);
}

/**
 * A worker to read a block from. `isHolder`: it has the block; otherwise it fetches it.
 */
export type ReadSource = {
  readonly address: WorkerNetAddress;
  readonly isHolder: boolean;
  readonly isLocal: boolean;
};

/**
 * Workers to read a block from, best first: local holders, then other holders in random order. If
 * the under store has the bytes, workers that can fetch them follow: its owner first.
 */
export function readSources(
  block: { readonly id: bigint; readonly holders: readonly WorkerNetAddress[] },
  choice: {
    readonly workers: readonly WorkerView[];
    readonly here: Locality;
    readonly isInUfs: boolean;
    readonly random: Random;
  },
): readonly ReadSource[] {
  const { here } = choice;
  const holders = shuffled(block.holders, choice.random).map((address) => ({
    address,
    isHolder: true,
    isLocal: isLocal(address, here),
  }));
  const sources: ReadSource[] = [
    ...holders.filter(isHere),
    ...holders.filter((one) => !isHere(one)),
  ];
  if (!choice.isInUfs) return sources;
  const held = new Set(sources.map((source) => addressKey(source.address)));
  const others = choice.workers.filter(
    (worker) => worker.isLive && !held.has(addressKey(worker.address)),
  );
  for (const { address } of byOwnership(block.id, others))
    sources.push({ address, isHolder: false, isLocal: isLocal(address, here) });
  return sources;
}

/**
 * The worker of this host through which a stored block can be read; null if there is none, or all
 * workers are on this host. Behind a slow link, its replicas are worth all the more.
 */
export function localRelay(
  block: { readonly id: bigint; readonly best: ReadSource },
  workers: readonly WorkerView[],
  here: Locality,
): WorkerNetAddress | null {
  const local = workers.filter((one) => one.isLive && isLocal(one.address, here));
  if (local.length === workers.length) return null;
  if (block.best.isLocal) return block.best.address;
  const able = local.filter(({ ejection = "link" }) => ejection === "link");
  return byOwnership(block.id, able)[0]?.address ?? null;
}

function isHere(source: ReadSource): boolean {
  return source.isLocal;
}
