/**
 * Proposes changes of the namespace on the leader.
 *
 * Each command is checked before it is proposed, which keeps invalid ones out of the journal, and
 * again in log order when it is applied. When the first check or the work before it fails, a read
 * barrier confirms that this master still leads and is up to date before the client gets the error.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { ENTRY_BYTES_MAX } from "../../base/common/limits.ts";
import { mark } from "../../base/common/marks.ts";
import type { Path } from "../../base/common/path.ts";
import { clusterMs } from "../../base/world/cluster_time.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { JournalSystem } from "../../consensus/journal/api/journal_system.ts";
import { type ApplyResult, check } from "../commands/apply.ts";
import { firstResult, mayBeForgotten } from "../commands/first_results.ts";
import { checkGuard } from "../commands/session.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { footprintOf, treesAt } from "../commands/store_ops/footprint.ts";
import { TreeMoves } from "../commands/tree_moves.ts";
import type { Call, Principal } from "../model/api.ts";
import { type Command, encodeEntry, innerOf } from "../model/command.ts";
import { minimumRules } from "../model/command_rules.ts";
import type { DedupeRow } from "../model/inode.ts";
import { steadyMsOf } from "../model/journal_time.ts";
import { leaseOf } from "../model/lease.ts";
import { EntryTimes } from "./entry_times.ts";
import { failAsLeader } from "./leader_error.ts";
import { QuotaChecks } from "./quotas/quota_checks.ts";
import { LeadershipProof } from "./store_ops/leadership_proof.ts";
import { RefusedOperations } from "./store_ops/refused_operations.ts";
import { type Executor, ReservationQueue } from "./store_ops/reservation_queue.ts";

/** The principal of commands that the masters themselves propose. */
export const SYSTEM: Principal = { user: "", groups: [], isSuperuser: true };

/**
 * @throws RockpoolError FAILED_PRECONDITION for commands that masters of the previous release
 * cannot read
 */
function requireReadable(command: Command, { view }: MasterState): void {
  if (view.rules() >= minimumRules(command)) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    "This change is possible once all masters run the same version",
    "Update the other masters, and try again a few seconds later",
  );
}

/** @throws RockpoolError CANCELLED */
function requireWanted(givenUp: Call["givenUp"]): void {
  if (givenUp?.aborted === true)
    throw new RockpoolError("CANCELLED", "The client has given this change up");
}

/** The path of a command that may make directories; null for others. */
function createdBy(command: Command): Path | null {
  if (command.kind === "openFile") return command.file.path;
  if (command.kind === "createWithParents") return command.creation.path;
  return command.kind === "createDirectory" ? command.path : null;
}

/**
 * Work before a command is checked. May return another command of the same kind to propose. That of
 * a creation may be repeated.
 */
export type Prepare = () => Promise<Command | undefined> | Promise<void> | void;

const NO_EXECUTOR: Executor = {
  whenResolved: () =>
    Promise.reject(new RockpoolError("UNAVAILABLE", "An earlier change waits for the under store")),
  ended: async () => {},
  hasOverdue: false,
  isPending: () => false,
  isOverdue: () => false,
  whenOverdue: () => new Promise(() => {}),
  overdueBelow: () => null,
};

export class Proposer {
  readonly #queue: ReservationQueue;
  readonly #journal: JournalSystem<ApplyResult>;
  readonly #state: MasterState;
  readonly #clock: Clock;
  readonly #moves: TreeMoves;
  readonly #quotas: QuotaChecks;
  readonly #refused = new RefusedOperations();
  /** Proof that this master still leads. */
  readonly proof: LeadershipProof;
  readonly #times = new EntryTimes();

  /** @param executor needed for commands that change paths */
  constructor(
    journal: JournalSystem<ApplyResult>,
    state: MasterState,
    clock: Clock,
    executor: () => Executor = () => NO_EXECUTOR,
  ) {
    this.#journal = journal;
    this.#state = state;
    this.#clock = clock;
    this.#queue = new ReservationQueue(state.view, executor);
    const settle = (trees: readonly Path[]) => this.#queue.whenFree(treesAt(...trees));
    this.#moves = new TreeMoves(state.view, () => journal.readBarrier(), settle);
    this.#quotas = new QuotaChecks(state, journal, executor);
    this.proof = new LeadershipProof(clock, () => journal.readBarrier());
  }

  /**
   * Executes a user's command. A retry of an operation gets the result of the first execution.
   * @param prepare runs before the first check, unless the operation is a retry
   * @throws RockpoolError the error of the check; UNAVAILABLE when leadership was lost meanwhile;
   * UNKNOWN for a retry whose first result may be forgotten; CANCELLED, see `Call.givenUp`
   */
  async change(call: Call, wanted: Command, prepare: Prepare): Promise<DedupeRow> {
    try {
      return await this.#try(call, wanted, prepare);
    } catch (error) {
      this.#refused.note(call, wanted, error);
      throw error;
    }
  }

