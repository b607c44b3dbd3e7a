/**
 * Unpacks the regular files of a tar archive that is packed by gzip, without their folders.
 * @module
 */
import { posix } from "node:path";
import { DecodeError } from "../../../../base/common/bytes.ts";
import { codeOf, messageOf } from "../../../../base/common/errors.ts";
import { gunzip, isOfZlib } from "../gunzip.ts";
import type { Pieces } from "../pieces.ts";

/** @throws DecodeError when the archive is damaged */
export async function unpackArchive(archive: Pieces, folder: string): Promise<void> {
  const { UnpackSync } = await import("tar");
  const failures: unknown[] = [];
  // Synchronous, so that no write is under way when the caller removes the folder.
  const unpack = new UnpackSync({
    ...{ cwd: folder, strict: true, preserveOwner: false },
    filter: (_, entry) => "type" in entry && (entry.type === "File" || entry.type === "OldFile"),
    onReadEntry: (entry) => Object.assign(entry, { path: posix.basename(entry.path), mode: 0o600 }),
  });
  unpack.on("error", (error) => failures.push(error));
  const plain = gunzip(archive);
  try {
    for (let piece = await plain.next(); piece && failures.length === 0; piece = await plain.next())
      unpack.write(piece);
    unpack.end();
    if (failures.length > 0) throw failures[0];
  } catch (error) {
    if (!isOfZlib(error) && !codeOf(error).startsWith("TAR_")) throw error;
    throw new DecodeError(`Its archive is damaged: ${messageOf(error)}`);
  } finally {
    plain.close();
  }
}
