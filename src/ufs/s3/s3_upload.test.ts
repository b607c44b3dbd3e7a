import assert from "node:assert/strict";
import { test } from "node:test";
import type { ObjectBucket } from "./s3_client.ts";
import { TRAITS } from "./s3_traits.ts";
import { type Finish, PART_BYTES, S3Writer } from "./s3_upload.ts";
import { UploadBudget } from "./upload_budget.ts";

const PART = new Uint8Array(PART_BYTES);
const idle = () => new Promise(setImmediate);

/** Writes without end to a store that holds every part until the test answers or fails it. */
function startUpload(budget: UploadBudget) {
  const held: { readonly answer: () => void; readonly fail: () => void }[] = [];
  const bucket: Partial<ObjectBucket> = {
    traits: TRAITS.s3,
    begin: async () => "upload",
    uploadPart: (_, { number }) =>
      new Promise((resolve, reject) => {
        held.push({
          answer: () => resolve({ number, etag: "" }),
          fail: () => reject(new Error("no")),
        });
      }),
  };
  // Nothing else is used before a commit.
  const writer = new S3Writer(bucket as ObjectBucket, "f", budget, { replaces: true } as Finish);
  const write = async () => {
    for (;;) await writer.write(PART);
  };
  return { held, ended: write() };
}

test("one file is sent in 12 parts at once", async () => {
  const { held } = startUpload(new UploadBudget());
  await idle();
  assert.equal(held.length, 12);
});

test("all writers together hold the budget and one part each", async () => {
  const budget = new UploadBudget(4 * PART_BYTES);
  const uploads = [1, 2, 3].map(() => startUpload(budget));
  await idle();
  assert.equal(uploads.flatMap(({ held }) => held).length, 4 + 3);
});

test("an upload that hangs with the whole budget stops no other, and frees it as it fails", async () => {
  const budget = new UploadBudget(2 * PART_BYTES);
  const hanging = startUpload(budget);
  await idle();
  const { held } = startUpload(budget);
  for (const _ of [1, 2]) {
    held.pop()?.answer();
    await idle();
    assert.equal(held.length, 1);
  }
  for (const part of hanging.held) part.fail();
  await assert.rejects(hanging.ended, /no/);
  held.pop()?.answer();
  await idle();
  assert.equal(held.length, 3);
});
