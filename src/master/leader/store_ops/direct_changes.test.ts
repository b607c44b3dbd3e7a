/** Changes that a bucket gets as single conditional requests. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { PUT_LEASE_MS, type StagedObject } from "../../../base/common/staging.ts";
import { S3Bucket } from "../../../ufs/s3/s3_client.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { expectedEtagOf } from "../../../ufs/s3/s3_staging.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import {
  at,
  createMasterFixture,
  type MasterFixture,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { rejects, root, writeAsync } from "../ufs_fixture.ts";

const ONE_FILE = { isRecursive: false, isAlluxioOnly: false };
const INLINE = { kind: "inline", bytes: Buffer.from("ours") } as const;

async function onBucket(t: TestContext) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const ufs = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1, probesConditions: true });
  const master = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
  await writeAsync(master, "/f", [4]);
  return { s3, ufs, master };
}

function persist(
  { persistQueue }: Pick<MasterFixture, "persistQueue">,
  staged: StagedObject = INLINE,
) {
  const [{ fileId, tempUfsPath } = assert.fail()] = persistQueue.pending(1, null);
  return persistQueue.persisted(fileId, {
    lengthBytes: 4,
    ufsFingerprint: expectedEtagOf(staged),
    tempUfsPath,
    staged,
  });
}

for (const fate of ["doneAndLost", "lost", "lostAndDoneLater"] as const)
  test(`a new leader completes a persist whose request was ${fate}`, async (t) => {
    const { s3, master } = await onBucket(t);
    s3.hasEtagsByKey = true;
    s3.onAsk = (asked) => (asked === "PUT f" ? void s3.fates.push(fate) : undefined);
    const failed = assert.rejects(persist(master));
    await until(() => master.storeChanges.list().length > 0);
    s3.onAsk = () => {};
    const next = master.takeOver();
    await failed;
    if (fate !== "doneAndLost") next.world.pass(2 * PUT_LEASE_MS); // a worker might be sending
    await until(() => next.state.view.intents(0, 1).length === 0);
    if (fate !== "doneAndLost") await persist(next);
    assert.equal(
      (await next.fileSystem.getStatus(root, at("/f"), STATUS)).persistence,
      "PERSISTED",
    );
    assert.deepEqual(s3.texts, { f: "ours" });
  });

test("an upload whose file was renamed is aborted, and never appears under the old name", async (t) => {
  const { s3, master } = await onBucket(t);
  const uploadId = await new S3Bucket(s3.options).begin("f", "key");
  await master.fileSystem.rename(root, at("/f"), at("/g"), { isOverwrite: false });
  await rejects(persist(master, { kind: "upload", path: "/f", uploadId, etags: [] }), "ABORTED");
  await until(() => s3.unfinishedCount === 0);
  await persist(master);
  assert.deepEqual(s3.texts, { g: "ours" });
});

test("a file whose bucket cannot be reached stays free to be deleted", async (t) => {
  const { s3, master } = await onBucket(t);
  s3.stop();
  await rejects(persist(master), "UNAVAILABLE");
  await master.fileSystem.remove(root, at("/f"), ONE_FILE);
});

for (const skewMs of [-3_600_000, 3_600_000])
  for (const isDuringCall of [true, false])
    test(`a delete ${isDuringCall ? "spares a later" : "takes an earlier"} rewrite with a skew of ${skewMs} ms`, async (t) => {
      const { s3, master } = await onBucket(t);
      t.mock.method(Date, "now", master.world.clock.wallMs);
      await persist(master);
      s3.tellsTime = true;
      s3.nowMs = Date.now() + skewMs;
      s3.put("f", "theirs");
      s3.nowMs += 10_000;
      master.world.pass(10_000);
      const call = { ...root, ageMs: isDuringCall ? 20_000 : 0 };
      await Promise.allSettled([master.fileSystem.remove(call, at("/f"), ONE_FILE)]);
      assert.equal(s3.objects.has("f"), isDuringCall);
    });
