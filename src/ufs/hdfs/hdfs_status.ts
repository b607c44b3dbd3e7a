/**
 * Reads the `FileStatus` of WebHDFS.
 * @module
 */
import { STICKY } from "../../base/common/posix.ts";
import type { UfsStatus } from "../under_file_system.ts";
import { objectOf } from "./webhdfs_client.ts";

export type HdfsStatus = UfsStatus & { readonly fileId: number };

export function statusOf(name: string, value: unknown): HdfsStatus {
  const fields = objectOf(value);
  const number = (key: string) => Number(fields[key] ?? 0);
  const isDirectory = fields["type"] === "DIRECTORY";
  const lengthBytes = isDirectory ? 0 : number("length");
  const lastModifiedMs = number("modificationTime");
  const fileId = number("fileId");
  const permission = Number.parseInt(String(fields["permission"] ?? "0"), 8);
  return {
    name,
    isDirectory,
    lengthBytes,
    lastModifiedMs,
    owner: String(fields["owner"] ?? ""),
    group: String(fields["group"] ?? ""),
    mode: permission & (isDirectory ? STICKY | 0o777 : 0o777),
    fingerprint: isDirectory ? "" : `${fileId}-${lastModifiedMs}-${lengthBytes}`,
    fileId,
  };
}
