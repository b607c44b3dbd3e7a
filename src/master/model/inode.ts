/**
 * Inodes and the other rows of the namespace, as objects and in their binary form.
 *
 * Pure. A value begins with a version byte (1), then its fields in the order written here, by
 * common/codec. An inode with an ACL has version 2, with the ACLs after the other fields.
 * row_keys.ts lists the tables.
 *
 * {@link STORE_SCHEMA_VERSION} is the version of this format. Raise it with every change after
 * which an older or newer build would misread the store: fields of a row, keys, tables, and what
 * commands write into them. Every build reads old commands (test/fixtures/commands-v1.bin), but the
 * journal is trimmed after each checkpoint, and checkpoints hold rows. So a build that raises the
 * version must still read rows of the version before, in stores, checkpoints and backups. A new
 * version byte of a single row needs no new schema version: older builds refuse such a row instead
 * of misreading it, and a cluster without such rows can be downgraded.
 * @module
 */
import { ByteReader, ByteWriter, DecodeError } from "../../base/common/bytes.ts";
import {
  bool,
  bytes,
  int,
  list,
  nullable,
  oneOf,
  row,
  struct,
  text,
  uint,
  union,
  type ValueOf,
} from "../../base/common/codec.ts";
import type { PersistenceState, TtlAction } from "../../base/common/file_facts.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { type AccessList, accessListOrNone, type ExtendedAcl, extendedAclOrNone } from "./acl.ts";
import { inodeId, persistence, properties, ttlAction, xattr } from "./command.ts";
import { type InodeExtras, inodeExtras } from "./inode_extras.ts";
import { NO_VERSIONS, type StoreVersion, storeVersions } from "./store_version.ts";

/** Version of the whole store; a number is never used twice. */
export const STORE_SCHEMA_VERSION = 3;
const VERSION = 1;
const VERSION_WITH_ACL = 2;
/** Rows of files and directories that are pinned to media; they have the fields of lists, too. */
const VERSION_WITH_MEDIA = 3;
/** Rows of files that replace others in their under store; they have all fields above, too. */
const VERSION_WITH_REPLACED = 4;
/** Rows with optional fields (inode_extras.ts), after all fields above. */
const VERSION_WITH_EXTRAS = 5;
/** Version of rows of mounts that have properties. */
const MOUNT_VERSION = 2;
const FILE_KIND = 1;
const DIRECTORY_KIND = 2;
const sequences = list(uint);
const mediaNames = list(text);
const formerId = nullable(inodeId);
const NO_MEDIA: readonly string[] = [];

type InodeBase = {
  readonly id: InodeId;
  /** {@link NO_PARENT} for the root, and for a removed tree whose inodes are yet to be deleted. */
  readonly parentId: InodeId;
  readonly name: string;
  readonly createdMs: number;
  readonly modifiedMs: number;
  readonly accessedMs: number;
  readonly owner: string;
  readonly group: string;
  /**
   * POSIX bits, 0 to 0o777. If there is an `acl`, the group bits are those of the owning group
   * alone.
   */
  readonly mode: number;
  /** Named users, named groups and mask; null when there are none. */
  readonly acl: ExtendedAcl | null;
  readonly isPinned: boolean;
  /** The storage media that the pin allows, sorted; empty for any. */
  readonly media: readonly string[];
  readonly ttlMs: number;
  readonly ttlAction: TtlAction;
  /** The state that users see. */
  readonly persistence: PersistenceState;
  /**
   * Whether it is in the under store once all pending intents are done. Then its ancestors are
   * there too.
   */
  readonly isInUfs: boolean;
  readonly ufsFingerprint: string;
  readonly replicationMin: number;
  readonly replicationMax: number;
  readonly xattr: Readonly<Record<string, Uint8Array>>;
  readonly extras?: InodeExtras | undefined;
};
export type FileInode = InodeBase & {
  readonly kind: "file";
  readonly isCompleted: boolean;
  /** 0 until it is complete. */
  readonly lengthBytes: number;
  readonly blockSizeBytes: number;
  /** Number of allocated block ids; for a complete file, the number of its blocks. */
  readonly blockCount: number;
  /**
   * For a complete file: sequence numbers below that of its last block that were lost, in order;
   * see file_blocks.ts.
   */
  readonly lostSequences: readonly number[];
  /** The file's first id, if it got another one since; see table 0c. */
  readonly formerId: InodeId | null;
  /**
   * Files that the under store may have at the path until this one gets there. They share its fate:
   * they are hidden, and moved and removed with it.
   */
  readonly replaces: readonly StoreVersion[];
};
export type DirectoryInode = InodeBase & {
  readonly kind: "directory";
  /** The default ACL, which new children inherit; null for none. */
  readonly defaultAcl: AccessList | null;
  readonly childCount: number;
  /** False: the under store may have children that are not loaded yet. */
  readonly isListed: boolean;
  /**
   * 0 until users first change the children. Then it counts the times that the store may have got
   * ahead, and a listing of an older version is not complete. Before rules 12 it counts all added
   * and removed children, and voids all metadata that was read at an older version.
   */
  readonly childVersion: number;
};
export type Inode = FileInode | DirectoryInode;

