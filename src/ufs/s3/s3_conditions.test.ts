import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { versionOfFile } from "../version.ts";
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

test("a prefix is reused only from the known version", async () => {
  const ufs = new S3UnderFileSystem("/", s3.options);
  const lengthBytes = 5 * 1024 * 1024;
  s3.put("f", "a".repeat(lengthBytes));
  const writer = ufs.stage("/unused", { key: "k", target: async () => "/f" });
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
