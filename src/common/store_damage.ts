/**
 * The failure of a read whose bytes are damaged in the under store.
 *
 * It shares its status with a worker's damaged copy, which the store can replace. Alluxio's
 * protocol carries only a status and a text, so the text begins with a fixed prefix. Pure.
 * @module
 */
import { isRockpoolError, RockpoolError } from "./errors.ts";

const PREFIX = "Damaged in the under store: ";

export function damagedInStore(what: string, remedy: string): RockpoolError {
  return new RockpoolError("DATA_LOSS", `${PREFIX}${what}`, remedy);
}

export function isDamagedInStore(error: unknown): boolean {
  return isRockpoolError(error, "DATA_LOSS") && error.message.startsWith(PREFIX);
}
