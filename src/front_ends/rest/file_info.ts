/**
 * A file's status in the JSON of Alluxio's REST API, whose field names are those of its Java
 * classes.
 * @module
 */

import { aclEntryText, allAclEntries } from "../../base/common/acl.ts";
import type { BlockLocation, FileBlock, FileStatus } from "../../client/file_status.ts";

const locationInfo = ({ workerId, address, tierAlias, mediumType }: BlockLocation) => {
  const { tiers, ...others } = address;
  const named = tiers.map(({ name, value }) => ({ tierName: name, value }));
  const workerAddress = { ...others, tieredIdentity: { tiers: named } };
  return { workerId, workerAddress, tierAlias, mediumType };
};

const blockInfo = ({ id, offsetBytes, lengthBytes, locations }: FileBlock) => ({
  ufsLocations: [],
  offset: offsetBytes,
  blockInfo: { length: lengthBytes, blockId: id, locations: locations.map(locationInfo) },
});

const accessList = (owner: string, owningGroup: string, entries: readonly string[]) => ({
  owner,
  owningGroup,
  stringEntries: entries,
});

function xattrOf({ xattr }: FileStatus): Readonly<Record<string, string>> {
  return Object.fromEntries(
    [...xattr].map(([name, value]) => [name, Buffer.from(value).toString("base64")]),
  );
}

/** Each fact that both of Alluxio's classes, URIStatus and its FileInfo, have. */
function factsOf(status: FileStatus) {
  const { owner, group } = status;
  const entries = allAclEntries(status);
  const own = entries.filter(({ isDefault }) => !isDefault).map(aclEntryText);
  const inherited = entries.filter(({ isDefault }) => isDefault).map(aclEntryText);
  return {
    fileId: status.id,
    name: status.name,
    path: status.path,
    ufsPath: status.ufsPath,
    length: status.lengthBytes,
    blockSizeBytes: status.blockSizeBytes,
    creationTimeMs: status.createdMs,
    lastModificationTimeMs: status.modifiedMs,
    lastAccessTimeMs: status.accessedMs,
    folder: status.isDirectory,
    completed: status.isCompleted,
    cacheable: status.isCacheable,
    pinned: status.isPinned,
    persisted: status.isPersisted,
    persistenceState: status.persistence,
    mountPoint: status.isMountPoint,
    mountId: status.mountId,
    ttl: status.ttlMs,
    ttlAction: status.ttlAction,
    owner,
    group,
    mode: status.mode,
    acl: accessList(owner, group, own),
    defaultAcl:
      inherited.length === 0 ? accessList("", "", []) : accessList(owner, group, inherited),
    xattr: xattrOf(status),
    replicationMin: status.replicationMin,
    replicationMax: status.replicationMax,
    blockIds: status.blocks.map(({ id }) => id),
    fileBlockInfos: status.blocks.map(blockInfo),
    inAlluxioPercentage: status.inAlluxioPercentage,
    inMemoryPercentage: status.inMemoryPercentage,
    ufsFingerprint: status.ufsFingerprint,
  };
}

/** Alluxio's URIStatus, which repeats the facts in `fileInfo`. */
export function uriStatus(status: FileStatus): unknown {
  const facts = factsOf(status);
  const fileInfo = { ...facts, mediumTypes: status.pinnedMedia };
  return { ...facts, pinnedMediumTypes: status.pinnedMedia, cacheContext: null, fileInfo };
}
