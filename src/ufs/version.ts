/**
 * Versions of stored files, and the preconditions that name them. Pure.
 *
 * A version is opaque: a driver makes it, the journal keeps it, and only `compareVersion` reads it.
 * @module
 */
import { dateOf, isOfDate } from "../base/common/dated_version.ts";

/** `ufsFingerprint` is "" when only the length is known. */
export type StoreVersion = { readonly ufsFingerprint: string; readonly lengthBytes: number };

/** A store's description of a file. A status is enough; a reader knows more. */
export type FoundFile = {
  /** Changes whenever the content may have changed: an ETag, or mtime, length and inode. */
  readonly fingerprint: string;
  readonly lengthBytes: number;
  /** By the store's clock. */
  readonly lastModifiedMs?: number;
  /** Fingerprints that the same bytes had under earlier names, before they were moved. */
  readonly formerFingerprints?: readonly string[];
  /** The fingerprint without an inode number, which may differ between the hosts of a share. */
  readonly portablePrefix?: string;
};

/** The files that a change may replace or delete: none (false), any (true), or these versions. */
export type Precondition = boolean | readonly StoreVersion[];

export type DeleteCondition = {
  /** Left out: any file of that name is deleted. */
  readonly versions?: readonly StoreVersion[] | undefined;
  /** By the store's clock. Spares a file that was written again with the same bytes. */
  readonly unmodifiedSinceMs?: number | undefined;
};

/**
 * - "presumed": the version has no fingerprint, and its length and any time agree.
 * - "otherInode": only the inode number differs.
 */
export type Match = "same" | "presumed" | "otherInode" | "different";

export function versionOfFile({ fingerprint, lengthBytes }: FoundFile): StoreVersion {
  return { ufsFingerprint: fingerprint, lengthBytes };
}

export function compareVersion(known: StoreVersion, found: FoundFile): Match {
  const { ufsFingerprint } = known;
  const {
    fingerprint,
    formerFingerprints,
    portablePrefix,
    lengthBytes,
    lastModifiedMs = 0,
  } = found;
  // A gateway keeps the etag of a file that others change in its folder.
  if (known.lengthBytes !== lengthBytes) return "different";
  if (ufsFingerprint === "") return "presumed";
  if (ufsFingerprint === fingerprint || formerFingerprints?.includes(ufsFingerprint)) return "same";
  if (isOfDate(ufsFingerprint, { lastModifiedMs, lengthBytes })) return "presumed";
  return portablePrefix && ufsFingerprint.startsWith(portablePrefix) ? "otherInode" : "different";
}

export function isVersionOf(known: StoreVersion, found: FoundFile): boolean {
  return compareVersion(known, found) !== "different";
}

export function permits(precondition: Precondition, found: FoundFile): boolean {
  if (typeof precondition === "boolean") return precondition;
  return precondition.some((known) => isVersionOf(known, found));
}

/** Like `permits`, but former fingerprints do not count: a rewrite may have kept them. */
export function permitsSurely(precondition: Precondition, found: FoundFile): boolean {
  return permits(precondition, { ...found, formerFingerprints: [] });
}

export function mayDelete(condition: DeleteCondition, found: FoundFile): boolean {
  const { versions = true, unmodifiedSinceMs = Infinity } = condition;
  return permits(versions, found) && (found.lastModifiedMs ?? 0) <= unmodifiedSinceMs;
}

/** The only version of a precondition, if a store can check it by its fingerprint. */
export function soleVersionOf(precondition: Precondition): StoreVersion | null {
  const [version, other] = typeof precondition === "boolean" ? [] : precondition;
  if (version === undefined || other !== undefined) return null;
  return version.ufsFingerprint === "" || dateOf(version.ufsFingerprint) !== null ? null : version;
}
