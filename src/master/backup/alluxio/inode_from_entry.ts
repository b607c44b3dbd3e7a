/**
 * Converts files and directories of Alluxio's journal to inodes.
 * @module
 */
import type { PersistenceState, TtlAction } from "../../../base/common/file_facts.ts";
import {
  type BlockId,
  containerIdOf,
  fileIdOf,
  type InodeId,
  ROOT_INODE_ID,
  sequenceOf,
} from "../../../base/common/ids.ts";
import type {
  InodeDirectoryEntry,
  InodeFileEntry,
} from "../../../network/proto/gen/alluxio_journal.ts";
import { PTtlAction } from "../../../network/proto/gen/alluxio_journal.ts";
import { type DirectoryInode, type FileInode, NO_PARENT } from "../../model/inode.ts";
import { NO_VERSIONS } from "../../model/store_version.ts";
import { accessListFrom } from "./access_list.ts";
import { damagedBackup } from "./entry_reader.ts";
import { fingerprintFromAlluxio } from "./fingerprint.ts";

const TTL_ACTIONS: Readonly<Record<PTtlAction, TtlAction>> = {
  [PTtlAction.DELETE]: "DELETE",
  [PTtlAction.FREE]: "FREE",
  [PTtlAction.DELETE_ALLUXIO]: "DELETE_ALLUXIO",
};
const STATES: ReadonlySet<string> = new Set([
  "NOT_PERSISTED",
  "TO_BE_PERSISTED",
  "PERSISTED",
  "LOST",
] satisfies PersistenceState[]);

/** Ids of directories in Alluxio's first container, of which no file can have the form. */
const PLAIN_DIRECTORIES_END = 0xff_ffffn;
const LATER_DIRECTORIES = 1n << 62n;

/**
 * The id of a directory. Rockpool gives new directories plain container ids. Alluxio takes further
 * containers after 16 million directories, whose ids could meet those, so they get ids of their
 * own.
 */
export function directoryIdOf(id: bigint): InodeId {
  return (id < PLAIN_DIRECTORIES_END ? id : LATER_DIRECTORIES | (id << 1n)) as InodeId;
}

/** The fields that files and directories share. Older backups have owner and mode as fields. */
function common(entry: InodeFileEntry | InodeDirectoryEntry) {
  const { acl, creationTimeMs = 0, lastModificationTimeMs = creationTimeMs } = entry;
  const access =
    acl === undefined ? { mode: (entry.mode ?? 0) & 0o777, extended: null } : accessListFrom(acl);
  const state = entry.persistenceState ?? "";
  if (!STATES.has(state)) throw damagedBackup(`an inode has the state "${state}"`);
  return {
    parentId: directoryIdOf(entry.parentId ?? 0n),
    name: entry.name ?? "",
    createdMs: Math.max(0, creationTimeMs),
    modifiedMs: Math.max(0, lastModificationTimeMs),
    accessedMs: Math.max(0, entry.lastAccessTimeMs ?? lastModificationTimeMs),
    owner: acl?.owningUser ?? entry.owner ?? "",
    group: acl?.owningGroup ?? entry.group ?? "",
    mode: access.mode,
    acl: access.extended,
    isPinned: entry.pinned ?? false,
    media: entry.pinned === true ? [...new Set(entry.mediumType)].sort() : [],
    ttlMs: Math.max(-1, Math.min(entry.ttl ?? -1, TTL_MS_MAX)),
    ttlAction: TTL_ACTIONS[entry.ttlAction ?? PTtlAction.DELETE],
    persistence: state as PersistenceState, // checked above
    xattr: Object.fromEntries(
      [...entry.xAttr].map(([name, value]) => [name, new Uint8Array(value)]),
    ),
  };
}

/** The largest that a row can hold. */
const TTL_MS_MAX = 2 ** 52 - 1;

export function directoryOf(entry: InodeDirectoryEntry): DirectoryInode {
  const id = directoryIdOf(entry.id ?? 0n);
  const fields = common(entry);
  const isInUfs = fields.persistence === "PERSISTED";
  const { defaultAcl } = entry;
  return {
    kind: "directory",
    id,
    ...fields,
    ...(id === ROOT_INODE_ID && { parentId: NO_PARENT, name: "" }),
    persistence: isInUfs ? "PERSISTED" : "NOT_PERSISTED",
    isInUfs,
    ufsFingerprint: "",
    replicationMin: 0,
    replicationMax: -1,
    defaultAcl:
      defaultAcl === undefined || defaultAcl.isEmpty === true ? null : accessListFrom(defaultAcl),
    childCount: 0,
    isListed: entry.directChildrenLoaded ?? false,
    childVersion: 0,
  };
}

/** Sequence numbers that are missing among the blocks of a file. */
function lostAmong(blocks: readonly bigint[]): number[] {
  const lost: number[] = [];
  let next = 0;
  for (const block of blocks) {
    const sequence = sequenceOf(block as BlockId);
    for (; next < sequence; next++) lost.push(next);
    next = sequence + 1;
  }
  return lost;
}

export function fileOf(entry: InodeFileEntry): FileInode {
  const { id = 0n, blockSizeBytes = 0, length = 0, completed = false } = entry;
  const fields = common(entry);
  const isInUfs = fields.persistence === "PERSISTED";
  const container = containerIdOf(id as InodeId);
  const isOwn = entry.blocks.every((block) => containerIdOf(block as BlockId) === container);
  if (id !== fileIdOf(container) || !isOwn)
    throw damagedBackup(`file ${id} has an id or blocks that no file of Alluxio 2.9 has`);
  if (blockSizeBytes <= 0 || length < 0)
    throw damagedBackup(`file ${id} has blocks of ${blockSizeBytes} B, and ${length} B`);
  const blockCount = Math.ceil(length / blockSizeBytes);
  const lost = lostAmong(entry.blocks);
  return {
    kind: "file",
    id: id as InodeId,
    // No spread: with so many fields, V8 would make the object far more slowly.
    parentId: fields.parentId,
    name: fields.name,
    createdMs: fields.createdMs,
    modifiedMs: fields.modifiedMs,
    accessedMs: fields.accessedMs,
    owner: fields.owner,
    group: fields.group,
    mode: fields.mode,
    acl: fields.acl,
    isPinned: fields.isPinned,
    media: fields.media,
    ttlMs: fields.ttlMs,
    ttlAction: fields.ttlAction,
    persistence: fields.persistence,
    xattr: fields.xattr,
    isInUfs,
    ufsFingerprint: isInUfs ? fingerprintFromAlluxio(entry.ufsFingerprint ?? "") : "",
    replicationMin: entry.replicationMin ?? 0,
    replicationMax: entry.replicationMax ?? -1,
    isCompleted: completed,
    lengthBytes: completed ? length : 0,
    blockSizeBytes,
    // All numbers that were given out count as blocks until the file is complete.
    blockCount: completed ? blockCount : entry.blocks.length + lost.length,
    lostSequences: completed ? lost : [],
    formerId: null,
    replaces: NO_VERSIONS,
  };
}
