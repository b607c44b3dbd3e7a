/**
 * Reads one version of a file in HDFS.
 *
 * A data node opens a file by its path, and takes no condition. When others truncate the file and
 * append to it, an open stream goes on with the new bytes, and the file keeps its id. But the name
 * node changes the file's time before any byte. So bytes are of the version that it shows after
 * they have arrived.
 * @module
 */
import { messageOf, RockpoolError } from "../common/errors.ts";
import { SequentialReader } from "./sequential_reader.ts";
import type { UfsReader, UfsStatus } from "./under_file_system.ts";
import { openHdfsStream, type WebHdfsClient } from "./webhdfs_client.ts";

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
  const errorOf = (error: unknown): RockpoolError => {
    if (error instanceof RockpoolError) return error;
    return new RockpoolError(
      "UNAVAILABLE",
      `Cannot read ${path} in ${client.uri}: ${messageOf(error)}`,
      "It is tried again; check the data nodes",
    );
  };
  return new SequentialReader({ lengthBytes, fingerprint, lastModifiedMs, open, confirm, errorOf });
}
