/**
 * The worker's connection to one master: registration, heartbeats that report changed blocks, and
 * the master's commands.
 *
 * Each link has its own loop and back-off, so that a dead master does not delay the others. The
 * master learns of all blocks at registration, and of each change after that by heartbeats. Changes
 * whose heartbeat failed are sent again: repeating a change does no harm. The worker registers
 * again when too many changes are unsent, or when the master does not know it.
 * @module
 */

import { isRockpoolError, messageOf } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { ReportEntry } from "../../base/conf/report.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout, Pauses } from "../../base/world/waiting.ts";
import { BlockMasterWorkerService } from "../../network/proto/gen/block_master.ts";
import type { Command, MetricInit, WorkerNetAddress } from "../../network/proto/gen/common.ts";
import { CommandType } from "../../network/proto/gen/common.ts";
import { WorkerFarewell } from "../../network/proto/gen/rockpool_internal.ts";
import type { WorkerConditionInit } from "../../network/proto/gen/worker_condition.ts";
import type { RpcChannel } from "../../network/rpc/channel.ts";
import { isVersionMismatch } from "../../network/rpc/peer_version.ts";
import type { UsageMeter } from "../api/usage_meter.ts";
import type { BlockChange, MasterEvent, MasterState } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { TierStatus } from "../store/block_store_options.ts";
import type { StoragePlace } from "../store/directories.ts";
import type { HomeCluster } from "./home_cluster.ts";
import type { PlacementId } from "./placement_id.ts";

/** Block ids in one registration message: about 100 KB. */
const REGISTER_BATCH = 10_000;
/** Registration messages sent but not yet acknowledged. Same as in Alluxio's worker. */
const UNACKED_MAX = 2;
/** Unsent changes. With more, the worker registers again: that is cheaper, and bounds memory. */
export const CHANGES_MAX = 200_000;
/**
 * Added blocks in one heartbeat, and as many removed ones. The next heartbeat with the rest follows
 * at once.
 */
const CHANGES_PER_HEARTBEAT = 20_000;
/**
 * A change is reported after this delay, without waiting for the next regular heartbeat. Changes
 * during the delay go into the same message. A standby needs one only if it takes over.
 */
const CHANGE_DELAYS_MS = { all: 50, standbys: 250, nobody: Infinity };
/** Deadline of heartbeats and other short calls. */
const CALL_DEADLINE_MS = 5_000;
const REGISTER_DEADLINE_MS = 120_000;
/**
 * Deadline for telling a master that this worker leaves: a master that hangs must not delay the
 * stop.
 */
const LEAVE_WITHIN_MS = 500;
/** A hung disk must not stop the heartbeats that report it. */
const NOTE_WITHIN_MS = 1000;
const BACKOFF_MAX_MS = 3_000;
/**
 * Turns of the loop that `confirm` waits for: a master may first tell the worker to register, which
 * takes another turn.
 */
const CONFIRM_TURNS_MAX = 3;

type ReportedStore = Pick<
  BlockStore,
  "blockIds" | "has" | "lostDirectories" | "onChange" | "placeOf" | "remove" | "status"
>;

export type MasterLinkOptions = {
  readonly address: WorkerNetAddress;
  readonly heartbeatIntervalMs: number;
  readonly buildVersion: string;
  readonly buildRevision: string;
  readonly vcpuCount: number;
  /**
   * This worker's configuration, sent at registration. The master compares the configurations of
   * all nodes.
   */
  readonly configuration: readonly ReportEntry[];
  /** Metrics sent with each regular heartbeat: counts since the worker's start. */
  readonly metrics?: () => readonly MetricInit[];
  readonly condition?: () => WorkerConditionInit;
  readonly usage?: Pick<UsageMeter, "subscribe">;
  /** Whether the masters should place new blocks on other workers. */
  readonly isDecommissioned: () => boolean;
  readonly placementId?: PlacementId;
  /** Whether Alluxio's clients on this host should read remote blocks through this worker. */
  readonly isRelay?: boolean;
};

