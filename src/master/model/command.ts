/**
 * The commands in the journal. The leader has already decided everything that could differ between
 * masters: time, the caller's identity, results of the under store.
 *
 * Pure. An entry is: u8 version (1), then the fields of {@link JournalEntry} in their order, by
 * common/codec. Each kind has a tag that is never renumbered or reused.
 * test/fixtures/commands-*.bin hold one of each, and every later build must decode them. The
 * journal's records carry CRCs, so that entries need no checksum.
 * @module
 */

import { DecodeError } from "../../base/common/bytes.ts";
import {
  bool,
  branded,
  bytes,
  type Codec,
  decode,
  encode,
  extended,
  i64,
  int,
  list,
  nullable,
  oneOf,
  struct,
  text,
  u64,
  uint,
  union,
  type ValueOf,
} from "../../base/common/codec.ts";
import type { PersistenceState, TtlAction } from "../../base/common/file_facts.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { stagedReference } from "../../base/common/staging.ts";
import { aclAction, aclEntry } from "./acl.ts";
import { loadJob } from "./load_job.ts";
import { attributeTimes, newTime, special } from "./posix/codecs.ts";
import { fileLock, type Guard, guard } from "./session.ts";
import { holder, placement, writeType } from "./write_commands.ts";

const VERSION = 1;
/** Since rules 12: the same fields, then a guard. */
const VERSION_WITH_GUARD = 2;

export const path: Codec<Path> = branded<Path, string>(text);
export const inodeId: Codec<InodeId> = branded<InodeId, bigint>(i64);
const blockId: Codec<BlockId> = branded<BlockId, bigint>(i64);
export const ttlAction: Codec<TtlAction> = oneOf("FREE", "DELETE", "DELETE_ALLUXIO");
export const persistence: Codec<PersistenceState> = oneOf(
  "NOT_PERSISTED",
  "TO_BE_PERSISTED",
  "PERSISTED",
  "LOST",
);
const xattrPairs = list(struct({ name: text, value: bytes }));
/** Keeps the order of the record's keys, so that every master writes the same bytes. */
export const xattr: Codec<Readonly<Record<string, Uint8Array>>> = {
  write: (w, record) =>
    xattrPairs.write(
      w,
      Object.entries(record).map(([name, value]) => ({ name, value })),
    ),
  read: (r) => Object.fromEntries(xattrPairs.read(r).map(({ name, value }) => [name, value])),
};

/** Pairs of name and value. Their order is part of the entry. */
export const properties = list(struct({ name: text, value: text }));

const factAttributes = struct({
  lengthBytes: uint,
  lastModifiedMs: uint,
  owner: text,
  group: text,
  mode: uint,
  fingerprint: text,
});
/** Metadata of one directory entry, as the under store reported it. */
export type UfsFact = ValueOf<typeof factAttributes> & {
  readonly name: string;
  readonly isDirectory: boolean;
  readonly linkTarget?: Uint8Array | null;
  /** See store_ctimes.ts. */
  readonly ctimeUs?: number | undefined;
  /** The file of its name in `gone` is only renewed; see commands/renewals.ts. */
  readonly isRenewal?: boolean;
};
/** A bool before rules 12. Since rules 17, a "version" is a file with a ctime or a renewal. */
const factKind = oneOf("file", "directory", "symlink", "version");
const factCtime = nullable(uint);
const fact: Codec<UfsFact> = {
  write(w, value) {
    const { name, isDirectory, linkTarget, ctimeUs = null, isRenewal = false } = value;
    const ofFile = ctimeUs !== null || isRenewal ? "version" : "file";
    const kind = linkTarget ? "symlink" : isDirectory ? "directory" : ofFile;
    w.text(name);
    factKind.write(w, kind);
    factAttributes.write(w, value);
    if (linkTarget) w.bytes(linkTarget);
    if (kind !== "version") return;
    factCtime.write(w, ctimeUs);
    bool.write(w, isRenewal);
  },
  read(r) {
    const [name, kind] = [r.text(), factKind.read(r)];
    const plain = { name, isDirectory: kind === "directory", ...factAttributes.read(r) };
    if (kind === "version")
      return { ctimeUs: factCtime.read(r) ?? undefined, isRenewal: bool.read(r), ...plain };
    return kind === "symlink" ? { linkTarget: bytes.read(r), ...plain } : plain;
  },
};

