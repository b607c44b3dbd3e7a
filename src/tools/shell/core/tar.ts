/**
 * Writes files from memory into a tar archive that is packed by gzip.
 * @module
 */
import { createWriteStream } from "node:fs";
import { pipeline } from "node:stream/promises";

export type ArchivedFile = {
  readonly path: string;
  readonly bytes: Buffer;
  readonly modifiedMs: number;
};

/** Only the owner can read the archive and its files. */
export async function writeArchive(
  target: string,
  files: AsyncIterable<ArchivedFile>,
  signal: AbortSignal,
): Promise<void> {
  const { create, WriteEntry } = await import("tar");
  async function* entries() {
    for await (const { path, bytes, modifiedMs } of files)
      yield new WriteEntry({ path, mtime: new Date(modifiedMs), mode: 0o600 }, bytes);
  }
  const pack = create({ gzip: true }, [entries()]);
  await pipeline(pack, createWriteStream(target, { mode: 0o600 }), { signal });
}
