/**
 * Finds the ctime that a change by the cluster gives a file, so that no sync takes that for an
 * external change (model/store_ctimes.ts). Without one, the file is merely fetched again.
 * @module
 */
import { isRockpoolError } from "../../../base/common/errors.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { StoreAction } from "../../model/intent.ts";
import { SINCE } from "../../model/rules.ts";
import { inodeAt } from "../../model/store_paths.ts";
import type { Attempt } from "./store_attempt.ts";

/** Undefined also if the store fails, since the outcome of the change must not depend on it. */
export async function ctimeAt({ store }: Attempt, ufsPath: string): Promise<number | undefined> {
  try {
    return await store.capabilities.ctimes?.ctimeUsOf(pathWithinStore(ufsPath));
  } catch (error) {
    if (isRockpoolError(error)) return undefined;
    throw error;
  }
}

/** A new ctime must not hide an external change that no sync has seen. */
async function isUntouched(attempt: Attempt, ufsPath: string): Promise<boolean> {
  const knownUs = inodeAt(attempt.view, ufsPath)?.extras?.ctimeUs;
  return knownUs !== undefined && knownUs === (await ctimeAt(attempt, ufsPath));
}

/** Called before an action. @returns the path whose ctime is to be noted after it, if any */
export async function pathToNote(attempt: Attempt, action: StoreAction): Promise<string | null> {
  const { store, view } = attempt;
  if (store.capabilities.ctimes === undefined || view.rules() < SINCE.renewals) return null;
  switch (action.kind) {
    case "publish":
    case "commitFile":
      return action.lengthBytes > 0 ? action.ufsPath : null;
    case "move":
      return (await isUntouched(attempt, action.fromUfsPath)) ? action.toUfsPath : null;
    case "setAttributes":
      return (await isUntouched(attempt, action.ufsPath)) ? action.ufsPath : null;
    default:
      return null;
  }
}
