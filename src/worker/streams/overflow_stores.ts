/**
 * The places of blocks that overflow the cache: hidden files in the root of the mount of the
 * block's file, where no rename moves them.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { overflowName, TEMPORARY_PREFIX } from "../../ufs/under_file_system.ts";
import type { LeaderPort, OverflowPlace, OverflowStores } from "../api/worker_api.ts";
import type { Mounts } from "./mounts.ts";
import type { StoreFiles } from "./store_files.ts";

/** Only the worker reads them. */
const CREATION = { owner: "", group: "", mode: 0o600, makesParents: false };

export function overflowStores(parts: {
  readonly mounts: Mounts;
  readonly storeFiles: StoreFiles;
  readonly leader: LeaderPort;
}): OverflowStores {
  const { mounts, storeFiles, leader } = parts;
  const locate = ({ mountId, ufsPath }: OverflowPlace, intent: "persist" | "remove") => {
    // Notes are read from a disk, and must never lead to a file of a user.
    if (ufsPath.slice(ufsPath.lastIndexOf("/") + 1).startsWith(TEMPORARY_PREFIX))
      return mounts.locate(mountId, ufsPath, intent);
    throw new RockpoolError("NOT_FOUND", `${ufsPath} is not the file of a block`);
  };
  return {
    async placeFor(blockId, key) {
      const { mountId } = await storeFiles.placeOf(blockId);
      if (mountId === undefined)
        throw new RockpoolError("NOT_FOUND", `The masters know no mount of block ${blockId}`);
      const root = (await leader.mountOf(mountId)).ufsUri.replace(/\/$/, "");
      return { mountId, ufsPath: `${root}/${overflowName(key, blockId)}` };
    },
    async create(place) {
      const { ufs, path } = await locate(place, "persist");
      return ufs.create(path, CREATION);
    },
    async open(place) {
      const { ufs, path } = await locate(place, "persist");
      return ufs.open(path);
    },
    async remove(place) {
      const { ufs, path } = await locate(place, "remove");
      await ufs.remove(path, false);
    },
  };
}
