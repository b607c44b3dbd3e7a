/**
 * The status of a file for those who work out from its length what to read.
 * @module
 */
import type { EdgePlaces, EdgeStatus } from "../../src/front_ends/edge/words.ts";
import type { RockpoolClient } from "./client.ts";
import { EdgeError } from "./edge_error.ts";

/** Opens a file that is known as empty: only then do masters look whether it has grown in its store. */
export async function statusToRead(
  client: RockpoolClient,
  path: string,
  signal?: AbortSignal,
): Promise<EdgeStatus> {
  const status = await client.status(path, signal);
  const isEmpty = !status.isDirectory && status.isCompleted && status.lengthBytes === 0;
  if (!isEmpty || status.persistence !== "PERSISTED") return status;
  try {
    return (await client.call<EdgePlaces>({ op: "locate", path }, signal)).status;
  } catch (error) {
    // A status needs no right to read.
    if (error instanceof EdgeError && error.status === "PERMISSION_DENIED") return status;
    throw error;
  }
}
