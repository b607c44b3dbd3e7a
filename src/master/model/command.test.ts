import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { DecodeError } from "../../base/common/bytes.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { type Command, decodeEntry, encodeEntry, type JournalEntry } from "./command.ts";
import { minimumRules } from "./command_rules.ts";
import { MINIMUM_RULES, RULES } from "./rules.ts";

const FIXTURE = "test/fixtures/commands-v1.bin";
const TTL_FIXTURE = "test/fixtures/commands-ttl-v1.bin";
const ACL_FIXTURE = "test/fixtures/commands-acl-v1.bin";
const MOUNT_FIXTURE = "test/fixtures/commands-mount-v1.bin";
const SYNC_FIXTURE = "test/fixtures/commands-sync-v1.bin";
const LOAD_FIXTURE = "test/fixtures/commands-load-v1.bin";
const XATTR_FIXTURE = "test/fixtures/commands-xattr-v1.bin";
const RULES_FIXTURE = "test/fixtures/commands-rules-v1.bin";
const REMOVE_FIXTURE = "test/fixtures/commands-remove-v1.bin";
const REFUSALS_FIXTURE = "test/fixtures/commands-refusals-v1.bin";
const MEDIA_FIXTURE = "test/fixtures/commands-media-v1.bin";
const ABANDONED_FIXTURE = "test/fixtures/commands-abandoned-v1.bin";
const WRITER_FIXTURE = "test/fixtures/commands-writer-v1.bin";
const SKIP_FIXTURE = "test/fixtures/commands-skip-v1.bin";
const SUSPEND_FIXTURE = "test/fixtures/commands-suspend-v1.bin";
const MODES_FIXTURE = "test/fixtures/commands-modes-v1.bin";
const RENEWAL_FIXTURE = "test/fixtures/commands-renewal-v1.bin";
const SEEN_FIXTURE = "test/fixtures/commands-seen-v1.bin";
const SHARE_FIXTURE = "test/fixtures/commands-share-v1.bin";
const QUOTA_FIXTURE = "test/fixtures/commands-quota-v1.bin";
const TOKENS_FIXTURE = "test/fixtures/commands-tokens-v1.bin";
const RESTORED_FIXTURE = "test/fixtures/commands-restored-v1.bin";
const INSTEAD_FIXTURE = "test/fixtures/commands-instead-v1.bin";
const FINISH_FIXTURE = "test/fixtures/commands-finish-v1.bin";
const REPLACE_FIXTURE = "test/fixtures/commands-replace-v1.bin";
const path = "/a/ä" as Path;
const ttl = { ttlMs: -1, ttlAction: "DELETE" } as const;
const xattr = { "user.k": Uint8Array.of(0, 255) };

/**
 * One command of each kind. The fixture file was written by the first version from exactly these:
 * append to them, never change them.
 */
