/**
 * Converts inodes to files and directories of Alluxio's journal.
 * @module
 */
import type { TtlAction } from "../../../base/common/file_facts.ts";
import {
  type InodeDirectoryEntryInit,
  type InodeFileEntryInit,
  PTtlAction,
} from "../../../network/proto/gen/alluxio_journal.ts";
import { blockIdsOf } from "../../model/file_blocks.ts";
import type { DirectoryInode, FileInode, Inode } from "../../model/inode.ts";
import { copiesMin } from "../../model/replication_index.ts";
import { accessControlListOf } from "./access_list.ts";
import { fingerprintForAlluxio } from "./fingerprint.ts";

const TTL_ACTIONS: Readonly<Record<TtlAction, PTtlAction>> = {
  DELETE: PTtlAction.DELETE,
  FREE: PTtlAction.FREE,
  DELETE_ALLUXIO: PTtlAction.DELETE_ALLUXIO,
};
/** The job id that Alluxio writes into files that no job persists. */
const NO_JOB = -1n;

function common(inode: Inode) {
  const { id, parentId, name, persistence, isPinned, createdMs, modifiedMs, accessedMs } = inode;
  const { ttlMs, ttlAction, mode, acl, xattr } = inode;
  return {
    ...{ id, parentId, name, persistenceState: persistence, pinned: isPinned },
    mediumType: inode.media,
    creationTimeMs: createdMs,
    lastModificationTimeMs: modifiedMs,
    lastAccessTimeMs: accessedMs,
    ttl: ttlMs,
    ttlAction: TTL_ACTIONS[ttlAction],
    acl: accessControlListOf(inode, { mode, extended: acl }, false),
    xAttr: new Map(Object.entries(xattr)),
  };
}

export function directoryEntryOf(
  directory: DirectoryInode,
  isMountPoint: boolean,
): InodeDirectoryEntryInit {
  const { defaultAcl, owner, group } = directory;
  return {
    ...common(directory),
    mountPoint: isMountPoint,
    directChildrenLoaded: directory.isListed,
    defaultAcl:
      defaultAcl === null
        ? { owningUser: owner, owningGroup: group, isDefault: true, isEmpty: true }
        : accessControlListOf(directory, defaultAcl, true),
  };
}

/** @param storeType type of the file's under store; see fingerprintForAlluxio() */
export function fileEntryOf(file: FileInode, storeType: string): InodeFileEntryInit {
  return {
    ...common(file),
    blockSizeBytes: file.blockSizeBytes,
    length: file.lengthBytes,
    completed: file.isCompleted,
    cacheable: true,
    blocks: blockIdsOf(file),
    ufsFingerprint: file.isInUfs ? fingerprintForAlluxio(file, storeType) : "",
    replicationMin: copiesMin(file),
    replicationMax: file.replicationMax,
    replicationDurable: 1,
    persistJobId: NO_JOB,
    tempUfsPath: "",
  };
}