const outcomeFields = {
  id: uint,
  /**
   * Null: done. Otherwise why the under store rejects it permanently; the intent is then kept for
   * the administrator.
   */
  refusal: nullable(text),
  /** Fingerprint of the file that the intent created in the under store, or may have if refused. */
  ufsFingerprint: text,
};
const intentOutcome = struct(outcomeFields);
export type IntentOutcome = ValueOf<typeof intentOutcome> & { readonly ctimeUs?: number };
const conflict = nullable(oneOf("stale", "uncertain", "withdrawn"));
/** For `ctimeUs`, since rules 17, see store_ctimes.ts. No intent has the id 0. */
const resolution = extended(struct({ ...outcomeFields, conflict }), 0, "ctimeUs", uint);

const newDirectory = struct({
  path,
  isRecursive: bool,
  allowExists: bool,
  mode: uint,
  isPersisted: bool,
  ttlMs: int,
  ttlAction,
  xattr,
});
const newFile = struct({
  path,
  isRecursive: bool,
  isOverwrite: bool,
  blockSizeBytes: uint,
  mode: uint,
  replicationMin: int,
  replicationMax: int,
  ttlMs: int,
  ttlAction,
  xattr,
});

const newBlock = struct({ path });
const completion = struct({
  path,
  ufsLengthBytes: nullable(uint),
  isAsyncPersist: bool,
  contentHash: text,
});
const removal = struct({ path, isRecursive: bool, isAlluxioOnly: bool });
const twoPaths = struct({ path, dstPath: path });
/** A bool before rules 12. */
const replaceable = oneOf("nothing", "file", "directory", "either");
const renaming: Codec<
  ValueOf<typeof twoPaths> & { readonly isOverwrite: boolean; readonly replacesDirectory?: true }
> = {
  write(w, value) {
    twoPaths.write(w, value);
    if (value.replacesDirectory) replaceable.write(w, value.isOverwrite ? "either" : "directory");
    else replaceable.write(w, value.isOverwrite ? "file" : "nothing");
  },
  read(r) {
    const [paths, what] = [twoPaths.read(r), replaceable.read(r)];
    const isOverwrite = what === "file" || what === "either";
    const plain = { path: paths.path, dstPath: paths.dstPath, isOverwrite };
    return what === "directory" || what === "either"
      ? { replacesDirectory: true, ...plain }
      : plain;
  },
};
/** Changes these inodes; a recursive change is split into several entries. */
const attributes = struct({
  ids: list(inodeId),
  owner: nullable(text),
  group: nullable(text),
  mode: nullable(uint),
  isPinned: nullable(bool),
  isPersisted: nullable(bool),
  replicationMin: nullable(int),
  replicationMax: nullable(int),
  ttlMs: nullable(int),
  ttlAction: nullable(ttlAction),
});
/** Changes the extended attributes of these inodes. */
const xattrChange = struct({
  ids: list(inodeId),
  /** For DELETE_KEYS only the names are used. */
  strategy: oneOf("TRUNCATE", "UNION_REPLACE", "UNION_PRESERVE", "DELETE_KEYS"),
  xattr,
});

const opening = struct({
  file: newFile,
  parentMode: uint,
  placement,
  writeType,
  holder,
  takesBlock: bool,
  stagingKey: text,
});

