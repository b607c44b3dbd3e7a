/**
 * Converts fingerprints of files in under stores between Alluxio's form and Rockpool's.
 *
 * Alluxio's is a line of tags, in which blanks of a value are underscores:
 * ```
 * TYPE|FILE UFS|local OWNER|root GROUP|root MODE|420 CONTENT_HASH|(len:6,_modtime:1797725876032)
 * ```
 * S3 has the etag as content hash, other stores the length and the time of the last change.
 * Rockpool's fingerprints of local files and of HDFS also hold a number of the file, which Alluxio
 * does not know: these files get a dated version (common/dated_version.ts).
 * @module
 */
import { datedVersion, dateOf } from "../../../base/common/dated_version.ts";
import type { FileInode } from "../../model/inode.ts";

const HASH = /(?:^| )CONTENT_HASH\|(\S+)/;
const DATED = /^\(len:(\d+),_modtime:(\d+)\)$/;
const ETAG = /^[0-9a-f]{32}(?:-\d+)?$/i;
/** `TIME-LENGTH-INODE`; the time may have fractions. */
const LOCAL = /^(\d+)(?:\.\d+)?-(\d+)-\d+$/;
/** `FILE-TIME-LENGTH` */
const HDFS = /^\d+-(\d+)-(\d+)$/;

/** Rockpool's fingerprint; "" when only the length of the file is known. */
export function fingerprintFromAlluxio(line: string): string {
  const hash = HASH.exec(line)?.[1] ?? "";
  const [, length, time] = DATED.exec(hash) ?? [];
  if (length !== undefined && time !== undefined)
    return datedVersion({ lastModifiedMs: Number(time), lengthBytes: Number(length) });
  return ETAG.test(hash) ? hash : "";
}

function contentHash(fingerprint: string, storeType: string): string {
  // Stores of objects have etags.
  if (storeType !== "local" && storeType !== "hdfs") return fingerprint;
  const date = dateOf(fingerprint);
  const [, first, second] = (storeType === "hdfs" ? HDFS : LOCAL).exec(fingerprint) ?? [];
  const time = date?.lastModifiedMs ?? first;
  const length = date?.lengthBytes ?? second;
  return time === undefined ? "" : `(len:${length},_modtime:${time})`;
}

/**
 * Alluxio's fingerprint; "" when the version is not known, so that Alluxio loads the file anew.
 * @param storeType "local", "hdfs", or the kind of a store of objects
 */
export function fingerprintForAlluxio(file: FileInode, storeType: string): string {
  const hash = contentHash(file.ufsFingerprint, storeType);
  if (hash === "") return "";
  const { owner, group, mode } = file;
  const tags = { TYPE: "FILE", UFS: storeType, OWNER: owner, GROUP: group, MODE: mode };
  return Object.entries({ ...tags, CONTENT_HASH: hash })
    .map(([name, value]) => `${name}|${String(value).replace(/[ |]/g, "_")} `)
    .join("");
}