export class MasterLink {
  readonly #channel: RpcChannel;
  readonly #store: ReportedStore;
  readonly #home: Pick<HomeCluster, "check" | "note"> | null;
  readonly #world: World;
  readonly #options: MasterLinkOptions;
  /** That of a failed heartbeat is not repeated, since the master may have booked it. */
  readonly #takeUsage: ReturnType<UsageMeter["subscribe"]> | undefined;
  readonly #onEvent: (event: MasterEvent) => void;
  readonly #pauses: Pauses;
  #state: MasterState = "connecting";
  #workerId: bigint | null = null;
  #mustRegister = true;
  #versionMismatch: string | null = null;
  #hasSnapshot = false;
  /** Unsent changes. A block is in at most one of the two sets. */
  #added = new Set<BlockId>();
  #removed = new Set<BlockId>();
  #lastContactMs: number;
  /** Number of the loop's current turn. */
  #turn = 0;
  #waiters: { readonly turn: number; readonly resolve: () => void }[] = [];
  #isStopped = false;
  #loop: Promise<void> | null = null;
  /**
   * Ends when all blocks that the master ordered to remove are removed. They are removed one at a
   * time, and heartbeats do not wait for that.
   */
  #removing: Promise<void> = Promise.resolve();
  readonly #unsubscribe: () => void;
  /** When the most urgent of the unsent changes is due. */
  #changesDueMs = Infinity;
  /** When metrics and usage were last sent. Early heartbeats leave them out, as they are long. */
  #meteredMs = -Infinity;

  constructor(deps: {
    readonly channel: RpcChannel;
    readonly store: ReportedStore;
    /** Left out: any master may learn of the blocks. */
    readonly home?: Pick<HomeCluster, "check" | "note">;
    readonly world: World;
    readonly options: MasterLinkOptions;
    readonly onEvent: (event: MasterEvent) => void;
  }) {
    this.#channel = deps.channel;
    this.#store = deps.store;
    this.#home = deps.home ?? null;
    this.#world = deps.world;
    this.#options = deps.options;
    this.#takeUsage = this.#options.usage?.subscribe();
    this.#onEvent = deps.onEvent;
    this.#pauses = new Pauses(deps.world.timers);
    this.#lastContactMs = deps.world.clock.monotonicMs();
    this.#unsubscribe = deps.store.onChange((change) => this.#record(change));
  }

  get address(): string {
    return this.#channel.address;
  }

  get state(): MasterState {
    return this.#state;
  }

  /** The message of the last exchange, if that failed because one side is too old. */
  get versionMismatch(): string | null {
    return this.#versionMismatch;
  }

  /** The id that the master gave this worker; null before that. */
  get workerId(): bigint | null {
    return this.#workerId;
  }

  /**
   * When the master last answered, on the monotonic clock; the time of this link's creation if it
   * never did.
   */
  get lastContactMs(): number {
    return this.#lastContactMs;
  }

  start(): void {
    this.#loop ??= this.#run();
  }

