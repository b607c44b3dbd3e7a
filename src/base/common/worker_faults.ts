/**
 * The causes for which a worker that still answers is ejected, and what readers make of them. Pure.
 * @module
 */

/** The gravest first. */
export const FAULT_CAUSES = ["link", "store", "disk"] as const;

export type FaultCause = (typeof FAULT_CAUSES)[number];

export const FAULT_NAMES: Readonly<Record<FaultCause, string>> = {
  link: "slow link",
  store: "no route to an under store",
  disk: "full or failed cache disk",
};

/** One fault of a worker that answers. */
export type DegradedWorker = {
  /** Its RPC address. */
  readonly worker: string;
  readonly cause: FaultCause;
  readonly text: string;
  readonly isEjected: boolean;
};

/** The text of a fault without a store's error, which may name a file. */
export function openTextOf({ cause, text }: DegradedWorker): string {
  return cause === "store" ? FAULT_NAMES.store : text;
}

export type Ejectable = { readonly ejection?: FaultCause | undefined };

/** A newer leader's cause counts as the mildest one. */
export function ejectionFromWire(cause: string | undefined): { ejection?: FaultCause } {
  return cause ? { ejection: FAULT_CAUSES.find((known) => known === cause) ?? "disk" } : {};
}

/** Those that are not ejected; all when there are none. */
export function preferHealthy<T extends Ejectable>(all: readonly T[]): readonly T[] {
  const healthy = all.filter(({ ejection }) => ejection === undefined);
  return healthy.length > 0 ? healthy : all;
}

/** Equal for two lists of workers with the same ejections. */
export function ejectionDigest(workers: readonly (Ejectable & { readonly id: bigint })[]): string {
  const ejected = workers.flatMap(({ id, ejection }) => (ejection ? `${id} ${ejection}` : []));
  return ejected.sort().join();
}
