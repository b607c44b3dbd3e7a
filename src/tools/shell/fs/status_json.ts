/**
 * Converts a file's status for `fs ls` and `fs stat` with `--format json`. Pure.
 * @module
 */

import { aclEntryText, allAclEntries } from "../../../base/common/acl.ts";
import type { FileBlock, FileStatus } from "../../../client/file_status.ts";
import type { Json } from "../core/output.ts";

function blockJson({ id, offsetBytes, lengthBytes, locations }: FileBlock): Json {
  return {
    ...{ id: String(id), offsetBytes, lengthBytes },
    locations: locations.map(({ workerId, address, tierAlias }) => ({
      workerId: String(workerId),
      ...{ host: address.host, rpcPort: address.rpcPort, tierAlias },
    })),
  };
}

/** Ids are strings, since JSON numbers are not exact for large values; the mode is octal. */
export function statusJson(status: FileStatus): { readonly [key: string]: Json } {
  const { id, mountId, mode, acl: _, defaultAcl: __, xattr, blocks: ___, ...rest } = status;
  const { grant: _grant, ...facts } = rest;
  return {
    ...facts,
    id: String(id),
    nodeId: String(status.nodeId),
    mountId: String(mountId),
    mode: mode.toString(8).padStart(4, "0"),
    linkTarget: status.linkTarget && Buffer.from(status.linkTarget).toString(),
    acl: allAclEntries(status).map(aclEntryText),
    xattr: Object.fromEntries(
      [...xattr].map(([name, value]) => [name, Buffer.from(value).toString("base64")]),
    ),
  };
}

/** The status with the locations of the blocks. */
export function wholeStatusJson(status: FileStatus): Json {
  return { ...statusJson(status), blocks: status.blocks.map(blockJson) };
}