const COMMANDS: readonly Command[] = [
  {
    kind: "initializeNamespace",
    rootOwner: "root",
    rootGroup: "wheel",
    rootMode: 0o755,
    rootUfsUri: "s3://bucket/p",
    isRootReadOnly: false,
    isRootShared: true,
    clusterId: "c1",
  },
  {
    kind: "createDirectory",
    path,
    isRecursive: true,
    allowExists: false,
    mode: 0o750,
    isPersisted: true,
    ...ttl,
    xattr,
  },
  {
    kind: "createFile",
    path,
    isRecursive: false,
    isOverwrite: true,
    blockSizeBytes: 64 * 1024 * 1024,
    mode: 0o644,
    replicationMin: 1,
    replicationMax: -1,
    ...ttl,
    xattr: {},
  },
  { kind: "newBlock", path },
  { kind: "completeFile", path, ufsLengthBytes: null, isAsyncPersist: true, contentHash: "" },
  { kind: "completeFile", path, ufsLengthBytes: 2 ** 40, isAsyncPersist: false, contentHash: "h" },
  { kind: "remove", path, isRecursive: true, isAlluxioOnly: false },
  { kind: "rename", path, dstPath: "/b" as Path, isOverwrite: false },
  {
    kind: "setAttribute",
    ids: [0n as InodeId, 33_554_431n as InodeId],
    owner: null,
    group: "g",
    mode: 0o600,
    isPinned: true,
    isPersisted: null,
    replicationMin: null,
    replicationMax: 3,
    ttlMs: 5000,
    ttlAction: null,
  },
  { kind: "commitBlock", blockId: 16_777_216n as BlockId, lengthBytes: 100 },
  {
    kind: "loadedFromUfs",
    directoryId: 7n as InodeId,
    childVersion: 3,
    facts: [
      {
        name: "f",
        isDirectory: false,
        lengthBytes: 10,
        lastModifiedMs: 1_700_000_000_000,
        owner: "o",
        group: "g",
        mode: 0o644,
        fingerprint: "e",
      },
    ],
    blockSizeBytes: 1024,
    isListed: true,
  },
  { kind: "schedulePersist", path },
  {
    kind: "filePersisted",
    fileId: 33_554_431n as InodeId,
    lengthBytes: 9,
    ufsFingerprint: "e",
    tempUfsPath: "/ufs/.rockpool.tmp.persist.1",
  },
  {
    kind: "intentsDone",
    outcomes: [
      { id: 1, refusal: null, ufsFingerprint: "e" },
      { id: 2, refusal: "no", ufsFingerprint: "" },
    ],
  },
  { kind: "reclaim", inodesMax: 1000 },
  { kind: "restoreBegin", digest: Uint8Array.of(1, 2, 255), rowCount: 300, entryCount: 20 },
  {
    kind: "restoreRows",
    firstRow: 299,
    rows: [{ key: Uint8Array.of(10), value: Uint8Array.of(1, 0, 255) }],
  },
  { kind: "restoreEnd", nextContainerId: 2 ** 33 },
  {
    kind: "setPathConfiguration",
    path,
    properties: [{ name: "alluxio.user.file.writetype.default", value: "THROUGH" }],
  },
  { kind: "removePathConfiguration", path, names: ["alluxio.user.file.writetype.default"] },
  { kind: "removePathConfiguration", path, names: [] },
];
/** Commands added with TTLs, with a fixture file of their own; never change them either. */
const TTL_COMMANDS: readonly Command[] = [
  {
    kind: "expire",
    ended: [
      { id: 7n as InodeId, path },
      { id: 33_554_431n as InodeId, path: "/b" as Path },
    ],
    action: "DELETE",
    throughMs: 1_700_000_000_000,
  },
  { kind: "expire", ended: [], action: "FREE", throughMs: 0 },
  { kind: "free", ids: [7n as InodeId, 33_554_431n as InodeId] },
];
/** Commands added with access control lists; never change them. */
const ACL_COMMANDS: readonly Command[] = [
  {
    kind: "setAcl",
    ids: [7n as InodeId, 33_554_431n as InodeId],
    action: "MODIFY",
    entries: [
      { type: "OWNING_USER", subject: "", bits: 7, isDefault: false },
      { type: "NAMED_USER", subject: "ä", bits: 6, isDefault: false },
      { type: "OWNING_GROUP", subject: "", bits: 5, isDefault: true },
      { type: "NAMED_GROUP", subject: "staff", bits: 4, isDefault: true },
      { type: "MASK", subject: "", bits: 1, isDefault: false },
      { type: "OTHER", subject: "", bits: 0, isDefault: true },
    ],
  },
  ...(["REPLACE", "REMOVE", "REMOVE_ALL", "REMOVE_DEFAULT"] as const).map((action) => ({
    ...{ kind: "setAcl" as const, ids: [], action, entries: [] },
  })),
];

