/**
 * The failure of a read whose bytes are damaged in the under store.
 *
 * It shares its status with a worker's damaged copy, which the store can replace.
 * Pure.
 * @module
 */
import { hasReason, RockpoolError } from "./errors.ts";

const PREFIX = "Damaged in the under store: ";

export function damagedInStore(what: string, remedy: string): RockpoolError {
  return new RockpoolError("DATA_LOSS", `${PREFIX}${what}`, remedy, { reason: "STORE_DAMAGED" });
}

export function isDamagedInStore(error: unknown): boolean {
  return hasReason(error, "STORE_DAMAGED");
}
