/**
 * Lets administrators list changes that under stores have not made, and retry them or give them up.
 * @module
 */
import { isRockpoolError } from "../../../common/errors.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { isStillWanted } from "../../commands/store_ops/refusals.ts";
import { type IntentRow, isMove } from "../../model/intent.ts";
import { isTemporary } from "../../model/mount_table.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";
import type { UfsIntents } from "./ufs_intents.ts";
import { describe } from "./ufs_intents.ts";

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

export class StoreChanges {
  readonly #state: MasterState;
  readonly #proposer: Proposer;
  readonly #intents: UfsIntents;

  constructor(parts: {
    readonly state: MasterState;
    readonly proposer: Proposer;
    readonly intents: UfsIntents;
  }) {
    this.#state = parts.state;
    this.#proposer = parts.proposer;
    this.#intents = parts.intents;
  }

  /** Number of changes that are neither done nor refused. */
  get pendingCount(): number {
    return this.#intents.pendingCount;
  }

  /** The changes that have failed, oldest first. */
  list(): readonly StoreChange[] {
    const failing = this.#intents.failing().slice(0, LISTED_MAX);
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
    const { view } = this.#state;
    const found: StoreChange[] = [];
    for (let after = 0; found.length < LISTED_MAX; ) {
      const rows = view.intents(after, LISTED_MAX);
      for (const { id, row } of rows) {
        if (row.refusal === null || found.length === LISTED_MAX) continue;
        const isTakenBack = !this.#mayRetry(row);
        const what = describe(row.action);
        found.push({ id, what, reason: row.refusal, isRefused: true, isTakenBack });
      }
      const last = rows[rows.length - 1];
      if (last === undefined) break;
      after = last.id;
    }
    return found;
  }

  /**
   * @param isRetried retries the changes; otherwise they are given up
   * @returns ids of changes that could be neither retried nor given up
   * @throws RockpoolError the current error of the store
   */
  async settle(ids: readonly number[], isRetried: boolean): Promise<readonly number[]> {
    const { view } = this.#state;
    const left: number[] = [];
    const refused: number[] = [];
    for (const id of new Set(ids)) {
      const row = view.intent(id);
      if (row?.refusal != null) (isRetried && !this.#mayRetry(row) ? left : refused).push(id);
      else if (isRetried ? !this.#intents.hurry(id) : !(await this.#giveUp(id))) left.push(id);
      else if (!isRetried) refused.push(id);
    }
    if (refused.length > 0) await this.#settleRefused(refused, isRetried);
    return [...left, ...refused.filter((id) => view.intent(id) !== null)];
  }

  async #settleRefused(refused: readonly number[], isRetried: boolean): Promise<void> {
    const { intentIds } = await this.#proposer.propose(SYSTEM, {
      ...{ kind: "settleRefusals", ids: refused, isRetried },
    });
    await this.#intents.wait(intentIds);
  }

  /** Only changes that destroy nothing are retried after their caller has got the refusal. */
  #mayRetry(row: IntentRow): boolean {
    const { view } = this.#state;
    const { action } = row;
    if (isMove(action) || view.mounts().holding(action.ufsPath)?.isReadOnly === true) return false;
    const isHarmless = "mode" in action || isTemporary(action.ufsPath);
    return isHarmless && isStillWanted(view, view.mounts(), row);
  }

  /** @returns false when the change is not pending, succeeded after all, or is still in doubt */
  async #giveUp(id: number): Promise<boolean> {
    if (!this.#intents.giveUp(id)) return false;
    try {
      await this.#intents.wait([id]);
      return false;
    } catch (error) {
      if (this.#intents.failing().some((one) => one.id === id)) return false;
      if (isRockpoolError(error, "UNAVAILABLE")) throw error;
      return true;
    }
  }
}
