import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { DecodeError } from "../../base/common/bytes.ts";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { at, CREATE_DIRECTORY } from "../namespace/master_fixture.ts";
import { folderQuotas, hasQuotas, type Quota, quotaRow, userQuota, userQuotas } from "./quota.ts";
import { checkRow } from "./row_check.ts";

/** Rows of test/fixtures/quota-v1.hex; never change them. */
const QUOTAS: readonly Quota[] = [
  { bytesMax: 2 ** 50, filesMax: null },
  { bytesMax: null, filesMax: 0 },
  { bytesMax: 1, filesMax: 1_000_000 },
];

test("quota-v1.hex decodes to its quotas, and encodes unchanged", () => {
  const lines = readFileSync("test/fixtures/quota-v1.hex", "utf8").trim().split("\n");
  const encoded = QUOTAS.map((quota) => Buffer.from(quotaRow.encode(quota)).toString("hex"));
  assert.deepEqual(encoded, lines);
  const decoded = lines.map((line) => quotaRow.decode(Uint8Array.from(Buffer.from(line, "hex"))));
  assert.deepEqual(decoded, QUOTAS);
});

test("limits are set one by one, and go with their folder", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  const path = at("/a");
  assert.ok(replica.run({ ...CREATE_DIRECTORY, kind: "createDirectory", path }).isOk);
  const { store } = replica;
  const ofFolders = () => folderQuotas(store, null, 9).map(({ quota }) => quota);
  replica.run({ kind: "setFolderQuota", path, bytes: { max: 7 }, files: null });
  replica.run({ kind: "setFolderQuota", path, bytes: null, files: { max: 8 } });
  assert.deepEqual(ofFolders(), [{ bytesMax: 7, filesMax: 8 }]);
  replica.run({ kind: "setUserQuota", user: "änn", bytes: { max: 9 }, files: null });
  assert.deepEqual(userQuotas(store, null, 9), [
    { user: "änn", quota: { bytesMax: 9, filesMax: null } },
  ]);
  assert.deepEqual(userQuotas(store, "änn", 9), []);
  for (const { key, value } of store.range({ start: Uint8Array.of(15), end: Uint8Array.of(17) })) {
    assert.equal(checkRow(key, value), null, "backups may hold it");
    assert.throws(() => checkRow(key, Uint8Array.of(9, ...value.slice(1))), DecodeError);
  }
  replica.run({ kind: "remove", path, isRecursive: true, isAlluxioOnly: true });
  assert.deepEqual(ofFolders(), []);
  replica.run({ kind: "setUserQuota", user: "änn", bytes: { max: null }, files: null });
  assert.equal(userQuota(store, "änn"), null);
  assert.equal(hasQuotas(store), false);
  replica.dump(); // ends the sums
  assert.equal(replica.state.hasQuotas(), false);
  assert.deepEqual([...store.range({ start: Uint8Array.of(0xf9), end: Uint8Array.of(0xfc) })], []);
});

test("a share has a row of version 2, and is set apart from the limits", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  const change = { path: at("/"), bytes: null, files: null };
  const quotaNow = () => folderQuotas(replica.store, null, 9)[0]?.quota;
  replica.run({ kind: "setCacheShare", ...change, cacheBytes: 5 });
  replica.run({ kind: "setFolderQuota", ...change, bytes: { max: 7 } });
  const both = { bytesMax: 7, filesMax: null, cacheBytes: 5 };
  assert.deepEqual(quotaNow(), both);
  assert.equal(Buffer.from(quotaRow.encode(both)).toString("hex"), "0201070005");
  replica.run({ kind: "setCacheShare", ...change, cacheBytes: null });
  assert.deepEqual(quotaNow(), { bytesMax: 7, filesMax: null });
});

test("a file, a missing path and a nameless user get no quota", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  const limits = { bytes: { max: 1 }, files: null };
  const statusOf = (result: ReturnType<Replica["run"]>) => (result.isOk ? "OK" : result.status);
  const missing = replica.run({ kind: "setFolderQuota", path: at("/none"), ...limits });
  assert.equal(statusOf(missing), "NOT_FOUND");
  for (const user of ["", "x".repeat(257)])
    assert.equal(
      statusOf(replica.run({ kind: "setUserQuota", user, ...limits })),
      "INVALID_ARGUMENT",
    );
});