export const NO_PARENT = -1n as InodeId;

/**
 * Whether a waiting rename has taken a file's name. It gets that back if the store refuses
 * (migration/rollback.ts).
 */
export function isSetAside(file: FileInode): boolean {
  return file.parentId === NO_PARENT;
}

function defaultAclOf(inode: Inode): AccessList | null {
  return inode.kind === "directory" ? inode.defaultAcl : null;
}

function versionOf(inode: Inode): number {
  if (inode.extras !== undefined) return VERSION_WITH_EXTRAS;
  if (inode.kind === "file" && inode.replaces.length > 0) return VERSION_WITH_REPLACED;
  if (inode.media.length > 0) return VERSION_WITH_MEDIA;
  return inode.acl !== null || defaultAclOf(inode) !== null ? VERSION_WITH_ACL : VERSION;
}

function writeInode(w: ByteWriter, inode: Inode): void {
  const version = versionOf(inode);
  w.u8(version);
  w.u8(inode.kind === "file" ? FILE_KIND : DIRECTORY_KIND);
  w.u64(inode.id);
  w.u64(inode.parentId);
  w.text(inode.name);
  w.varint(inode.createdMs);
  w.varint(inode.modifiedMs);
  w.varint(inode.accessedMs);
  w.text(inode.owner);
  w.text(inode.group);
  w.varint(inode.mode);
  w.bool(inode.isPinned);
  w.zigzag(inode.ttlMs);
  ttlAction.write(w, inode.ttlAction);
  persistence.write(w, inode.persistence);
  w.bool(inode.isInUfs);
  w.text(inode.ufsFingerprint);
  w.zigzag(inode.replicationMin);
  w.zigzag(inode.replicationMax);
  xattr.write(w, inode.xattr);
  if (inode.kind === "file") {
    w.bool(inode.isCompleted);
    w.varint(inode.lengthBytes);
    w.varint(inode.blockSizeBytes);
    w.varint(inode.blockCount);
    sequences.write(w, inode.lostSequences);
    formerId.write(w, inode.formerId);
  } else {
    w.varint(inode.childCount);
    w.bool(inode.isListed);
    w.varint(inode.childVersion);
  }
  if (version === VERSION) return;
  extendedAclOrNone.write(w, inode.acl);
  if (inode.kind === "directory") accessListOrNone.write(w, inode.defaultAcl);
  if (version >= VERSION_WITH_MEDIA) mediaNames.write(w, inode.media);
  if (inode.kind === "file" && version >= VERSION_WITH_REPLACED)
    storeVersions.write(w, inode.replaces);
  if (inode.extras !== undefined) inodeExtras.write(w, inode.extras);
}

/** Neighbours mostly have the same owner and group, and then share the texts. */
let lastOwner = "";
let lastGroup = "";

function readOwner(r: ByteReader): string {
  lastOwner = r.textLike(lastOwner);
  return lastOwner;
}

function readGroup(r: ByteReader): string {
  lastGroup = r.textLike(lastGroup);
  return lastGroup;
}