  async #try(call: Call, wanted: Command, prepare: Prepare): Promise<DedupeRow> {
    const { principal, operationId } = call;
    const known = () => firstResult(this.#state.store, { operationId, principal, command: wanted });
    const first = known();
    if (first !== null) {
      mark("change.deduplicated");
      await this.#journal.readBarrier();
      return first;
    }
    // A lease that is still there proves that no earlier try has published its file.
    const inner = innerOf(wanted);
    const isOpen =
      inner.kind === "publishFile" &&
      call.ageMs !== undefined &&
      leaseOf(this.#state.view, inner.fileId) !== null;
    if (!isOpen) this.requireRemembered(call);
    const footprint = this.#queue.isIdle ? null : footprintOf(this.#state.view, wanted);
    // A command that is bound to fail must not hold up those behind it.
    if (footprint !== null && this.#queue.isBlocked(footprint) && this.isValid(principal, wanted))
      await this.#queue.whenFree(footprint, call.held);
    let command: Command;
    try {
      command = (await prepare()) ?? wanted;
      // A held tree may leave the cluster alone. Made anew, it would hide what its store has.
      for (let held = this.#heldAt(command); held !== null; held = this.#heldAt(command)) {
        await held;
        command = (await prepare()) ?? wanted;
      }
    } catch (error) {
      return this.refuse(error);
    }
    try {
      if (call.isPipelined !== true) this.check(principal, command);
    } catch {
      // The check may have used old state: only its result after the barrier is reported.
      await this.#journal.readBarrier();
      const meanwhile = known();
      if (meanwhile !== null) return meanwhile;
      this.check(principal, command);
    }
    requireWanted(call.givenUp);
    this.#refused.requireNone(call, wanted);
    return this.propose(principal, command, operationId, call.times, call.givenUp);
  }

  /**
   * Rejects with the error of a change that was not proposed. That may rest on the old state of a
   * deposed leader, so the client then gets UNAVAILABLE, and asks the new one.
   */
  async refuse(error: unknown): Promise<never> {
    if (isRockpoolError(error) && error.status !== "UNAVAILABLE") await this.#journal.readBarrier();
    throw error;
  }

  /** Whether a command passes `check` now. */
  isValid(principal: Principal, command: Command): boolean {
    try {
      this.check(principal, command);
      return true;
    } catch (error) {
      if (isRockpoolError(error)) return false;
      throw error;
    }
  }

  #heldAt(command: Command): Promise<void> | null {
    const path = createdBy(command);
    return path === null ? null : this.#moves.whenFree([path]);
  }

  /** @throws RockpoolError UNKNOWN when an earlier try of the call may have been carried out */
  requireRemembered({ ageMs }: Call): void {
    if (ageMs === undefined) return;
    const nowMs = steadyMsOf(this.#state.view.state(), clusterMs(this.#clock));
    if (!mayBeForgotten(this.#state.store, ageMs, nowMs)) return;
    throw new RockpoolError(
      "UNKNOWN",
      `This change was interrupted after ${Math.round(ageMs / 1000)} s, and the masters no longer know whether it was made`,
      "Look at the path before you try again",
    );
  }

  /** Checks a command against the current state of this master. */
  check(principal: Principal, command: Command): void {
    const { view } = this.#state;
    checkGuard(view, principal.guard);
    check({ view, mounts: view.mounts(), principal }, command);
  }

  /** See `TreeMoves.enter`. */
  enter<R>(directory: Path, work: () => Promise<R>): Promise<R> {
    return this.#moves.enter(directory, work);
  }

  /** See `TreeMoves.hold`. */
  hold<R>(paths: readonly Path[], work: () => Promise<R>): Promise<R> {
    return this.#moves.hold(paths, work);
  }

  propose(
    principal: Principal,
    command: Command,
    operationId: Call["operationId"] = null,
    times?: Call["times"],
    givenUp?: Call["givenUp"],
  ): Promise<DedupeRow> {
    requireReadable(command, this.#state);
    const isDone = () =>
      firstResult(this.#state.store, { operationId, principal, command }) !== null;
    const journalize = async () => {
      requireWanted(givenUp); // it may have waited for the walk of a large tree
      return await this.#journalize(principal, command, operationId, times);
    };
    const footprint = () => footprintOf(this.#state.view, command);
    const withinQuota = () => this.#quotas.run(principal, command, isDone, journalize);
    return this.#moves.run(command, () => this.#queue.run(footprint, undefined, withinQuota));
  }

  async #journalize(
    principal: Principal,
    command: Command,
    operationId: Call["operationId"],
    times: Call["times"],
  ): Promise<DedupeRow> {
    const settling = this.#clock.cluster?.settling();
    if (settling) await settling;
    const timeMs = this.#times.next(clusterMs(this.#clock), this.#state.view.state().lastTimeMs);
    const { user, groups, isSuperuser } = principal;
    const payload = encodeEntry({
      timeMs,
      operationId,
      principal: { user, groups, isSuperuser },
      guard: principal.guard,
      command,
    });
    if (payload.length > ENTRY_BYTES_MAX)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `A ${command.kind} of ${payload.length} bytes is more than the journal takes (${ENTRY_BYTES_MAX})`,
        "Use fewer or smaller extended attributes",
      );
    const result = await this.proof
      .during(() => this.#journal.propose(payload, times))
      .catch(failAsLeader);
    if (!result.isOk)
      throw new RockpoolError(result.status, result.message, result.remedy, {
        reason: result.reason,
      });
    return { value: result.value, intentIds: result.intentIds };
  }
}
