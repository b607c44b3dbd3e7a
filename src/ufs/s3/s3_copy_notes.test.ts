/** Which moved objects of S3 count as the version that they were before. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, beforeEach, test } from "node:test";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const HOUR_MS = 3_600_000;
const LARGE = "x".repeat(6 * 1024 * 1024);
const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => {
  s3.reset();
  // The store's clock is ahead of this machine's.
  s3.nowMs = Date.now() + HOUR_MS;
  s3.tellsTime = true;
});

const store = () => new S3UnderFileSystem("/", s3.options);

/** Renames a directory an hour later, and returns the former etags of its file "f". */
async function move(from: string, to: string): Promise<readonly string[]> {
  s3.nowMs += HOUR_MS;
  await store().rename(from, to);
  return formerEtagsAt(`${to}/f`);
}

async function formerEtagsAt(path: string): Promise<readonly string[]> {
  const reader = await store().open(path);
  await reader.close();
  return reader.version.formerFingerprints;
}

/** Writes an object like a program that keeps its metadata. */
function rewrite(key: string, text: string): void {
  const there = s3.objects.get(key);
  assert.ok(there !== undefined);
  s3.objects.set(key, { ...there, bytes: Buffer.from(text), modifiedMs: s3.nowMs });
}

function putInParts(key: string, text: string, etag: string): void {
  s3.objects.set(key, { bytes: Buffer.from(text), maker: undefined, modifiedMs: s3.nowMs, etag });
}

test("a moved object that is written anew with its metadata has no former etags", async () => {
  for (const hasEtagsByKey of [false, true]) {
    s3.objects.clear();
    s3.hasEtagsByKey = hasEtagsByKey;
    putInParts("a/f", LARGE, "old-2");
    assert.deepEqual(await move("/a", "/b"), ["old-2"]);
    s3.nowMs += 60_000;
    rewrite("b/f", LARGE.toUpperCase());
    assert.deepEqual(await formerEtagsAt("/b/f"), []);
    assert.equal((await move("/b", "/c")).includes("old-2"), false);
  }
});

test("an object of several parts keeps its first etag through later renames", async () => {
  putInParts("a/f", LARGE, "old-2");
  await move("/a", "/b");
  assert.equal((await move("/b", "/c")).includes("old-2"), true);
  assert.equal((await move("/c", "/d")).includes("old-2"), true);
});

test("a small object of one part keeps its first etag until it is written", async () => {
  const digest = createHash("md5").update("old").digest();
  const etag = `${createHash("md5").update(digest).digest("hex")}-1`;
  putInParts("a/f", "old", etag);
  await move("/a", "/b");
  assert.deepEqual(await move("/b", "/c"), [etag]);
  rewrite("c/f", "new");
  assert.deepEqual(await formerEtagsAt("/c/f"), []);
});

test("a rename goes on with a copy that took too long to keep its former etags", async () => {
  putInParts("f", LARGE, "old-2");
  s3.kept.add("f");
  s3.onAsk = (asked) => {
    if (asked === "PUT g") s3.nowMs += HOUR_MS;
  };
  await assert.rejects(store().rename("/f", "/g"), { status: "PERMISSION_DENIED" });
  s3.kept.clear();
  await store().rename("/f", "/g");
  assert.deepEqual([...s3.objects.keys()], ["g"]);
});

test("a file keeps its first etag through many moves", async () => {
  for (const hasEtagsByKey of [false, true]) {
    s3.objects.clear();
    s3.hasEtagsByKey = hasEtagsByKey;
    putInParts("0/f", LARGE, "old-2");
    const first = (await store().status("/0/f"))?.fingerprint ?? "";
    for (let at = 0; at < 10; at++) assert.ok((await move(`/${at}`, `/${at + 1}`)).includes(first));
  }
});

test("the first attempt of a rename takes no file with the same metadata for its copy", async () => {
  const alike = (text: string) => ({ bytes: Buffer.from(text), maker: "m", modifiedMs: s3.nowMs });
  s3.objects.set("a", alike("ours"));
  s3.objects.set("b", alike("edit"));
  await assert.rejects(store().rename("/a", "/b", { isFirst: true }), { status: "ALREADY_EXISTS" });
  assert.deepEqual([...s3.objects.keys()], ["a", "b"]);
});
