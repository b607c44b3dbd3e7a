/**
 * The block master: which worker has which block. Every master builds this in memory from the
 * workers' reports, so that a new leader knows all locations at once.
 *
 * The journaled namespace knows which blocks exist, and their lengths. From that the block master
 * decides which copies workers should delete; only the serving leader tells them:
 * - blocks that the namespace removed (`blocksRemoved`), at once;
 * - orphans: blocks which the namespace does not know. A report may overtake the journal, so a
 *   block is an orphan only if it is unknown twice, `orphanGraceMs` apart, on a master that serves.
 *   The master may have been suspended meanwhile, and not know files of the next leader, so it
 *   first makes sure that it still leads. A patrol finds them, a thousand blocks or two a second.
 * The request to delete a block is repeated until the worker reports that it is removed.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import {
  type BlockId,
  containerIdOf,
  isPartialId,
  partialIdOf,
  type WorkerId,
  wholeIdOf,
} from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { Clock } from "../../base/world/ports.ts";
import type {
  BlockInfo,
  BlockLocation,
  BlockMaster,
  BlockNamespace,
  BlocksOnTier,
  HeartbeatReply,
  WorkerInfo,
  WorkerRegistration,
} from "../model/api.ts";
import { avoidedLast } from "../model/offered_locations.ts";
import { BlockMap, type Holder, PART_COUNT, TIER_MAX } from "./block_map.ts";
import { type Worker, WorkerRegistry } from "./worker_registry.ts";

export type BlockMasterOptions = {
  /** A worker that is silent for this long is lost, and its blocks no longer have locations. */
  readonly workerTimeoutMs: number;
  /** How long lost workers stay in the list. */
  readonly lostWorkerForgetMs: number;
  /** How long a block must be unknown to the namespace before workers are told to free it. */
  readonly orphanGraceMs: number;
};

export type BlockMasterEvent =
  | {
      readonly kind: "workerRegistered";
      readonly workerId: WorkerId;
      readonly address: WorkerNetAddress;
      readonly blockCount: number;
    }
  | {
      readonly kind: "workerLost";
      readonly workerId: WorkerId;
      readonly address: WorkerNetAddress;
      readonly blockCount: number;
    }
  | {
      readonly kind: "workerForgotten" | "workerReplaced";
      readonly workerId: WorkerId;
      readonly address: WorkerNetAddress;
    }
  | {
      readonly kind: "workerLeft";
      readonly workerId: WorkerId;
      readonly address: WorkerNetAddress;
      readonly blockCount: number;
    }
  | {
      readonly kind: "workerDecommissioned" | "workerEnabled";
      readonly workerId: WorkerId;
      readonly address: WorkerNetAddress;
    }
  | { readonly kind: "orphansFound"; readonly blockCount: number };

type BeginFacts = Parameters<BlockMaster["beginRegistration"]>[1];
type Report = Parameters<BlockMaster["heartbeat"]>[1];
type Commit = Parameters<BlockMaster["commitBlock"]>[1];

/** One registration of a worker. */
type Holding = {
  readonly worker: Worker;
  readonly holder: Holder;
  /** Blocks that the worker has and should delete; those requested last are at the end. */
  readonly pendingFrees: Set<BlockId>;
};

/** An unfinished registration, whose blocks are not visible yet. */
type OpenRegistration = {
  readonly holding: Holding;
  /**
   * Blocks that were removed since the registration began, since the worker's list may be older.
   */
  readonly removed: Set<BlockId>;
  heardAtMs: number;
};

/** Maximum number of ids in one reply: some 100 kB. */
const FREES_PER_REPLY = 10_000;
/**
 * Slots that the patrol checks per millisecond. Each takes some ten microseconds, so it uses about
 * 1 % of a core.
 */
const PATROL_SLOTS_PER_MS = 2;
const PATROL_SLOTS_MAX = 4000;
/**
 * Maximum number of blocks that wait for the end of the grace period; the patrol finds others
 * later.
 */
const SUSPECTS_MAX = 100_000;
/** Minimum time between two checks for silent workers. */
const EXPIRE_EVERY_MS = 250;
/** How long readers wait for a worker that has stopped in order. */
const RESTART_MS = 60_000;
/** Blocks by which the disks of a worker are recognised. */
const SAMPLE_BLOCKS = 64;
/** Fastest tier first, the order in which clients expect locations. */
const TIER_ORDER = ["MEM", "SSD", "HDD"];

