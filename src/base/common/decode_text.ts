/**
 * Decodes a text file in any encoding that an editor or shell may have chosen.
 *
 * A byte-order mark decides. Without one, text in which every second byte is zero is UTF-16.
 * Everything else is UTF-8 or, if it is not valid UTF-8, Latin-1, as in Java's properties files.
 * A file in which a shell has appended lines in another encoding is refused: `>>` of Windows
 * PowerShell writes UTF-16, whatever the file has.
 * @module
 */
import { RockpoolError } from "./errors.ts";

/** Number of bytes that are examined for the encoding. */
const SAMPLE_BYTES = 4096;

function isUtf16(bytes: Uint8Array, zerosAt: 0 | 1): boolean {
  const zeros = [0, 0];
  const sample = bytes.subarray(0, SAMPLE_BYTES);
  for (const [at, byte] of sample.entries())
    if (byte === 0) zeros[at % 2] = (zeros[at % 2] ?? 0) + 1;
  return zeros[1 - zerosAt] === 0 && (zeros[zerosAt] ?? 0) > sample.length / 4;
}

function encodingOf(bytes: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return "utf-16le";
  if (first === 0xfe && second === 0xff) return "utf-16be";
  if (isUtf16(bytes, 1)) return "utf-16le";
  return isUtf16(bytes, 0) ? "utf-16be" : "utf-8";
}

function latin1(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return text;
}

/** Null when the bytes are not valid in that encoding. */
function decoded(bytes: Uint8Array, encoding: string): string | null {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}

/** The part before the first line in another encoding; null when there is no such line. */
function beforeChange(bytes: Uint8Array): { readonly text: string; readonly to: string } | null {
  const firstZero = bytes.indexOf(0);
  if (firstZero === -1) return null;
  // The first character of UTF-16 begins one byte before its zero.
  const start = bytes.subarray(0, Math.max(0, firstZero - 1));
  const text = decoded(start, "utf-8");
  if (start.length > 0 && text !== null && isUtf16(bytes.subarray(start.length), 1))
    return { text, to: "UTF-16" };
  const end = bytes.subarray(bytes.lastIndexOf(0) + 1);
  const added = decoded(end, "utf-8");
  // Bytes of a few Chinese characters can be letters, too, but a file hardly ends with those.
  if (encodingOf(bytes) !== "utf-16le" || !/[ -~]{3}.*\n$/.test(added ?? "")) return null;
  const before = decoded(bytes.subarray(0, -end.length), "utf-16le");
  return before === null ? null : { text: before, to: "UTF-8" };
}

/**
 * Decodes a text without its byte-order mark.
 * @param path for the message. @throws RockpoolError INVALID_ARGUMENT when it is no text, or in
 * two encodings
 */
export function decodeText(bytes: Uint8Array, path: string): string {
  const change = beforeChange(bytes);
  if (change !== null)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `${path} is in two encodings: line ${change.text.split("\n").length} is ${change.to}, and those before it are not`,
      "Write that line anew, and save the file as UTF-8. In Windows PowerShell, add lines with Add-Content -Encoding utf8, not with >>",
    );
  const text = decoded(bytes, encodingOf(bytes)) ?? latin1(bytes);
  if (!text.includes("\0")) return text;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${path} is no text: it holds zero bytes`,
    "Save it as UTF-8",
  );
}
