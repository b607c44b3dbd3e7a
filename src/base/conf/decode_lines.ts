/**
 * Decodes a file of settings. A comment that an editor has added in Latin-1 must not change the
 * paths in lines of UTF-8, so each line is decoded by itself.
 * @module
 */
import { decodeText } from "../common/decode_text.ts";

const LINE_FEED = 0x0a;

/** @param path for the message. @throws RockpoolError as {@link decodeText} */
export function decodeLines(bytes: Uint8Array, path: string): string {
  // UTF-16, or no text.
  if (bytes.includes(0)) return decodeText(bytes, path);
  let text = "";
  for (let start = 0; start < bytes.length; ) {
    const end = bytes.indexOf(LINE_FEED, start) + 1 || bytes.length;
    text += decodeText(bytes.subarray(start, end), path);
    start = end;
  }
  return text;
}
