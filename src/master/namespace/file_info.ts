/**
 * Builds the FileInfo of a file or directory for clients, from its inode, the mount table and the
 * locations of its blocks.
 * @module
 */
import type { Path } from "../../base/common/path.ts";
import { isBlockStored } from "../../base/common/revisions.ts";
import { defaultAclOf, extendedEntries } from "../model/acl.ts";
import type { BlockInfo, BlockLocations, FileInfo } from "../model/api.ts";
import { revisionOf, shownPersistenceOf, storedRevisionOf } from "../model/edits/revisions.ts";
import { blockIdsOf, lengthAt } from "../model/file_blocks.ts";
import { type FileInode, type Inode, NO_PARENT } from "../model/inode.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import type { MountTable } from "../model/mount_table.ts";
import { offeredLocations } from "../model/offered_locations.ts";
import { posixFactsOf } from "../model/posix/attributes.ts";
import { primaryOf } from "../model/posix/hard_links.ts";
import { copiesMin, isHeld } from "../model/replication_index.ts";

const MEMORY_TIER = "MEM";

export type BlockFinder = Pick<BlockLocations, "locationsOf">;

type Cached = {
  readonly blocks: readonly BlockInfo[];
  readonly inAlluxioPercentage: number;
  readonly inMemoryPercentage: number;
};

const NO_BLOCKS: Cached = { blocks: [], inAlluxioPercentage: 0, inMemoryPercentage: 0 };

function blocksOf(file: FileInode, locations: BlockFinder): Cached {
  const storedRevision = storedRevisionOf(file);
  let cachedBytes = 0;
  let memoryBytes = 0;
  const blocks = blockIdsOf(file).map((blockId, index): BlockInfo => {
    // An incomplete file has length 0, and so have its blocks.
    const lengthBytes = file.isCompleted ? lengthAt(file, index) : 0;
    const places = locations.locationsOf(blockId);
    if (places.length > 0) cachedBytes += lengthBytes;
    if (places.some(({ tierAlias }) => tierAlias === MEMORY_TIER)) memoryBytes += lengthBytes;
    const isInUfs = isBlockStored(blockId, storedRevision);
    return { blockId, lengthBytes, locations: offeredLocations(places, isInUfs) };
  });
  const total = file.lengthBytes;
  // Empty files count as cached completely.
  const share = (bytes: number) => (total === 0 ? 100 : Math.floor((bytes * 100) / total));
  return {
    blocks,
    inAlluxioPercentage: share(cachedBytes),
    inMemoryPercentage: share(memoryBytes),
  };
}

type Parts = {
  readonly view: NamespaceView;
  readonly mounts: MountTable;
  readonly blocks: BlockFinder;
};
type Name = Pick<FileInfo, "name" | "path" | "ttlMs" | "ttlAction" | "inode">;

/** A file as it appears under the name of a link. */
export function underName(file: FileInfo, { name, path, ttlMs, ttlAction, inode }: Name): FileInfo {
  // A new object, since the encoded form of an info is cached by it.
  return {
    ...file,
    name,
    path,
    ttlMs,
    ttlAction,
    inode: { parentId: inode?.parentId ?? NO_PARENT },
  };
}

export function fileInfoOf(inode: Inode, path: Path, parts: Parts): FileInfo {
  const primary = primaryOf(parts.view, inode);
  if (primary !== inode) {
    const file = fileInfoOf(primary, parts.view.pathOf(primary.id) ?? path, parts);
    return underName(file, { path, inode, ...inode });
  }
  const info = ownInfoOf(inode, path, parts);
  return inode.extras?.special?.kind === "symlink"
    ? { ...info, lengthBytes: 0, mode: 0o777 }
    : info;
}

function ownInfoOf(inode: Inode, path: Path, parts: Parts): FileInfo {
  const { mount, ufsPath } = parts.mounts.resolve(path);
  const isFile = inode.kind === "file";
  const cached = isFile ? blocksOf(inode, parts.blocks) : NO_BLOCKS;
  return {
    id: inode.id,
    nodeId: inode.extras?.nodeId,
    isExternal: inode.extras?.externalId === inode.id || undefined,
    name: inode.name,
    path,
    ufsPath,
    isDirectory: !isFile,
    isCompleted: isFile ? inode.isCompleted : true,
    isPinned: isHeld(inode),
    isMountPoint: parts.mounts.isMountPoint(path),
    mountId: BigInt(mount.mountId),
    // As in Alluxio's listings, the length of a directory is its number of children.
    lengthBytes: isFile ? inode.lengthBytes : inode.childCount,
    blockSizeBytes: isFile ? inode.blockSizeBytes : 0,
    createdMs: inode.createdMs,
    modifiedMs: inode.modifiedMs,
    accessedMs: inode.accessedMs,
    owner: inode.owner,
    group: inode.group,
    mode: inode.mode,
    acl: extendedEntries(inode.acl, false),
    defaultAcl: isFile ? null : defaultAclOf(inode.defaultAcl),
    ttlMs: inode.ttlMs,
    ttlAction: inode.ttlAction,
    persistence: shownPersistenceOf(inode),
    revision: revisionOf(inode),
    storedRevision: storedRevisionOf(inode),
    replicationMin: isFile ? copiesMin(inode) : inode.replicationMin,
    replicationMax: inode.replicationMax,
    ufsFingerprint: inode.ufsFingerprint,
    xattr: inode.xattr,
    posix: posixFactsOf(inode),
    media: inode.media,
    blocks: cached.blocks,
    inAlluxioPercentage: cached.inAlluxioPercentage,
    inMemoryPercentage: cached.inMemoryPercentage,
    inode,
  };
}
