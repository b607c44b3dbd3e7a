import assert from "node:assert/strict";
import type { IncomingHttpHeaders } from "node:http";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { isUnsent } from "../store_error.ts";
import { S3Bucket } from "./s3_client.ts";
import { FakeS3 } from "./s3_fixture.ts";
import type { S3Options } from "./s3_types.ts";

const BYTES = Buffer.from("bytes");
const isBySdk = (headers: IncomingHttpHeaders) => "amz-sdk-request" in headers;

/** A bucket whose SDK has sent a change of each kind. */
async function taught(t: TestContext, options: Partial<S3Options> = {}) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const bucket = new S3Bucket({ ...s3.options, ...options });
  await bucket.removeOnce("first", await bucket.putNew("first", BYTES, "maker"));
  const seen: string[] = [];
  const watch = (refuses = (_isBySdk: boolean) => false) => {
    s3.gate = ({ headers }) => {
      seen.push(isBySdk(headers) ? "sdk" : "direct");
      return refuses(isBySdk(headers)) ? { status: 400, code: "InvalidRequest" } : null;
    };
  };
  watch();
  return { s3, bucket, seen, watch };
}

test("a PUT tells the store all that the SDK's does", async (t) => {
  const { s3 } = await taught(t);
  const ofSender = /^(amz-sdk-|x-amz-(date|user-agent|sdk-|checksum-)|authorization|connection)/;
  const sent: unknown[] = [];
  const senders: boolean[] = [];
  s3.gate = ({ url, headers }) => {
    sent.push([
      url,
      Object.entries(headers)
        .filter(([name]) => !ofSender.test(name))
        .sort(),
    ]);
    senders.push(isBySdk(headers));
    return null;
  };
  const described = new Map([
    ["content-type", "text/plain"],
    ["cache-control", "no-cache"],
    ["content-disposition", "inline"],
    ["content-encoding", "br"],
    ["content-language", "de"],
    ["x-amz-meta-note", "ä  b"],
    ["x-amz-tagging", "a=b"],
  ]);
  for (const headers of [described, new Map()]) {
    const bucket = new S3Bucket({ ...s3.options, kmsKeyId: "key", paysRequests: true });
    const put = () => bucket.putNew("d/ä b+", BYTES, "maker", "anything", headers);
    assert.equal(await put(), await put());
    assert.deepEqual(sent.pop(), sent.pop());
  }
  assert.deepEqual(senders, [true, false, true, false]);
});

test("a failed change is sent once, and fails as the SDK's does", async (t) => {
  const { s3, bucket, seen } = await taught(t);
  s3.put("taken", "theirs");
  for (const fate of ["done", "conflict", "busy", "lost"] as const) {
    const errorOf = async (one: S3Bucket) => {
      s3.fates = [fate];
      const { status, code, http } = await one.putNew("taken", BYTES, "maker").catch((e) => e);
      return { status, http, code: http > 0 && code };
    };
    assert.deepEqual(await errorOf(bucket), await errorOf(new S3Bucket(s3.options)));
    assert.deepEqual(seen.splice(0), ["direct", "sdk"]);
  }
  assert.equal(await bucket.removeOnce("taken", "other"), false);
  assert.deepEqual([seen, s3.texts], [["direct"], { taken: "theirs" }]);
  s3.stop();
  const remove = () => bucket.removeOnce("taken", "other").catch(isUnsent);
  await remove(); // may meet the closed connection
  assert.equal(await remove(), true);
});

test("an error behind the status 200 is no success", async (t) => {
  const { s3, bucket } = await taught(t);
  const senders: boolean[] = [];
  s3.gate = ({ headers }) => {
    senders.push(isBySdk(headers));
    return { status: 200, code: "InternalError" };
  };
  await assert.rejects(bucket.putNew("key", BYTES, "maker"), { status: "UNAVAILABLE" });
  await assert.rejects(bucket.removeOnce("key", "etag"), { status: "UNAVAILABLE" });
  assert.deepEqual(senders, [false, false]);
});

test("a PUT has the time that the SDK has learned from the store", async (t) => {
  const { s3 } = await taught(t);
  const [bucket, year] = [new S3Bucket(s3.options), new Date().getUTCFullYear() + 2];
  s3.tellsTime = true;
  s3.nowMs = Date.UTC(year, 5);
  const years: string[] = [];
  s3.gate = ({ headers }) => {
    years.push(`${isBySdk(headers)} ${headers["x-amz-date"]?.slice(0, 4)}`);
    return null;
  };
  for (const key of ["a", "b"]) await bucket.putNew(key, BYTES, "maker");
  assert.equal(years.at(-1), `false ${year}`);
});

test("the SDK takes over from a store that refuses direct changes, after a new confirmation", async (t) => {
  const modes: string[] = [];
  const { bucket, seen, watch } = await taught(t, { onModeChange: ({ mode }) => modes.push(mode) });
  watch((bySdk) => !bySdk);
  const confirm = () => void seen.push("?");
  for (const key of ["a", "b", "c"])
    await bucket.putNew(key, BYTES, "maker", "nothing", undefined, { confirm });
  assert.equal(seen.join(" "), "? direct ? sdk ? direct ? sdk ? sdk");
  assert.deepEqual(modes, ["directChanges"]);
});

test("a change is not sent without its confirmation, or long after it", async (t) => {
  const { bucket, seen } = await taught(t);
  await assert.rejects(
    bucket.removeOnce("key", "etag", () => Promise.reject(new Error("deposed"))),
  );
  assert.deepEqual(seen.splice(0), []);
  let nowMs = Date.now();
  t.mock.method(Date, "now", () => (nowMs += 1000));
  await bucket.removeOnce("key", "etag", () => void seen.push("?"));
  assert.equal(seen.join(" "), "? ? ? sdk");
});

test("the SDK and the direct requests share one limit", async (t) => {
  const { s3, bucket } = await taught(t, { socketsMax: 2 });
  const senders = new Set<boolean>();
  let [count, mostCount] = [0, 0];
  s3.gate = async ({ headers }) => {
    senders.add(isBySdk(headers));
    mostCount = Math.max(mostCount, ++count);
    for (let turn = 0; turn < 200; turn++) await setImmediate();
    count--;
    return null;
  };
  const keys = ["a", "b", "c", "d", "e", "f"];
  await Promise.all(
    keys.flatMap((key) => [
      bucket.putNew(key, BYTES, "maker"),
      bucket.tags(`${key}2`).catch(() => null),
    ]),
  );
  assert.ok(senders.size === 2 && mostCount <= 2, `${mostCount} at once by ${[...senders]}`);
});

test("a repeated copy can look at its target while it has the only connection", async (t) => {
  const { s3, bucket } = await taught(t, { socketsMax: 1 });
  const original = { etag: await bucket.putNew("from", BYTES, "maker"), lengthBytes: BYTES.length };
  let copyCount = 0;
  s3.gate = ({ headers }) =>
    "x-amz-copy-source" in headers && copyCount++ === 0
      ? { status: 500, code: "InternalError" }
      : null;
  await bucket.copyWhole("from", "to", original, "nothing");
  assert.equal(copyCount, 2);
});