/** Commands added with nested mounts; never change them. */
const MOUNT_COMMANDS: readonly Command[] = [
  {
    kind: "mount",
    path,
    ufsUri: "s3://bucket/p",
    isReadOnly: true,
    isShared: false,
    properties: [
      { name: "alluxio.underfs.s3.endpoint", value: "e" },
      { name: "s3a.secretKey", value: "hush" },
    ],
    isRemount: false,
    owner: "o",
    group: "g",
    mode: 0o750,
  },
  { kind: "unmount", path },
  { kind: "updateMount", path, isReadOnly: false, isShared: true, properties: [] },
];

/** Commands added with the synchronization of metadata with under stores; never change them. */
const SYNC_COMMANDS: readonly Command[] = [
  {
    kind: "syncedWithUfs",
    directoryId: 7n as InodeId,
    childVersion: 300,
    gone: [
      { id: 33_554_431n as InodeId, fingerprint: "1-2-3" },
      { id: 8n as InodeId, fingerprint: "" },
    ],
    facts: [
      {
        name: "ä",
        isDirectory: false,
        lengthBytes: 2 ** 40,
        lastModifiedMs: 1_700_000_000_000,
        owner: "o",
        group: "g",
        mode: 0o640,
        fingerprint: "4-5-6",
      },
    ],
    blockSizeBytes: 67_108_864,
    isListed: true,
  },
];

/** Commands added with load jobs; never change them. */
const LOAD_COMMANDS: readonly Command[] = [
  {
    kind: "putLoadJob",
    job: {
      id: "0-1",
      path,
      user: "alice",
      groups: ["users"],
      isSuperuser: false,
      bytesPerSecond: 1000,
      isVerified: true,
      isPartialListing: false,
      state: "FAILED",
      startedMs: 1_700_000_000_000,
      endedMs: 1_700_000_000_001,
      reason: "no",
      counts: {
        files: 3,
        bytesLoaded: 2 ** 40,
        bytesWanted: 2 ** 41,
        blocks: 300,
        blocksFailed: 2,
        filesFailed: 1,
        failures: [{ path: "/f", reason: "away" }],
      },
    },
  },
];
/** Commands added with rules 11. */
const RULES_COMMANDS: readonly Command[] = [{ kind: "adoptRules", rules: 1 }];

/** Commands added with changes of extended attributes. */
const XATTR_COMMANDS: readonly Command[] = [
  ...(["TRUNCATE", "UNION_REPLACE", "UNION_PRESERVE", "DELETE_KEYS"] as const).map((strategy) => ({
    ...{ kind: "setXattr" as const, ids: [7n as InodeId, 33_554_431n as InodeId], strategy, xattr },
  })),
  {
    kind: "createWithParents",
    parentMode: 0o750,
    creation: {
      ...{ kind: "createDirectory", path, isRecursive: true, allowExists: true, mode: 0o777 },
      ...{ isPersisted: false, ttlMs: 1000, ttlAction: "DELETE_ALLUXIO", xattr },
    },
  },
  {
    kind: "createWithParents",
    parentMode: 0o755,
    creation: {
      ...{ kind: "createFile", path, isRecursive: true, isOverwrite: false, mode: 0o644 },
      ...{ blockSizeBytes: 1024, replicationMin: 0, replicationMax: -1, ...ttl, xattr: {} },
    },
  },
  { kind: "persistLater", fileId: 33_554_431n as InodeId, fromMs: 2 ** 52 - 1, isDue: false },
  { kind: "persistLater", fileId: 33_554_431n as InodeId, fromMs: 1, isDue: true },
];

/** Command added with removals that check the under store first. */
const REMOVE_COMMANDS: readonly Command[] = [{ kind: "removeUnchecked", path }];

/** Commands added with refusals of under stores; never change them. */
const REFUSALS_COMMANDS: readonly Command[] = [
  { kind: "settleRefusals", ids: [1, 2 ** 40], isRetried: true },
];

