/**
 * Whether a file in an under store is the version that the namespace knows.
 * @module
 */
import { isOfDate } from "../../../common/dated_version.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import type { UfsStatus, UfsVersion, UnderFileSystem } from "../../../ufs/under_file_system.ts";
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

/** Asks the store if the status does not tell. @param found the status at the path */
export async function isVersionAt(
  store: Pick<UnderFileSystem, "open">,
  path: string,
  known: StoreVersion,
  found: UfsStatus,
): Promise<boolean> {
  if (found.isDirectory) return false;
  const { fingerprint } = found;
  if (isVersionOf(known, { ...found, formerFingerprints: [], stem: fingerprint })) return true;
  // Only readers tell the etags that a moved object had, and what all machines see alike.
  const reader = await store.open(path).catch((error: unknown) => {
    if (isFinal(error)) return null;
    throw error;
  });
  await reader?.close();
  return reader !== null && isVersionOf(known, reader.version);
}
