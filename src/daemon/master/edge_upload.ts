/**
 * Replaces a file by an upload. The upload is a temporary file beside it, which takes its name in
 * one step when it is complete, so the former file stays as it is when the upload fails.
 * @module
 */
import { basename } from "node:path/posix";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { propertiesAt, typedDefaults } from "../../client/cluster_defaults.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { closed } from "../../client/write/closed.ts";
import type { FileOutStream } from "../../client/write/file_out_stream.ts";
import { uploadPathFor } from "../../client/write/replacing_stream.ts";
import { isRockpoolError } from "../../common/errors.ts";
import { nameOf, parsePath } from "../../common/path.ts";
import type { EdgeBody } from "../../edge/ports.ts";
import type { EdgeStatus } from "../../edge/words.ts";
import type { MasterConfiguration } from "./configuration.ts";
import { edgeStatus } from "./edge_status.ts";

type Writer = Pick<FileSystem, "createFile" | "delete">;

export type ReplacingPorts = {
  readonly client: Writer;
  /** Gives the upload its name, unless an earlier try of the same write has done so. */
  readonly rename: (uploaded: string) => Promise<void>;
  readonly status: (path: string) => Promise<EdgeStatus>;
  /** Whether this master knows the path. */
  readonly isThere: (path: string) => boolean;
};

/** Writes a new file. If the body fails, or the signal fires before its end, no file remains. */
async function upload(
  client: Pick<Writer, "createFile">,
  path: string,
  body: EdgeBody,
  signal: AbortSignal,
): Promise<FileOutStream> {
  const out = await client.createFile(path, { isRecursive: true, signal });
  try {
    await pipeline(Readable.from(body.chunks, { objectMode: false }), out, { signal });
  } catch (error) {
    await closed(out); // until then, it may still complete the file
    throw error;
  }
  return out;
}

/**
 * The answer to a write that has succeeded. Others may have moved, removed or replaced the file at
 * once; it is then described as its writer knows it.
 */
async function ownStatus(
  out: FileOutStream,
  path: string,
  status: ReplacingPorts["status"],
): Promise<EdgeStatus> {
  try {
    const now = await status(path);
    if (now.id === out.status.id.toString()) return now;
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
  }
  const { lengthBytes } = out;
  const name = nameOf(parsePath(path));
  return edgeStatus({ ...out.status, path, name, isCompleted: true, lengthBytes });
}

/** Writes a file whose name is free. */
export async function createFile(
  path: string,
  body: EdgeBody,
  signal: AbortSignal,
  { client, status }: Pick<ReplacingPorts, "client" | "status">,
): Promise<EdgeStatus> {
  return ownStatus(await upload(client, path, body, signal), path, status);
}

/** @returns the status of the upload; for a repeat, that of the file that has the name now */
export async function replaceFile(
  path: string,
  body: EdgeBody,
  signal: AbortSignal,
  { client, rename, status, isThere }: ReplacingPorts,
): Promise<EdgeStatus> {
  const uploaded = uploadPathFor(parsePath(path));
  let out: FileOutStream | null = null;
  let isNamed = false;
  try {
    out = await upload(client, uploaded, body, signal);
    await rename(uploaded);
    isNamed = true;
    if (!isThere(uploaded)) return await ownStatus(out, path, status);
    return await status(path).catch(async (error: unknown) => {
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      // An earlier try wrote the file, and others have removed it since.
      return { ...(await status(uploaded)), path, name: nameOf(parsePath(path)) };
    });
  } finally {
    // Others may have renamed its directory. If they have renamed the upload, they want it.
    const now = out?.status.path ?? uploaded;
    const left = basename(now) === basename(uploaded) ? now : uploaded;
    // The caller gets the outcome of the write, whether this works or not.
    if (!isNamed || isThere(uploaded)) await client.delete(left).catch(() => {});
  }
}

/** Whether clients have files persisted that they rename to a path. */
export function persistsOnRename(
  configuration: Pick<MasterConfiguration, "clusterDefaults" | "pathDefaults">,
  path: string,
): boolean {
  const byPath = new Map(
    [...configuration.pathDefaults()].map(([ancestor, properties]) => [
      ancestor,
      new Map(properties.map(({ name, value }) => [name, value])),
    ]),
  );
  const properties = propertiesAt({ cluster: configuration.clusterDefaults(), byPath }, path);
  return typedDefaults(properties).persistsOnRename ?? false;
}
