import assert from "node:assert/strict";
import { chmodSync, readdirSync, symlinkSync } from "node:fs";
import { dirname } from "node:path";
import { type TestContext, test } from "node:test";
import { FakeS3 } from "../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../ufs/s3/s3_ufs.ts";
import { createMaster, list, REMOVE, rejects, root } from "../leader/ufs_fixture.ts";
import { ALICE, at, callBy, createMasterFixture, STATUS } from "./master_fixture.ts";

const TREE = { isRecursive: true, loadMetadata: "once" } as const;
const PAGE = { ...TREE, batchSize: 10, prefix: "", offset: { kind: "start" } } as const;
const LEASE = {
  watch: { sessionId: 1n, durationMs: 1 },
  startAfter: "",
  purpose: "lookups",
} as const;
const ALWAYS = { loadMetadata: "always" } as const;

async function onBucket(t: TestContext, objects: Record<string, string>) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  for (const [key, text] of Object.entries(objects)) s3.put(key, text);
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  return { s3, ...createMasterFixture({ ufs, rootUfsUri: "s3://bucket" }) };
}

test("streams and pages fail at a closed directory, unless the caller opts out", async () => {
  const { fileSystem, put, root: folder } = createMaster();
  put("d/closed/a");
  chmodSync(`${folder}/d/closed`, 0o700);
  const [call, path] = [callBy(ALICE), at("/d")];
  const gap = /closed: permission denied/;
  await rejects(Array.fromAsync(fileSystem.listStatus(call, path, TREE)), "PERMISSION_DENIED", gap);
  await rejects(fileSystem.listStatusPartial(call, path, PAGE), "PERMISSION_DENIED", gap);
  const page = await fileSystem.listStatusPartial(call, path, { ...PAGE, isStrict: false });
  assert.equal(page.fileInfos.length, 1);
  await Array.fromAsync(fileSystem.listStatus(call, path, { ...TREE, isStrict: false }));
});

for (const [key, gap] of [
  ["d//x", /"\/" in its under store/],
  ["d/..", /"\.\." in its under store/],
  ["d/", /marker of this directory, and has bytes/],
  ["d/f/x", /"f\/" in its under store has the name of an object/],
] as const)
  test(`the key ${key} fails the listings and the delete of its directory, until it is gone`, async (t) => {
    const master = await onBucket(t, { "d/f": "1", [key]: "2" });
    const { fileSystem, s3 } = master;
    await rejects(list(master, "/", TREE), "FAILED_PRECONDITION", gap);
    await rejects(list(master, "/d", ALWAYS), "FAILED_PRECONDITION", gap);
    await rejects(fileSystem.listStatusPartial(root, at("/d"), PAGE), "FAILED_PRECONDITION", gap);
    const lease = await fileSystem.leaseDirectory(root, at("/d"), LEASE);
    assert.deepEqual(lease, { children: [], durationMs: 0 });
    const removal = rejects(fileSystem.remove(root, at("/d"), REMOVE), "FAILED_PRECONDITION");
    const clock = setInterval(() => master.world.pass(10));
    await removal.finally(() => clearInterval(clock));
    assert.equal(s3.texts[key], "2");
    assert.deepEqual(await list(master, "/"), ["/d"]);
    s3.objects.delete(key);
    assert.deepEqual(await list(master, "/d", ALWAYS), ["/d/f"]);
  });

test("a prefix fails at and below an object that hides keys, whether its directory is listed or not", async (t) => {
  const master = await onBucket(t, { "d/f": "1", "d/f/sub/x": "2" });
  const page = (path: string, isPrefix: boolean) =>
    master.fileSystem.listStatusPartial(root, at(path), { ...PAGE, isPrefix });
  for (const _ of ["unlisted", "listed"]) {
    for (const path of ["/d/f", "/d/f/sub"])
      await rejects(page(path, true), "FAILED_PRECONDITION", /"f\/" in its under store/);
    assert.equal((await page("/d/f", false)).fileInfos.length, 1);
    await list(master, "/d", { isStrict: false });
  }
});

