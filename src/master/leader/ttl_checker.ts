/**
 * Applies TTL actions while this master leads: once a second it removes or frees paths whose TTL
 * has ended. It also queues files whose persist delay has ended (persist_waits.ts), and removes
 * files whose clients disconnected (lease_keeper.ts).
 *
 * This class only proposes entries. When they are applied, each TTL is checked again
 * (commands/expire.ts), so a change of leaders neither loses nor repeats an action. Each entry has
 * a limited number of inodes, other work runs in between, and removals pause while many changes
 * wait for the under store. No action is applied before the index is complete, which takes some
 * time after an update (ttl_index.ts). Nothing is removed by a TTL that is suspended
 * (suspension.ts), or that only a jump of the clock has ended.
 * @module
 */

import { isRockpoolError, messageOf } from "../../base/common/errors.ts";
import type { TtlAction } from "../../base/common/file_facts.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { InvariantError } from "../../base/common/invariant.ts";
import type { Path } from "../../base/common/path.ts";
import { clusterMs, jumpedMs, passedMs } from "../../base/world/cluster_time.ts";
import type { Timer } from "../../base/world/ports.ts";
import { Turns } from "../../base/world/turns.ts";
import { NO_ATTRIBUTES } from "../commands/change.ts";
import { removalProblem } from "../commands/expire.ts";
import { lockedWithin } from "../commands/object_locks.ts";
import { movesStoredFile } from "../commands/posix/handover.ts";
import { blockerOf, footprintOf, isReserved } from "../commands/store_ops/footprint.ts";
import type { DirectoryInode, Inode } from "../model/inode.ts";
import { setsTimeBack } from "../model/journal_time.ts";
import { descendants, type Listed } from "../model/listing.ts";
import { hasPersistWaits } from "../model/persist_wait_index.ts";
import { handoversFor } from "../model/posix/hard_links.ts";
import { type TtlEnd, ttlEndOf, ttlEnds } from "../model/ttl_index.ts";
import { unevictableWithin } from "./durability/object_metadata.ts";
import { pendingPersists } from "./durability/pending_persists.ts";
import type { PersistWaits } from "./durability/persist_waits.ts";
import type { LeaderParts } from "./leader_parts.ts";
import { LeadershipSignal } from "./leadership_signal.ts";
import type { NamespaceEvent } from "./master_event.ts";
import { SYSTEM } from "./proposer.ts";
import type { Reclaimer } from "./reclaimer.ts";
import { handOverAll } from "./store_ops/handovers.ts";
import type { UfsIntents } from "./store_ops/ufs_intents.ts";
import type { Suspension } from "./suspension.ts";
import type { LeaseKeeper } from "./writes/lease_keeper.ts";
import { WrittenBelow } from "./writes/written_below.ts";

/** Interval of the checks. */
const CHECK_MS = 1000;
/** Inodes in one entry; with the longest paths they take half of the maximum size of an entry. */
const BATCH = 128;
/** Files freed by one entry, which contains only their ids. */
const FREE_BATCH = 500;
/**
 * While more changes than this wait for an under store, nothing is removed there. It is a tenth of
 * the limit for users' changes.
 */
const INTENTS_MAX = 2000;
/** Interval for checking whether fewer changes wait. */
const CLOGGED_MS = 100;
/** Batches in such a store that are passed over in one check, to find those of other stores. */
const PASSED_MAX = 5;
/** Inodes read without a pause while the index is built: a millisecond or two. */
const INDEX_ROWS = 500;
/** Between two searches for files on their way to the under store, this many times their length. */
const SEARCH_RESTS = 10;

export type TtlExpired = Extract<NamespaceEvent, { kind: "ttlExpired" }>;

export type TtlCheckerParts = Pick<LeaderParts, "state" | "proposer" | "world" | "onEvent"> & {
  readonly intents: Pick<UfsIntents, "pendingCount" | "pendingAt" | "ended">;
  readonly reclaimer: Pick<Reclaimer, "wake">;
  readonly suspension: Pick<Suspension, "holds" | "note">;
  readonly waits: Pick<PersistWaits, "end">;
  readonly writers: Pick<LeaseKeeper, "expire" | "isWritten">;
};

/** Whether `free` would change the inode. */
function isHeld({ inode }: Listed): boolean {
  if (inode.kind === "file" && inode.persistence !== "PERSISTED") return false;
  const hasBlocks = inode.kind === "file" && inode.blockCount > 0;
  return hasBlocks || inode.isPinned || inode.replicationMin > 0;
}

