/**
 * Reads one version of a file in HDFS.
 *
 * A data node opens a file by its path, and takes no condition. When others truncate the file and
 * append to it, an open stream goes on with the new bytes, and the file keeps its id. But the name
 * node changes the file's time before any byte. So bytes are of the version that it shows after
 * they have arrived.
 * @module
 */
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { damagedInStore } from "../../base/common/store_damage.ts";
import { SequentialReader } from "../sequential_reader.ts";
import type { UfsReader, UfsStatus } from "../under_file_system.ts";
import { objectOf, openHdfsStream, type WebHdfsClient } from "./webhdfs_client.ts";

/** A stream breaks off up to one packet before the bytes that the data node cannot read. */
const PACKET_BYTES = 64 * 1024;

/** Whether all copies of a block there are known as corrupt. False if HDFS does not tell. */
async function isCorruptAt(client: WebHdfsClient, path: string, offset: number): Promise<boolean> {
  const answer = await client
    .call("GET", path, "GET_BLOCK_LOCATIONS", { offset, length: PACKET_BYTES }, true)
    .catch((error: unknown) => {
      if (!isRockpoolError(error)) throw error;
      return null;
    });
  const blocks = objectOf(objectOf(answer)["LocatedBlocks"])["locatedBlocks"];
  return Array.isArray(blocks) && blocks.some((block) => objectOf(block)["isCorrupt"] === true);
}

/**
 * @param opened the version to read
 * @param look gives the status that the path has now
 */
export function hdfsReader(
  client: WebHdfsClient,
  path: string,
  opened: UfsStatus,
  look: () => Promise<UfsStatus | null>,
): UfsReader {
  const { lengthBytes, fingerprint, lastModifiedMs } = opened;
  const open = (first: number, end: number) => openHdfsStream(client, path, { first, end });
  const confirm = async (): Promise<void> => {
    const found = await look();
    if (found?.fingerprint === fingerprint) return;
    if (found === null)
      throw new RockpoolError(
        "NOT_FOUND",
        `${path} in ${client.uri} was moved or removed while it was read`,
        "Read it again",
      );
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${path} in ${client.uri} was changed while it was read`,
      "Read it again",
    );
  };
  const diagnose = async (positionBytes: number): Promise<void> => {
    if (!(await isCorruptAt(client, path, positionBytes))) return;
    throw damagedInStore(
      `${path} in ${client.uri} has a block without a sound copy near byte ${positionBytes}`,
      "Look at the file with `hdfs fsck`. Start data nodes that have another copy, or write it again",
    );
  };
  const errorOf = (error: unknown): RockpoolError => {
    if (error instanceof RockpoolError) return error;
    return new RockpoolError(
      "UNAVAILABLE",
      `Cannot read ${path} in ${client.uri}: ${messageOf(error)}`,
      "It is tried again; check the data nodes",
    );
  };
  const version = { lengthBytes, fingerprint, lastModifiedMs };
  return new SequentialReader({ ...version, open, confirm, diagnose, errorOf });
}
