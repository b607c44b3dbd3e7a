/**
 * Lets administrators list changes that under stores have not made, and retry them or give them up.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import { openConflicts } from "../../commands/store_ops/conflicts.ts";
import { isStillWanted } from "../../commands/store_ops/refusals.ts";
import { type IntentRow, isMove } from "../../model/intent.ts";
import { isTemporary } from "../../model/mount_table.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { SYSTEM } from "../proposer.ts";
import { describe, type UfsIntents } from "./ufs_intents.ts";

export type StoreChange = {
  readonly id: number;
  readonly what: string;
  readonly reason: string;
  /** True: the store permanently refuses the change. False: it is retried. */
  readonly isRefused: boolean;
  /** For a refused change: the namespace does not have it, so only its user can repeat it. */
  readonly isTakenBack: boolean;
};

/** Limit for refused and for waiting changes each. */
const LISTED_MAX = 1000;

type Parts = LeaderParts & { readonly intents: UfsIntents };

export class StoreChanges {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Number of changes that are neither done nor refused. */
  get pendingCount(): number {
    return this.#parts.intents.pendingCount;
  }

  /** One message for each file that still has its conflict name. */
  conflicts(): readonly string[] {
    return Array.from(openConflicts(this.#parts.state.view), ({ message }) => message);
  }

  /** The changes that have failed, oldest first. */
  list(): readonly StoreChange[] {
    const failing = this.#parts.intents.failing().slice(0, LISTED_MAX);
    const waiting = failing.map(({ id, action, failure }) => ({
      id,
      what: describe(action),
      reason: failure ?? "",
      isRefused: false,
      isTakenBack: false,
    }));
    return [...this.#refused(), ...waiting].sort((left, right) => left.id - right.id);
  }

  #refused(): readonly StoreChange[] {
    const { view } = this.#parts.state;
    const found: StoreChange[] = [];
    for (const { id, row } of view.allIntents()) {
      if (row.refusal === null) continue;
      const isTakenBack = !this.#mayRetry(row);
      const what = describe(row.action);
      found.push({ id, what, reason: row.refusal, isRefused: true, isTakenBack });
      if (found.length === LISTED_MAX) break;
    }
    return found;
  }

  /**
   * @param isRetried retries the changes; otherwise they are given up
   * @returns ids of changes that could be neither retried nor given up
   * @throws RockpoolError the current error of the store
   */
  async settle(ids: readonly number[], isRetried: boolean): Promise<readonly number[]> {
    const { view } = this.#parts.state;
    const left: number[] = [];
    const refused: number[] = [];
    for (const id of new Set(ids)) {
      const row = view.intent(id);
      if (row?.refusal != null) (isRetried && !this.#mayRetry(row) ? left : refused).push(id);
      else if (isRetried ? !this.#parts.intents.hurry(id) : !(await this.#giveUp(id)))
        left.push(id);
      else if (!isRetried) refused.push(id);
    }
    if (refused.length > 0) await this.#settleRefused(refused, isRetried);
    return [...left, ...refused.filter((id) => view.intent(id) !== null)];
  }

  async #settleRefused(refused: readonly number[], isRetried: boolean): Promise<void> {
    const command = { kind: "settleRefusals", ids: refused, isRetried } as const;
    const { intentIds } = await this.#parts.proposer.propose(SYSTEM, command);
    await this.#parts.intents.wait(intentIds);
  }

  /** Only changes that destroy nothing are retried after their caller has got the refusal. */
  #mayRetry(row: IntentRow): boolean {
    const { view } = this.#parts.state;
    const { action } = row;
    if (isMove(action)) return false;
    const mount = view.mounts().holding(action.ufsPath);
    if (mount !== null && !view.mounts().isWritable(mount)) return false;
    const isHarmless = "mode" in action || isTemporary(action.ufsPath);
    return isHarmless && isStillWanted(view, view.mounts(), row);
  }

  /** @returns false when the change is not pending, succeeded after all, or is still in doubt */
  async #giveUp(id: number): Promise<boolean> {
    if (!this.#parts.intents.giveUp(id)) return false;
    try {
      await this.#parts.intents.wait([id]);
      return false;
    } catch (error) {
      if (this.#parts.intents.failing().some((one) => one.id === id)) return false;
      if (isRockpoolError(error, "UNAVAILABLE")) throw error;
      return true;
    }
  }
}
