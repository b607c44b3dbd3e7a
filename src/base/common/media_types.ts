/**
 * Media types by extension. The host's table is not used, so that all workers and gateways agree.
 * Pure.
 * @module
 */
import mime from "mime";

/** Formats of datasets and code that the library lacks, or knows under another name. */
const OVERRIDES = new Map([
  ["flac", "audio/flac"],
  ["h5", "application/x-hdf5"],
  ["parquet", "application/vnd.apache.parquet"],
  ["py", "text/x-python"],
  ["wav", "audio/x-wav"],
  ["yaml", "application/yaml"],
  ["yml", "application/yaml"],
  ["zst", "application/zstd"],
]);

/** The `content-type` of a path; no header for an unknown extension. */
export function typeByExtension(path: string): ReadonlyMap<string, string> {
  const extension = /[^/]\.(\w+)$/.exec(path)?.[1]?.toLowerCase() ?? "";
  const type = OVERRIDES.get(extension) ?? mime.getType(extension);
  return new Map(type === null ? [] : [["content-type", type]]);
}
