/**
 * Accounts a call's waits for under stores.
 * @module
 */
import type { Call } from "../model/api.ts";

/** @returns `work` itself, which is no promise where nothing had to be asked */
export function asStoreWait<T>({ times }: { readonly times?: Call["times"] }, work: T): T {
  if (work instanceof Promise) times?.addStoreWait?.(work);
  return work;
}
