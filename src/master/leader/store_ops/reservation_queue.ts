/**
 * Makes commands wait for the reservations that they conflict with, first come, first served.
 *
 * The state machine enforces reservations. This queue keeps doomed entries out of the journal, and
 * keeps a busy tree from starving its own rename.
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
export type Executor = { readonly whenResolved: AwaitIntent; ended(id: number): Promise<void> };

type Waiter = { readonly footprint: Footprint; readonly left: Promise<void> };

const overlap = (left: Footprint, right: Footprint) =>
  left.paths.some((a) => right.paths.some((b) => isWithin(a, b) || isWithin(b, a)));

export class ReservationQueue {
  readonly #view: NamespaceView;
  readonly #awaitIntent: AwaitIntent;
  /** In order of arrival. */
  readonly #waiters = new Set<Waiter>();

  constructor(view: NamespaceView, awaitIntent: AwaitIntent) {
    this.#view = view;
    this.#awaitIntent = awaitIntent;
  }

  /** Whether no command has to wait. */
  get isIdle(): boolean {
    return this.#waiters.size === 0 && this.#view.reservations().isEmpty;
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
    return blockerOf(this.#view, footprint) !== null || this.#ahead(footprint, null) !== null;
  }

  #ahead(footprint: Footprint, own: Waiter | null): Waiter | null {
    for (const waiter of this.#waiters) {
      if (waiter === own) break;
      if (overlap(waiter.footprint, footprint)) return waiter;
    }
    return null;
  }

  async #enqueue<R>(footprint: () => Footprint, held: Call["held"], work: () => Promise<R>) {
    const left = new Latch();
    const own = { footprint: footprint(), left: left.wait() };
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
      const id = blockerOf(this.#view, ahead?.footprint ?? footprint());
      if (id === null && ahead === null) return;
      const intent = id === null ? [] : [this.#awaitIntent(id, held)];
      await Promise.race(ahead === null ? intent : [...intent, ahead.left]);
    }
  }
}