test("a prefix at another object costs one request, and none in a listed directory", async (t) => {
  const master = await onBucket(t, { "d/f": "1", "d/g": "1" });
  const { fileSystem, s3 } = master;
  const countFor = async (path: string) => {
    await fileSystem.getStatus(root, at(path), STATUS);
    s3.asked = [];
    await fileSystem.listStatusPartial(root, at(path), { ...PAGE, isPrefix: true });
    return s3.asked.length;
  };
  assert.deepEqual([await countFor("/d/f"), await countFor("/d/f")], [1, 0]);
  await list(master, "/d");
  assert.equal(await countFor("/d/g"), 0);
});

const LOGS = { "d/logs": "", "d/logs-1": "", "d/logs.2": "x", "d/logs/a": "x", "d/z": "" };

for (const pageKeysMax of [1, 2, 3, 1000])
  test(`an empty object does not hide its directory, in pages of ${pageKeysMax}`, async (t) => {
    const master = await onBucket(t, LOGS);
    master.s3.pageKeysMax = pageKeysMax;
    const names = ["/d/logs", "/d/logs-1", "/d/logs.2", "/d/z"];
    for (const options of [{}, ALWAYS]) {
      assert.deepEqual(await list(master, "/d", options), names);
      assert.deepEqual(await list(master, "/d/logs"), ["/d/logs/a"]);
    }
  });

test("nor from a lookup or a tree, and it goes with that directory", async (t) => {
  for (const [top, isUnchecked] of [
    ["/d", false],
    ["/d/logs", false],
    ["/d/logs", true],
  ] as const) {
    const master = await onBucket(t, LOGS);
    const { fileSystem, s3 } = master;
    const kindOf = (path: string) => fileSystem.getStatus(root, at(path), STATUS);
    assert.equal((await kindOf("/d/z")).isDirectory, false);
    assert.equal((await kindOf("/d/logs")).isDirectory, true);
    assert.ok((await list(master, "/d", { ...TREE, ...ALWAYS })).includes("/d/logs/a"));
    await fileSystem.remove(root, at(top), { ...REMOVE, isUnchecked });
    const left = top === "/d" ? [] : ["d/logs-1", "d/logs.2", "d/z"];
    assert.deepEqual(Object.keys(s3.texts), left);
  }
});

test("EMR's folder markers are no files, and go with the directory that holds them", async (t) => {
  const objects = { "t/a_$folder$": "", "t/a/f": "1", "t/b_$folder$": "", "t/c_$folder$": "1" };
  const master = await onBucket(t, objects);
  assert.deepEqual(await list(master, "/t", TREE), ["/t/a", "/t/a/f", "/t/c_$folder$"]);
  assert.deepEqual(await list(master, "/t", ALWAYS), ["/t/a", "/t/c_$folder$"]);
  await master.fileSystem.remove(root, at("/t"), REMOVE);
  assert.deepEqual(master.s3.texts, {});
});

test("links that leave a local store or lead nowhere are listed, and cannot be opened", async () => {
  const master = createMaster();
  const { fileSystem, root: folder } = master;
  master.put("d/f");
  const texts = { dangling: "gone", outside: "/usr", relative: "../.." };
  for (const [name, text] of Object.entries(texts)) symlinkSync(text, `${folder}/d/${name}`);
  assert.deepEqual(await list(master, "/d"), ["/d/dangling", "/d/f", "/d/outside", "/d/relative"]);
  for (const [name, text] of Object.entries({ ...texts, relative: dirname(folder) })) {
    const path = at(`/d/${name}`);
    const { posix, lengthBytes } = await fileSystem.getStatus(root, path, STATUS);
    assert.deepEqual(
      [Buffer.from(posix?.linkTarget ?? []).toString(), lengthBytes],
      [text, text.length],
    );
    const opened = fileSystem.getStatus(root, path, { ...STATUS, accessBits: 4 });
    await rejects(opened, "FAILED_PRECONDITION", /symbolic link/);
  }
  await fileSystem.rename(root, at("/d/f"), at("/d/outside"), { isOverwrite: true });
  await fileSystem.remove(root, at("/d"), REMOVE);
  assert.deepEqual(readdirSync(folder), []);
});
