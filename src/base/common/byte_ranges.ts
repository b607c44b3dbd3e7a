/**
 * Reads the `Range` header of RFC 9110. Pure, and part of the edge client.
 * @module
 */

export type Span = { readonly offset: number; readonly length: number };

/** More ranges are answered with the whole file, since each costs a read. */
const RANGES_MAX = 32;

/** The satisfiable ranges; null when the header is to be ignored. */
export function spansOf(header: string, size: number): Span[] | null {
  const specs = /^bytes=(.*)$/i.exec(header)?.[1]?.match(/[^,\s][^,]*/g);
  if (!specs || specs.length > RANGES_MAX) return null;
  const spans: Span[] = [];
  for (const spec of specs) {
    const [, first = "", last = ""] = /^(\d*)-(\d*)\s*$/.exec(spec) ?? [];
    // No Content-Range can describe the suffix of an empty file.
    if (!first && (!last || (size === 0 && Number(last) > 0))) return null;
    const offset = first ? Number(first) : Math.max(0, size - Number(last));
    const end = first && last ? Math.min(Number(last) + 1, size) : size;
    if (offset < end) spans.push({ offset, length: end - offset });
  }
  return spans.reduce((sum, { length }) => sum + length, 0) > size ? null : spans;
}
