/**
 * All that clients can see of a namespace, for tests that compare two: attributes, lists and
 * contents.
 * @module
 */
import { createHash } from "node:crypto";
import { aclEntryText } from "../../src/base/common/acl.ts";
import type { FileStatus } from "../../src/client/file_status.ts";
import type { FileSystem } from "../../src/client/file_system.ts";

const BASE_ENTRY = /^(default:)?(user|group|other)::/;

/** The lists without what the mode says, too. */
function lineOf(file: FileStatus, md5: string): string {
  const entries = (list: FileStatus["acl"]) =>
    list
      .map(aclEntryText)
      .filter((text) => !BASE_ENTRY.test(text))
      .sort()
      .join(", ");
  const xattr = [...file.xattr].map(([name, value]) => `${name}=${Buffer.from(value)}`).sort();
  return [
    file.path,
    file.isDirectory ? "D" : "F",
    file.lengthBytes,
    file.blockSizeBytes,
    file.mode.toString(8),
    file.owner,
    file.group,
    `pin=${file.isPinned}`,
    `ttl=${file.ttlMs}${file.ttlAction}`,
    `rep=${file.replicationMin}..${file.replicationMax}`,
    file.persistence,
    `acl=[${entries(file.acl)}]`,
    `dacl=[${entries(file.defaultAcl?.entries ?? [])}]`,
    `x={${xattr.join(", ")}}`,
    `mtime=${file.modifiedMs}`,
    `ctime=${file.createdMs}`,
    md5,
  ].join("|");
}

/**
 * A line for each path, sorted, with the MD5 of each file. @param without paths that are left out
 */
export async function listOf(files: FileSystem, without: RegExp | null = null): Promise<string[]> {
  const lines: string[] = [];
  for await (const file of files.listStatus("/", { isRecursive: true })) {
    if (without?.test(file.path) === true) continue;
    const hash = createHash("md5");
    if (!file.isDirectory) hash.update(await files.readFile(file.path));
    lines.push(lineOf(file, file.isDirectory ? "" : hash.digest("hex")));
  }
  return lines.sort();
}
