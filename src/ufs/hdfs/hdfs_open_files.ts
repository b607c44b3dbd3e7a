/**
 * Asks HDFS whether another program is writing a file.
 *
 * A writer's `hsync` makes bytes durable without telling the name node. So the length and time of
 * an open file, and with them its fingerprint, do not show what it holds. Rockpool closes its own
 * files before it names them, so an open file that is not temporary is one of others.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { objectOf, type WebHdfsClient } from "./webhdfs_client.ts";

/** A refusal that names no exception, as a gateway's. 408 and 429 ask for another attempt. */
const BARE_REFUSAL = /: HTTP (?!408|429)4\d\d$/;

/**
 * False also when HDFS refuses to tell: the server lacks the operation, or the user may not read
 * the file. Otherwise Rockpool could not remove its own files there.
 * @param lengthBytes as seen before; a writer that has closed the file since leaves another length
 * @throws RockpoolError UNAVAILABLE when HDFS cannot tell now
 */
export async function isWrittenByOthers(
  client: WebHdfsClient,
  path: string,
  lengthBytes?: number,
): Promise<boolean> {
  if (path.startsWith(TEMPORARY_PREFIX, path.lastIndexOf("/") + 1)) return false;
  // The range keeps the answer short for a file of many blocks.
  const answer = await client
    .call("GET", path, "GET_BLOCK_LOCATIONS", { offset: 0, length: 1 })
    .catch((error: unknown) => {
      if (!isRockpoolError(error)) throw error;
      if (error.status === "UNAVAILABLE" && !BARE_REFUSAL.test(error.message)) throw error;
      return null;
    });
  const blocks = objectOf(objectOf(answer)["LocatedBlocks"]);
  if (blocks["isUnderConstruction"] === true) return true;
  // `fileLength` leaves out a last block that data nodes have not reported yet.
  if (lengthBytes === undefined || blocks["isLastBlockComplete"] !== true) return false;
  return blocks["fileLength"] !== lengthBytes;
}
