/**
 * The answers to journaled changes: when clients get them, and which errors of under stores are
 * refusals.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { type IntentAction, isMove, ufsPathsOf } from "../../model/inode.ts";
import { pastRefusal } from "../../model/past_refusals.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";

/**
 * When a client gets its answer: "journaled", after the result of the intent; "visible", as soon as
 * a renamed file can be seen in the store. A crash may still take its new name back, but then the
 * next leader renames it again. So "visible" is for files whose old name nobody else knows.
 */
export type AnsweredWhen = "journaled" | "visible";

/** Whether the client gets the error, instead of waiting for a retry. */
export function isRefusal(error: unknown, action: IntentAction): error is RockpoolError {
  // RESOURCE_EXHAUSTED means a quota or a full disk. Removals, which free space, are retried. A
  // file that only workers have goes back to the queue: it may wait for days, and its removal, or
  // that of its directory, must not wait for it.
  const { kind } = action;
  const isMaking = kind === "makeDirectory" || kind === "commitFile" || isMove(action);
  return isFinal(error) || (isMaking && isRockpoolError(error, "RESOURCE_EXHAUSTED"));
}

export const GIVEN_UP = new RockpoolError(
  "FAILED_PRECONDITION",
  "An administrator dropped this change before the under store made it",
  "Repeat the operation when the under store works",
);

/** Answers a repeated call whose intent is not pending. */
export async function answerLate({ view, store }: MasterState, id: number): Promise<void> {
  const row = view.intent(id);
  if (row?.refusal === null) throw LEADS_NO_MORE;
  const refusal = row?.refusal ?? pastRefusal(store, id);
  if (refusal !== null)
    throw new RockpoolError("PERMISSION_DENIED", refusal, "Check the under store");
}

/**
 * Waits for the intents of one change. After a refusal it waits for the later ones, too: the
 * namespace shows a rename until the store has refused that itself, not only its new directory.
 * A refused directory does not count if the store has then put something into it.
 * @throws RockpoolError the first refusal; UNAVAILABLE while an intent is open
 */
export async function allAnswered(
  { view }: MasterState,
  ids: readonly number[],
  wait: (id: number) => Promise<void>,
): Promise<void> {
  let refusals: { readonly error: unknown; readonly isOfDirectory: boolean }[] = [];
  for (const id of ids)
    try {
      await wait(id);
      refusals = refusals.filter(({ isOfDirectory }) => !isOfDirectory);
    } catch (error) {
      if (isRockpoolError(error, "UNAVAILABLE")) throw error;
      refusals.push({ error, isOfDirectory: view.intent(id)?.action.kind === "makeDirectory" });
    }
  const [first] = refusals;
  if (first !== undefined) throw first.error;
}

export function describe(action: IntentAction): string {
  const { kind } = action;
  const isFile = kind === "removeFile" || kind === "removeVersions";
  const what = isFile ? "remove" : kind === "renameOverVersions" ? "rename" : kind;
  return `${what} ${ufsPathsOf(action).join(" ")}`;
}

/**
 * A NOT_FOUND here is temporary: others removed a parent directory meanwhile, so the change is
 * retried.
 */
export async function keepTrying<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!isRockpoolError(error, "NOT_FOUND")) throw error;
    throw new RockpoolError("UNAVAILABLE", error.message, error.remedy, { cause: error });
  }
}
