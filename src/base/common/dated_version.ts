/**
 * Versions of files in under stores of which only the time of the last change and the length are
 * known, as `~MILLISECONDS-BYTES`. Files that came from Alluxio have them in place of a
 * fingerprint, since Alluxio notes no inode numbers. Pure.
 * @module
 */

type DatedFile = { readonly lastModifiedMs: number; readonly lengthBytes: number };

export function datedVersion({ lastModifiedMs, lengthBytes }: DatedFile): string {
  return `~${Math.trunc(lastModifiedMs)}-${lengthBytes}`;
}

/** Whether a known version is a dated one, and the file in the store has its time and length. */
export function isOfDate(known: string, found: DatedFile): boolean {
  return known.startsWith("~") && known === datedVersion(found);
}

/** Time and length of a dated version; null for other fingerprints. */
export function dateOf(known: string): DatedFile | null {
  const [, lastModifiedMs, lengthBytes] = /^~(\d+)-(\d+)$/.exec(known) ?? [];
  if (lastModifiedMs === undefined) return null;
  return { lastModifiedMs: Number(lastModifiedMs), lengthBytes: Number(lengthBytes) };
}
