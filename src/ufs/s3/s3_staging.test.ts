import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { STREAMED_HELD_BYTES_MAX } from "../../base/common/staging.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

describe("staged objects", () => {
  const s3 = new FakeS3();
  before(() => s3.start());
  after(() => s3.stop());

  async function stage(lengthBytes: number) {
    s3.reset();
    const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1 });
    const writer = ufs.stage("/unused", {
      key: "ab",
      target: async () => "/f",
      heldBytesMax: STREAMED_HELD_BYTES_MAX,
    });
    await writer.write(Buffer.alloc(lengthBytes, "n"));
    const staged = await writer.finish();
    assert.ok(staged.kind !== "file");
    const options = (replaces: boolean) => ({ key: "ab", replaces, confirm() {} });
    const publish = (path: string, replaces = false) =>
      ufs.publish(staged, path, options(replaces));
    return { publish, find: () => ufs.publish(null, "/f", options(false)) };
  }

  for (const [lengthBytes, requestCount] of [
    [5, 3],
    [STREAMED_HELD_BYTES_MAX + 1, 6], // one HEAD because this server names no ETag in its reply
  ] as const) {
    test(`${lengthBytes} bytes appear only when published, after ${requestCount} requests`, async () => {
      const { publish, find } = await stage(lengthBytes);
      assert.deepEqual(s3.texts, {});
      const etag = await publish("/f");
      assert.equal(s3.asked.length, requestCount, s3.asked.join());
      assert.deepEqual([await publish("/f"), await find()], [etag, etag]);
    });

    test(`${lengthBytes} bytes replace only the version that is meant`, async () => {
      const { publish, find } = await stage(lengthBytes);
      s3.put("f", "theirs");
      await assert.rejects(publish("/f"), { status: "ALREADY_EXISTS" });
      assert.deepEqual([s3.texts, await find()], [{ f: "theirs" }, null]);
      await publish("/f", true);
      assert.equal(s3.texts["f"]?.length, lengthBytes);
    });

    test(`${lengthBytes} bytes can be published under another name`, async () => {
      const { publish } = await stage(lengthBytes);
      await publish("/g");
      assert.deepEqual([Object.keys(s3.texts), s3.unfinishedCount], [["g"], 0]);
    });
  }
});
