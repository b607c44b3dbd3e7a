/**
 * Unpacks the regular files of a tar archive that is packed by gzip, without their folders.
 * @module
 */
import { writeFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { DecodeError } from "../../../../base/common/bytes.ts";
import { codeOf, messageOf } from "../../../../base/common/errors.ts";
import { gunzip, isOfZlib } from "../gunzip.ts";
import { allOf, type Pieces } from "../pieces.ts";

/** @throws DecodeError when the archive is damaged */
export async function unpackArchive(archive: Pieces, folder: string): Promise<void> {
  const { entries } = await import("tar");
  const plain = gunzip(archive);
  try {
    for await (const { type, path, body } of entries(allOf(plain.next), { strict: true }))
      if (type === "File" || type === "OldFile")
        await writeFile(join(folder, posix.basename(path)), body, { mode: 0o600 });
  } catch (error) {
    if (!isOfZlib(error) && !codeOf(error).startsWith("TAR_")) throw error;
    throw new DecodeError(`Its archive is damaged: ${messageOf(error)}`);
  } finally {
    plain.close();
  }
}