  /**
   * Resolves when the master knows the worker and has answered a heartbeat sent after this call, or
   * when the master cannot be reached. A master that was restarted does not know the worker at
   * first.
   */
  async confirm(): Promise<void> {
    this.#meteredMs = -Infinity;
    for (let turns = 0; turns < CONFIRM_TURNS_MAX && !this.#isStopped; turns++) {
      const next = new Promise<void>((resolve) => {
        this.#waiters.push({ turn: this.#turn + 1, resolve });
      });
      this.#pauses.wake();
      await next;
      if (!this.#mustRegister) return;
    }
  }

  /**
   * Stops reporting, and tells the master that this worker leaves, so that the master forgets its
   * blocks at once. A master that does not answer notices by the missing heartbeats.
   */
  async leave(): Promise<void> {
    this.#isStopped = true;
    this.#unsubscribe();
    this.#pauses.end();
    if (this.#workerId === null) return;
    try {
      await this.#channel.unary(
        WorkerFarewell.methods.Leave,
        { workerId: this.#workerId },
        { deadlineMs: LEAVE_WITHIN_MS },
      );
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#unsubscribe();
    this.#pauses.end();
    this.#channel.close();
    await this.#loop;
    await this.#removing;
  }

  #record({ kind, blockId, urgentFor = "all" }: BlockChange): void {
    if (!this.#hasSnapshot) return; // The next registration reports all blocks.
    if (this.#changeCount() === 0) this.#changesDueMs = Infinity;
    const dueMs = this.#world.clock.monotonicMs() + CHANGE_DELAYS_MS[urgentFor];
    if (dueMs < this.#changesDueMs) {
      this.#changesDueMs = dueMs;
      this.#pauses.wake(); // The loop computes anew when its next turn is due.
    }
    const [from, to] =
      kind === "added" ? [this.#removed, this.#added] : [this.#added, this.#removed];
    from.delete(blockId);
    to.add(blockId);
    if (this.#changeCount() <= CHANGES_MAX) return;
    this.#forgetChanges();
    this.#mustRegister = true;
  }

  #changeCount(): number {
    return this.#added.size + this.#removed.size;
  }

  #forgetChanges(): void {
    this.#hasSnapshot = false;
    this.#added = new Set();
    this.#removed = new Set();
  }

  async #run(): Promise<void> {
    let failures = 0;
    while (!this.#isStopped) {
      const turn = ++this.#turn;
      let backoffMs: number | null = null;
      try {
        await this.#exchange();
        failures = 0;
        this.#versionMismatch = null;
      } catch (error) {
        if (!isRockpoolError(error)) throw error;
        this.#noteMismatch(isVersionMismatch(error) ? error.message : null);
        if (error.status === "NOT_FOUND" || error.status === "FAILED_PRECONDITION")
          this.#mustRegister = true; // Alluxio's statuses for a worker that the master does not know.
        if (!this.#isStopped) this.#lose(error.message);
        failures++;
        backoffMs = this.#backoffMs(failures);
      }
      this.#endTurn(turn);
      await this.#rest(backoffMs);
    }
    this.#endTurn(Infinity);
  }

  /**
   * Waits until the next turn is due or `confirm` asks for one. A change of blocks ends the pause,
   * and may make the next turn due earlier.
   */
  async #rest(backoffMs: number | null): Promise<void> {
    const { clock } = this.#world;
    const endedMs = clock.monotonicMs();
    while (!this.#isStopped && this.#waiters.length === 0) {
      const leftMs = this.#dueMs(endedMs, backoffMs) - clock.monotonicMs();
      if (leftMs <= 0) return;
      await this.#pauses.wait(leftMs);
    }
  }

  /**
   * When the next turn is due. Changes are sent early to standby masters too, since one of them may
   * take over; a master that does not answer is only tried again after the back-off.
   */
  #dueMs(endedMs: number, backoffMs: number | null): number {
    if (backoffMs !== null) return endedMs + backoffMs;
    if (this.#mustRegister || this.#changeCount() >= CHANGES_PER_HEARTBEAT) return endedMs;
    const { heartbeatIntervalMs } = this.#options;
    // A master that answers slowly still gets a pause.
    const heartbeatMs = Math.max(
      this.#meteredMs + heartbeatIntervalMs,
      endedMs + heartbeatIntervalMs / 2,
    );
    if (this.#changeCount() === 0) return heartbeatMs;
    return Math.min(heartbeatMs, this.#changesDueMs);
  }

  async #exchange(): Promise<void> {
    if (this.#mustRegister) await this.#register();
    await this.#heartbeat();
    const noting = this.#home?.note(this.#channel);
    if (noting !== undefined) await orTimeout(noting, NOTE_WITHIN_MS, this.#world);
    this.#lastContactMs = this.#world.clock.monotonicMs();
  }

  #endTurn(turn: number): void {
    const ended = this.#waiters.filter((waiter) => waiter.turn <= turn);
    this.#waiters = this.#waiters.filter((waiter) => waiter.turn > turn);
    for (const { resolve } of ended) resolve();
  }

  #noteMismatch(reason: string | null): void {
    if (reason !== null && reason !== this.#versionMismatch)
      this.#onEvent({ kind: "masterVersionMismatch", address: this.address, reason });
    this.#versionMismatch = reason;
  }

  #lose(reason: string): void {
    if (this.#state === "registered")
      this.#onEvent({ kind: "masterLost", address: this.address, reason });
    this.#state = "connecting";
  }

  #backoffMs(failures: number): number {
    const base = Math.min(this.#options.heartbeatIntervalMs, BACKOFF_MAX_MS) / 4;
    const bound = Math.min(BACKOFF_MAX_MS, base * 2 ** Math.min(failures, 10));
    return (bound * (3 + this.#world.random.uint32() / 2 ** 32)) / 4;
  }

  async #register(): Promise<void> {
    await this.#home?.check(this.#channel);
    const { workerId } = await this.#channel.unary(
      BlockMasterWorkerService.methods.GetWorkerId,
      { workerNetAddress: this.#options.address },
      { deadlineMs: CALL_DEADLINE_MS },
    );
    this.#state = "registering";
    this.#meteredMs = -Infinity;
    this.#workerId = workerId ?? null;
    const placementId = workerId && (await this.#options.placementId?.of(workerId));
    if (this.#isStopped) return; // `leave` was called meanwhile
    // Changes are recorded from here on. Those that the registration does not contain go into the
    // next heartbeat.
    this.#forgetChanges();
    const blockIds = this.#store.blockIds();
    this.#hasSnapshot = true;
    try {
      await this.#sendRegistration(blockIds, placementId);
    } catch (error) {
      this.#forgetChanges();
      throw error;
    }
    // With too many changes meanwhile, `#record` has dropped them: another registration follows.
    this.#mustRegister = !this.#hasSnapshot;
    this.#state = "registered";
    this.#lastContactMs = this.#world.clock.monotonicMs();
    this.#onEvent({
      kind: "masterRegistered",
      address: this.address,
      blockCount: blockIds.length,
    });
  }

  async #sendRegistration(blockIds: readonly BlockId[], placementId?: bigint): Promise<void> {
    const call = await this.#channel.bidi(BlockMasterWorkerService.methods.RegisterWorkerStream, {
      deadlineMs: REGISTER_DEADLINE_MS,
    });
    let unacked = 0;
    const ack = async () => {
      const answer = await call.responses.next();
      if (answer.done === true) return false;
      unacked--;
      return true;
    };
    try {
      for (let at = 0; at === 0 || at < blockIds.length; at += REGISTER_BATCH) {
        const batch = this.#located(blockIds.slice(at, at + REGISTER_BATCH));
        const workerId = this.#workerId ?? undefined;
        call.send(
          at === 0
            ? { workerId, ...this.#registrationHead(placementId), currentBlocks: batch }
            : { workerId, currentBlocks: batch },
        );
        unacked++;
        while (unacked >= UNACKED_MAX && (await ack()));
      }
      while (unacked > 0 && (await ack()));
      call.end();
      while (await ack());
    } catch (error) {
      call.cancel();
      throw error;
    }
  }

  #registrationHead(placementId?: bigint) {
    const tiers = this.#store.status();
    const { buildVersion, buildRevision, vcpuCount, configuration } = this.#options;
    return {
      storageTiers: tiers.map(({ tierAlias }) => tierAlias),
      ...{ totalBytesOnTiers: capacityOf(tiers), usedBytesOnTiers: useOf(tiers) },
      lostStorage: this.#lostStorage(),
      options: {
        buildVersion: { version: buildVersion, revision: buildRevision },
        numVCpu: vcpuCount,
        configs: configuration,
        placementId,
        isRelay: this.#options.isRelay,
        isDecommissioned: this.#options.isDecommissioned(),
      },
    };
  }

  #lostStorage() {
    return new Map(
      [...this.#store.lostDirectories()].map(([tierAlias, storage]) => [tierAlias, { storage }]),
    );
  }

  /** The blocks by tier and medium. */
  #located(blockIds: readonly BlockId[]) {
    const lists = new Map<StoragePlace, BlockId[]>();
    for (const blockId of blockIds) {
      const place = this.#store.placeOf(blockId);
      if (place === null) continue; // removed meanwhile, which is reported next
      const list = lists.get(place);
      if (list === undefined) lists.set(place, [blockId]);
      else list.push(blockId);
    }
    return [...lists].map(([key, blockId]) => ({ key, value: { blockId } }));
  }

  async #heartbeat(): Promise<void> {
    const added = take(this.#added, CHANGES_PER_HEARTBEAT);
    const removed = take(this.#removed, CHANGES_PER_HEARTBEAT);
    const tiers = this.#store.status();
    try {
      const { command } = await this.#channel.unary(
        BlockMasterWorkerService.methods.BlockHeartbeat,
        {
          workerId: this.#workerId ?? undefined,
          usedBytesOnTiers: useOf(tiers),
          removedBlockIds: removed,
          addedBlocks: added.length === 0 ? [] : this.#located(added),
          options: {
            capacityBytesOnTiers: capacityOf(tiers),
            condition: this.#options.condition?.(),
            isDecommissioned: this.#options.isDecommissioned(),
            ...this.#takeMeters(),
          },
          lostStorage: this.#lostStorage(),
        },
        { deadlineMs: CALL_DEADLINE_MS },
      );
      if (this.#state === "connecting") this.#state = "registered";
      this.#obey(command);
    } catch (error) {
      this.#putBack(added, removed);
      throw error;
    }
  }

  #takeMeters() {
    const nowMs = this.#world.clock.monotonicMs();
    if (nowMs < this.#meteredMs + this.#options.heartbeatIntervalMs) return null;
    this.#meteredMs = nowMs;
    return { metrics: this.#options.metrics?.(), usage: this.#takeUsage?.() };
  }

  /**
   * Returns changes that could not be sent to the unsent ones. A block that changed again meanwhile
   * keeps its newer change.
   */
  #putBack(added: readonly BlockId[], removed: readonly BlockId[]): void {
    if (!this.#hasSnapshot) return;
    for (const id of added) if (!this.#removed.has(id)) this.#added.add(id);
    for (const id of removed) if (!this.#added.has(id)) this.#removed.add(id);
  }

  #obey(command: Command | undefined): void {
    switch (command?.commandType) {
      case CommandType.Register:
        this.#mustRegister = true;
        this.#state = "registering";
        break;
      case CommandType.Free:
      case CommandType.Delete:
        this.#removeSoon(command.data as readonly BlockId[]); // ids that the master gave out are block ids
        break;
      default:
        break;
    }
  }

  #removeSoon(blockIds: readonly BlockId[]): void {
    this.#removing = this.#removing.then(async () => {
      for (const blockId of blockIds) {
        try {
          const wasHere = await this.#store.remove(blockId);
          // The master wrongly lists this block here: it would send readers, and repeat this
          // command for ever.
          if (!wasHere && !this.#store.has(blockId)) this.#record({ kind: "removed", blockId });
        } catch (error) {
          if (!isRockpoolError(error)) throw error;
          const reason = messageOf(error);
          this.#onEvent({ kind: "masterCommandFailed", address: this.address, reason });
        }
      }
    });
  }
}

const capacityOf = (tiers: readonly TierStatus[]) =>
  new Map(tiers.map(({ tierAlias, capacityBytes }) => [tierAlias, capacityBytes]));
const useOf = (tiers: readonly TierStatus[]) =>
  new Map(tiers.map(({ tierAlias, usedBytes }) => [tierAlias, usedBytes]));

/** Takes up to `count` ids out of a set. */
function take(ids: Set<BlockId>, count: number): BlockId[] {
  const taken: BlockId[] = [];
  for (const id of ids) {
    if (taken.length === count) break;
    taken.push(id);
    ids.delete(id);
  }
  return taken;
}
