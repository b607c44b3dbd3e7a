/**
 * Paths are UTF-8, and names on a disk are any bytes. A byte that is not part of a character is
 * shown as U+FFFD, "%" and two hexadecimal digits. Pure.
 * @module
 */
import { isUtf8 } from "node:buffer";

const MARK = "\ufffd%";
const ESCAPE = /\ufffd%([89A-F][0-9A-F])/;

export function escaped(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  let text = "";
  for (let at = 0; at < bytes.length;) {
    const length = [1, 2, 3, 4].find((count) => isUtf8(bytes.subarray(at, at + count)));
    const piece = bytes.subarray(at, at + (length ?? 1));
    text += length === undefined ? MARK + piece.toString("hex").toUpperCase() : piece.toString();
    at += piece.length;
  }
  return text;
}

/** A name that `escaped` never gives is taken as it is, so that no file has two names. */
function bytesOfName(name: string): Buffer {
  const pieces = name.split(ESCAPE).map((piece, at) => Buffer.from(piece, at % 2 ? "hex" : "utf8"));
  const bytes = Buffer.concat(pieces);
  return escaped(bytes) === name ? bytes : Buffer.from(name);
}

export const hasEscapes = (path: string) => path.includes(MARK);

export function unescaped(path: string): Buffer {
  return hasEscapes(path) ? Buffer.concat(path.split(/(\/)/).map(bytesOfName)) : Buffer.from(path);
}
