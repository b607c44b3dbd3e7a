import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as fc from "fast-check";
import { DecodeError } from "../../base/common/bytes.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { idsRow, restoreRow } from "./cluster_rows.ts";
import {
  type DirectoryInode,
  dedupeRow,
  type FileInode,
  inodeRow,
  lengthRow,
  mountRow,
  NO_PARENT,
  pathConfigurationRow,
  persistRow,
  positionRow,
  STORE_SCHEMA_VERSION,
  stateRow,
} from "./inode.ts";
import { type IntentAction, intentRow } from "./intent.ts";
import {
  dedupeKey,
  dentryKey,
  dentryValue,
  IDS_KEY,
  idKey,
  idOfKey,
  nameOfDentryKey,
  POSITION_KEY,
  pathConfigurationKey,
  RESTORE_KEY,
  STATE_KEY,
  TABLE,
} from "./row_keys.ts";

const base = {
  parentId: 0n as InodeId,
  name: "ä",
  createdMs: 1_700_000_000_000,
  modifiedMs: 1_700_000_000_001,
  accessedMs: 1_700_000_000_002,
  owner: "alice",
  group: "users",
  mode: 0o644,
  acl: null,
  isPinned: true,
  media: [],
  ttlMs: -1,
  ttlAction: "DELETE",
  persistence: "TO_BE_PERSISTED",
  isInUfs: false,
  ufsFingerprint: "e",
  replicationMin: 1,
  replicationMax: -1,
  xattr: { k: Uint8Array.of(1, 2) },
} as const;
const file: FileInode = {
  ...base,
  kind: "file",
  id: 33_554_431n as InodeId,
  isCompleted: true,
  lengthBytes: 250,
  blockSizeBytes: 100,
  blockCount: 3,
  lostSequences: [0, 300],
  formerId: 16_777_215n as InodeId,
  replaces: [],
};
const directory: DirectoryInode = {
  ...base,
  kind: "directory",
  id: 5n as InodeId,
  parentId: NO_PARENT,
  defaultAcl: null,
  childCount: 2,
  isListed: true,
  childVersion: 9,
};
const account = { owner: "o", group: "g", mode: 0o755 };
const actions: readonly IntentAction[] = [
  { kind: "makeDirectory", ufsPath: "/u/a", ...account },
  { kind: "remove", ufsPath: "/u/a", isRecursive: true },
  { kind: "rename", inodeId: file.id, fromUfsPath: "/u/a", toUfsPath: "/u/b" },
  {
    kind: "commitFile",
    fileId: file.id,
    tempUfsPath: null,
    ufsPath: "/u/f",
    lengthBytes: 300,
    ...account,
  },
  { kind: "setAttributes", ufsPath: "/u/f", owner: null, group: "g", mode: null },
];
const state = {
  lastTimeMs: 2,
  nextIntentId: 4,
  nextDedupeNumber: 5,
  refusedIntentCount: 6,
  clusterId: "c",
};

/**
 * One row of each kind, in the order of test/fixtures/rows-v3.hex. A new store version gets a new
 * file.
 */
type Row = readonly [
  encode: () => Uint8Array,
  decode: (bytes: Uint8Array) => unknown,
  value: unknown,
];
function row<T>(
  codec: { encode(value: T): Uint8Array; decode(bytes: Uint8Array): T },
  value: T,
): Row {
  return [() => codec.encode(value), (bytes) => codec.decode(bytes), value];
}
const ROWS: readonly Row[] = [
  row(inodeRow, file),
  row(inodeRow, directory),
  row(mountRow, {
    mountId: 1,
    path: "/",
    ufsUri: "/u",
    isReadOnly: false,
    isShared: true,
    properties: [],
  }),
  row(persistRow, { tempUfsPath: "/u/.t", state: "committing" }),
  ...actions.map((action) => row(intentRow, { action, madeMs: 7, refusal: null })),
  row(intentRow, { action: actions[1] as IntentAction, madeMs: 7, refusal: "no" }),
  row(dedupeRow, { value: { kind: "inode", id: file.id }, intentIds: [1, 300] }),
  row(dedupeRow, { value: { kind: "none" }, intentIds: [] }),
  row(stateRow, state),
  row(lengthRow, 100),
  row(positionRow, { schemaVersion: 3, index: 300, term: 7, membership: Uint8Array.of(1, 2) }),
  row(positionRow, { schemaVersion: 3, index: 1, term: 1, membership: null }),
  row(restoreRow, {
    digest: Uint8Array.of(1, 2),
    rowCount: 300,
    entryCount: 20,
    rowsDone: 100,
  }),
  row(idsRow, { nextContainerId: 3, frozenBelow: 2 }),
  row(pathConfigurationRow, { properties: [{ name: "alluxio.user.x", value: "THROUGH" }] }),
];

