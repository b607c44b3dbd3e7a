/**
 * Whether a file in an under store is the version that the namespace knows. Pure.
 * @module
 */
import { isOfDate } from "../../../common/dated_version.ts";
import type { UfsVersion } from "../../../ufs/under_file_system.ts";
import type { StoreVersion } from "../../model/store_version.ts";

export function isVersionOf(known: StoreVersion, found: UfsVersion): boolean {
  const { ufsFingerprint } = known;
  const { fingerprint, formerFingerprints, stem, lengthBytes, lastModifiedMs = 0 } = found;
  // A gateway keeps the etag of a file that others change in its folder.
  if (known.lengthBytes !== lengthBytes) return false;
  return (
    ufsFingerprint === "" ||
    ufsFingerprint === fingerprint ||
    formerFingerprints.includes(ufsFingerprint) ||
    isOfDate(ufsFingerprint, { lastModifiedMs, lengthBytes }) ||
    // Another machine may have seen another inode number.
    (stem !== "" && ufsFingerprint.startsWith(stem))
  );
}

export function isOneOf(versions: readonly StoreVersion[]): (found: UfsVersion) => boolean {
  return (found) => versions.some((known) => isVersionOf(known, found));
}
