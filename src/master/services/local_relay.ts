/**
 * Leads Alluxio's client through the worker on its host.
 *
 * That client reads a block from one of its locations, so all readers of a file would queue at the
 * same holder. Without locations it asks its local worker, which joins the block's distribution
 * tree. After a failure, it asks for the block's locations again, and then gets them all.
 *
 * This needs a setting: such a client sends the same requests whether its passive caching is on or
 * off, so the local worker keeps a replica that the client may have declined.
 * @module
 */
import type { WorkerId } from "../../base/common/ids.ts";
import { SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import { Bits } from "../../network/proto/gen/common.ts";
import type { GetStatusPOptions } from "../../network/proto/gen/file_system_master.ts";
import type { BlockInfo, FileInfo } from "../model/api.ts";

/** Calls for scheduling name no access mode, and Rockpool's clients send no `updateTimestamps`. */
export function isOpenByAlluxio(options: GetStatusPOptions | undefined): boolean {
  return options?.accessMode === Bits.READ && options.updateTimestamps !== undefined;
}

/** @param localRelays finds the relaying workers on the reader's host */
export function withoutRemoteLocations(
  file: FileInfo,
  localRelays: () => readonly WorkerId[],
): FileInfo {
  // The client needs the locations to observe a maximum of replicas.
  if (
    file.persistence !== "PERSISTED" ||
    file.replicationMax >= 0 ||
    !file.blocks.some(isRelayable)
  )
    return file;
  const relays = localRelays();
  if (relays.length === 0) return file;
  const isRemote = ({ locations }: BlockInfo) =>
    !locations.some(({ workerId }) => relays.includes(workerId));
  const blocks = file.blocks.map((block) =>
    isRelayable(block) && isRemote(block) ? { ...block, locations: [] } : block,
  );
  return { ...file, blocks };
}

/** Workers do not look for the holders of smaller blocks. */
function isRelayable({ lengthBytes, locations }: BlockInfo): boolean {
  return lengthBytes > SMALL_FILE_BYTES && locations.length > 0;
}