/**
 * Hash of the layout of each version. Never change a line: a changed layout needs a new version and
 * a new line.
 */
const LAYOUTS: Readonly<Record<number, string>> = {
  1: "d7fda996b9fb767a",
  2: "2555f5b0f336ff5e",
  3: "df16325aa7625f4b",
};

test("rows, keys and tables change with STORE_SCHEMA_VERSION only", () => {
  const keys = [
    idKey(TABLE.inode, 5n),
    dentryKey(5n as InodeId, "ä"),
    dentryValue(6n as InodeId),
    dedupeKey({ high: 1n, low: 2n }, 3, "alice"),
    STATE_KEY,
    POSITION_KEY,
    RESTORE_KEY,
    IDS_KEY,
    pathConfigurationKey("/ä"),
  ];
  const hash = createHash("sha256").update(JSON.stringify(TABLE));
  for (const bytes of [...ROWS.map(([encode]) => encode()), ...keys]) hash.update(bytes);
  assert.equal(
    hash.digest("hex").slice(0, 16),
    LAYOUTS[STORE_SCHEMA_VERSION],
    "stores of older builds have another layout: raise STORE_SCHEMA_VERSION, and add its hash to LAYOUTS",
  );
});

/** Intents added with rules 11; their fixture is intents-v1.hex. */
const newActions: readonly IntentAction[] = [
  { kind: "removeKnown", directoryId: directory.id, ufsPath: "/u/ä" },
  { kind: "renameNew", inodeId: file.id, fromUfsPath: "/u/a", toUfsPath: "/u/b" },
  { kind: "removeFile", ufsPath: "/u/ä", ufsFingerprint: "v1", lengthBytes: 300, isExact: true },
  {
    ...{ kind: "renameOver", inodeId: file.id, replacedId: directory.id },
    ...{ fromUfsPath: "/u/a", toUfsPath: "/u/b" },
  },
];
const INTENT_ROWS = newActions.map((action) =>
  row(intentRow, { action, madeMs: 7, refusal: null }),
);

test("fixtures of rows decode to their values, and encode to the same bytes", () => {
  const fixtures = [
    ["rows-v3.hex", ROWS],
    ["inode-acl-v2.hex", ACL_ROWS],
    ["inode-media-v3.hex", MEDIA_ROWS],
    ["intents-v1.hex", INTENT_ROWS],
    ["replaced-v4.hex", REPLACED_ROWS],
    ["intents-rename-v1.hex", RENAME_ROWS],
    ["intents-taken-back-v2.hex", TAKEN_BACK_ROWS],
  ] as const;
  for (const [name, rows] of fixtures) {
    const lines = readFileSync(`test/fixtures/${name}`, "utf8").trim().split("\n");
    assert.deepEqual(
      rows.map(([encode]) => Buffer.from(encode()).toString("hex")),
      lines,
    );
    for (const [at, line] of lines.entries()) {
      const [, decode, value] = rows[at] as Row; // as many as lines, see above
      assert.deepEqual(decode(Uint8Array.from(Buffer.from(line, "hex"))), value);
    }
  }
});

test("only rows with lists, media or replaced files have a new version, which older builds refuse", () => {
  assert.equal(inodeRow.encode(directory)[0], 1);
  for (const [encode] of ACL_ROWS) assert.equal(encode()[0], 2);
  for (const [encode] of MEDIA_ROWS) assert.equal(encode()[0], 3);
  assert.equal(REPLACED_ROWS[0]?.[0]()[0], 4);
});

