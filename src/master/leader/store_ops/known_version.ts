/**
 * Whether a file in an under store is the version that the namespace knows.
 * @module
 */

import { isFinal } from "../../../ufs/store_error.ts";
import type { UfsStatus, UnderFileSystem } from "../../../ufs/under_file_system.ts";
import { isVersionOf } from "../../../ufs/version.ts";
import type { StoreVersion } from "../../model/store_version.ts";

/** Asks the store if the status does not tell. @param found the status at the path */
export async function isVersionAt(
  store: Pick<UnderFileSystem, "open">,
  path: string,
  known: StoreVersion,
  found: UfsStatus,
): Promise<boolean> {
  if (found.isDirectory) return false;
  if (isVersionOf(known, found)) return true;
  // Only readers tell the etags that a moved object had, and what all machines see alike.
  const reader = await store.open(path).catch((error: unknown) => {
    if (isFinal(error)) return null;
    throw error;
  });
  await reader?.close();
  return reader !== null && isVersionOf(known, reader.version);
}
