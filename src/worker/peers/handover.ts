/**
 * Keeps the cache warm when the membership changes, by offering blocks to their new owners:
 *
 * - to a worker that has joined, its share;
 * - from a decommissioned worker, all;
 * - before a planned stop, those in use, for a few seconds.
 *
 * The new owner fetches the block from here, and the replica here becomes an extra one. Only blocks
 * that an under store has are handed over, so a failure costs at most a fetch. A cluster on
 * one host hands nothing over: its workers share their disks, and start and stop together.
 * @module
 */

import { setMaxListeners } from "node:events";
import { ignoring } from "../../base/common/errors.ts";
import { isPartialId } from "../../base/common/ids.ts";
import { mark } from "../../base/common/marks.ts";
import { byOwnership, placementIdOf } from "../../base/common/placement.ts";
import { forEachLimited, takeUntil } from "../../base/world/concurrency.ts";
import type { World } from "../../base/world/ports.ts";
import { Turns } from "../../base/world/turns.ts";
import { Idle, Pauses } from "../../base/world/waiting.ts";
import { WorkerPeers } from "../../network/proto/gen/rockpool_internal.ts";
import type { BlockAddress, DataEvent } from "../api/worker_api.ts";
import type { BlockEntry } from "../store/block_entry.ts";
import type { BlockStore } from "../store/block_store.ts";
import { listTtlMs, type Member, type Members } from "./members.ts";
import type { Peers } from "./peers.ts";

const POLL_MS = 5000;
/** Until the leader lists this worker. */
const FIRST_POLL_MS = 250;
const BLOCKS_AT_ONCE = 32;
const PASSES_MAX = 3;
/** Small blocks need no timer each. */
const BURST_MS = 20;
const BLOCK_TIMEOUT_MS = 10 * 60_000;
/** A stop hands over the blocks that were used within this time, for at most as long. */
const STOP_MS = 15_000;

type Deps = Pick<World, "clock" | "timers"> & {
  readonly store: BlockStore;
  readonly members: Members;
  readonly peers: Peers;
  /** 0: nothing is handed over. */
  readonly bytesPerSecond: number;
  readonly self: () => BlockAddress;
  readonly isDecommissioned: () => boolean;
  readonly onEvent: (event: DataEvent) => void;
};

type Pass = {
  readonly targetOf: (block: BlockEntry) => Member | undefined;
  /** This worker's part of the rate, since many may send to one. */
  readonly share: number;
  readonly isOver: () => boolean;
};

/** `nextMs`: when the blocks so far will have been sent at the rate. */
type Pace = { nextMs: number; readonly msPerByte: number };

export class Handover {
  readonly #deps: Deps;
  readonly #idle: Idle;
  readonly #pauses: Pauses;
  readonly #stopped = new AbortController();
  /** Placement ids of the workers that have their share; null while there is nothing to share. */
  #served: ReadonlySet<bigint> | null = null;
  #leavingPasses = 0;
  #isStopping = false;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#idle = new Idle(deps.timers);
    this.#pauses = new Pauses(deps.timers);
    setMaxListeners(0, this.#stopped.signal);
  }

  /** Whether this worker is decommissioned, and has not yet offered all its blocks. */
  get isPending(): boolean {
    return this.#deps.isDecommissioned() && this.#leavingPasses < PASSES_MAX;
  }

  /** Follows the membership until `stop`. */
  async run(): Promise<void> {
    const { members, store, isDecommissioned } = this.#deps;
    // Whoever joins after the first block is a newcomer, also before the next poll.
    const unsubscribe = store.onChange(() => {
      if (this.#served === null && store.blockCount === 1) this.#idle.wake();
    });
    for (let pollMs = FIRST_POLL_MS; !this.#isStopping; pollMs = Math.min(2 * pollMs, POLL_MS)) {
      await members.refresh();
      if (members.list.some(({ isSelf }) => isSelf)) pollMs = POLL_MS;
      if (isDecommissioned()) await this.#leave();
      else await this.#shareWithNewcomers();
      await this.#idle.wait(
        pollMs < POLL_MS ? pollMs : Math.max(POLL_MS, listTtlMs(members.list.length)),
      );
    }
    unsubscribe();
  }

  /** Call when this worker was decommissioned or enabled. */
  noteStanding(): void {
    this.#leavingPasses = 0;
    this.#pauses.wake();
    this.#idle.wake();
  }

