import assert from "node:assert/strict";
import { test } from "node:test";
import { SSE_S3 } from "../../base/common/encryption.ts";
import { requireEncryption } from "./encrypted_writes.ts";
import { ufsFileCommand } from "./worker_write.ts";

const KMS = { algorithm: "aws:kms" };
const FILE = { id: 1n, ufsPath: "s3://b/f", owner: "", group: "", mode: 0, mountId: 1n };

test("a file that asks for KMS is not published in a bucket with less", () => {
  for (const [outcome, message] of [
    [null, /only cached/],
    [{ isPassedOn: false, algorithm: "aws:kms" }, /Upgrade all workers/],
    [{ isPassedOn: true, algorithm: "AES256" }, /AES256 instead/],
  ] as const) {
    assert.throws(() => requireEncryption(FILE, KMS, outcome), message);
    requireEncryption(FILE, SSE_S3, outcome);
    requireEncryption({ ufsPath: "/disk/f" }, KMS, outcome);
  }
});

test("an older worker is told to send AES256 only if that was asked for", () => {
  assert.equal(ufsFileCommand(FILE, SSE_S3).createUfsFileOptions?.isEncrypted, true);
  assert.equal(ufsFileCommand(FILE, KMS).createUfsFileOptions?.isEncrypted, false);
});
