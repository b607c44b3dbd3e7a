/**
 * Serves client sessions on the leader: heartbeats and expiry, file locks, and file identity.
 *
 * Sessions and locks are journaled (model/session.ts). Cache leases and open blocks are soft state,
 * which the first heartbeats rebuild on a new leader.
 * @module
 */
import { ignoring, RockpoolError } from "../../../base/common/errors.ts";
import { conflictOf, type FileLock } from "../../../base/common/file_lock.ts";
import type { BlockId, InodeId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { nameOf, type Path, parentOf, ROOT_PATH } from "../../../base/common/path.ts";
import type { Timer } from "../../../base/world/ports.ts";
import type { GrantKey } from "../../../base/world/read_grant.ts";
import { checkMayLock, checkNodes, sessionEnded } from "../../commands/session.ts";
import type { Call, Principal } from "../../model/api.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import type { Inode } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { inodeOfNode } from "../../model/node_index.ts";
import { mayFind } from "../../model/permissions.ts";
import { type Guard, locksOf, sessionIds, sessionOf } from "../../model/session.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { SYSTEM } from "../proposer.ts";
import { CACHE_LEASE_MS, CacheLeases, type ClientCache, type PageWatch } from "./cache_leases.ts";
import { OpenBlocks } from "./open_blocks.ts";
import { type GrantSigner, ReadGrants } from "./read_grants.ts";
import { Waiters } from "./waiters.ts";

const SWEEP_MS = 1000;
/** How long a call waits for a recall, or for a lock to become free. */
const POLL_MS = 1000;
const SESSIONS_MAX = 100_000;

export type Heartbeat = {
  readonly sessionId: bigint;
  /** Term and sequence of the last answer whose recalls the client has carried out. */
  readonly term: number;
  readonly sequence: number;
  readonly wantsLease: boolean;
  /** Whether the answer waits a moment for a recall. */
  readonly waits: boolean;
  /** Null: as last reported. */
  readonly openBlocks: readonly BlockId[] | null;
  readonly keepsNoBlocks?: boolean | undefined;
};

export type HeartbeatAnswer = Pick<Heartbeat, "term" | "sequence"> & {
  readonly recalledPaths: readonly Path[];
  readonly leaseMs: number;
};

/** Silence is counted in sweeps, so that a pause of the leader itself ends no session. */
type LiveSession = { readonly cache: ClientCache; silentMs: number };

export class Sessions {
  readonly #parts: LeaderParts;
  readonly #live = new Map<bigint, LiveSession>();
  readonly #leases: CacheLeases;
  readonly #blocks = new OpenBlocks();
  readonly #lockWaiters: Waiters<InodeId>;
  /** Null while this master does not lead. */
  #term: number | null = null;
  /** Null until the first of this term is needed. */
  #grants: ReadGrants | null = null;
  #sweeper: Timer | null = null;

  constructor(parts: LeaderParts) {
    this.#parts = parts;
    this.#leases = new CacheLeases(parts.world);
    this.#lockWaiters = new Waiters(parts.world.timers);
    parts.state.onChanges((changes) => {
      // Only new pages bring new grants.
      for (const id of this.#grants?.changed(changes) ?? []) this.#leases.outdatePages(id);
      this.#leases.changed(changes);
      this.#blocks.removed(changes.removedBlocks);
    });
    parts.state.onCommands((commands) => {
      if (this.#term !== null) for (const command of commands) this.#applied(command);
    });
  }

  start(): void {
    this.#grants = null;
    this.#term = this.#parts.journal.status().term;
    for (const id of sessionIds(this.#parts.state.store)) this.#add(id, { isInherited: true });
  }

  stop(): void {
    this.#term = null;
    this.#grants = null;
    this.#sweeper?.cancel();
    this.#sweeper = null;
    for (const id of this.#live.keys()) this.#remove(id);
  }

  #applied(command: Command): void {
    if (command.kind === "openSession") this.#add(command.sessionId, { isInherited: false });
    else if (command.kind === "endSession") this.#remove(command.sessionId);
    else if (command.kind === "setLock") this.#lockWaiters.wake(command.nodeId);
    // A directory lease may outlast the new sync interval.
    else if (command.kind === "setPathConfiguration" || command.kind === "removePathConfiguration")
      for (const { cache } of this.#live.values()) this.#leases.reset(cache);
  }

  #add(id: bigint, { isInherited }: { readonly isInherited: boolean }): void {
    invariant(this.#term !== null, "only a leader tracks sessions");
    if (this.#live.has(id)) return;
    this.#live.set(id, { cache: this.#leases.add(isInherited), silentMs: 0 });
    this.#blocks.report(id, isInherited ? null : []);
    this.#sweepLater();
  }

  #remove(id: bigint): void {
    const session = this.#live.get(id);
    if (session !== undefined) this.#leases.reset(session.cache);
    this.#live.delete(id);
    this.#blocks.forget(id);
    this.#lockWaiters.wakeAll();
  }

  #sweepLater(): void {
    this.#sweeper ??= this.#parts.world.timers.after(SWEEP_MS, () => {
      this.#sweeper = null;
      this.#blocks.sweep();
      for (const [id, session] of this.#live) this.#age(id, session);
      if (this.#live.size > 0) this.#sweepLater();
    });
  }

  #age(sessionId: bigint, session: LiveSession): void {
    const { state, proposer, onEvent } = this.#parts;
    invariant(this.#term !== null, "only a leader expires sessions");
    this.#leases.dropEndedWatches(session.cache);
    session.silentMs += SWEEP_MS;
    const row = sessionOf(state.store, sessionId);
    if (row === null || session.silentMs <= row.timeoutMs) return;
    session.silentMs = 0;
    proposer.propose(SYSTEM, { kind: "endSession", sessionId }).then(
      () => onEvent({ kind: "sessionExpired", user: row.user, label: row.label }),
      ignoring(), // it expires again
    );
  }

  async #change(call: Call, command: Command): Promise<void> {
    await this.#parts.begin();
    await this.#parts.proposer.change(call, command, () => {});
  }

  async #read(): Promise<void> {
    await this.#parts.begin();
    await this.#parts.journal.readBarrier();
  }

  async open(call: Call, session: Omit<CommandOf<"openSession">, "kind">): Promise<void> {
    if (this.#live.size >= SESSIONS_MAX)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `The cluster has ${SESSIONS_MAX} client sessions`,
        "Close sessions and mounts that are not needed",
      );
    await this.#change(call, { kind: "openSession", ...session });
  }

  /** The client has stopped using its cache. */
  async close(call: Call, sessionId: bigint): Promise<void> {
    const cache = this.#live.get(sessionId)?.cache;
    if (cache !== undefined) cache.leaseEndMs = Number.NEGATIVE_INFINITY;
    await this.#change(call, { kind: "endSession", sessionId });
  }

  /** @throws RockpoolError with the reason SESSION_ENDED */
  async heartbeat(beat: Heartbeat): Promise<HeartbeatAnswer> {
    const { sessionId, wantsLease, openBlocks } = beat;
    if (wantsLease || !this.#live.has(sessionId)) await this.#read();
    const [term, session] = [this.#term, this.#live.get(sessionId)];
    if (term === null) throw LEADS_NO_MORE;
    if (session === undefined) throw sessionEnded();
    const { cache } = session;
    session.silentMs = 0;
    if (beat.keepsNoBlocks === true) this.#blocks.forget(sessionId);
    // A retried report may be older than removals that this leader has not seen.
    if (openBlocks !== null && beat.term === term) this.#blocks.report(sessionId, openBlocks);
    if (beat.term === term) this.#leases.confirm(cache, beat.sequence);
    if (wantsLease) this.#leases.grant(cache);
    else if (beat.waits) await this.#leases.nextRecall(cache, POLL_MS);
    const recalledPaths = cache.recalls.map(({ path }) => path);
    return {
      term,
      sequence: cache.sequence,
      recalledPaths,
      leaseMs: wantsLease ? CACHE_LEASE_MS : 0,
    };
  }

  /** See `CacheLeases.watch`. An ended session gets no lease, and so needs no watch. */
  watch(sessionId: bigint, chain: readonly Inode[], durationMs: number, pages?: PageWatch): void {
    const session = this.#live.get(sessionId);
    if (session !== undefined) this.#leases.watch(session.cache, chain, durationMs, pages);
  }

  /** See `CacheLeases.cover`. */
  cover(sessionId: bigint, id: InodeId, children: readonly Inode[], recalledMax: number): void {
    const session = this.#live.get(sessionId);
    if (session !== undefined) this.#leases.cover(session.cache, id, children, recalledMax);
  }

  /** See `CacheLeases.announce`. */
  announce(sessionId: bigint, path: Path, stamp: number): void {
    const session = this.#live.get(sessionId);
    if (session === undefined || path === ROOT_PATH) return;
    const parent = targetOf(this.#parts.state.view.walk(parentOf(path)));
    if (parent !== null) this.#leases.announce(session.cache, parent.id, nameOf(path), stamp);
  }

  /** See `ReadGrants.signer`. */
  grantSigner(principal: Principal, chain: readonly Inode[]): GrantSigner {
    if (this.#grants?.isExhausted === true) {
      this.#grants = null;
      for (const { cache } of this.#live.values()) this.#leases.reset(cache);
    }
    this.#grants ??= new ReadGrants();
    return this.#grants.signer(principal, chain);
  }

  async grantKey(principal: Principal): Promise<GrantKey> {
    await this.#read();
    this.#grants ??= new ReadGrants();
    return this.#grants.keyOf(principal);
  }

  /** To be awaited before a change is acknowledged; see `CacheLeases.whenCoherent`. */
  whenCoherent(): Promise<unknown> | null {
    return this.#leases.whenCoherent();
  }

  /** To be awaited before a read is answered; see `CacheLeases.whenVisible`. */
  whenVisible(path: Path): Promise<unknown> | null {
    return this.#leases.whenVisible(path);
  }

  mayBeOpen(blockId: BlockId): boolean {
    return this.#live.size > 0 && this.#blocks.mayBeOpen(blockId);
  }

  /** @throws RockpoolError with the reason LOCKED or SESSION_ENDED */
  setLock(call: Call, nodeId: InodeId, lock: FileLock): Promise<void> {
    return this.#change(call, { kind: "setLock", nodeId, lock });
  }

  /**
   * A lock that conflicts with the given one. Waiting changes nothing, so clients can cancel it.
   * @param waits whether to wait a moment for the file's locks to change, if there is a conflict
   */
  async testLock(
    { principal }: Call,
    nodeId: InodeId,
    lock: FileLock,
    waits: boolean,
  ): Promise<FileLock | null> {
    await this.#read();
    const { view } = this.#parts.state;
    checkMayLock({ view, principal }, nodeId);
    const conflict = () => conflictOf(locksOf(view.rows, nodeId), lock);
    if (waits && conflict() !== null) await this.#lockWaiters.wait(nodeId, POLL_MS);
    return conflict();
  }

  /** @throws RockpoolError NOT_FOUND also when the caller may not list the file */
  async pathOfNode({ principal }: Call, nodeId: InodeId): Promise<Path> {
    await this.#read();
    const { view } = this.#parts.state;
    const inode = inodeOfNode(view, nodeId);
    const path = inode === null ? null : view.pathOf(inode.id);
    if (path !== null && mayFind(principal, view.walk(path))) return path;
    throw new RockpoolError("NOT_FOUND", `File ${nodeId} does not exist`, "It was removed");
  }

  /** @throws RockpoolError with the reason NODE_MOVED */
  checkNodes(guard: Guard): void {
    checkNodes(this.#parts.state.view, guard);
  }
}
