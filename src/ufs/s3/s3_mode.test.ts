import assert from "node:assert/strict";
import { test } from "node:test";
import { S3Bucket } from "./s3_client.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { FALLBACK_MS } from "./s3_mode.ts";
import { S3Remover } from "./s3_remover.ts";

test("one refused condition is reported, and ends conditional removals only for a while", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const seen: string[] = [];
  s3.gate = ({ method, headers }) => {
    if (method !== "DELETE") return null;
    seen.push("if-match" in headers ? "conditional" : "plain");
    return seen.length === 1 ? { status: 501, code: "NotImplemented" } : null;
  };
  const onModeChange = ({ value }: { value: string }) => seen.push(`(${value})`);
  const bucket = new S3Bucket({ ...s3.options, onModeChange });
  const remove = async () => {
    const etag = await bucket.putNew("key", Buffer.from("bytes"), "maker");
    await new S3Remover(bucket).removeVersions([{ key: "key", etag } as never]);
  };
  await remove();
  await remove();
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + FALLBACK_MS);
  await remove();
  assert.equal(seen.join(" "), "conditional plain (avoided) plain (used) conditional");
});
