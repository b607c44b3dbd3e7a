import assert from "node:assert/strict";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { bindMetastore, type MetastoreOwner } from "./metastore_owner.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "metastore-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const FORMATTED_MS = Date.UTC(2026, 0, 2);
const embedded = (incarnation: bigint): MetastoreOwner => ({
  kind: "embedded",
  incarnation,
  formattedMs: FORMATTED_MS,
});

/** The rows of a store that was last written at a given time. */
function putRows(text: string, writtenMs = FORMATTED_MS + 1): void {
  for (const name of ["store.mdb", "opened.json", "disks.json", "notes.txt"]) {
    writeFileSync(join(folder, name), text);
    utimesSync(join(folder, name), writtenMs / 1000, writtenMs / 1000);
  }
}
const rows = () => existsSync(join(folder, "store.mdb"));

test("metadata stays with its journal, and that of another one is set aside", () => {
  assert.equal(bindMetastore(folder, embedded(1n)), null);
  putRows("one");
  assert.equal(bindMetastore(folder, embedded(1n)), null);
  assert.ok(rows());
  const aside = join(folder, "other-journal-0000000000000001");
  assert.equal(bindMetastore(folder, embedded(2n)), aside);
  assert.deepEqual(readdirSync(aside).sort(), ["journal.incarnation", "opened.json", "store.mdb"]);
  assert.equal(readFileSync(join(aside, "store.mdb"), "utf8"), "one");
  assert.equal(rows(), false);
  assert.ok(existsSync(join(folder, "disks.json")) && existsSync(join(folder, "notes.txt")));
  assert.equal(bindMetastore(folder, embedded(2n)), null);
});

test("metadata of a shared journal and that of a journal folder are told apart", () => {
  const shared = { kind: "shared", groupId: 1n } as const;
  bindMetastore(folder, embedded(1n));
  putRows("embedded");
  assert.notEqual(bindMetastore(folder, shared), null);
  putRows("shared");
  assert.equal(bindMetastore(folder, shared), null);
  assert.notEqual(bindMetastore(folder, embedded(1n)), null);
  assert.equal(rows(), false);
});

test("metadata of builds that left no note is taken over, unless it is older than the journal", () => {
  putRows("own");
  assert.equal(bindMetastore(folder, embedded(1n)), null);
  assert.ok(rows());
  rmSync(join(folder, "journal.incarnation"));
  putRows("foreign", FORMATTED_MS - 1000);
  assert.equal(
    bindMetastore(folder, embedded(1n)),
    join(folder, `other-journal-${FORMATTED_MS - 1000}`),
  );
  assert.equal(rows(), false);
});

test("metadata from before a rewind of a shared journal is set aside, once", () => {
  const shared = { kind: "shared", groupId: 7n } as const;
  bindMetastore(folder, shared);
  putRows("before");
  assert.equal(bindMetastore(folder, { ...shared, rewoundMs: 0 }), null);
  assert.notEqual(bindMetastore(folder, { ...shared, rewoundMs: 5 }), null);
  putRows("after");
  assert.equal(bindMetastore(folder, { ...shared, rewoundMs: 5 }), null);
});
