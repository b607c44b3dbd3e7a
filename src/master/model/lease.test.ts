import assert from "node:assert/strict";
import { test } from "node:test";
import { row } from "../../base/common/codec.ts";
import { fileIdOf } from "../../base/common/ids.ts";
import { parsePath } from "../../base/common/path.ts";
import { decodeReceipt, encodeReceipt } from "../../base/common/staging.ts";
import { type Command, decodeEntry, encodeEntry, type JournalEntry } from "./command.ts";
import { inodeExtras } from "./inode_extras.ts";
import { intentRow } from "./intent.ts";
import { leaseRow } from "./lease.ts";

const fileId = fileIdOf(1n);
const path = parsePath("/f");
const holder = { peer: "h:1", operation: "1.2", isPathOnly: true };
const rights = { owner: "o", group: "g", mode: 0o640 };
const staged = { kind: "upload", path: "/f", uploadId: "u", etags: ["e"] } as const;

function keeps<T>(
  name: string,
  codec: { encode(value: T): Uint8Array; decode(bytes: Uint8Array): T },
  value: NoInfer<T>,
  fixture: string,
) {
  test(`${name} keeps its bytes`, () => {
    assert.equal(Buffer.from(codec.encode(value)).toString("hex"), fixture);
    assert.deepEqual(codec.decode(Buffer.from(fixture, "hex")), value);
  });
}

function keepsCommand(command: Command, fixture: string) {
  const principal = { user: "u", groups: [], isSuperuser: false };
  const entry: JournalEntry = { timeMs: 5, operationId: null, principal, command };
  keeps(command.kind, { encode: encodeEntry, decode: decodeEntry }, entry, fixture);
}

keeps(
  "a lease",
  leaseRow,
  {
    fileId,
    path,
    user: "u",
    holder,
    writeType: "through",
    placement: "shadow",
    shadowed: { id: fileId, ...rights },
    staging: { key: "ab", directoryId: fileId, ufsPath: "/s" },
  },
  "01ffffff0f022f66017503683a3103312e3201020101ffffff0f016f0167a00301026162ffffff0f022f73",
);
keeps(
  "the intent to publish",
  intentRow,
  {
    action: {
      kind: "publish",
      fileId,
      staged,
      stagingPaths: ["/s"],
      ufsPath: "/f",
      target: [],
      lengthBytes: 3,
      ...rights,
    },
    madeMs: 5,
    refusal: null,
  },
  "0114ffffff0f02022f66017501016501022f73022f660003016f0167a0030500",
);
const open = {
  kind: "openFile",
  file: {
    path,
    isRecursive: true,
    isOverwrite: false,
    blockSizeBytes: 9,
    mode: 0o640,
    replicationMin: 0,
    replicationMax: -1,
    ttlMs: -1,
    ttlAction: "FREE",
    xattr: {},
  },
  parentMode: 0o755,
  placement: "rewrite",
  writeType: "async",
  holder,
  takesBlock: true,
  stagingKey: "ab",
} as const;
keepsCommand(open, "010500017500003c022f66010009a0030001010000ed03030103683a3103312e320101026162");
keepsCommand({ kind: "addBlock", fileId, path }, "010500017500003dffffff0f022f66");
const publish = {
  kind: "publishFile",
  fileId,
  path,
  place: { path, isOverwrite: true },
  seen: [{ path, id: fileId, xattr: {} }],
  lastBlock: null,
  writtenBytes: 3,
  ufsLengthBytes: 3,
  staged: { kind: "inline" },
  contentHash: "",
  persistWaitMs: -1,
  xattr: {},
  mode: 0o600,
  ttlMs: 7,
} as const;
keepsCommand(
  publish,
  "010500017500003effffff0f022f6601022f660101022f66ffffff0f0000010301030103000100018003010e",
);
keepsCommand(
  { kind: "revokeLease", fileId, path, keepsRow: true },
  "010500017500003fffffff0f022f6601",
);
keepsCommand(
  { kind: "publishDeferred", change: publish },
  "01050001750000403effffff0f022f6601022f660101022f66ffffff0f0000010301030103000100018003010e",
);
keepsCommand({ kind: "reserveIds", count: 9 }, "010500017500004109");
keepsCommand(
  { kind: "openReserved", fileId, parentId: fileId, childVersion: 2, change: open },
  "0105000175000042ffffff0fffffff0f023c022f66010009a0030001010000ed03030103683a3103312e320101026162",
);
keepsCommand(
  {
    kind: "yieldName",
    fileId,
    change: { kind: "rename", path, dstPath: path, isOverwrite: false },
  },
  "0105000175000043ffffff0f07022f66022f6600",
);
keepsCommand(
  {
    kind: "amendFile",
    fileId,
    truncateBytes: 5,
    ranges: [{ offsetBytes: 1, lengthBytes: 2 }],
    lengthMinBytes: 4,
  },
  "0105000175000044ffffff0f010501010204",
);
keepsCommand(
  {
    kind: "publishWithAttributes",
    attributes: { owner: "u", group: null, mode: 0o600, atime: null, mtime: null },
    isDeferred: true,
    change: publish,
  },
  "0105000175000045010175000180030000013effffff0f022f6601022f660101022f66ffffff0f0000010301030103000100018003010e",
);
keepsCommand(
  { revision: 1, ...publish },
  "010500017500003e0002ffffff0f022f6601022f660101022f66ffffff0f0000010301030103000100018003010e",
);
const madeMs = { mode: 1, owner: 2, group: 3, atime: 4, mtime: 5 };
const deferred = { owner: null, group: null, mode: 0o600, atime: null, mtime: null, madeMs };
keepsCommand(
  { kind: "setPosixAttributes", path, ...deferred },
  "010500017500005b000102030405022f6600000180030000",
);
keepsCommand(
  { kind: "publishWithAttributes", attributes: deferred, isDeferred: true, change: publish },
  "010500017500004502010203040500000180030000013effffff0f022f6601022f660101022f66ffffff0f0000010301030103000100018003010e",
);
keeps("the times of attributes", row(inodeExtras), { setMs: madeMs }, "0113010203040500");
keeps("a directory in use", row(inodeExtras), { isInUse: true }, "010a0100");

test("a receipt keeps its text, and a damaged one is refused", () => {
  const receipt = { fileId, lengthBytes: 3, staged };
  const fixture = "staged:Af///w8DAgIvZgF1AQFl";
  assert.equal(encodeReceipt(receipt), fixture);
  assert.deepEqual(decodeReceipt(fixture), receipt);
  assert.throws(() => decodeReceipt(fixture.slice(0, -6)), { status: "INVALID_ARGUMENT" });
});

test("the receipt of a held object has a prefix that clients of the last release do not read", () => {
  const receipt = { fileId, lengthBytes: 3, staged: { kind: "held", workerId: 5n } } as const;
  assert.match(encodeReceipt(receipt), /^held:/);
  assert.deepEqual(decodeReceipt(encodeReceipt(receipt)), receipt);
});