const acl = { users: [{ name: "bob", bits: 7 }], groups: [], maskBits: 5 };
const groupsOnly = { users: [], groups: [{ name: "ä", bits: 1 }], maskBits: 0 };
/** Fixture rows, as above, of inode-acl-v2.hex. */
const ACL_ROWS: readonly Row[] = [
  row(inodeRow, { ...file, acl }),
  row(inodeRow, { ...directory, acl }),
  row(inodeRow, { ...directory, defaultAcl: { mode: 0o750, extended: null } }),
  row(inodeRow, { ...directory, acl, defaultAcl: { mode: 0o701, extended: groupsOnly } }),
];

/** Fixture rows, as above, of inode-media-v3.hex. */
const MEDIA_ROWS: readonly Row[] = [
  row(inodeRow, { ...file, media: ["SSD"] }),
  row(inodeRow, { ...file, acl, media: ["HDD", "SSD"] }),
  row(inodeRow, { ...directory, media: ["MEM"] }),
];

const versions = [
  { ufsFingerprint: "ä", lengthBytes: 300 },
  { ufsFingerprint: "", lengthBytes: 0 },
];
/** Fixture rows, as above, of replaced-v4.hex. */
const REPLACED_ROWS: readonly Row[] = [
  row(inodeRow, { ...file, replaces: versions }),
  row(inodeRow, { ...file, acl, media: ["SSD"], replaces: versions.slice(1) }),
  row(intentRow, {
    ...{ action: { kind: "removeVersions", ufsPath: "/u/ä", versions }, madeMs: 7, refusal: null },
  }),
];

/** Fixture rows, as above, of intents-rename-v1.hex. */
const RENAME_ROWS: readonly Row[] = [
  row(intentRow, {
    action: {
      ...{ kind: "renameOverVersions", inodeId: file.id, fromUfsPath: "/u/a", toUfsPath: "/u/ä" },
      ...{ versions, isExact: true },
    },
    ...{ madeMs: 7, refusal: null },
  }),
];

const TAKEN_BACK_ROWS: readonly Row[] = [
  row(intentRow, {
    action: { kind: "renameNew", inodeId: file.id, fromUfsPath: "/u/a", toUfsPath: "/u/b" },
    ...{ madeMs: 7, refusal: "no", isTakenBack: true },
  }),
];

test("mount-v2.hex, a mount row with properties, decodes and encodes unchanged", () => {
  const mounted = {
    mountId: 300,
    path: "/ä",
    ufsUri: "s3://b/p",
    isReadOnly: true,
    isShared: false,
    properties: [{ name: "s3a.secretKey", value: "x" }],
  };
  const line = readFileSync("test/fixtures/mount-v2.hex", "utf8").trim();
  assert.equal(Buffer.from(mountRow.encode(mounted)).toString("hex"), line);
  assert.deepEqual(mountRow.decode(Uint8Array.from(Buffer.from(line, "hex"))), mounted);
});

test("rows with another version, missing bytes or extra bytes are refused", () => {
  for (const [encode, decode] of [...ROWS, ...ACL_ROWS, ...MEDIA_ROWS, ...REPLACED_ROWS]) {
    const bytes = encode();
    assert.throws(() => decode(Uint8Array.of(9, ...bytes.slice(1))), DecodeError);
    assert.throws(() => decode(bytes.slice(0, -1)), DecodeError);
    assert.throws(() => decode(Uint8Array.of(...bytes, 0)), DecodeError);
  }
});

test("dentryKey() sorts as (parent, bytes of the name), and gives the name back", async () => {
  const name = fc.string({ minLength: 1, maxLength: 5, unit: "grapheme" });
  const entry = fc.record({ parent: fc.bigInt({ min: 0n, max: 2n ** 40n }), name });
  const compareEntries = (left: { parent: bigint; name: string }, right: typeof left) =>
    left.parent === right.parent
      ? Buffer.compare(Buffer.from(left.name), Buffer.from(right.name))
      : left.parent < right.parent
        ? -1
        : 1;
  await fc.assert(
    fc.property(entry, entry, (left, right) => {
      const keys = [left, right].map((one) => dentryKey(one.parent as InodeId, one.name));
      const [first, second] = keys as [Uint8Array, Uint8Array];
      assert.equal(nameOfDentryKey(first), left.name);
      assert.equal(idOfKey(first), left.parent);
      assert.equal(Buffer.compare(first, second), compareEntries(left, right));
    }),
  );
  assert.equal(idOfKey(idKey(1, 2n ** 63n)), 2n ** 63n);
});
