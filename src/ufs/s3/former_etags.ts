/**
 * The etags that an object had before it was copied to its present key. They are kept in its
 * metadata, separated by blanks.
 *
 * Pure.
 * @module
 */
const FORMER_MAX = 8;

export function formerEtagsOf(text: string | undefined): string[] {
  return (text ?? "").split(" ").filter((etag) => etag !== "");
}

/** The text for a copy of an object. @param etag of the object that is copied */
export function withEtag(former: readonly string[], etag: string): string {
  const all = [...new Set([...former, etag])];
  // The masters know the first one until they compare the file.
  if (all.length > FORMER_MAX) all.splice(1, all.length - FORMER_MAX);
  return all.join(" ");
}