export type SoftBlockMaster = BlockMaster & {
  /**
   * Checks for silent workers. All other calls do this too, so it matters only when there are none.
   */
  checkWorkers(): void;
  /** The blocks of a live worker, in parts that each take about a millisecond. */
  blocksOf(workerId: WorkerId): Iterable<readonly BlockId[]>;
};

type Parts = {
  readonly namespace: BlockNamespace;
  /** Whether this master leads and has applied all entries of earlier terms. */
  readonly isServing: () => boolean;
  /** Left out: no worker is ejected. */
  readonly ejectionOf?: (workerId: WorkerId) => WorkerInfo["ejection"];
  readonly clock: Clock;
  readonly options: BlockMasterOptions;
  readonly onEvent: (event: BlockMasterEvent) => void;
};

class BlockMasterOfReports implements SoftBlockMaster {
  readonly #ejectionOf: NonNullable<Parts["ejectionOf"]>;
  readonly #namespace: BlockNamespace;
  readonly #isServing: () => boolean;
  readonly #clock: Clock;
  readonly #options: BlockMasterOptions;
  readonly #onEvent: (event: BlockMasterEvent) => void;
  readonly #registry: WorkerRegistry;
  readonly #blocks = new BlockMap();
  /** Registrations of live workers. */
  readonly #holdings = new Map<WorkerId, Holding>();
  readonly #open = new Map<WorkerId, OpenRegistration>();
  /** The last registrations of workers that have stopped in order, and may be restarting. */
  readonly #stopped = new Map<WorkerId, { readonly holding: Holding; readonly untilMs: number }>();
  /** Finished and unfinished registrations, by their number in the block map. */
  readonly #byHolder = new Map<Holder, Holding>();
  readonly #tiers: { readonly tierAlias: string; readonly mediumType: string }[] = [];
  readonly #tierNumbers = new Map<string, number>();
  /** Blocks unknown to the namespace, with the time when that was first seen; oldest first. */
  readonly #suspects = new Map<BlockId, number>();
  /** The highest id of a block that a worker has reported. */
  #newest = 0n as BlockId;
  #expireAtMs = 0;
  #patrolledMs: number;

  constructor(parts: Parts) {
    this.#ejectionOf = parts.ejectionOf ?? (() => undefined);
    this.#namespace = parts.namespace;
    this.#isServing = parts.isServing;
    this.#clock = parts.clock;
    this.#options = parts.options;
    this.#onEvent = parts.onEvent;
    this.#registry = new WorkerRegistry(parts.clock, parts.options);
    this.#patrolledMs = parts.clock.monotonicMs();
  }

  workerIdOf(address: WorkerNetAddress): WorkerId {
    return this.#registry.identify(address);
  }

