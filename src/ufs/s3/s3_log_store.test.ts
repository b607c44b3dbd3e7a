/**
 * Tests with a fake S3 for events that cannot be produced with a real one: lost answers, conflicts,
 * ignored conditions. Tests with a real store are in test/services.
 */
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import { FakeS3, type Fate } from "./s3_fixture.ts";
import { S3LogStore } from "./s3_log_store.ts";

const bytesOf = (text: string) => new TextEncoder().encode(text);

const s3 = new FakeS3();
before(() => s3.start());
beforeEach(() => s3.reset());
after(() => s3.stop());

const store = () => new S3LogStore("/journal", s3.options);

test("create() finds out by the word in the object whether it was made when the answer is lost", async () => {
  for (const fate of ["lost", "doneAndLost", "lostAndDoneLater", "busy", "conflict"] as const) {
    s3.reset();
    s3.fates = [fate];
    assert.equal(await store().create("log/1", bytesOf("ours")), "created", fate);
    assert.equal(s3.objects.get("journal/log/1")?.bytes.toString(), "ours");
    s3.fates = [fate];
    assert.equal(await store().create("log/1", bytesOf("another")), "exists", fate);
    assert.equal(s3.objects.get("journal/log/1")?.bytes.toString(), "ours");
  }
});

test("create() tells that the object exists when somebody else makes it while our answer is lost", async () => {
  s3.fates = ["lost"];
  const creating = store().create("log/1", bytesOf("ours"));
  while (s3.asked.length === 0) await new Promise((resolve) => setImmediate(resolve));
  s3.objects.set("journal/log/1", { bytes: Buffer.from("theirs"), maker: "another" });
  assert.equal(await creating, "exists");
});

test("create() is UNAVAILABLE when the outcome is unknown, and reports a refusal as such", async () => {
  s3.fates = Array.from({ length: 10 }, (): Fate => "lost");
  await assert.rejects(store().create("log/1", bytesOf("x")), { status: "UNAVAILABLE" });
  assert.ok(s3.asked.length < 10, "it gives up");
  s3.fates = ["denied"];
  await assert.rejects(store().create("log/1", bytesOf("x")), { status: "PERMISSION_DENIED" });
  s3.fates = ["lost", "denied"];
  await assert.rejects(
    store().create("log/1", bytesOf("x")),
    { status: "UNAVAILABLE" },
    "the first call may yet be carried out",
  );
  s3.fates = Array.from({ length: 10 }, (): Fate => "conflict");
  await assert.rejects(store().create("log/1", bytesOf("x")), { status: "ABORTED" });
});

test("create() is UNAVAILABLE after a lost answer if the store keeps no metadata", async () => {
  s3.keepsMetadata = false;
  assert.equal(await store().create("log/0", bytesOf("x")), "created");
  s3.fates = ["doneAndLost"];
  await assert.rejects(store().create("log/1", bytesOf("x")), { status: "UNAVAILABLE" });
});

test("probe() refuses a store that ignores conditions, with the reason, and leaves no objects", async () => {
  await store().probe();
  assert.equal(s3.objects.size, 0);
  s3.keepsConditions = false;
  await assert.rejects(
    store().probe(),
    (error) =>
      isRockpoolError(error, "FAILED_PRECONDITION") &&
      /s3:\/\/bucket\/journal cannot hold a journal.*4 were told/.test(error.message),
  );
  assert.equal(s3.objects.size, 0);
});

test("an error of the store is reported without the secret that it contains", async () => {
  s3.fates = ["denied"];
  await assert.rejects(
    store().create("log/1", bytesOf("x")),
    (error) =>
      error instanceof Error &&
      /s3:\/\/bucket\/journal\/log\/1: AccessDenied: so it is: \*{6}$/.test(error.message),
  );
});
