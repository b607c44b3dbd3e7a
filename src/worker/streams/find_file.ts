/**
 * Tells the leader whether this worker sees a file of a local under store.
 * @module
 */
import { dirname } from "node:path";
import { orNull } from "../../common/or_null.ts";
import type { FindFileRequest } from "../../proto/gen/rockpool_internal.ts";
import { lookAnew } from "../../ufs/local/local_places.ts";
import type { Mounts } from "./mounts.ts";

export async function findFile(
  mounts: Pick<Mounts, "locate">,
  { mountId, ufsPath }: FindFileRequest,
): Promise<boolean> {
  const { ufs, path } = await mounts.locate(mountId, ufsPath, "read");
  const isThere = async () => {
    const reader = await orNull(ufs.open(path));
    await reader?.close();
    return reader !== null;
  };
  if (!(await isThere())) return false;
  // An NFS client goes on showing a file for a while that another host has moved away.
  await lookAnew(dirname(path));
  return isThere();
}

/** Whether the store has the version that this worker has lately put at a path for a file. */
export async function findWrittenFile(
  mounts: Pick<Mounts, "locate" | "written">,
  { mountId, ufsPath, fileId }: FindFileRequest,
): Promise<boolean> {
  const written = await mounts.written.at(ufsPath, fileId);
  if (written === null) return false;
  const { ufs, path } = await mounts.locate(mountId, ufsPath, "read");
  const reader = await orNull(ufs.open(path));
  await reader?.close();
  return reader?.version.fingerprint === written;
}