const plainPublication = struct({
  fileId: inodeId,
  path,
  /** Null: the path of its lease. */
  place: nullable(struct({ path, isOverwrite: bool })),
  /** Conditions, as in `ifUnchanged`. */
  seen: list(struct({ path, id: inodeId, xattr })),
  lastBlock: nullable(struct({ blockId, lengthBytes: uint })),
  /** The length that the file must have. */
  writtenBytes: nullable(uint),
  ufsLengthBytes: nullable(uint),
  staged: nullable(stagedReference),
  /** For staged bytes, the outcome of their intent supplies it. */
  contentHash: text,
  /** Negative: the file is not queued to be persisted. */
  persistWaitMs: int,
  xattr,
  mode: nullable(uint),
  ttlMs: nullable(int),
});

/** Since rules 14 it may name the amendment that the file must have, or 0. No file has the id 0. */
const publication = extended(plainPublication, 0, "revision", int);

const posixAttributes = {
  owner: nullable(text),
  group: nullable(text),
  mode: nullable(uint),
  atime: newTime,
  mtime: newTime,
};

/** New limits of a quota: null keeps the old one, a null `max` removes it. */
const limit = nullable(struct({ max: nullable(uint) }));
const limits = { bytes: limit, files: limit };

const command = union({
  initializeNamespace: [
    1,
    struct({
      rootOwner: text,
      rootGroup: text,
      rootMode: uint,
      rootUfsUri: text,
      isRootReadOnly: bool,
      isRootShared: bool,
      clusterId: text,
    }),
  ],
  createDirectory: [2, newDirectory],
  createFile: [3, newFile],
  newBlock: [4, newBlock],
  completeFile: [5, completion],
  remove: [6, removal],
  rename: [7, renaming],
  setAttribute: [8, attributes],
  commitBlock: [9, struct({ blockId, lengthBytes: uint })],
  /**
   * Children of a directory, as the under store lists them. Ignored when a name is reserved, or
   * `childVersion` is outdated: see inode.ts.
   */
  loadedFromUfs: [
    10,
    struct({
      directoryId: inodeId,
      childVersion: uint,
      facts: list(fact),
      blockSizeBytes: uint,
      /** The facts are the complete listing of the directory. */
      isListed: bool,
    }),
  ],
  /** Allocates the blocks of an append or patch; see commands/edit.ts. */
  beginEdit: [
    80,
    struct({
      fileId: inodeId,
      ifRevision: nullable(uint),
      truncateBytes: nullable(uint),
      ranges: list(struct({ offsetBytes: uint, lengthBytes: uint })),
      /** Whether offsets count from the end of the file. */
      isFromEnd: bool,
      lengthMinBytes: uint,
    }),
  ],
  /** With a null `persistWaitMs`, a cache-only file stays so. */
  commitEdit: [81, struct({ fileId: inodeId, revision: uint, persistWaitMs: nullable(uint) })],
  abortEdit: [82, struct({ fileId: inodeId, revision: uint })],
  schedulePersist: [11, struct({ path })],
  /** A worker wrote the whole file to a temporary path of the under store. */
  filePersisted: [
    12,
    struct({ fileId: inodeId, lengthBytes: uint, ufsFingerprint: text, tempUfsPath: text }),
  ],
  intentsDone: [13, struct({ outcomes: list(intentOutcome) })],
  /**
   * Like `intentsDone`, and commits held entries. `conflict` says that a precondition has failed:
   * "stale" at the first attempt, "uncertain" at a later one. "withdrawn": its caller has timed out
   * before the store was asked for any change.
   */
  intentsResolved: [56, struct({ outcomes: list(resolution) })],
  /** The store has deleted these inodes of a tree, and refuses to delete the kept directories. */
  partlyDeleted: [57, struct({ gone: list(inodeId), kept: list(inodeId) })],
  /** The new fingerprints of files whose reserved directory a bucket has moved by copying it. */
  filesCopied: [96, struct({ files: list(struct({ id: inodeId, ufsFingerprint: text })) })],
  /** The leader has made the temporary file of an empty one that is being persisted. */
  fileStaged: [58, struct({ fileId: inodeId, ufsFingerprint: text })],
  /** Deletes inodes of trees that were removed. */
  reclaim: [14, struct({ inodesMax: uint })],
  /**
   * Begins to restore a backup, whose rows follow in restoreRows. The digest of an interrupted
   * restore resumes it.
   */
  restoreBegin: [15, struct({ digest: bytes, rowCount: uint, entryCount: uint })],
  /** Rows in order of their keys; `firstRow` is the number of rows before them. */
  restoreRows: [16, struct({ firstRow: uint, rows: list(struct({ key: bytes, value: bytes })) })],
  /**
   * All rows have arrived. New ids start above those that the cluster of the backup may have used.
   */
  restoreEnd: [17, struct({ nextContainerId: uint })],
  /**
   * The same. Also refuses, for this reason, changes of under stores that the backup's cluster may
   * have made already.
   */
  endRestore: [51, struct({ nextContainerId: uint, refusal: text })],
  /** Sets properties that clients use as defaults below a path; its other properties stay. */
  setPathConfiguration: [18, struct({ path, properties })],
  /** Removes properties of a path; all of them when `names` is empty. */
  removePathConfiguration: [19, struct({ path, names: list(text) })],
  /**
   * Applies the TTL action to inodes whose TTL ended by `throughMs`, a time of the leader's clock.
   * Inodes that have another action, end or path by now are skipped. The paths are only information
   * for readers of the journal.
   */
  expire: [
    24,
    struct({ ended: list(struct({ id: inodeId, path })), action: ttlAction, throughMs: uint }),
  ],
  /** Workers may drop their copies of these files and directories, as far as they are persisted. */
  free: [25, struct({ ids: list(inodeId) })],
  /** Mounts an existing folder of an under store at a path. */
  mount: [
    26,
    struct({
      path,
      ufsUri: text,
      isReadOnly: bool,
      isShared: bool,
      /** Endpoint, credentials and other options of the store. */
      properties,
      /** Replaces the mount at this path in the same entry. */
      isRemount: bool,
      /** Owner, group and mode of the folder in the under store. */
      owner: text,
      group: text,
      mode: uint,
    }),
  ],
  /** Removes a mount and the namespace below it. The under store is not changed. */
  unmount: [27, struct({ path })],
  /** Replaces all options of a mount. */
  updateMount: [28, struct({ path, isReadOnly: bool, isShared: bool, properties })],
  /** Changes the ACLs of these inodes; a recursive change is split into several entries. */
  setAcl: [30, struct({ ids: list(inodeId), action: aclAction, entries: list(aclEntry) })],
  /**
   * Differences between the children of a directory and its under store. Ignored in the same case
   * as `loadedFromUfs`. A file that changed in the store is both in `gone` and in `facts`.
   */
  syncedWithUfs: [
    31,
    struct({
      directoryId: inodeId,
      childVersion: uint,
      /** With the fingerprint that the leader compared; a file that was written since is kept. */
      gone: list(struct({ id: inodeId, fingerprint: text })),
      facts: list(fact),
      blockSizeBytes: uint,
      isListed: bool,
    }),
  ],
  /** Stores the new state of a load job. */
  putLoadJob: [32, struct({ job: loadJob })],
  /** Later entries are applied by these rules (rules.ts). */
  adoptRules: [33, struct({ rules: uint })],
  /**
   * Retries intents that the under store refused, if the namespace still needs them, or drops them.
   */
  settleRefusals: [37, struct({ ids: list(uint), isRetried: bool })],
  /** Creates a file or directory, and missing parents with a mode of their own. */
  createWithParents: [
    40,
    struct({
      parentMode: uint,
      creation: union({
        createDirectory: [2, newDirectory],
        createFile: [3, newFile],
        replaceFile: [54, newFile],
      }),
    }),
  ],
  setXattr: [41, xattrChange],
  /** Keeps the blocks of these pinned files and directories on some media; on any when empty. */
  setMedia: [45, struct({ ids: list(inodeId), media: list(text) })],
  /** Ids below this one are not given out any more, since workers may have such blocks. */
  skipIds: [46, struct({ nextContainerId: uint })],
  /** Does only what every entry does with its time (journal_time.ts). */
  noteTime: [97, struct({})],
  /** Holds back what metadata that is older than the stores would do to them (suspension.ts). */
  suspend: [104, struct({ throughMs: uint, belowContainerId: uint, holdsMounts: bool })],
  resume: [105, struct({})],
  /** Takes from inodes that still have `mode` what their mode in the store denies. */
  restrictModes: [
    112,
    struct({ inodes: list(struct({ id: inodeId, mode: uint, storeMode: uint })) }),
  ],
  /** Lets a user log in with the token that has this SHA-256 (login_token.ts). */
  addToken: [
    48,
    struct({ hash: bytes, user: text, canWrite: bool, label: text, endsMs: nullable(uint) }),
  ],
  removeTokens: [49, struct({ hashes: list(bytes) })],
  openSession: [70, struct({ sessionId: i64, label: text, timeoutMs: uint })],
  /** Releases the session's locks, and fences the entries that it guards. */
  endSession: [71, struct({ sessionId: i64 })],
  /** Takes, converts or releases an advisory lock. */
  setLock: [72, struct({ nodeId: inodeId, lock: fileLock })],
  /**
   * Persists a file from a given time on, once it is complete. With `isDue`, that time has come.
   */
  persistLater: [42, struct({ fileId: inodeId, fromMs: uint, isDue: bool })],
  /**
   * Removes incomplete files whose clients disconnected; files that were completed or moved since
   * are kept.
   */
  removeAbandoned: [43, struct({ ended: list(struct({ id: inodeId, path })) })],
  /**
   * A change of the incomplete file that a client writes, or its replacement after the client has
   * gone. Refused when the path names another file by now.
   */
  byWriter: [
    44,
    struct({
      fileId: inodeId,
      change: union({
        newBlock: [4, newBlock],
        completeFile: [5, completion],
        remove: [6, removal],
        createFile: [3, newFile],
        replaceFile: [54, newFile],
      }),
    }),
  ],
  /**
   * A change that a client has decided on by what it saw at a path. Refused when another inode is
   * there by now, or extended attributes have other values; an empty value stands for none.
   */
  ifUnchanged: [
    47,
    struct({
      seen: struct({ path, id: inodeId, xattr }),
      change: union({
        remove: [6, removal],
        rename: [7, renaming],
        renameToPersist: [55, renaming],
        setAttribute: [8, attributes],
        setXattr: [41, xattrChange],
      }),
    }),
  ],
  /**
   * Completes the file that a client writes, together with the length of its last block and a new
   * name; see commands/finish.ts.
   */
  finishFile: [
    50,
    struct({
      fileId: inodeId,
      completion,
      /** Null: all blocks are committed. */
      lastBlock: nullable(struct({ blockId, lengthBytes: uint })),
      place: nullable(struct({ path, isOverwrite: bool })),
    }),
  ],
  /** Creates a file with its write lease (lease.ts). A shadow without a complete file is named. */
  openFile: [60, opening],
  /** Here and in the next two, `path` serves only messages and watchers. */
  addBlock: [61, struct({ fileId: inodeId, path })],
  /** See commands/writes/publish.ts. */
  publishFile: [62, publication],
  /** Deletes an unpublished file. `keepsRow`: its holder may still call. */
  revokeLease: [63, struct({ fileId: inodeId, path, keepsRow: bool })],
  /** Publishes a file in a staging directory. Even an empty one waits in the persist queue. */
  publishDeferred: [64, struct({ change: union({ publishFile: [62, publication] }) })],
  /** Sets ids aside for `openReserved`. The result is the first one. */
  reserveIds: [65, struct({ count: uint })],
  /**
   * Creates a file under a reserved id, which its writer has used already. Refused unless its
   * directory is as the leader saw it then; see leader/writes/lazy_leases.ts.
   */
  openReserved: [
    66,
    struct({
      fileId: inodeId,
      parentId: inodeId,
      childVersion: uint,
      change: union({ openFile: [60, opening] }),
    }),
  ],
  /** Moves a queued file away from an external one; see commands/store_ops/conflicts.ts. */
  yieldName: [67, struct({ fileId: inodeId, change: union({ rename: [7, renaming] }) })],
  /** Allocates the blocks of a patch that a file's publication applies; see writes/amend.ts. */
  amendFile: [
    68,
    struct({
      fileId: inodeId,
      truncateBytes: nullable(uint),
      ranges: list(struct({ offsetBytes: uint, lengthBytes: uint })),
      lengthMinBytes: uint,
    }),
  ],
  /** Sets the attributes of a named file, and publishes it without a change of its store. */
  publishWithAttributes: [
    69,
    struct({
      attributes: extended(struct(posixAttributes), 2, "madeMs", attributeTimes),
      isDeferred: bool,
      change: union({ publishFile: [62, publication] }),
    }),
  ],
  /** Limits the bytes, and the files and directories, below a directory (quota.ts). */
  setFolderQuota: [52, struct({ path, ...limits })],
  /** The same, and sets the directory's share of the cache; null removes that. */
  setCacheShare: [120, struct({ path, ...limits, cacheBytes: nullable(uint) })],
  /** Limits what a user may own. */
  setUserQuota: [53, struct({ user: text, ...limits })],
  /**
   * Removes a path with everything that the under store has below it; `remove` deletes only what
   * the namespace knows.
   */
  removeUnchecked: [34, struct({ path })],
  /**
   * Like `createFile`, for a file that is to be persisted. Until it is, the under store keeps the
   * file that it replaces.
   */
  replaceFile: [54, newFile],
  /** Renames a path, and persists it if it is a complete file; with `replaceFile`'s promise. */
  renameToPersist: [55, renaming],
  /** Gives the file at `path` a further name. */
  link: [88, twoPaths],
  /** Makes `dstPath` the primary name of the file at `path`; see commands/posix/handover.ts. */
  handOver: [89, twoPaths],
  /** Creates a symbolic link, which `persists` queues for the store, or another special file. */
  makeSpecial: [90, struct({ path, special, mode: uint, persists: bool, ttlMs: int, ttlAction })],
  /** For `madeMs`, since rules 14, see commands/posix/deferred_changes.ts. No path is empty. */
  setPosixAttributes: [
    91,
    extended(struct({ path, ...posixAttributes }), 0, "madeMs", attributeTimes),
  ],
});
export type Command = ValueOf<typeof command>;
export type CommandOf<K extends Command["kind"]> = Extract<Command, { kind: K }>;