/** Command added with the removal of files whose clients disconnected. */
const ABANDONED_COMMANDS: readonly Command[] = [
  { kind: "removeAbandoned", ended: [{ id: 33_554_431n as InodeId, path }] },
];

/** Commands added with changes that only the writer of a file may make; never change them. */
const WRITER_COMMANDS: readonly Command[] = [
  { kind: "newBlock" as const, path },
  { kind: "remove" as const, path, isRecursive: false, isAlluxioOnly: true },
  {
    ...{ kind: "completeFile" as const, path, ufsLengthBytes: 2 ** 40, isAsyncPersist: false },
    contentHash: "x",
  },
].map((change) => ({ kind: "byWriter", fileId: 33_554_431n as InodeId, change }));

/** Command added with pins to media. */
const MEDIA_COMMANDS: readonly Command[] = [
  { kind: "setMedia", ids: [7n as InodeId, 33_554_431n as InodeId], media: ["HDD", "SSD"] },
];

/** Command added for journals that have forgotten entries. */
const SKIP_COMMANDS: readonly Command[] = [{ kind: "skipIds", nextContainerId: 2 ** 38 }];

/** Commands added for metadata that is older than the stores; never change them. */
const SUSPEND_COMMANDS: readonly Command[] = [
  { kind: "suspend", throughMs: 1_700_000_000_000, belowContainerId: 2 ** 38, holdsMounts: true },
  { kind: "resume" },
];

/** Command added for modes that change in a store; never change it. */
const MODES_COMMANDS: readonly Command[] = [
  { kind: "restrictModes", inodes: [{ id: 7n as InodeId, mode: 0o777, storeMode: 0o1770 }] },
];

const ctimeUs = 1_700_000_000_000_001;
const version = {
  ...{ name: "f", isDirectory: false, lengthBytes: 1, lastModifiedMs: 2 },
  ...{ owner: "o", group: "g", mode: 0o644, fingerprint: "v" },
};
/** Fields added for ctimes and renewals; never change them. */
const RENEWAL_COMMANDS: readonly Command[] = [
  {
    kind: "syncedWithUfs",
    ...{ directoryId: 7n as InodeId, childVersion: 0, blockSizeBytes: 1, isListed: false },
    gone: [],
    facts: [
      { ctimeUs, isRenewal: false, ...version },
      { ctimeUs: undefined, isRenewal: true, ...version },
    ],
  },
  {
    kind: "intentsResolved",
    outcomes: [{ ctimeUs, id: 1, refusal: null, ufsFingerprint: "", conflict: null }],
  },
];

/** Command added with the end of a restore in one step; never change it. */
const RESTORED_COMMANDS: readonly Command[] = [
  { kind: "endRestore", nextContainerId: 2 ** 33, refusal: "It was under way" },
];

/** Commands added with changes that depend on what a client has seen; never change them. */
const SEEN_COMMANDS: readonly Command[] = [
  { kind: "remove" as const, path, isRecursive: false, isAlluxioOnly: false },
  { kind: "rename" as const, path, dstPath: "/b" as Path, isOverwrite: true },
  {
    ...{
      kind: "setAttribute" as const,
      ids: [7n as InodeId],
      owner: null,
      group: "g",
      mode: 0o644,
    },
    ...{ isPinned: true, isPersisted: null, replicationMin: 1, replicationMax: -1 },
    ...{ ttlMs: 2 ** 40, ttlAction: null },
  },
  { kind: "setXattr" as const, ids: [7n as InodeId], strategy: "UNION_REPLACE" as const, xattr },
].map((change) => ({
  kind: "ifUnchanged",
  seen: { path, id: 33_554_431n as InodeId, xattr: { ...xattr, gone: new Uint8Array(0) } },
  change,
}));