  beginRegistration(workerId: WorkerId, facts: BeginFacts): WorkerRegistration {
    const worker = this.#registry.find(workerId);
    if (worker === null) throw unknownWorker(workerId);
    const before = this.#open.get(workerId);
    if (before !== undefined) this.#abandon(before);
    const holding = { worker, holder: this.#blocks.newHolder(), pendingFrees: new Set<BlockId>() };
    const heardAtMs = this.#clock.monotonicMs();
    const open: OpenRegistration = { holding, removed: new Set(), heardAtMs };
    this.#open.set(workerId, open);
    this.#byHolder.set(holding.holder, holding);
    return {
      addBlocks: (blocks) => this.#addRegistered(open, blocks),
      finish: () => this.#finishRegistration(open, facts),
    };
  }

  #addRegistered(open: OpenRegistration, blocks: readonly BlocksOnTier[]): void {
    const { worker, holder } = this.#current(open).holding;
    open.heardAtMs = this.#clock.monotonicMs();
    this.#registry.heard(worker);
    for (const { tierAlias, mediumType, blockIds } of blocks) {
      const tier = this.#tierNumber(tierAlias, mediumType);
      for (const blockId of blockIds) {
        if (open.removed.size > 0 && open.removed.has(blockId)) continue;
        this.#blocks.add(blockId, holder, tier);
        if (blockId > this.#newest) this.#newest = blockId;
      }
    }
  }

  #finishRegistration(open: OpenRegistration, facts: BeginFacts): void {
    const { worker, holder, pendingFrees } = this.#current(open).holding;
    this.#open.delete(worker.id);
    const before = this.#holdings.get(worker.id);
    for (const blockId of before?.pendingFrees ?? []) {
      if (this.#blocks.has(blockId, holder)) pendingFrees.add(blockId);
    }
    if (before !== undefined) this.#drop(before);
    this.#forgetStopped(worker.id);
    this.#holdings.set(worker.id, open.holding);
    this.#registry.registered(worker, facts);
    this.#markPredecessors(open.holding);
    const { id: workerId, address } = worker;
    const blockCount = this.#blocks.countOf(holder);
    this.#onEvent({ kind: "workerRegistered", workerId, address, blockCount });
  }

  /**
   * Finds the entries whose disks a worker has registered with. The placement id alone does not
   * show that: it comes from a worker's first address, which a new worker may have got since.
   */
  #markPredecessors({ worker, holder }: Holding): void {
    if (worker.placementId === undefined) return;
    for (const other of this.#registry.list()) {
      if (other === worker || other.placementId !== worker.placementId) continue;
      const holding = this.#holdings.get(other.id);
      const sample = holding === undefined ? other.lostSample : this.#sampleOf(holding);
      // Most, since a new worker soon caches some of the same blocks.
      const heldCount = sample.filter((blockId) => this.#blocks.has(blockId, holder)).length;
      if (sample.length === 0 || 2 * heldCount > sample.length) other.hasSuccessor = true;
    }
  }

  #sampleOf({ holder }: Holding): readonly BlockId[] {
    const count = Math.min(SAMPLE_BLOCKS, this.#blocks.countOf(holder));
    const sample: BlockId[] = [];
    for (let part = 0; part < PART_COUNT && sample.length < count; part++)
      sample.push(...this.#blocks.blocksOf(holder, part).slice(0, count - sample.length));
    return sample;
  }

  #current(open: OpenRegistration): OpenRegistration {
    const { id } = open.holding.worker;
    if (this.#open.get(id) === open) return open;
    throw new RockpoolError(
      "ABORTED",
      `Registration of worker ${id} was aborted: it took too long, or the worker began another one`,
      "The worker registers again by itself",
    );
  }

  #abandon(open: OpenRegistration): void {
    this.#open.delete(open.holding.worker.id);
    this.#drop(open.holding);
  }

  #drop(holding: Holding): void {
    this.#byHolder.delete(holding.holder);
    this.#blocks.retire(holding.holder);
  }

