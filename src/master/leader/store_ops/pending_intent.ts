/**
 * The leader's record of an intent whose result is not in the journal yet.
 * @module
 */
import type { RockpoolError } from "../../../common/errors.ts";
import type { Timer } from "../../../world/ports.ts";
import type { IntentAction, MoveAction } from "../../model/inode.ts";
import type { AnsweredWhen } from "./intent_answers.ts";

export type Waiter = {
  readonly when: AnsweredWhen;
  readonly done: () => void;
  readonly failed: (error: Error) => void;
};

export type Pending = {
  readonly id: number;
  action: IntentAction;
  /** When it was journaled. */
  readonly madeMs: number;
  /** When this master learned of it, by its monotonic clock. */
  readonly takenMs: number;
  ufsPaths: readonly string[];
  /** The mount of the store; null when it was unmounted. */
  readonly mountId: number | null;
  readonly waiters: Set<Waiter>;
  isRunning: boolean;
  /** The result, which is not committed yet. */
  outcome: { readonly fingerprint: string; readonly refusal: RockpoolError | null } | null;
  attempts: number;
  /** Error of the last attempt. */
  failure: string | null;
  /** Timer for the next attempt, while it waits for that. */
  retry: Timer | null;
  isGivenUp: boolean;
  /** Whether the file of a rename can be seen under its new name. */
  isVisible: boolean;
  /** Whether this master or an earlier leader may have made the change already. */
  mayBeDone: boolean;
};

/** A change that its under store has not made yet. */
export type WaitingIntent = {
  readonly id: number;
  readonly action: IntentAction;
  readonly failure: string;
};

export type PendingMove = {
  readonly id: number;
  readonly action: MoveAction;
  /** Its refusal is on its way to the journal. */
  readonly isRefused: boolean;
};
