/**
 * A block master with its clock and namespace, and what workers tell it.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { type BlockId, blockIdOf, type WorkerId } from "../../base/common/ids.ts";
import type { BlockNamespace, BlocksOnTier } from "../model/api.ts";
import { type BlockMasterEvent, createBlockMaster, type SoftBlockMaster } from "./block_master.ts";

export const TIMEOUT_MS = 10_000;
export const FORGET_MS = 60_000;
export const GRACE_MS = 30_000;
/** Time after which a silent worker is certainly lost: it is noticed once, and confirmed later. */
export const CONFIRM_MS = 2000;

export class FakeClock {
  nowMs = 1_000_000;

  monotonicMs(): number {
    return this.nowMs;
  }

  wallMs(): number {
    return this.nowMs + 1_700_000_000_000;
  }
}

/** The replicated state that all masters in a test share. */
export class FakeNamespace implements BlockNamespace {
  restoredBelow = () => 0n;
  readonly newest: BlockId[] = [];
  noteNewest = (blockId: BlockId) => void this.newest.push(blockId);
  whenCurrent = (then: () => void) => then();
  mayHave = (blockId: BlockId) => this.blockLength(blockId) !== null;
  isThere = true;
  readonly lengths = new Map<BlockId, number>();

  commitBlock(blockId: BlockId, lengthBytes: number): Promise<void> {
    if (this.gone.has(blockId))
      return Promise.reject(new RockpoolError("NOT_FOUND", `Block ${blockId} has no file`));
    this.lengths.set(blockId, lengthBytes);
    return Promise.resolve();
  }

  readonly gone = new Set<BlockId>();
  isReady() {
    return this.isThere;
  }

  blockLength(blockId: BlockId): number | null {
    return this.lengths.get(blockId) ?? null;
  }
}

export class Scene {
  readonly clock = new FakeClock();
  readonly namespace = new FakeNamespace();
  readonly events: BlockMasterEvent[] = [];
  isServing = true;
  readonly master: SoftBlockMaster = this.addMaster(() => this.isServing);

  addMaster(isServing: () => boolean): SoftBlockMaster {
    return createBlockMaster({
      namespace: this.namespace,
      isServing,
      clock: this.clock,
      options: {
        workerTimeoutMs: TIMEOUT_MS,
        lostWorkerForgetMs: FORGET_MS,
        orphanGraceMs: GRACE_MS,
      },
      onEvent: (event) => this.events.push(event),
    });
  }

  /** Advances the time while these workers send heartbeats. */
  pass(ms: number, ...alive: readonly WorkerId[]): void {
    const endMs = this.clock.nowMs + ms;
    while (this.clock.nowMs < endMs) {
      this.clock.nowMs = Math.min(endMs, this.clock.nowMs + 1000);
      for (const id of alive) this.master.heartbeat(id, report());
      this.master.checkWorkers();
    }
  }

  known(...blockIds: readonly BlockId[]): void {
    for (const blockId of blockIds) this.namespace.lengths.set(blockId, 100);
  }

  kinds(): string[] {
    return this.events.map(({ kind }) => kind);
  }
}

export function address(host: string, changes: Partial<WorkerNetAddress> = {}): WorkerNetAddress {
  return {
    host,
    containerHost: "",
    rpcPort: 29999,
    dataPort: 29999,
    webPort: 30000,
    domainSocketPath: "",
    tiers: [{ name: "node", value: host }],
    ...changes,
  };
}

export const block = (container: number, sequence = 0): BlockId =>
  blockIdOf(BigInt(container), sequence);
export const [A, B, C, D] = [block(1), block(2), block(3), block(4)];

export const inMemory = (...blockIds: readonly BlockId[]): BlocksOnTier => ({
  tierAlias: "MEM",
  mediumType: "MEM",
  blockIds,
});
export const onDisk = (...blockIds: readonly BlockId[]): BlocksOnTier => ({
  tierAlias: "HDD",
  mediumType: "HDD",
  blockIds,
});

export const FACTS = {
  tiers: [{ alias: "MEM", capacityBytes: 1000, usedBytes: 10 }],
  buildVersion: "2.9.4",
  buildRevision: "r1",
  vcpuCount: 4,
};

export function report(
  changes: { added?: BlocksOnTier[]; removed?: BlockId[]; usedBytes?: number } = {},
) {
  return {
    usedBytesOnTiers: { MEM: changes.usedBytes ?? 10 },
    capacityBytesOnTiers: {},
    added: changes.added ?? [],
    removed: changes.removed ?? [],
  };
}

export function register(
  master: SoftBlockMaster,
  host: string,
  ...blocks: readonly BlocksOnTier[]
): WorkerId {
  const id = master.workerIdOf(address(host));
  const registration = master.beginRegistration(id, FACTS);
  for (const some of blocks) registration.addBlocks([some]);
  registration.finish();
  return id;
}

export const hostsOf = (master: SoftBlockMaster, blockId: BlockId): string[] =>
  master.locationsOf(blockId).map(({ workerAddress }) => workerAddress.host);

/** A commit request of a worker. */
export const commit = (blockId: BlockId) => ({
  blockId,
  lengthBytes: 100,
  tierAlias: "MEM",
  mediumType: "MEM",
  usedBytesOnTier: 110,
});
