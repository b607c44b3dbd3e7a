/**
 * Attributes of directory entries, whose names a server may write in another case.
 * @module
 */
import type { Entry } from "ldapts";

export function rawValuesOf(entry: Entry, attribute: string): readonly (string | Buffer)[] {
  const wanted = attribute.toLowerCase();
  const name = Object.keys(entry).find((one) => one.toLowerCase() === wanted);
  return name === undefined ? [] : [entry[name] ?? []].flat();
}

export const valuesOf = (entry: Entry, attribute: string) =>
  rawValuesOf(entry, attribute).map(String);
