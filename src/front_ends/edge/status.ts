/**
 * The status of a file as edge clients get it.
 * @module
 */
import type { FileFacts } from "../../base/common/file_facts.ts";
import type { EdgeStatus } from "./words.ts";

type Described = FileFacts & { readonly id: bigint; readonly path: string };

/** The ETag: a file with other bytes has another id or revision. `readDirect` parses it. */
function etagOf({ id, lengthBytes, modifiedMs, revision }: Described): string {
  const edited = revision > 0 ? `-${revision.toString(36)}` : "";
  return `"${id.toString(36)}-${lengthBytes.toString(36)}-${modifiedMs.toString(36)}${edited}"`;
}

/** Unlike the ETag, it stays when a file is moved or touched. */
export const versionOf = ({ id, lengthBytes, revision }: Described) =>
  [id, lengthBytes, revision].map((part) => part.toString(36)).join("-");

export function edgeStatus(info: Described): EdgeStatus {
  return {
    id: info.id.toString(),
    path: info.path,
    name: info.name,
    isDirectory: info.isDirectory,
    isCompleted: info.isCompleted,
    lengthBytes: info.lengthBytes,
    blockSizeBytes: info.blockSizeBytes,
    createdMs: info.createdMs,
    modifiedMs: info.modifiedMs,
    owner: info.owner,
    group: info.group,
    mode: info.mode,
    persistence: info.persistence,
    cachedPercent: info.inAlluxioPercentage,
    etag: etagOf(info),
  };
}
