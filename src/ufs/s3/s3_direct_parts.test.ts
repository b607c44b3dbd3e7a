import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { type TestContext, test } from "node:test";
import { S3Bucket } from "./s3_client.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { UploadBody } from "./upload_body.ts";

const KEY = "d/ä b";
const PIECES = [randomBytes(300_000), randomBytes(400_000)];
const PART = Buffer.concat(PIECES);

/** Uploads four parts. @returns who has sent each request for a part */
async function upload(t: TestContext, statusOf: (directCount: number) => number | null) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const senders: string[] = [];
  const checksums = new Set<unknown>();
  s3.gate = ({ headers }, url) => {
    if (!url.searchParams.has("partNumber")) return null;
    checksums.add(headers["x-amz-checksum-crc32c"]).add(headers["x-amz-content-sha256"]);
    senders.push("amz-sdk-request" in headers ? "sdk" : "direct");
    const directCount = senders.filter((sender) => sender === "direct").length;
    const status = senders.at(-1) === "direct" ? statusOf(directCount) : null;
    return status === null ? null : { status, code: "No" };
  };
  const bucket = new S3Bucket({
    ...s3.options,
    onModeChange: ({ mode, value }) => senders.push(`(${mode}: ${value})`),
  });
  const uploadId = await bucket.begin(KEY, "maker");
  const parts = [];
  for (const number of [1, 2, 3, 4]) {
    const bytes = new UploadBody();
    for (const piece of PIECES) bytes.add(piece, null);
    parts.push(await bucket.uploadPart(KEY, { uploadId, number, bytes }, t.signal));
    bytes.release();
  }
  await bucket.complete(KEY, { uploadId, parts, maker: "maker" });
  assert.ok(s3.objects.get(KEY)?.bytes.equals(Buffer.concat([PART, PART, PART, PART])));
  const etag = `"${createHash("md5").update(PART).digest("hex")}"`;
  assert.ok(parts.every((part) => part.etag === etag));
  assert.equal(checksums.size, 2, "all requests have the same CRC and SHA-256");
  return senders.join(" ");
}

test("only the first part goes through the SDK", async (t) =>
  assert.equal(await upload(t, () => null), "sdk direct direct direct"));

test("the SDK repeats a part that has failed", async (t) =>
  assert.equal(
    await upload(t, (count) => (count === 1 ? 503 : null)),
    "sdk direct sdk direct direct",
  ));

test("one passing 400 changes nothing", async (t) =>
  assert.equal(
    await upload(t, (count) => (count === 1 ? 400 : null)),
    "sdk direct sdk direct direct",
  ));

test("a store that takes only the SDK's parts gets no others after two refusals", async (t) =>
  assert.equal(await upload(t, () => 403), "sdk direct sdk direct sdk (directParts: avoided) sdk"));
