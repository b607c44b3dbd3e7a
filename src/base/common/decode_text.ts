/**
 * Decodes the text files that people edit. They are UTF-8, with or without a byte-order mark.
 * @module
 */
import { RockpoolError } from "./errors.ts";

/** Invalid bytes become U+FFFD. That is harmless in a comment; values need `requireDecoded`. */
export const decodeText = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/**
 * Refuses a value with invalid bytes, or with the zero bytes of UTF-16. The value is not shown,
 * since it may be a secret.
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function requireDecoded(value: string, path: string, line: number): void {
  if (!value.includes("\ufffd") && !value.includes("\0")) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${path}:${line}: this line is not UTF-8`,
    "Save the file as UTF-8, or convert it: iconv -f latin1 -t utf-8 (or -f utf-16)",
  );
}

/** Decodes a file that has no comments, such as a token. @throws RockpoolError INVALID_ARGUMENT */
export function decodeValues(bytes: Uint8Array, path: string): string {
  const text = decodeText(bytes);
  for (const [at, line] of text.split("\n").entries()) requireDecoded(line, path, at + 1);
  return text;
}
