/**
 * Makes commands wait for the reservations that they conflict with, first come, first served.
 *
 * The state machine enforces reservations. This queue keeps doomed entries out of the journal, and
 * keeps a busy tree from starving its own rename. But a command that waits for an overdue intent
 * holds back nothing below its paths, or one stalled directory would stop all beside it.
 * @module
 */

import { hasReason } from "../../../base/common/errors.ts";
import { isWithin } from "../../../base/common/path.ts";
import { Latch } from "../../../base/world/waiting.ts";
import { blockerOf, type Footprint } from "../../commands/store_ops/footprint.ts";
import type { Call } from "../../model/api.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";

/** Waits until an intent has an outcome. @throws RockpoolError after a timeout */
export type AwaitIntent = (id: number, held?: Call["held"]) => Promise<void>;

/** See `UfsIntents`. */
export type Executor = {
  readonly whenResolved: AwaitIntent;
  ended(id: number): Promise<void>;
  readonly hasOverdue: boolean;
  isPending(id: number): boolean;
  isOverdue(id: number): boolean;
  whenOverdue(id: number): Promise<void>;
  overdueBelow(ufsPath: string): number | null;
};

type Waiter = {
  readonly footprint: Footprint;
  readonly left: Promise<void>;
  /** The intent that it waits for, itself or behind another waiter. */
  awaited: number | null;
};

/** Whether a path of `lower` is one of `upper`, or in one of its trees. */
const reaches = (upper: Footprint, lower: Footprint) =>
  upper.paths.some((a) => lower.paths.some((b) => (upper.hasTrees ? isWithin(a, b) : a === b)));

export class ReservationQueue {
  readonly #view: NamespaceView;
  readonly #executor: () => Executor;
  /** In order of arrival. */
  readonly #waiters = new Set<Waiter>();

  constructor(view: NamespaceView, executor: () => Executor) {
    this.#view = view;
    this.#executor = executor;
  }

  /** Whether no command has to wait. */
  get isIdle(): boolean {
    const isFree = this.#waiters.size === 0 && this.#view.reservations().isEmpty;
    return isFree && !this.#executor().hasOverdue;
  }

  /** Runs `work` once its paths are free, in this turn if they are, and again if it lost a race. */
  run<R>(footprint: () => Footprint, held: Call["held"], work: () => Promise<R>): Promise<R> {
    if (!this.isIdle && this.isBlocked(footprint())) return this.#enqueue(footprint, held, work);
    return work().catch((error: unknown) => {
      if (!hasReason(error, "RESERVED")) throw error;
      return this.#enqueue(footprint, held, work);
    });
  }

  whenFree(footprint: Footprint, held?: Call["held"]): Promise<void> {
    return this.run(
      () => footprint,
      held,
      async () => {},
    );
  }

  isBlocked(footprint: Footprint): boolean {
    return this.#blockerOf(footprint) !== null || this.#ahead(footprint, null) !== null;
  }

  /** Some intents reserve nothing. A tree would stay reserved for as long as it waited for one. */
  #blockerOf(footprint: Footprint): number | null {
    const { paths, hasTrees } = footprint;
    const ufsPaths = hasTrees ? paths.map((path) => this.#view.mounts().resolve(path).ufsPath) : [];
    const overdue = () => ufsPaths.flatMap((path) => this.#executor().overdueBelow(path) ?? []);
    return blockerOf(this.#view, footprint) ?? overdue()[0] ?? null;
  }

  #ahead(footprint: Footprint, own: Waiter | null): Waiter | null {
    for (const waiter of this.#waiters) {
      if (waiter === own) break;
      if (reaches(footprint, waiter.footprint)) return waiter;
      if (reaches(waiter.footprint, footprint) && !this.#isStalled(waiter)) return waiter;
    }
    return null;
  }

  #pending(id: number | null): number | null {
    return id !== null && this.#executor().isPending(id) ? id : null;
  }

  #isStalled({ awaited }: Waiter): boolean {
    return awaited !== null && this.#executor().isOverdue(awaited);
  }

  async #enqueue<R>(footprint: () => Footprint, held: Call["held"], work: () => Promise<R>) {
    const left = new Latch();
    const own: Waiter = { footprint: footprint(), left: left.wait(), awaited: null };
    this.#waiters.add(own);
    try {
      for (;;) {
        await this.#awaitTurn(own, footprint, held);
        try {
          return await work();
        } catch (error) {
          if (!hasReason(error, "RESERVED")) throw error;
        }
      }
    } finally {
      this.#waiters.delete(own);
      left.open();
    }
  }

  async #awaitTurn(own: Waiter, footprint: () => Footprint, held: Call["held"]): Promise<void> {
    for (;;) {
      const ahead = this.#ahead(own.footprint, own);
      // Waiting for the intent instead of the command ahead gives each call its own timeout.
      const id = this.#blockerOf(ahead?.footprint ?? footprint());
      own.awaited = id ?? this.#pending(ahead?.awaited ?? null);
      if (id === null && ahead === null) return;
      const executor = this.#executor();
      const changes = id === null ? [] : [executor.whenResolved(id, held)];
      if (ahead !== null) changes.push(ahead.left);
      if (ahead !== null && own.awaited !== null && !this.#isStalled(own))
        changes.push(executor.whenOverdue(own.awaited));
      await Promise.race(changes);
    }
  }
}
