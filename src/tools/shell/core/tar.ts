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
  const { Header, Pack, ReadEntry } = await import("tar");
  const pack = new Pack({ gzip: true });
  const fill = async () => {
    for await (const { path, bytes, modifiedMs } of files) {
      const [size, mtime] = [bytes.length, new Date(modifiedMs)];
      const entry = new ReadEntry(new Header({ type: "File", path, size, mtime, mode: 0o600 }));
      pack.add(entry);
      await entry.end(bytes).promise();
    }
    pack.end();
  };
  fill().catch((error: Error) => pack.destroy(error));
  await pipeline(pack, createWriteStream(target, { mode: 0o600 }), { signal });
}
