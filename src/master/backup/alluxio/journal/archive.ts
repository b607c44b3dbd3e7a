/**
 * Unpacks the files of a tar archive that is packed by gzip. Each has a header of 512 bytes with
 * its name at 0, its length at 124 as octal digits and its kind at 156, its content, and zeros up
 * to a multiple of 512.
 * @module
 */
import { open } from "node:fs/promises";
import { posix } from "node:path";
import { DecodeError } from "../../../../base/common/bytes.ts";
import { gunzip, isOfZlib } from "../gunzip.ts";
import { PieceReader, type Pieces } from "../pieces.ts";

const BLOCK = 512;
const NAME_BYTES = 100;
const LENGTH_AT = 124;
const LENGTH_DIGITS = 12;
const KIND_AT = 156;
const COPY_BYTES = 1024 * 1024;

function textAt(header: Buffer, at: number, lengthBytes: number): string {
  return header
    .subarray(at, at + lengthBytes)
    .toString()
    .replace(/\0.*$/s, "");
}

/** @throws DecodeError when the archive is damaged */
export async function unpackArchive(archive: Pieces, folder: string): Promise<void> {
  const plain = gunzip(archive);
  const reader = new PieceReader(plain.next);
  try {
    while (await reader.hasMore()) {
      const header = await reader.take(BLOCK);
      if (header.every((byte) => byte === 0)) break; // the end
      const name = posix.basename(textAt(header, 0, NAME_BYTES));
      const lengthBytes = Number.parseInt(textAt(header, LENGTH_AT, LENGTH_DIGITS), 8);
      const isFile = textAt(header, KIND_AT, 1) === "0" || header[KIND_AT] === 0;
      if (!Number.isSafeInteger(lengthBytes)) throw new DecodeError("Its archive is damaged");
      const file = isFile && name !== "" ? await open(posix.join(folder, name), "w", 0o600) : null;
      try {
        for (let left = lengthBytes; left > 0; ) {
          const piece = await reader.take(Math.min(left, COPY_BYTES));
          await file?.writeFile(piece);
          left -= piece.length;
        }
      } finally {
        await file?.close();
      }
      await reader.take((BLOCK - (lengthBytes % BLOCK)) % BLOCK);
    }
  } catch (error) {
    if (!isOfZlib(error)) throw error;
    throw new DecodeError(`Its archive is damaged: ${error.message}`);
  } finally {
    plain.close();
  }
}