// The next two functions repeat fields: with so many, V8 makes an object by a spread ten times as
// slowly as by one literal.
function readFile(r: ByteReader): FileInode {
  return {
    kind: "file",
    id: r.i64() as InodeId,
    parentId: r.i64() as InodeId,
    name: r.text(),
    createdMs: r.varint(),
    modifiedMs: r.varint(),
    accessedMs: r.varint(),
    owner: readOwner(r),
    group: readGroup(r),
    mode: r.varint(),
    acl: null,
    isPinned: r.bool(),
    media: NO_MEDIA,
    ttlMs: r.zigzag(),
    ttlAction: ttlAction.read(r),
    persistence: persistence.read(r),
    isInUfs: r.bool(),
    ufsFingerprint: r.text(),
    replicationMin: r.zigzag(),
    replicationMax: r.zigzag(),
    xattr: xattr.read(r),
    isCompleted: r.bool(),
    lengthBytes: r.varint(),
    blockSizeBytes: r.varint(),
    blockCount: r.varint(),
    lostSequences: sequences.read(r),
    formerId: formerId.read(r),
    replaces: NO_VERSIONS,
  };
}

function readDirectory(r: ByteReader): DirectoryInode {
  return {
    kind: "directory",
    id: r.i64() as InodeId,
    parentId: r.i64() as InodeId,
    name: r.text(),
    createdMs: r.varint(),
    modifiedMs: r.varint(),
    accessedMs: r.varint(),
    owner: readOwner(r),
    group: readGroup(r),
    mode: r.varint(),
    acl: null,
    isPinned: r.bool(),
    media: NO_MEDIA,
    ttlMs: r.zigzag(),
    ttlAction: ttlAction.read(r),
    persistence: persistence.read(r),
    isInUfs: r.bool(),
    ufsFingerprint: r.text(),
    replicationMin: r.zigzag(),
    replicationMax: r.zigzag(),
    xattr: xattr.read(r),
    defaultAcl: null,
    childCount: r.varint(),
    isListed: r.bool(),
    childVersion: r.varint(),
  };
}

function readInode(r: ByteReader): Inode {
  const kind = r.u8();
  if (kind === FILE_KIND) return readFile(r);
  if (kind === DIRECTORY_KIND) return readDirectory(r);
  throw new DecodeError(`Inode of kind ${kind}`);
}

/**
 * An inode that nothing else refers to yet. It is completed in place: V8 gives each object that a
 * spread has extended a class of its own, which slows all code that reads inodes.
 */
export type NewInode<T = Inode> = { -readonly [Field in keyof T]: T[Field] };

/** Reads the fields that rows of later versions have behind the others. */
function readMore(r: ByteReader, inode: NewInode, version: number): void {
  inode.acl = extendedAclOrNone.read(r);
  if (inode.kind === "directory") inode.defaultAcl = accessListOrNone.read(r);
  if (version >= VERSION_WITH_MEDIA) inode.media = mediaNames.read(r);
  if (version < VERSION_WITH_REPLACED) return;
  if (inode.kind === "file") inode.replaces = storeVersions.read(r);
  else if (version === VERSION_WITH_REPLACED)
    throw new DecodeError("A directory that replaces files");
  if (version >= VERSION_WITH_EXTRAS) inode.extras = inodeExtras.read(r);
}

const scratch = new ByteWriter(512);
export const inodeRow = {
  encode(inode: Inode): Uint8Array {
    writeInode(scratch, inode);
    return scratch.take();
  },
  decode(bytes: Uint8Array): Inode {
    const reader = new ByteReader(bytes);
    const version = reader.u8();
    if (version < VERSION || version > VERSION_WITH_EXTRAS)
      throw new DecodeError(`Inode row of version ${version}`);
    const inode = readInode(reader);
    if (version > VERSION) readMore(reader, inode, version);
    reader.end();
    return inode;
  },
};

/** Whether the row of an inode is that of a file, without decoding it. */
export function isFileRow(value: Uint8Array): boolean {
  return value[1] === FILE_KIND;
}

/** Finds files that are being written among millions of rows, mostly by their first fields. */
export function isUnfinishedRow(value: Uint8Array): boolean {
  if (!isFileRow(value)) return false;
  const r = new ByteReader(value, 2);
  for (let ids = 0; ids < 2; ids++) r.u64();
  r.bytes(); // the name
  for (let times = 0; times < 3; times++) r.varint();
  for (let owners = 0; owners < 2; owners++) r.bytes();
  r.varint(); // the mode
  r.bool();
  r.zigzag();
  ttlAction.read(r);
  if (persistence.read(r) !== "NOT_PERSISTED") return false;
  const inode = inodeRow.decode(value);
  return inode.kind === "file" && !inode.isCompleted;
}

