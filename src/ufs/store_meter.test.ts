import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { LocalUnderFileSystem } from "./local/local_ufs.ts";
import { FakeS3 } from "./s3/s3_fixture.ts";
import { S3UnderFileSystem } from "./s3/s3_ufs.ts";
import { STALL_MS, StoreMeters } from "./store_meter.ts";

const root = mkdtempSync(join(tmpdir(), "store-meter-"));
after(() => rmSync(root, { recursive: true }));

function setUp() {
  const time = { nowMs: 0 };
  const plain = new LocalUnderFileSystem(root);
  const meters = new StoreMeters({ monotonicMs: () => time.nowMs }, () => plain);
  const read = (name: string) => meters.metrics().find((metric) => metric.name === name);
  return { time, meters, store: meters.open(root, null), read };
}

test("a stream is one request, and a missing file is no error", async () => {
  const { store, read } = setUp();
  writeFileSync(join(root, "file"), "abcdef");
  const reader = await store.open(join(root, "file"));
  const before = read("StoreRequests")?.value ?? 0;
  for (const position of [0, 2, 4]) await reader.read(new Uint8Array(2), position);
  await reader.close();
  assert.equal(read("StoreRequests")?.value, before + 1);
  await assert.rejects(store.open(join(root, "none")), { status: "NOT_FOUND" });
  assert.equal(read("StoreErrors")?.value, 0);
  assert.equal(store.capabilities.objects, undefined);
});

test("requests count by kind for the nearest directory that the leader has named", async () => {
  const { meters, store } = setUp();
  const [a, inner] = [join(root, "a"), join(root, "a/inner")];
  mkdirSync(inner, { recursive: true });
  writeFileSync(join(a, "file"), "abcdef");
  const trees = [a, inner].map((path, at) => ({ directoryId: BigInt(at), store: root, path }));
  meters.costs.setTrees(trees);
  const reader = await store.open(join(a, "file"));
  for (const position of [0, 2, 4]) await reader.read(new Uint8Array(2), position);
  await reader.close();
  await store.remove(join(a, "file"), false);
  await store.list(inner);
  await store.status(join(root, "another"));
  const counted = () =>
    meters.costs.metrics().map(({ tags, value }) => `${[...tags.values()].join(" ")} ${value}`);
  assert.deepEqual(counted(), [
    "0 lookups 1",
    "0 reads 1",
    "0 storeBytes 6",
    "0 changes 1",
    "1 listings 1",
  ]);
  meters.costs.setTrees(trees.slice(1));
  assert.deepEqual(counted(), ["1 listings 1"]);
});

test("a look-up without an answer is an error while it lasts", async () => {
  const { time, store, read } = setUp();
  const pending = store.status(root);
  time.nowMs = STALL_MS;
  assert.equal(read("StoreRequests")?.tags.get("failure"), "No answer for 10 s");
  await pending;
  assert.equal(read("StoreRequests")?.tags.get("failure"), "");
  assert.deepEqual([read("StoreErrors")?.value, read("StoreTimedMs")?.value], [1, STALL_MS]);
});

test("a denial counts against a bucket only if its probe is denied, too", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  for (const [denied, errors] of [
    ["closed", 0],
    ["", 1],
  ] as const) {
    s3.gate = (_, { href }) =>
      href.includes(denied) ? { status: 403, code: "AccessDenied" } : null;
    const meters = new StoreMeters(
      { monotonicMs: () => 0 },
      () => new S3UnderFileSystem("/", s3.options),
    );
    const probe = t.mock.method(meters, "probe");
    const store = meters.open("s3://bucket/", new Map());
    for (const name of "ab")
      await assert.rejects(store.status(`/closed/${name}`), { status: "PERMISSION_DENIED" });
    assert.equal(probe.mock.callCount(), 1);
    await probe.mock.calls[0]?.result;
    assert.equal(meters.metrics().find(({ name }) => name === "StoreErrors")?.value, errors);
  }
});