/** Those for which a condition holds, and the rest. */
function apart(
  listed: readonly Listed[],
  holds: (one: Listed) => boolean,
): readonly [readonly Listed[], readonly Listed[]] {
  return [listed.filter(holds), listed.filter((one) => !holds(one))];
}

const isTree = ({ inode }: Listed) => inode.kind === "directory";

/**
 * Finds the files on their way to the under store, with the directories above them. Searches once
 * in a round; null when the last search took long and was a short while ago.
 */
type Pending = () => Promise<ReadonlySet<InodeId> | null>;

export class TtlChecker {
  readonly #parts: TtlCheckerParts;
  readonly #listeners: ((event: TtlExpired) => void)[] = [];
  readonly #leadership = new LeadershipSignal();
  readonly #written: WrittenBelow;
  #timer: Timer | null = null;
  /** When files on their way to the under store may be searched for again. */
  #searchFromMs = -Infinity;
  /** Where the next check goes on, after one that passed over too much. */
  #after: TtlEnd | null = null;

  constructor(parts: TtlCheckerParts) {
    this.#parts = parts;
    this.#written = new WrittenBelow(parts.state, parts.writers);
  }

  /** Called on the leader for each path whose TTL action was applied. */
  onExpired(listener: (event: TtlExpired) => void): void {
    this.#listeners.push(listener);
  }

  start(): void {
    this.stop();
    this.#leadership.begin();
    this.#after = null;
    this.#arm(CHECK_MS);
  }

  stop(): void {
    this.#leadership.end();
    this.#timer?.cancel();
    this.#timer = null;
  }