/** The change itself, without its conditions. */
export function innerOf(command: Command): Command {
  if (command.kind === "createWithParents") return command.creation;
  return "change" in command ? command.change : command;
}

const entry = struct({
  /**
   * The time of day (journal_time.ts), as the leader has chosen it (entry_times.ts).
   */
  timeMs: uint,
  operationId: nullable(struct({ high: u64, low: u64 })),
  principal: struct({ user: text, groups: list(text), isSuperuser: bool }),
  command,
});
export type JournalEntry = ValueOf<typeof entry> & { readonly guard?: Guard | undefined };

export const journalEntry: Codec<JournalEntry> = {
  write(w, value) {
    w.u8(value.guard === undefined ? VERSION : VERSION_WITH_GUARD);
    entry.write(w, value);
    if (value.guard !== undefined) guard.write(w, value.guard);
  },
  read(r) {
    const version = r.u8();
    if (version === VERSION_WITH_GUARD)
      return Object.assign(entry.read(r), { guard: guard.read(r) });
    if (version !== VERSION) throw new DecodeError(`Journal entry of version ${version}`);
    return entry.read(r);
  },
};

export function encodeEntry(value: JournalEntry): Uint8Array {
  return encode(journalEntry, value);
}

/**
 * @throws DecodeError when a newer version wrote the entry or it is damaged; it must not be skipped
 */
export function decodeEntry(payload: Uint8Array): JournalEntry {
  return decode(journalEntry, payload);
}
