/**
 * Writes the file of an edge client. It is staged, so a failure, also of this master, leaves its
 * name as it was.
 * @module
 */
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { META } from "../../../base/common/object_headers.ts";
import { nameOf, type Path, parentOf, parsePath } from "../../../base/common/path.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { SeenPath } from "../../../client/master_options.ts";
import { closed } from "../../../client/write/closed.ts";
import { encodeAttributes } from "../../s3/attributes.ts";
import { Evicted, Overloaded } from "../memory_budget.ts";
import type { EdgeBody, EdgeWriteOptions } from "../ports.ts";
import { edgeStatus } from "../status.ts";
import type { EdgeStatus } from "../words.ts";
import { withoutLinkFile } from "./link_uploads.ts";

/** Headers are stored as the S3 API stores them, so both show them, and they reach the bucket. */
function attributesOf(given: Readonly<Record<string, string>>) {
  const all = Object.entries(given);
  const meta = all.filter(([name]) => name.startsWith(META));
  return encodeAttributes({
    headers: Object.fromEntries(all.filter(([name]) => !name.startsWith(META))),
    meta: Object.fromEntries(meta.map(([name, value]) => [name.slice(META.length), value])),
  });
}

export type UploadTarget = {
  readonly client: () => Promise<Pick<FileSystem, "createFile" | "createDirectory">>;
  /** Whether the namespace has something at a path. */
  readonly has: (path: Path) => boolean;
};

/**
 * Staging takes any name, so a taken one would be refused only after the last byte. A plain create
 * refuses it now, or removes what a dead writer has left there.
 */
async function requireFree(client: Pick<FileSystem, "createFile">, path: string): Promise<void> {
  await closed((await client.createFile(path)).destroy());
}

/** If the body fails, or the signal fires before its end, nothing changes. */
export async function upload(
  target: UploadTarget,
  path: string,
  body: EdgeBody,
  options: EdgeWriteOptions & { readonly seen?: SeenPath | undefined },
): Promise<EdgeStatus> {
  const client = await target.client();
  const { isOverwrite, operation, signal, headers, seen } = options;
  const parent = parentOf(parsePath(path));
  const out = await client.createFile(path, {
    isStaged: true,
    signal,
    ...(headers && { xattr: attributesOf(headers) }),
  });
  out.on("error", () => undefined); // the next call reports it
  out.dropOn(signal);
  try {
    if (!isOverwrite && target.has(parsePath(path))) await requireFree(client, path);
    const { chunks } = options.isConfined ? withoutLinkFile(path, body) : body;
    await pipeline(Readable.from(chunks, { objectMode: false }), out, { signal, end: false });
    // As in S3, it gets its path even if the directory was moved meanwhile.
    if (!target.has(parent)) await client.createDirectory(parent, { allowExists: true, signal });
    const swap = isOverwrite && { path, isOverwrite, operationId: operation ?? undefined };
    const status = await out.publish({
      ...swap,
      ...(seen && { ifUnchanged: [seen] }),
      returnsStatus: true,
    });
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
    // The writer has looked for space already, so the client need not send it all again.
    const isFull = isRockpoolError(error, "RESOURCE_EXHAUSTED") && !(error instanceof Evicted);
    throw isFull ? new Overloaded(error.message, error.remedy) : error;
  }
}