  #arm(delayMs: number): void {
    this.#timer = this.#parts.world.timers.after(delayMs, () =>
      this.#check(this.#leadership.signal),
    );
  }

  #check(signal: AbortSignal): void {
    this.#expire(signal).then(
      (isClogged) => {
        if (!signal.aborted) this.#arm(isClogged ? CLOGGED_MS : CHECK_MS);
      },
      (error: unknown) => {
        if (error instanceof InvariantError) throw error;
        if (signal.aborted) return; // the next leader goes on
        const what = "end times to live";
        this.#parts.onEvent({ kind: "backgroundFailed", what, message: messageOf(error) });
        this.#arm(CHECK_MS);
      },
    );
  }

  /**
   * Applies all TTLs that have ended.
   * @returns true when some are left because too many changes wait for their under store
   */
  async #expire(signal: AbortSignal): Promise<boolean> {
    const { state, waits, writers, world } = this.#parts;
    const turns = new Turns(world);
    while (!state.extendIndexes(INDEX_ROWS)) {
      await turns.pause();
      if (signal.aborted) return false;
    }
    this.#parts.suspension.note();
    await this.#noteSetBack();
    await waits.end(turns.pause);
    await writers.expire();
    const throughMs = passedMs(world.clock);
    if (signal.aborted || throughMs === null) return false;
    let found: ReturnType<Pending> | null = null;
    const pending: Pending = () => {
      found ??= this.#findPending();
      return found;
    };
    let isClogged = this.#after !== null;
    for (let passed = 0; passed < PASSED_MAX;) {
      const ends: readonly TtlEnd[] = ttlEnds(state.store, {
        ...{ throughMs, after: this.#after, limit: BATCH },
      });
      this.#after = ends.at(-1) ?? null;
      if (this.#after === null) return isClogged;
      const due = ends.filter((end) => !this.#isWithheld(end, throughMs));
      const free = due.filter((end) => this.#hasCapacity(end));
      if (free.length < due.length) isClogged = true;
      if (free.length > 0) await this.#expireThese(free, throughMs, pending);
      else passed += 1;
      await turns.pause();
      if (signal.aborted) return false;
    }
    return true;
  }

  /** Delays go on only once the journal knows of a corrected clock, and users may send no entry. */
  async #noteSetBack(): Promise<void> {
    const { state, proposer, world } = this.#parts;
    const { view } = state;
    if (view.restoring() !== null) return;
    if (!setsTimeBack(view.state().lastTimeMs, clusterMs(world.clock))) return;
    await proposer.propose(SYSTEM, { kind: "noteTime" });
  }

  #isWithheld({ id }: TtlEnd, throughMs: number): boolean {
    const { state, suspension, world } = this.#parts;
    const inode = state.view.inodeInPassing(id);
    if (inode === null || inode.ttlAction === "FREE" || inode.createdMs === 0) return false;
    const steadyMs = throughMs - jumpedMs(world.clock, inode.createdMs);
    return (ttlEndOf(inode) ?? 0) > steadyMs || suspension.holds(inode);
  }

  /** Whether the store of an inode takes more changes. */
  #hasCapacity({ id }: TtlEnd): boolean {
    const { intents, state } = this.#parts;
    if (intents.pendingCount <= INTENTS_MAX) return true;
    const path = state.view.pathOf(id);
    if (path === null) return true;
    return intents.pendingAt(state.view.mounts().resolve(path).mount.mountId) <= INTENTS_MAX;
  }

  async #expireThese(ends: readonly TtlEnd[], throughMs: number, pending: Pending): Promise<void> {
    const { view } = this.#parts.state;
    const found = ends.flatMap(({ id }): Listed[] => {
      // No path: the inode belongs to a removed directory, and will be deleted soon.
      const path = view.pathOf(id);
      const inode = view.inode(id);
      return path === null || inode === null || inode.createdMs === 0 ? [] : [{ path, inode }];
    });
    await this.#date(ends);
    for (const action of ["DELETE", "DELETE_ALLUXIO"] as const) {
      const due = found.filter(({ inode }) => inode.ttlAction === action);
      const ended = due.filter(({ path }) => !isReserved(view, path));
      const toRemove = action === "DELETE" ? ended : await this.#withoutPending(ended, pending);
      const [unsure, others] = apart(
        toRemove,
        (one) => action === "DELETE_ALLUXIO" && this.#mayGetPending(one),
      );
      if (others.length > 0) await this.#remove(others, action, throughMs);
      if (unsure.length > 0) await this.#removePersisted(unsure, action, throughMs);
    }
    const toFree = found.filter(({ inode }) => inode.ttlAction === "FREE");
    for (const { path, inode } of toFree)
      if (inode.kind === "directory") await this.#freeBelow(path, inode, throughMs);
    if (toFree.length > 0) await this.#propose(toFree, "FREE", throughMs);
  }

  /**
   * Gives inodes a time of creation that were loaded without one, so that their time to live begins
   * now.
   */
  async #date(ends: readonly TtlEnd[]): Promise<void> {
    const { state, proposer } = this.#parts;
    const { view } = state;
    const ids = ends.flatMap(({ id }) =>
      view.inode(id)?.createdMs === 0 && view.pathOf(id) !== null ? [id] : [],
    );
    if (ids.length > 0)
      await proposer.propose(SYSTEM, { kind: "setAttribute", ids, ...NO_ATTRIBUTES });
  }

  async #findPending(): ReturnType<Pending> {
    const { state, world } = this.#parts;
    const beganMs = world.clock.monotonicMs();
    if (beganMs < this.#searchFromMs) return null;
    const found = await pendingPersists(state, new Turns(world).pause);
    const endedMs = world.clock.monotonicMs();
    this.#searchFromMs = endedMs + SEARCH_RESTS * (endedMs - beganMs);
    return found;
  }

  /**
   * Leaves out files that are being written or on their way to the under store, and directories
   * above them. They are looked at again with the next round.
   */
  async #withoutPending(listed: readonly Listed[], pending: Pending): Promise<readonly Listed[]> {
    const hasDelays = hasPersistWaits(this.#parts.state.store);
    // The index of times to live leaves out queued files.
    const [doubtful, sure] = apart(
      listed.filter((one) => !this.#written.isKnown(one)),
      (one) => isTree(one) || (hasDelays && one.inode.persistence === "NOT_PERSISTED"),
    );
    const ids = doubtful.length === 0 ? null : await pending();
    return ids === null ? sure : [...sure, ...doubtful.filter(({ inode }) => !ids.has(inode.id))];
  }

  /**
   * Whether an inode may be, or hold, a file that is to be persisted when its removal is applied.
   * The entry itself passes over queued files only, not delayed ones.
   */
  #mayGetPending({ inode }: Listed): boolean {
    if (inode.kind === "directory" || !inode.isCompleted) return true;
    return inode.persistence === "NOT_PERSISTED" && hasPersistWaits(this.#parts.state.store);
  }

  /** Removes paths from the cluster alone, unless a file at or below them is to be persisted. */
  async #removePersisted(
    listed: readonly Listed[],
    action: TtlAction,
    throughMs: number,
  ): Promise<void> {
    const { state, proposer, world } = this.#parts;
    const paths = listed.map(({ path }) => path);
    // Nothing is completed there between the search and the change.
    await proposer.hold(paths, async () => {
      const { pause } = new Turns(world);
      const idle: Listed[] = [];
      for (const one of listed) if (!(await this.#written.has(one, pause))) idle.push(one);
      const ids = await pendingPersists(state, pause);
      const persisted = idle.filter(({ inode }) => !ids.has(inode.id));
      if (persisted.length > 0) await this.#remove(persisted, action, throughMs);
    });
  }

  async #remove(listed: readonly Listed[], action: TtlAction, throughMs: number): Promise<void> {
    const { state, reclaimer, onEvent } = this.#parts;
    const { view } = state;
    const removed =
      action === "DELETE_ALLUXIO" ? await this.#evictable(listed) : await this.#unlocked(listed);
    if (removed.length === 0) return;
    const context = { view, mounts: view.mounts(), principal: SYSTEM };
    for (const { path, inode } of removed) {
      const reason = removalProblem(context, path, action);
      if (reason !== null) onEvent({ kind: "ttlRefused", path, reason });
      else await this.#handOver(inode, action);
    }
    await this.#propose(removed, action, throughMs);
    reclaimer.wake();
  }

  /** Waits for no store: a path that still has primaries expires in a later round. */
  #handOver(inode: Inode, action: TtlAction): Promise<void> {
    const { state, proposer } = this.#parts;
    const handovers = [...handoversFor(state.view, inode)].filter(
      (names) => action === "DELETE" || !movesStoredFile(names),
    );
    return handOverAll(state.view, handovers, async (command) => {
      if (blockerOf(state.view, footprintOf(state.view, command)) !== null) return;
      // A read-only mount must not hold up the other TTLs.
      await proposer.propose(SYSTEM, command).catch((error: unknown) => {
        if (!isRockpoolError(error) || error.status === "UNAVAILABLE") throw error;
      });
    });
  }

  /** Leaves out paths with a locked object, which expire in a round after its lock. */
  async #unlocked(listed: readonly Listed[]): Promise<readonly Listed[]> {
    const { state, world } = this.#parts;
    const parts = { view: state.view, pause: new Turns(world).pause };
    const free: Listed[] = [];
    for (const one of listed)
      if ((await lockedWithin(parts, one.path, clusterMs(world.clock))) === null) free.push(one);
    return free;
  }

  /** Leaves out paths with the only copy of an object's metadata, whose action becomes FREE. */
  async #evictable(listed: readonly Listed[]): Promise<readonly Listed[]> {
    const { state, proposer, world } = this.#parts;
    const { pause } = new Turns(world);
    const ids: InodeId[] = [];
    for (const { path, inode } of listed)
      if ((await unevictableWithin(state.view, path, pause)) !== null) ids.push(inode.id);
    if (ids.length > 0)
      await proposer.propose(SYSTEM, {
        kind: "setAttribute",
        ids,
        ...NO_ATTRIBUTES,
        ttlAction: "FREE",
      });
    return listed.filter(({ inode }) => !ids.includes(inode.id));
  }

  async #propose(listed: readonly Listed[], action: TtlAction, throughMs: number): Promise<void> {
    const { state, proposer, intents } = this.#parts;
    const ended = listed.map(({ path, inode: { id } }) => ({ id, path }));
    const expiry = { kind: "expire", ended, action, throughMs } as const;
    const { intentIds } = await proposer.propose(SYSTEM, expiry);
    const held = intentIds.filter((id) => state.view.intent(id)?.held !== undefined);
    void Promise.all(held.map((id) => intents.ended(id))).then(() => this.#report(listed, action));
  }

  #report(listed: readonly Listed[], action: TtlAction): void {
    const { state, onEvent } = this.#parts;
    for (const { path, inode } of listed) {
      const now = state.view.pathOf(inode.id) === null ? null : state.view.inode(inode.id);
      const isDone = action === "FREE" ? now !== null && now.ttlMs < 0 : now === null;
      if (!isDone) continue; // changed or moved since: looked at again in the next round
      const { owner, group, mode } = inode;
      const event = { kind: "ttlExpired", action, path, owner, group, mode } as const;
      onEvent(event);
      for (const tell of this.#listeners) tell(event);
    }
  }

  /** Frees the files below a directory. Stops when its TTL is changed meanwhile. */
  async #freeBelow(path: Path, directory: DirectoryInode, throughMs: number): Promise<void> {
    const { state, proposer, world } = this.#parts;
    const { view } = state;
    const isOver = () => {
      const now = view.inode(directory.id);
      const endMs = now === null || now.ttlAction !== "FREE" ? null : ttlEndOf(now);
      return endMs !== null && endMs <= throughMs;
    };
    const { pause } = new Turns(world);
    const top = { path, inode: directory };
    for await (const batch of descendants({ view, pause }, top, FREE_BATCH)) {
      if (!isOver()) return;
      const ids = batch.filter(isHeld).map(({ inode }) => inode.id);
      if (ids.length > 0) await proposer.propose(SYSTEM, { kind: "free", ids });
    }
  }
}
