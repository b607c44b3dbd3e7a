import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { decode, encode } from "../../../base/common/codec.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { parsePath } from "../../../base/common/path.ts";
import { type Command, decodeEntry, encodeEntry } from "../command.ts";
import { type InodeExtras, inodeExtras } from "../inode_extras.ts";

const [path, dstPath] = [parsePath("/a"), parsePath("/b")];
const id = 7n as InodeId;
const target = Uint8Array.of(0x61, 0xff);
const instant = { seconds: -2, nanoseconds: 3 };
const ownership = { owner: "ann", group: "4000", mode: 0o644 };
const EXTRAS: InodeExtras = {
  special: { kind: "blockDevice", device: 258 },
  specialBits: 0o3000,
  atime: instant,
  mtime: instant,
  changedMs: 9,
  otherNames: [id],
  linkOf: id,
};
const COMMANDS: readonly Command[] = [
  { kind: "link", path, dstPath },
  { kind: "handOver", path, dstPath },
  {
    kind: "makeSpecial",
    path,
    special: { kind: "symlink", target },
    mode: 0,
    persists: true,
    ttlMs: -1,
    ttlAction: "FREE",
  },
  { kind: "setPosixAttributes", path, atime: { instant }, mtime: { instant: null }, ...ownership },
  { kind: "rename", path, dstPath, isOverwrite: true, replacesDirectory: true },
  {
    kind: "loadedFromUfs",
    directoryId: id,
    childVersion: 1,
    blockSizeBytes: 64,
    isListed: false,
    facts: [
      {
        name: "l",
        isDirectory: false,
        linkTarget: target,
        lengthBytes: 4133,
        lastModifiedMs: 5,
        fingerprint: "f",
        ...ownership,
      },
    ],
  },
];

test("the fixture of POSIX fields and commands decodes, and encodes to the same bytes", () => {
  const principal = { user: "ann", groups: [], isSuperuser: false };
  const entries = COMMANDS.map((command) => ({ timeMs: 1, operationId: null, principal, command }));
  const [extras, payloads] = [encode(inodeExtras, EXTRAS), entries.map(encodeEntry)];
  const lines = [extras, ...payloads].map((bytes) => `${Buffer.from(bytes).toString("hex")}\n`);
  assert.equal(lines.join(""), readFileSync("test/fixtures/posix-v1.hex", "utf8"));
  assert.deepEqual([decode(inodeExtras, extras), payloads.map(decodeEntry)], [EXTRAS, entries]);
});

test("the revisions that a primary holds for other names keep their encoding", () => {
  const layout = { revision: 2, runs: [{ index: 0, serial: 2, count: 1 }], lengthBytes: 5 };
  const extras = { copied: [{ layout, nameIds: [id] }] };
  const bytes = encode(inodeExtras, extras);
  assert.equal(Buffer.from(bytes).toString("hex"), "0901020100020105010700");
  assert.deepEqual(decode(inodeExtras, bytes), extras);
});
