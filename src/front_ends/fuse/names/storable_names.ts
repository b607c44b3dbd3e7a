/**
 * Refuses new names that the under store can never hold.
 *
 * The masters take such a name for a file of ASYNC_THROUGH, which then stays in the cache alone.
 * Programs such as `mv` remove their original when the copy is closed.
 * @module
 */
import { OBJECT_KEY_BYTES_MAX } from "../../../base/common/limits.ts";
import { canonicalLocation } from "../../../base/common/store_location.ts";
import { type ErrnoName, FuseError } from "../kernel/errno.ts";
import { type Actor, childPath } from "./addressing.ts";
import type { Node } from "./nodes.ts";
import type { View } from "./view.ts";

const HDFS = /^(s?web)?hdfs:/;
const BUCKET = /^(s3|gs|oss|cos|obs):/;
/** Shorter paths are not asked about: the folder of a store is taken to fit into the rest. */
const LONG_BYTES = OBJECT_KEY_BYTES_MAX / 4;

const isRefusedByHdfs = (name: string) => name.includes(":") || name === ".snapshot";

export function refusalOf(ufsPath: string): ErrnoName | null {
  const { store, names } = canonicalLocation(ufsPath);
  if (HDFS.test(store) && names.some(isRefusedByHdfs)) return "EINVAL";
  const isTooLong = BUCKET.test(store) && Buffer.byteLength(names.join("/")) > OBJECT_KEY_BYTES_MAX;
  return isTooLong ? "ENAMETOOLONG" : null;
}

/** @throws FuseError EINVAL or ENAMETOOLONG */
export async function checkStorable(
  view: View,
  actor: Actor,
  directory: Node,
  name: string,
): Promise<void> {
  const path = childPath(directory.path, name);
  if (Buffer.byteLength(path) < LONG_BYTES && !path.split("/").some(isRefusedByHdfs)) return;
  const { ufsPath } = (await view.recent(actor, directory)).status;
  const refusal = refusalOf(`${ufsPath}/${name}`);
  if (refusal !== null) throw new FuseError(refusal);
}
