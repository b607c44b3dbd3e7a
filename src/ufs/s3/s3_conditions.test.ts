import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { STREAMED_HELD_BYTES_MAX } from "../../base/common/staging.ts";
import { versionOfFile } from "../version.ts";
import { S3Bucket } from "./s3_client.ts";
import { S3Conditions } from "./s3_conditions.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { TRAITS, traitsOf } from "./s3_traits.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

const FIRST = { isFirst: true, isPlaceKnown: true };
const STORES = {
  "enforces conditions": () => {},
  "ignores conditions": () => {
    s3.keepsConditions = false;
  },
  "refuses conditions": () => {
    s3.gate = ({ headers }) =>
      headers["if-none-match"] || headers["if-match"]
        ? { status: 501, code: "NotImplemented" }
        : null;
  },
  "denies probes": () => {
    s3.gate = (_, { pathname }) =>
      pathname.includes(".probe.") ? { status: 403, code: "AccessDenied" } : null;
  },
};

for (const [kind, setUp] of Object.entries(STORES))
  test(`a store that ${kind} takes our changes, and keeps external objects`, async () => {
    setUp();
    const ufs = new S3UnderFileSystem("/", { ...s3.options, probesConditions: true });
    const staged = { kind: "inline", bytes: Buffer.from("ours") } as const;
    const options = { ...FIRST, key: "k", replaces: [] };
    await ufs.publish(staged, "/a", options);
    const versions = [versionOfFile((await ufs.status("/a")) ?? assert.fail())];
    s3.put("x", "else");
    for (const replaces of [[], versions]) {
      const taken = { status: "ALREADY_EXISTS" };
      await assert.rejects(ufs.publish(staged, "/x", { ...options, replaces }), taken);
      await assert.rejects(ufs.rename("/a", "/x", { ...FIRST, source: versions, replaces }), taken);
    }
    await assert.rejects(ufs.remove("/x", false, { ...FIRST, versions }), /others put there/);

    s3.asked = [];
    await ufs.publish(staged, "/b", options);
    await ufs.rename("/b", "/c", { ...FIRST, source: versions });
    await ufs.remove("/a", false, { ...FIRST, versions });
    assert.deepEqual(s3.texts, { c: "ours", x: "else" });
    assert.equal(
      s3.asked.join() === "PUT b,PUT c,DELETE b,DELETE a",
      kind === "enforces conditions",
    );
  });

const probeCount = () => new Set(s3.asked.join().match(/probe\.\w+/g)).size;

for (const kind of ["create", "version"] as const)
  test(`a throttled probe holds up no change, and goes on to its result: ${kind}`, async () => {
    let isThrottled = true;
    s3.gate = () => (isThrottled && s3.objects.size > 0 ? { status: 429, code: "SlowDown" } : null);
    const conditions = new S3Conditions(new S3Bucket({ ...s3.options, attemptsMax: 1 }), "");
    for (let count = 0; count < 10; count++) assert.equal(await conditions.enforces(kind), false);
    isThrottled = false;
    while (!(await conditions.enforces(kind))) await nextTurn();
    assert.equal(probeCount(), 1);
    assert.deepEqual(s3.texts, {});
  });

test("a probe that keeps failing is repeated after growing pauses", async () => {
  let nowMs = 0;
  s3.gate = ({ headers }) => (headers["if-none-match"] ? { status: 500, code: "Internal" } : null);
  const conditions = new S3Conditions(new S3Bucket(s3.options), "", () => nowMs);
  for (; nowMs < 60_000; nowMs += 1000) assert.equal(await conditions.enforces("create"), false);
  assert.equal(probeCount(), 4);
  s3.gate = () => null;
  nowMs += 60_000;
  assert.equal(await conditions.enforces("create"), true);
});

test("a prefix is reused only from the known version", async () => {
  const ufs = new S3UnderFileSystem("/", s3.options);
  const lengthBytes = 5 * 1024 * 1024;
  s3.put("f", "a".repeat(lengthBytes));
  const writer = ufs.stage("/unused", {
    key: "k",
    target: async () => "/f",
    heldBytesMax: STREAMED_HELD_BYTES_MAX,
  });
  assert.equal(
    await writer.reuse?.({ version: { ufsFingerprint: "other", lengthBytes }, lengthBytes }),
    false,
  );
  await writer.abort();
  assert.equal(s3.unfinishedCount, 0);
});

test("B2 and R2 are recognized by their endpoints", () => {
  assert.equal(traitsOf("s3", "https://s3.us-west-004.backblazeb2.com"), TRAITS.b2);
  assert.equal(traitsOf("s3", "https://account.eu.r2.cloudflarestorage.com/"), TRAITS.r2);
  assert.equal(traitsOf("s3", ""), TRAITS.s3);
});
