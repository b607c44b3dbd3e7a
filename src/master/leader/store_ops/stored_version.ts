/**
 * Asks an under store whether a file there is a version that the namespace knows.
 * @module
 */
import { isFinal } from "../../../ufs/store_error.ts";
import type { UfsStatus, UnderFileSystem } from "../../../ufs/under_file_system.ts";
import type { StoreVersion } from "../../model/store_version.ts";
import { isVersionOf } from "./known_version.ts";

/** @param found the status at the path */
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
