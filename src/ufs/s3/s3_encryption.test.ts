import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { type ServerEncryption, SSE_S3 } from "../../base/common/encryption.ts";
import { STREAMED_HELD_BYTES_MAX } from "../../base/common/staging.ts";
import type { MountEncryption } from "./s3_encryption.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

const HEADER = "x-amz-server-side-encryption";
const KMS = { algorithm: "aws:kms" };

function stage(mount: MountEncryption, asked: ServerEncryption) {
  const ufs = new S3UnderFileSystem("/", { ...s3.options, ...mount });
  const encryption = { asked, onConfirmed: () => {} };
  return ufs
    .stage("/unused", {
      key: "k",
      target: async () => "/f",
      heldBytesMax: STREAMED_HELD_BYTES_MAX,
      encryption,
    })
    .finish();
}

test("an upload gets no less than its writer and its mount ask for", async () => {
  const full = { algorithm: "aws:kms:dsse", keyId: "own", context: "e30=", usesBucketKey: false };
  for (const [mount, asked, expected] of [
    [{}, SSE_S3, "AES256,,,"],
    [{}, KMS, "aws:kms,,,"],
    [{ isEncrypted: true }, KMS, "aws:kms,,,"],
    [{ kmsKeyId: "mount" }, SSE_S3, "aws:kms,mount,,"],
    [{ kmsKeyId: "mount" }, KMS, "aws:kms,mount,,"],
    [{ kmsKeyId: "mount" }, full, "aws:kms:dsse,own,e30=,false"],
  ] as const) {
    const sent: string[] = [];
    s3.gate = ({ method, headers }) => {
      const ends = ["", "-aws-kms-key-id", "-context", "-bucket-key-enabled"];
      if (method === "POST") sent.push(ends.map((end) => headers[HEADER + end]).join());
      return null;
    };
    await stage(mount, asked);
    assert.deepEqual(sent, [expected]);
  }
});

test("a store without encryption takes an upload that asks for AES256, but none for KMS", async () => {
  s3.gate = ({ headers }) => (headers[HEADER] ? { status: 501, code: "NotImplemented" } : null);
  await assert.rejects(stage({}, KMS), /Cannot encrypt with aws:kms: check the key/);
  assert.equal(s3.unfinishedCount, 0);
  assert.equal((await stage({}, SSE_S3)).kind, "upload");
});
