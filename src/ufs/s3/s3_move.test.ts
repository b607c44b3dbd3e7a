import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());

test("a first copy whose answer was lost is recognized where etags are no digests", async () => {
  for (const replaces of [true, false]) {
    s3.reset();
    s3.hasEtagsByKey = true;
    s3.put("from", "ours");
    if (replaces) s3.put("to", "old");
    s3.fates = ["doneAndLost"];
    const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 2 });
    await ufs.rename("/from", "/to", {
      replaces: replaces && [{ ufsFingerprint: "", lengthBytes: 3 }],
    });
    assert.deepEqual(s3.texts, { to: "ours" });
  }
});

test("a rename takes no other object for its copy where both have no etag", async () => {
  for (const isFirst of [true, false]) {
    s3.reset();
    s3.etag = "";
    s3.put("from", "mine");
    s3.put("to", "your");
    const ufs = new S3UnderFileSystem("/", s3.options);
    await assert.rejects(ufs.rename("/from", "/to", { isFirst }), { status: "ALREADY_EXISTS" });
    assert.deepEqual(s3.texts, { from: "mine", to: "your" });
  }
});

test("a repeated rename knows its copy by the bytes where there are no etags", async () => {
  s3.reset();
  s3.etag = "";
  s3.put("from", "mine");
  s3.put("to", "mine");
  await new S3UnderFileSystem("/", s3.options).rename("/from", "/to");
  assert.deepEqual(s3.texts, { to: "mine" });
});
