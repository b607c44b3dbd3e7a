/**
 * The status of a file as edge clients get it.
 * @module
 */
import type { FileFacts } from "../../common/file_facts.ts";
import type { EdgeStatus } from "../../edge/words.ts";

type Described = FileFacts & { readonly id: bigint; readonly path: string };

/** The ETag: blocks never change under an id, and a file that is written again has another id. */
function etagOf({ id, lengthBytes, modifiedMs }: Described): string {
  return `"${id.toString(36)}-${lengthBytes.toString(36)}-${modifiedMs.toString(36)}"`;
}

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