/** Commands added with tokens that the cluster keeps; never change them. */
const TOKENS_COMMANDS: readonly Command[] = [
  {
    ...{ kind: "addToken", hash: Uint8Array.from({ length: 32 }, (_, at) => 255 - at) },
    ...{ user: "ann", canWrite: true, label: "login on ä", endsMs: null },
  },
  {
    ...{ kind: "addToken", hash: new Uint8Array(32), user: "reports", canWrite: false },
    ...{ label: "", endsMs: 2 ** 42 },
  },
  { kind: "removeTokens", hashes: [new Uint8Array(32), Uint8Array.of(1)] },
];

/** Command added with the replacement of abandoned files; never change it. */
const INSTEAD_COMMANDS: readonly Command[] = [
  {
    kind: "byWriter",
    fileId: 33_554_431n as InodeId,
    change: {
      ...{ kind: "createFile", path, isRecursive: true, isOverwrite: true, mode: 0o644 },
      ...{ blockSizeBytes: 1024, replicationMin: 0, replicationMax: -1, ...ttl, xattr },
    },
  },
];

/** Commands added with the completion of a file in one step; never change them. */
const FINISH_COMMANDS: readonly Command[] = [
  {
    kind: "finishFile",
    fileId: 33_554_431n as InodeId,
    completion: { path, ufsLengthBytes: null, isAsyncPersist: true, contentHash: "" },
    lastBlock: { blockId: 16_777_216n as BlockId, lengthBytes: 2 ** 40 },
    place: { path: "/b" as Path, isOverwrite: true },
  },
  {
    kind: "finishFile",
    fileId: 7n as InodeId,
    completion: { path, ufsLengthBytes: 300, isAsyncPersist: false, contentHash: "x" },
    lastBlock: null,
    place: null,
  },
];

/** Commands added with quotas; never change them. */
const QUOTA_COMMANDS: readonly Command[] = [
  { kind: "setFolderQuota", path, bytes: { max: 2 ** 50 }, files: { max: 0 } },
  { kind: "setFolderQuota", path, bytes: null, files: { max: null } },
  { kind: "setUserQuota", user: "änn", bytes: { max: null }, files: { max: 1_000_000 } },
];

/** Command added with shares of the cache; never change it. */
const SHARE_COMMANDS: readonly Command[] = [
  { kind: "setCacheShare", path, bytes: null, files: { max: 7 }, cacheBytes: 2 ** 41 },
  { kind: "setCacheShare", path, bytes: { max: null }, files: null, cacheBytes: null },
];

const replacement = {
  ...{ kind: "replaceFile" as const, path, isRecursive: true, isOverwrite: true, mode: 0o644 },
  ...{ blockSizeBytes: 1024, replicationMin: 0, replicationMax: -1, ...ttl, xattr },
};
const renaming = { path, dstPath: "/b" as Path, isOverwrite: true };

/** Commands added with replaced files that under stores keep for a while; never change them. */
const REPLACE_COMMANDS: readonly Command[] = [
  replacement,
  { kind: "createWithParents", parentMode: 0o700, creation: replacement },
  { kind: "byWriter", fileId: 33_554_431n as InodeId, change: replacement },
  { kind: "renameToPersist", ...renaming },
  {
    kind: "ifUnchanged",
    seen: { path, id: 33_554_431n as InodeId, xattr: {} },
    change: { kind: "renameToPersist", ...renaming },
  },
];

