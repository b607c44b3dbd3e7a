/**
 * Compares locations in under stores, which people write in several ways. Pure.
 * @module
 */

/**
 * A location in a uniform spelling, for comparisons: the store ("file://" for files of this
 * machine) and the names in the path.
 */
export type CanonicalLocation = { readonly store: string; readonly names: readonly string[] };

/** Schemes that differ only in how the same store is spoken to. */
const SAME: Readonly<Record<string, string>> = {
  s3a: "s3",
  s3n: "s3",
  wasbs: "wasb",
  abfs: "wasb",
  abfss: "wasb",
};

/** Azure serves the same files at two hosts, and its names have no capitals. */
const azureAuthority = (authority: string) => authority.toLowerCase().replace(".dfs.", ".blob.");

export function canonicalLocation(uri: string): CanonicalLocation {
  const match = /^([a-z][a-z0-9+.-]*):(?:\/\/([^/]*))?(.*)$/is.exec(uri);
  const scheme = match?.[1]?.toLowerCase() ?? "file";
  const written = match?.[2] ?? "";
  const store = SAME[scheme] ?? scheme;
  const authority = store === "wasb" ? azureAuthority(written) : written;
  const path = match === null ? uri : (match[3] ?? "");
  const isHere = scheme === "file" && authority.toLowerCase() === "localhost";
  return {
    store: `${store}://${isHere ? "" : authority}`,
    names: path.split("/").filter((name) => name !== ""),
  };
}

/** Whether a location is the same as `ancestor`, or below it. */
export function isLocationWithin(
  ancestor: CanonicalLocation,
  location: CanonicalLocation,
): boolean {
  return (
    ancestor.store === location.store &&
    ancestor.names.length <= location.names.length &&
    ancestor.names.every((name, at) => location.names[at] === name)
  );
}

/** Whether two URIs name the same location, or one lies below the other. */
export function locationsOverlap(one: string, other: string): boolean {
  const [left, right] = [canonicalLocation(one), canonicalLocation(other)];
  return isLocationWithin(left, right) || isLocationWithin(right, left);
}
