/**
 * What users are told when the disk of a local under store is not mounted.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import { TEMPORARY_PREFIX } from "./under_file_system.ts";

/** A folder with this file is a store even without the disk that was known for it. */
export const NO_DISK = `${TEMPORARY_PREFIX}no-disk`;

/**
 * @param failure what cannot be done
 * @param disk its mount point
 * @param folder of the store, or of the disk if that lies within the store
 */
export function missingDiskError(failure: string, disk: string, folder: string): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    `${failure}: the disk of ${disk} is not there`,
    `Mount that disk again. If ${folder} is the store without it, create the file ${NO_DISK} there`,
  );
}
