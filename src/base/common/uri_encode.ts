/**
 * The percent-encoding that signatures of object stores cover.
 * @module
 */

/** Percent-encodes all bytes but A-Z, a-z, 0-9, `-`, `.`, `_` and `~`. */
export function uriEncode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}