  #forgetStopped(workerId: WorkerId): void {
    const stopped = this.#stopped.get(workerId);
    if (stopped !== undefined) this.#drop(stopped.holding);
    this.#stopped.delete(workerId);
  }

  checkWorkers(): void {
    this.#expireAtMs = 0;
    this.#expire();
  }

  #expire(): void {
    const now = this.#clock.monotonicMs();
    if (now < this.#expireAtMs) return;
    this.#expireAtMs = now + EXPIRE_EVERY_MS;
    for (const [id, { untilMs }] of this.#stopped) if (now >= untilMs) this.#forgetStopped(id);
    for (const worker of this.#registry.removeReplaced()) this.#forgetReplaced(worker);
    const { lost, forgotten } = this.#registry.expire();
    for (const { id: workerId, address } of lost) {
      const holding = this.#holdings.get(workerId);
      invariant(holding !== undefined, "a live worker has a holding");
      const blockCount = this.#blocks.countOf(holding.holder);
      holding.worker.lostSample = this.#sampleOf(holding);
      this.#holdings.delete(workerId);
      this.#drop(holding);
      this.#onEvent({ kind: "workerLost", workerId, address, blockCount });
    }
    for (const open of this.#open.values()) {
      if (now - open.heardAtMs >= this.#options.workerTimeoutMs) this.#abandon(open);
    }
    for (const { id: workerId, address } of forgotten) {
      this.#onEvent({ kind: "workerForgotten", workerId, address });
    }
  }

  #forgetReplaced({ id: workerId, address }: Worker): void {
    const [open, holding] = [this.#open.get(workerId), this.#holdings.get(workerId)];
    if (open !== undefined) this.#abandon(open);
    if (holding !== undefined) this.#drop(holding);
    this.#holdings.delete(workerId);
    this.#onEvent({ kind: "workerReplaced", workerId, address });
  }

  *blocksOf(workerId: WorkerId): Iterable<readonly BlockId[]> {
    for (let part = 0; part < PART_COUNT; part++) {
      // The worker may register again meanwhile.
      const holding = this.#holdings.get(workerId);
      if (holding !== undefined)
        yield this.#blocks.blocksOf(holding.holder, part).filter((id) => !isPartialId(id));
    }
  }

  heartbeat(workerId: WorkerId, report: Report): HeartbeatReply {
    // Noted first, since a worker that calls is alive, even after a long silence.
    const holding = this.#holdings.get(workerId);
    if (holding !== undefined) this.#registry.heard(holding.worker);
    this.#expire();
    if (holding === undefined) return { kind: "register" };
    const { usedBytesOnTiers, capacityBytesOnTiers } = report;
    this.#registry.measured(holding.worker, usedBytesOnTiers, capacityBytesOnTiers);
    this.#applyDeltas(holding, report);
    if (!this.#isServing() || !this.#namespace.isReady()) {
      this.#suspects.clear();
      return { kind: "nothing" };
    }
    this.#namespace.noteNewest(this.#newest);
    this.#patrol();
    return replyOf(holding.pendingFrees, (blockId) => this.#isKeptOpen(wholeIdOf(blockId)));
  }

  /** A block that is only freed can be read from the under store again. */
  #isKeptOpen(blockId: BlockId): boolean {
    return this.#namespace.mayBeOpen?.(blockId) === true && !this.#namespace.mayHave(blockId);
  }

  /** A block in both lists was removed and then added again. */
  #applyDeltas({ worker, holder, pendingFrees }: Holding, { removed, added }: Report): void {
    const open = this.#open.get(worker.id);
    for (const blockId of removed) {
      this.#blocks.remove(blockId, holder);
      pendingFrees.delete(blockId);
      if (open === undefined) continue;
      this.#blocks.remove(blockId, open.holding.holder);
      open.holding.pendingFrees.delete(blockId);
      open.removed.add(blockId);
    }
    for (const { tierAlias, mediumType, blockIds } of added) {
      const tier = this.#tierNumber(tierAlias, mediumType);
      for (const blockId of blockIds) this.#place(blockId, holder, tier, open);
    }
  }

  #place(blockId: BlockId, holder: Holder, tier: number, open: OpenRegistration | undefined): void {
    this.#blocks.add(blockId, holder, tier);
    if (blockId > this.#newest) this.#newest = blockId;
    if (open !== undefined) this.#blocks.add(blockId, open.holding.holder, tier);
  }

  setStanding(workerId: WorkerId, isDecommissioned: boolean): void {
    const worker = this.#holdings.get(workerId)?.worker;
    if (worker === undefined || worker.isDecommissioned === isDecommissioned) return;
    worker.isDecommissioned = isDecommissioned;
    const { address } = worker;
    const kind = isDecommissioned ? "workerDecommissioned" : "workerEnabled";
    this.#onEvent({ kind, workerId, address });
  }

  leave(workerId: WorkerId): void {
    const open = this.#open.get(workerId);
    if (open !== undefined) this.#abandon(open);
    const worker = this.#registry.find(workerId);
    if (worker === null) return;
    const holding = this.#holdings.get(workerId);
    const blockCount = holding === undefined ? 0 : this.#blocks.countOf(holding.holder);
    this.#holdings.delete(workerId);
    const untilMs = this.#clock.monotonicMs() + RESTART_MS;
    if (holding !== undefined) this.#stopped.set(workerId, { holding, untilMs });
    this.#registry.left(worker);
    this.#onEvent({ kind: "workerLeft", workerId, address: worker.address, blockCount });
  }

  async commitBlock(workerId: WorkerId, block: Commit): Promise<void> {
    // The block is journaled even if this master does not know the worker, which may happen just
    // after the master's restart. The next heartbeat then tells the worker to register, and it
    // reports the block.
    const { blockId, lengthBytes, tierAlias, mediumType, usedBytesOnTier, isWithFile } = block;
    const tier = this.#tierNumber(tierAlias, mediumType);
    await this.#namespace.commitBlock(blockId, lengthBytes, isWithFile);
    const holding = this.#holdings.get(workerId);
    const open = this.#open.get(workerId);
    // The block may have counted as an orphan before it was committed.
    holding?.pendingFrees.delete(blockId);
    open?.holding.pendingFrees.delete(blockId);
    if (holding !== undefined) {
      this.#registry.measured(holding.worker, { [tierAlias]: usedBytesOnTier }, {});
      this.#place(blockId, holding.holder, tier, open);
    } else if (open !== undefined) {
      this.#place(blockId, open.holding.holder, tier, open);
    }
  }

  noteCopy(workerId: WorkerId, blockId: BlockId): void {
    const holding = this.#holdings.get(workerId);
    const alias = holding?.worker.tiers[0]?.alias;
    // A heartbeat knows the tier better.
    if (holding === undefined || alias === undefined || this.#blocks.has(blockId, holding.holder))
      return;
    const tier = this.#tierNumber(alias, alias);
    this.#place(blockId, holding.holder, tier, this.#open.get(workerId));
  }

  commitBlockInUfs(blockId: BlockId, lengthBytes: number): Promise<void> {
    return this.#namespace.commitBlock(blockId, lengthBytes);
  }

  checkFoundBlocks(blockIds: readonly BlockId[]) {
    if (!this.#namespace.isReady())
      throw new RockpoolError("UNAVAILABLE", "The namespace is being restored", "Ask again");
    const below = this.#namespace.restoredBelow();
    const lengths = blockIds.map((id) =>
      containerIdOf(id) < below ? this.#namespace.blockLength(id) : null,
    );
    return { hasBackup: below > 0n, lengths };
  }

  async getBlockInfo(blockId: BlockId): Promise<BlockInfo> {
    const currentId = this.#namespace.currentId?.(blockId) ?? blockId;
    const lengthBytes = this.#namespace.blockLength(currentId);
    if (lengthBytes === null) {
      throw new RockpoolError(
        "NOT_FOUND",
        `Block ${blockId} not found`,
        "Its file was removed or never completed: ask for the file's status again",
      );
    }
    const locations = avoidedLast(this.locationsOf(currentId));
    const isRestarting = locations.length === 0 && this.#awaitsWorker(currentId);
    return { blockId, lengthBytes, locations, ...(isRestarting && { isRestarting }) };
  }

  /** Whether a holder of the block has just stopped, or all workers that could fetch it drain. */
  #awaitsWorker(blockId: BlockId): boolean {
    for (const { holding } of this.#stopped.values())
      if (this.#blocks.has(blockId, holding.holder)) return true;
    const live = this.workers().filter(({ isLive }) => isLive);
    return live.length > 0 && live.every(({ isDecommissioned }) => isDecommissioned);
  }

  locationsOf(blockId: BlockId): readonly BlockLocation[] {
    this.#expire();
    const found: BlockLocation[] = [];
    this.#blocks.forEachHolder(blockId, (holder, tierNumber) => {
      const holding = this.#byHolder.get(holder);
      const tier = this.#tiers[tierNumber];
      invariant(holding !== undefined && tier !== undefined, "who holds blocks is known");
      const { worker } = holding;
      if (this.#holdings.get(worker.id) !== holding) return; // not yet registered, or stopped
      const location = { workerId: worker.id, workerAddress: worker.address, ...tier };
      const isAvoided = this.#registry.isSilent(worker) || this.#ejectionOf(worker.id) === "link";
      found.push(isAvoided ? { isAvoided, ...location } : location);
    });
    if (found.length > 1) found.sort((a, b) => tierRank(a.tierAlias) - tierRank(b.tierAlias));
    return found;
  }

  blocksRemoved(blockIds: readonly BlockId[]): void {
    for (const blockId of blockIds) {
      this.#free(blockId);
      this.#free(partialIdOf(blockId));
    }
  }

  #free(blockId: BlockId): void {
    this.#blocks.forEachHolder(blockId, (holder) => {
      this.#byHolder.get(holder)?.pendingFrees.add(blockId);
    });
  }

  /**
   * Searches for blocks that the namespace does not know. Those that are still unknown after the
   * grace period are orphans.
   */
  #patrol(): void {
    const now = this.#clock.monotonicMs();
    const orphans: BlockId[] = [];
    let looked = 0;
    for (const [blockId, sinceMs] of this.#suspects) {
      if (now - sinceMs < this.#options.orphanGraceMs || looked === FREES_PER_REPLY) break;
      looked++;
      this.#suspects.delete(blockId);
      if (!this.#namespace.mayHave(wholeIdOf(blockId))) orphans.push(blockId);
    }
    if (orphans.length > 0) this.#namespace.whenCurrent(() => this.#freeOrphans(orphans));
    const slots = Math.min(PATROL_SLOTS_MAX, (now - this.#patrolledMs) * PATROL_SLOTS_PER_MS);
    if (slots < 1) return;
    this.#patrolledMs = now;
    this.#blocks.patrol(Math.floor(slots), (blockId, holder) => {
      if (this.#suspects.size >= SUSPECTS_MAX || this.#suspects.has(blockId)) return;
      if (this.#byHolder.get(holder)?.pendingFrees.has(blockId)) return;
      if (!this.#namespace.mayHave(wholeIdOf(blockId))) this.#suspects.set(blockId, now);
    });
  }

  #freeOrphans(suspects: readonly BlockId[]): void {
    const orphans = suspects.filter((blockId) => !this.#namespace.mayHave(wholeIdOf(blockId)));
    for (const blockId of orphans) this.#free(blockId);
    if (orphans.length > 0) this.#onEvent({ kind: "orphansFound", blockCount: orphans.length });
  }

  relaysAt(ip: string): readonly WorkerId[] {
    const relays: WorkerId[] = [];
    for (const { worker } of this.#holdings.values()) {
      if (worker.relayIp !== ip) continue;
      const isEjected = this.#ejectionOf(worker.id) !== undefined;
      if (isEjected || worker.isDecommissioned || this.#registry.isSilent(worker)) return [];
      relays.push(worker.id);
    }
    return relays;
  }

  workers(): readonly WorkerInfo[] {
    this.#expire();
    return this.#registry.list().map((worker) => {
      const holding = this.#holdings.get(worker.id);
      const ejection = this.#ejectionOf(worker.id);
      return {
        id: worker.id,
        ...(worker.placementId !== undefined && { placementId: worker.placementId }),
        address: worker.address,
        isLive: holding !== undefined,
        ...(this.#registry.isSilent(worker) && { isSilent: true }),
        ...(ejection !== undefined && { ejection }),
        isDecommissioned: worker.isDecommissioned,
        lastContactMs: worker.lastContactMs,
        heardAtMs: worker.heardAtMs,
        startedMs: worker.registeredMs,
        tiers: worker.tiers,
        ...worker.build,
        blockCount: holding === undefined ? 0 : this.#blocks.countOf(holding.holder),
      };
    });
  }

  #tierNumber(tierAlias: string, mediumType: string): number {
    const key = `${tierAlias}\n${mediumType}`;
    const known = this.#tierNumbers.get(key);
    if (known !== undefined) return known;
    if (this.#tiers.length > TIER_MAX) {
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `Cannot take tier ${tierAlias} of medium ${mediumType}: ${TIER_MAX + 1} kinds are known`,
        "Use the tier names MEM, SSD and HDD on all workers",
      );
    }
    this.#tierNumbers.set(key, this.#tiers.length);
    return this.#tiers.push({ tierAlias, mediumType }) - 1;
  }
}

/**
 * The next blocks to delete. They move to the end of the queue, so that blocks in use do not delay
 * others.
 */
function replyOf(
  pendingFrees: Set<BlockId>,
  isKept: (blockId: BlockId) => boolean,
): HeartbeatReply {
  if (pendingFrees.size === 0) return { kind: "nothing" };
  const blockIds: BlockId[] = [];
  for (const blockId of pendingFrees) {
    if (blockIds.length === FREES_PER_REPLY) break;
    blockIds.push(blockId);
  }
  for (const blockId of blockIds) {
    pendingFrees.delete(blockId);
    pendingFrees.add(blockId);
  }
  const freed = blockIds.filter((blockId) => !isKept(blockId));
  return freed.length === 0 ? { kind: "nothing" } : { kind: "free", blockIds: freed };
}

function tierRank(tierAlias: string): number {
  const at = TIER_ORDER.indexOf(tierAlias);
  return at < 0 ? TIER_ORDER.length : at;
}

function unknownWorker(workerId: WorkerId): RockpoolError {
  return new RockpoolError(
    "NOT_FOUND",
    `No worker with workerId ${workerId} is registered`,
    "The worker asks for its id and registers again by itself; see its log if it does not",
  );
}

export function createBlockMaster(parts: Parts): SoftBlockMaster {
  return new BlockMasterOfReports(parts);
}