  async beforeStop(signal: AbortSignal): Promise<void> {
    const { members, clock, timers } = this.#deps;
    const sinceMs = clock.monotonicMs() - STOP_MS;
    const stop = () => this.stop();
    const timer = timers.after(STOP_MS, stop);
    signal.addEventListener("abort", stop);
    this.#isStopping = true;
    const others = members.list.filter(({ isSelf }) => !isSelf);
    const isHot = (block: BlockEntry) =>
      block.isExpendable && !block.isExtra && block.isUsedSince(sinceMs);
    const targetOf = (block: BlockEntry) =>
      isHot(block) ? byOwnership(block.id, others)[0] : undefined;
    const isOver = () => signal.aborted || this.#stopped.signal.aborted;
    if (others.length > 0) await this.#pass({ targetOf, share: 1, isOver });
    timer.cancel();
  }

  stop(): void {
    this.#isStopping = true;
    this.#stopped.abort();
    this.#idle.end();
    this.#pauses.end();
  }

  /** A further pass is for failures, and for workers that were decommissioned meanwhile. */
  async #leave(): Promise<void> {
    const { members, isDecommissioned } = this.#deps;
    if (this.#leavingPasses >= PASSES_MAX) return;
    const others = members.list.filter(({ isSelf }) => !isSelf);
    const targetOf = ({ id }: BlockEntry) => byOwnership(id, others)[0];
    const isOver = () => this.#isStopping || !isDecommissioned();
    const isDone = (await this.#pass({ targetOf, share: 1, isOver })) && !isOver();
    this.#leavingPasses = isDone ? PASSES_MAX : this.#leavingPasses + 1;
  }

  async #shareWithNewcomers(): Promise<void> {
    const { members, store, isDecommissioned } = this.#deps;
    const { list } = members;
    const isServed = (one: Member) => one.isSelf || (this.#served?.has(placementIdOf(one)) ?? true);
    const former = list.filter(isServed);
    this.#served =
      store.blockCount > 0 && list.length > 0 ? new Set(list.map(placementIdOf)) : null;
    if (former.length === list.length) return;
    const targetOf = (block: BlockEntry) => {
      const [owner] = block.isExtra || store.isPinned(block) ? [] : byOwnership(block.id, list);
      if (owner === undefined || former.includes(owner)) return undefined;
      // Blocks that were written here stay near their writer.
      return block.isExpendable || byOwnership(block.id, former)[0]?.isSelf ? owner : undefined;
    };
    const share = Math.min(1, (list.length - former.length) / former.length);
    const pass = { targetOf, share, isOver: () => this.#isStopping || isDecommissioned() };
    for (let count = 1; !(await this.#pass(pass)) && count < PASSES_MAX; count++)
      await this.#pauses.wait(POLL_MS);
  }

  /** Gives up a target after its first failure. @returns whether there was none */
  async #pass(pass: Pass): Promise<boolean> {
    const { store, members, self, bytesPerSecond, onEvent } = this.#deps;
    if (bytesPerSecond === 0 || members.list.every(({ host }) => host === self().host)) return true;
    const turns = new Turns(this.#deps);
    const failed = new Set<Member>();
    const blocks = takeUntil(store.entries(), pass.isOver);
    const pace = { nextMs: 0, msPerByte: 1000 / (pass.share * bytesPerSecond) };
    let [blockCount, failedCount] = [0, 0];
    await forEachLimited(blocks, BLOCKS_AT_ONCE, async (block) => {
      await turns.pause();
      const target = pass.isOver() || isPartialId(block.id) ? undefined : pass.targetOf(block);
      if (target === undefined || !(await store.isStored(block))) return;
      if (!failed.has(target) && (await this.#offer(block, target, pass, pace))) blockCount++;
      else if (block.isListed) {
        failed.add(target);
        failedCount++;
      }
    });
    if (blockCount + failedCount > 0)
      onEvent({ kind: "blocksHandedOver", blockCount, failedCount });
    return failedCount === 0;
  }

  /** @returns whether the target has the block now */
  async #offer({ id, lengthBytes }: BlockEntry, target: Member, { isOver }: Pass, pace: Pace) {
    const { peers, store, clock, self } = this.#deps;
    const earliestMs = () => pace.nextMs - BURST_MS;
    while (!isOver() && clock.monotonicMs() < earliestMs())
      await this.#pauses.wait(Math.ceil(earliestMs() - clock.monotonicMs()));
    if (isOver()) return false;
    pace.nextMs = Math.max(pace.nextMs, clock.monotonicMs()) + lengthBytes * pace.msPerByte;
    const request = { blockId: id, length: lengthBytes, holder: self() };
    const options = { signal: this.#stopped.signal, deadlineMs: BLOCK_TIMEOUT_MS };
    const taking = peers.unary(target, WorkerPeers.methods.TakeOver, request, options);
    const answer = await taking.catch(ignoring());
    if (answer === null) return false;
    if (answer.wasThere) pace.nextMs -= lengthBytes * pace.msPerByte;
    mark("handover.taken");
    store.setExtra(id, true);
    return true;
  }
}
