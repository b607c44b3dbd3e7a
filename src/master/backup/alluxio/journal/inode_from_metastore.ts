/**
 * Converts the files and directories in checkpoints of Alluxio's journal to the entries that would
 * create them.
 * @module
 */
import { Inode } from "../../../../network/proto/gen/alluxio_metastore.ts";
import type { JournalInode } from "./change_inode.ts";

export function inodeFromMetastore(bytes: Uint8Array): JournalInode {
  const inode = Inode.decode(bytes);
  const shared = {
    id: inode.id,
    parentId: inode.parentId,
    name: inode.name,
    persistenceState: inode.persistenceState,
    pinned: inode.isPinned,
    creationTimeMs: inode.creationTimeMs,
    lastModificationTimeMs: inode.lastModifiedMs,
    lastAccessTimeMs: inode.lastAccessedMs,
    ttl: inode.ttl,
    ttlAction: inode.ttlAction,
    acl: inode.accessAcl,
    mediumType: inode.mediumType,
    xAttr: inode.xAttr,
  };
  if (inode.isDirectory === true)
    return {
      kind: "directory",
      entry: {
        ...shared,
        mountPoint: inode.isMountPoint,
        directChildrenLoaded: inode.hasDirectChildrenLoaded,
        defaultAcl: inode.defaultAcl,
      },
    };
  return {
    kind: "file",
    entry: {
      ...shared,
      ufsFingerprint: inode.ufsFingerprint,
      blockSizeBytes: inode.blockSizeBytes,
      blocks: inode.blocks,
      cacheable: inode.isCacheable,
      completed: inode.isCompleted,
      length: inode.length,
      replicationDurable: inode.replicationDurable,
      replicationMax: inode.replicationMax,
      replicationMin: inode.replicationMin,
      persistJobId: inode.persistJobId,
      tempUfsPath: inode.persistJobTempUfsPath,
      shouldPersistTime: inode.shouldPersistTime,
    },
  };
}
