/** Where MinIO, SeaweedFS and `rclone serve s3` differ from Amazon's store, played by a fake S3. */
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { errorOfAnswer, s3Error } from "./s3_errors.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const s3 = new FakeS3();
before(() => s3.start());
beforeEach(() => s3.reset());
after(() => s3.stop());

const store = () => new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
const NAMES = ["part/", "part/a", "part/b", "part-x/c", "part.txt"];

function makeTree(): void {
  s3.hasFolders = true;
  s3.pageKeysMax = 3;
  for (const name of NAMES) s3.put(`from/${name}`, name.endsWith("/") ? "" : name);
}

function assertTreeIn(directory: string): void {
  assert.deepEqual(Object.keys(s3.texts), NAMES.map((name) => `${directory}/${name}`).sort());
}

test("a rename leaves nothing behind where keys are listed folder by folder", async () => {
  makeTree();
  await store().rename("/from", "/to");
  assertTreeIn("to");
});

for (const count of [4, 2000])
  test(`${count} removed names hide no files from listings and renames`, async () => {
    makeTree();
    s3.removedCount = count;
    assert.equal((await store().list("/from/part"))?.length, 2);
    await store().rename("/from", "/to");
    assertTreeIn("to");
  });

test("a rename ends although the object of its old directory is locked", async () => {
  for (const key of ["d/", "d/sub/", "d/a", "d/b"]) s3.put(key, "");
  s3.locksDirectories = true;
  await store().rename("/d", "/e");
  assert.deepEqual(Object.keys(s3.texts), ["d/", "d/sub/", "e/", "e/a", "e/b", "e/sub/"]);
});

test("a refused rename is undone where keys are listed folder by folder", async () => {
  makeTree();
  s3.onAsk = (asked) => {
    s3.fates = [asked === "PUT to/part.txt" ? "denied" : "done"];
  };
  await assert.rejects(store().rename("/from", "/to"), { status: "PERMISSION_DENIED" });
  assertTreeIn("from");
});

test("a rename replaces no file that others put below its new name, where conditions are ignored", async () => {
  s3.keepsConditions = false;
  s3.pageKeysMax = 1;
  for (const name of ["a", "b", "z"]) s3.put(`d/${name}`, name);
  s3.onAsk = (asked) => {
    if (asked === "PUT e/a") s3.put("e/z", "theirs");
  };
  await assert.rejects(store().rename("/d", "/e"), { status: "ALREADY_EXISTS" });
  assert.deepEqual(s3.texts, { "d/a": "a", "d/b": "b", "d/z": "z", "e/z": "theirs" });
});

test("a folder that the store shows as an empty object is a directory", async () => {
  s3.hasFolders = true;
  for (const key of ["d/f", "empty", "both", "both/f"]) s3.put(key, "");
  assert.equal((await store().status("/d"))?.isDirectory, true);
  assert.equal((await store().list("/d"))?.length, 1);
  assert.equal((await store().status("/empty"))?.isDirectory, false);
  assert.equal((await store().status("/both"))?.isDirectory, true);
});

test("an original stays when the store does not show its copy in parts", async () => {
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1, copyPartBytes: 4 });
  s3.showsUploads = false;
  s3.put("d/f", "new bytes");
  s3.put("taken", "old bytes");
  const refusal = { status: "FAILED_PRECONDITION", message: /does not show the copy/ };
  await assert.rejects(ufs.rename("/d/f", "/taken", { replaces: true }), refusal);
  await assert.rejects(ufs.rename("/d/f", "/free"), refusal);
  await assert.rejects(ufs.rename("/d", "/e"), refusal);
  assert.deepEqual(s3.texts, { "d/f": "new bytes", taken: "old bytes" });
});

test("a store that ignores the condition of a read mixes no versions", async () => {
  s3.put("f", "a".repeat(600_000));
  const reader = await store().open("/f");
  const half = Buffer.alloc(300_000);
  await reader.read(half, 0);
  s3.put("f", "b".repeat(600_000));
  await assert.rejects(reader.read(half, half.length), { status: "FAILED_PRECONDITION" });
  await reader.close();
});

test("a read that gets another etag from a proxy needs no second connection", async () => {
  s3.put("f", "a".repeat(600_000));
  s3.onAsk = (asked) => {
    s3.etag = asked === "GET f" ? "changed" : "stored";
  };
  const options = { ...s3.options, attemptsMax: 1, socketsMax: 1 };
  const reader = await new S3UnderFileSystem("/", options).open("/f");
  const whole = Buffer.alloc(600_000);
  await reader.read(whole, 0);
  await reader.close();
  assert.equal(whole.toString(), s3.texts["f"]);
});

test("a listing whose pages go round in a circle fails", { timeout: 20_000 }, async () => {
  for (const key of ["a", "b", "c"]) s3.put(key, key);
  s3.pageKeysMax = 2;
  s3.keepsTokens = false;
  await assert.rejects(store().list("/"), /says that there is more, and does not give it/);
});

test("MinIO's full disk and full bucket count as a full store", () => {
  for (const [name, httpStatusCode, message] of [
    ["InternalError", 500, "We encountered an internal error: cause(no space left on device)"],
    ["XMinioAdminBucketQuotaExceeded", 400, "Bucket quota exceeded"],
  ] as const) {
    const error = s3Error("write", { name, message, $metadata: { httpStatusCode } }, []);
    assert.equal(error.status, "RESOURCE_EXHAUSTED");
  }
});

test("codes within the status 200 that blame the store's load or a gateway pass", () => {
  for (const code of ["RequestLimitExceeded", "ServerError", "BadGateway", "503"]) {
    const answer = errorOfAnswer(
      `<Error><Code>${code}</Code><Message>It&#39;s so</Message></Error>`,
    );
    const { status, message } = s3Error("copy", answer, []);
    assert.deepEqual([status, message], ["UNAVAILABLE", `Cannot copy: ${code}: It's so`]);
  }
});

test("a server that stores a directory as a file makes none, and keeps no such file", async () => {
  const store = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
  s3.onAsk = () => {
    if (s3.objects.delete("d/")) s3.put("d", "");
  };
  const making = store.createDirectory("/d", { owner: "", group: "", mode: 0o755 });
  await assert.rejects(making, { status: "FAILED_PRECONDITION", message: /as a file/ });
  assert.deepEqual(s3.texts, {});
});
