/**
 * Writes the file of an edge client. An overwrite is staged, so the old file outlasts a failure.
 * @module
 */
import { randomUUID } from "node:crypto";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { FileSystem } from "../../client/file_system.ts";
import { closed } from "../../client/write/closed.ts";
import { childOf, nameOf, parentOf, parsePath } from "../../common/path.ts";
import type { EdgeBody, EdgeWriteOptions } from "../../edge/ports.ts";
import type { EdgeStatus } from "../../edge/words.ts";
import { edgeStatus } from "./edge_status.ts";

/** Until all masters are upgraded, and in older clients, an upload has such a name. */
export const UPLOAD_PREFIX = ".rockpool-upload-";

/** If the body fails, or the signal fires before its end, nothing changes. */
export async function upload(
  client: Pick<FileSystem, "createFile">,
  path: string,
  body: EdgeBody,
  { isOverwrite, operation, signal }: EdgeWriteOptions,
  hasLeases: boolean,
): Promise<EdgeStatus> {
  const isNamed = isOverwrite && !hasLeases;
  const first = isNamed ? childOf(parentOf(parsePath(path)), UPLOAD_PREFIX + randomUUID()) : path;
  const out = await client.createFile(first, { isStaged: isOverwrite && hasLeases, signal });
  out.on("error", () => undefined); // the next call reports it
  out.dropOn(signal);
  try {
    await pipeline(Readable.from(body.chunks, { objectMode: false }), out, { signal, end: false });
    const swap = isOverwrite && { path, isOverwrite, operationId: operation ?? undefined };
    const status = await out.publish({ ...swap, returnsStatus: true });
    // Others may have removed or replaced the file at once.
    return edgeStatus(
      status ?? {
        ...out.status,
        path,
        name: nameOf(parsePath(path)),
        isCompleted: true,
        lengthBytes: out.lengthBytes,
      },
    );
  } catch (error) {
    await closed(out.destroy()); // until then, it may still complete the file
    throw error;
  }
}
