import assert from "node:assert/strict";
import { test } from "node:test";
import { SSE_S3 } from "../../base/common/encryption.ts";
import { requireEncryption } from "./encrypted_writes.ts";

const KMS = { algorithm: "aws:kms" };
const FILE = { ufsPath: "s3://b/f" };

test("a file that asks for KMS is not published in a bucket with less", () => {
  for (const [outcome, message] of [
    [null, /only cached/],
    [{ algorithm: "AES256" }, /AES256 instead/],
  ] as const) {
    assert.throws(() => requireEncryption(FILE, KMS, outcome), message);
    requireEncryption(FILE, SSE_S3, outcome);
    requireEncryption({ ufsPath: "/disk/f" }, KMS, outcome);
  }
});