const mountPlace = { mountId: uint, path: text, ufsUri: text, isReadOnly: bool, isShared: bool };
const plainMount = row(struct(mountPlace));
const mountWithProperties = row(struct({ ...mountPlace, properties }), MOUNT_VERSION);
export type MountRow = ReturnType<typeof mountWithProperties.decode>;

/**
 * Mounts without properties are written in the first version, which builds before nested mounts can
 * read.
 */
export const mountRow = {
  encode(value: MountRow): Uint8Array {
    const { properties: own, ...place } = value;
    return own.length === 0 ? plainMount.encode(place) : mountWithProperties.encode(value);
  },
  decode(bytes: Uint8Array): MountRow {
    if (bytes[0] === MOUNT_VERSION) return mountWithProperties.decode(bytes);
    return { ...plainMount.decode(bytes), properties: [] };
  },
};

export const persistRow = row(
  struct({
    /** Temporary path that the worker writes; in the mount's root, so that no rename moves it. */
    tempUfsPath: text,
    /**
     * "waiting" for a worker to write it. "committing": the data is in the under store, and an
     * intent renames it.
     */
    state: oneOf("waiting", "committing"),
  }),
);
export type PersistRow = ReturnType<typeof persistRow.decode>;

/** The versions of a file that its under store may have at its path. */
export function versionsInStore(inode: Inode): readonly StoreVersion[] {
  if (inode.kind === "directory") return NO_VERSIONS;
  const { isInUfs, ufsFingerprint, replaces } = inode;
  const { lengthBytes } = inode.extras?.edits?.queued ?? inode;
  return isInUfs ? [{ ufsFingerprint, lengthBytes }, ...replaces] : replaces;
}

/** Whether the under store has the inode, or a version that it is to replace. */
export function isStored(inode: Inode): boolean {
  return inode.isInUfs || versionsInStore(inode).length > 0;
}

/** Result of an operation, which also answers retries; kept small for that reason. */
const applyValue = union({
  none: [1, struct({})],
  inode: [2, struct({ id: inodeId })],
  block: [3, struct({ blockId: inodeId })],
  edit: [80, struct({ fileId: inodeId, revision: uint })],
  /** False when the metadata of the under store was outdated and ignored. */
  loaded: [4, struct({ isApplied: bool })],
  reclaimed: [5, struct({ hasMore: bool })],
  /** Number of rows that were restored so far. */
  restoring: [6, struct({ rowsDone: uint })],
  /** The command waits for its under store (commands/store_ops/reserve.ts). */
  held: [7, struct({})],
});
export type ApplyValue = ValueOf<typeof applyValue>;
export const dedupeRow = row(struct({ value: applyValue, intentIds: list(uint) }));
export type DedupeRow = ReturnType<typeof dedupeRow.decode>;

const stateFields = {
  /** The time of day of the last entry (journal_time.ts). */
  lastTimeMs: uint,
  nextIntentId: uint,
  nextDedupeNumber: uint,
  refusedIntentCount: uint,
  clusterId: text,
};
/** The corrections of the time of day: their sum, the earliest result, and the id at the last. */
const setBack = struct({ totalMs: uint, earliestMs: uint, nextContainerId: uint });
const stateRowV1 = row(struct(stateFields));
const stateRowV2 = row(struct({ ...stateFields, setBack }), 2);
export type StateRow = ReturnType<typeof stateRowV1.decode> & {
  readonly setBack?: ValueOf<typeof setBack> | undefined;
};
/** Version 2 is written only once the time was set back, which needs rules 15. */
export const stateRow = {
  encode: (state: StateRow): Uint8Array =>
    state.setBack === undefined
      ? stateRowV1.encode(state)
      : stateRowV2.encode({ ...state, setBack: state.setBack }),
  decode: (value: Uint8Array): StateRow => (value[0] === 2 ? stateRowV2 : stateRowV1).decode(value),
};
export const lengthRow = row(int);

/** See StatePosition. */
export const positionRow = row(
  struct({
    /**
     * {@link STORE_SCHEMA_VERSION} of the build that wrote the row; checkpoints have no other place
     * for it.
     */
    schemaVersion: uint,
    index: uint,
    term: uint,
    membership: nullable(bytes),
  }),
);

/** Properties sorted by name; never empty. */
export const pathConfigurationRow = row(struct({ properties }));
export type PathConfigurationRow = ReturnType<typeof pathConfigurationRow.decode>;
