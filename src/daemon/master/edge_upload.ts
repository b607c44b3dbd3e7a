/**
 * Writes the file of an edge client. An overwrite is staged, so the old file outlasts a failure.
 * @module
 */
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { FileSystem } from "../../client/file_system.ts";
import { closed } from "../../client/write/closed.ts";
import type { EdgeBody, EdgeWriteOptions } from "../../edge/ports.ts";
import type { EdgeStatus } from "../../edge/words.ts";
import { edgeStatus } from "./edge_status.ts";

/** If the body fails, or the signal fires before its end, nothing changes. */
export async function upload(
  client: Pick<FileSystem, "createFile">,
  path: string,
  body: EdgeBody,
  { isOverwrite, operation, signal }: EdgeWriteOptions,
): Promise<EdgeStatus> {
  const out = await client.createFile(path, { isOverwrite, isStaged: isOverwrite, signal });
  out.on("error", () => undefined); // the next call reports it
  out.dropOn(signal);
  try {
    await pipeline(Readable.from(body.chunks, { objectMode: false }), out, { signal, end: false });
    const operationId = isOverwrite ? (operation ?? undefined) : undefined;
    const status = await out.publish({ operationId, returnsStatus: true });
    // Others may have removed or replaced the file at once.
    return edgeStatus(status ?? { ...out.status, isCompleted: true, lengthBytes: out.lengthBytes });
  } catch (error) {
    await closed(out.destroy()); // until then, it may still complete the file
    throw error;
  }
}