function entriesOf(commands: readonly Command[]): readonly JournalEntry[] {
  return commands.map((command, at) => ({
    timeMs: 1_700_000_000_000 + at,
    operationId: at % 2 === 0 ? null : { high: 2n ** 64n - 1n, low: BigInt(at) },
    principal: { user: "alice", groups: ["users", "staff"], isSuperuser: at === 0 },
    command,
  }));
}
const FILES = [
  [FIXTURE, entriesOf(COMMANDS)],
  [TTL_FIXTURE, entriesOf(TTL_COMMANDS)],
  [ACL_FIXTURE, entriesOf(ACL_COMMANDS)],
  [MOUNT_FIXTURE, entriesOf(MOUNT_COMMANDS)],
  [SYNC_FIXTURE, entriesOf(SYNC_COMMANDS)],
  [LOAD_FIXTURE, entriesOf(LOAD_COMMANDS)],
  [XATTR_FIXTURE, entriesOf(XATTR_COMMANDS)],
  [RULES_FIXTURE, entriesOf(RULES_COMMANDS)],
  [REMOVE_FIXTURE, entriesOf(REMOVE_COMMANDS)],
  [REFUSALS_FIXTURE, entriesOf(REFUSALS_COMMANDS)],
  [ABANDONED_FIXTURE, entriesOf(ABANDONED_COMMANDS)],
  [WRITER_FIXTURE, entriesOf(WRITER_COMMANDS)],
  [MEDIA_FIXTURE, entriesOf(MEDIA_COMMANDS)],
  [SKIP_FIXTURE, entriesOf(SKIP_COMMANDS)],
  [SUSPEND_FIXTURE, entriesOf(SUSPEND_COMMANDS)],
  [MODES_FIXTURE, entriesOf(MODES_COMMANDS)],
  [RENEWAL_FIXTURE, entriesOf(RENEWAL_COMMANDS)],
  [SEEN_FIXTURE, entriesOf(SEEN_COMMANDS)],
  [INSTEAD_FIXTURE, entriesOf(INSTEAD_COMMANDS)],
  [TOKENS_FIXTURE, entriesOf(TOKENS_COMMANDS)],
  [FINISH_FIXTURE, entriesOf(FINISH_COMMANDS)],
  [RESTORED_FIXTURE, entriesOf(RESTORED_COMMANDS)],
  [QUOTA_FIXTURE, entriesOf(QUOTA_COMMANDS)],
  [SHARE_FIXTURE, entriesOf(SHARE_COMMANDS)],
  [REPLACE_FIXTURE, entriesOf(REPLACE_COMMANDS)],
] as const;
const ENTRIES = FILES.flatMap(([, entries]) => entries);

function unframed(bytes: Buffer): Uint8Array[] {
  const payloads: Uint8Array[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = bytes.readUInt32LE(at);
    payloads.push(Uint8Array.from(bytes.subarray(at + 4, at + 4 + length)));
    at += 4 + length;
  }
  return payloads;
}

test("fixtures of commands decode to their commands, and encode to the same bytes", () => {
  for (const [file, entries] of FILES) {
    const payloads = unframed(readFileSync(file));
    assert.deepEqual(payloads.map(decodeEntry), entries);
    assert.deepEqual(payloads, entries.map(encodeEntry));
  }
});

test("entries with another version, missing bytes or extra bytes are refused", () => {
  for (const payload of ENTRIES.map(encodeEntry)) {
    assert.throws(() => decodeEntry(Uint8Array.of(2, ...payload.slice(1))), DecodeError);
    assert.throws(() => decodeEntry(payload.slice(0, -1)), DecodeError);
    assert.throws(() => decodeEntry(Uint8Array.of(...payload, 0)), DecodeError);
  }
});

/** The tags that every build with `MINIMUM_RULES` can decode. */
const isReleasedTag = (tag: number) =>
  tag <= 58 || (tag >= 60 && tag <= 72) || [80, 81, 82, 88, 89, 90, 91, 96, 97].includes(tag);

test("each command waits for the first rules under which all masters can decode it", () => {
  const principal = { user: "", groups: [], isSuperuser: false };
  const encoded = (command: Command) =>
    encodeEntry({ timeMs: 0, operationId: null, principal, command });
  const tagOffset = encoded({ kind: "adoptRules", rules: 0 }).length - 2;
  for (const { command } of ENTRIES) {
    const rules = minimumRules(command);
    if (isReleasedTag(Number(encoded(command)[tagOffset]))) assert.equal(rules, 0, command.kind);
    else assert.ok(rules > MINIMUM_RULES && rules <= RULES, command.kind);
  }
});
