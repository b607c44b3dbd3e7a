import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { OneFileCluster } from "../one_file_fixture.ts";
import { PAGE_BYTES } from "./extents.ts";
import type { OpenFile } from "./open_file.ts";
import { MEMORY_BYTES_MAX as MiB, Spool } from "./scratch.ts";

function setUp(t: TestContext, spoolBytes = 100 * MiB) {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-open-"));
  const cluster = new OneFileCluster(new Spool(folder, spoolBytes, { keepsNames: true }));
  t.after(async () => {
    await cluster.close();
    rmSync(folder, { recursive: true });
  });
  const write = async (file: OpenFile, at: number, bytes: Buffer, isAppended = false) => {
    for (let done = 0; done < bytes.length; done += PAGE_BYTES) {
      const piece = bytes.subarray(done, done + PAGE_BYTES);
      await file.write(cluster.writer, at + done, piece, isAppended, 1);
    }
  };
  return { cluster, write };
}

for (const isSizedFirst of [true, false])
  test(`a full spool keeps what others put into holes made ${isSizedFirst ? "before" : "after"} the first commit`, async (t) => {
    const { cluster, write } = setUp(t, 2 * MiB);
    const [file, own] = [await cluster.create({ isTimed: true }), Buffer.alloc(3 * MiB, "a")];
    if (isSizedFirst) await file.truncate(cluster.writer, MiB / 2);
    await cluster.committed(file);
    assert.equal(file.status.lengthBytes, 0);
    if (!isSizedFirst) for (const n of [2, 4]) await file.truncate(cluster.writer, n * MiB);
    cluster.put(own.length, Buffer.from("other"));
    await write(file, 0, own);
    await file.commit();
    assert.ok(own.equals(cluster.bytes.subarray(0, own.length)));
    assert.equal(String(cluster.bytes.subarray(own.length, own.length + 5)), "other");
  });

test("a file whose first write comes after its first commit is streamed", async (t) => {
  const { cluster, write } = setUp(t);
  const [file, bytes] = [await cluster.create({ isTimed: true }), Buffer.alloc(3 * MiB, "a")];
  await cluster.committed(file);
  await write(file, 0, bytes);
  assert.deepEqual([cluster.sentBytes >= MiB, cluster.bytes.length], [true, 0]);
  await file.commit();
  assert.ok(bytes.equals(cluster.bytes));
});

for (const end of ["crash", "restart", "restart of a log"] as const)
  test(`the deferred mode of a new file outlives a ${end}`, async (t) => {
    const { cluster, write } = setUp(t);
    const isLog = end === "restart of a log";
    const first = await cluster.create({ isLog });
    assert.ok(await first.defer(cluster.writer.identity, { mode: 0o644 }));
    if (isLog) await write(first, 0, Buffer.from("one"), true);
    if (end !== "crash") await first.suspend();
    const next = await cluster.takeOver(first);
    await write(next, next.lengthBytes, Buffer.from("two"), isLog);
    await next.commit();
    assert.deepEqual(
      [cluster.status.mode, String(cluster.bytes)],
      [0o644, isLog ? "onetwo" : "two"],
    );
  });

test("a first content stays in the making after a crash within the recovery of its creation", async (t) => {
  const { cluster, write } = setUp(t);
  const first = await cluster.create();
  await cluster.takeOver(first); // ends before it has saved a row
  const file = await cluster.takeOver(first);
  await write(file, 0, Buffer.from("head"));
  await file.commit({ isMidway: true });
  assert.deepEqual(file.save().creator, cluster.writer.identity);
});

for (const isRestarted of [false, true])
  for (const writes of [false, true])
    test(`a read ${writes ? "by its writer hides" : "by others publishes"} a ${isRestarted ? "detached" : "running"} stream`, async (t) => {
      const { cluster, write } = setUp(t);
      let file = await cluster.create();
      await write(file, 0, Buffer.alloc(2 * MiB, "a"));
      if (isRestarted) file = await file.suspend().then(() => cluster.takeOver(file));
      const [payload] = await file.read({ ...cluster.writer, reads: true, writes }, 0, 3);
      assert.equal(Buffer.from(payload?.bytes ?? []).toString(), "aaa");
      assert.equal(cluster.status.lengthBytes, writes ? 0 : 2 * MiB);
    });

test("the kernel gets the length of a patch that has replaced the last block", async (t) => {
  const { cluster, write } = setUp(t);
  const file = await cluster.create();
  await write(file, 0, Buffer.from("old"));
  await file.commit();
  file.node.kernelLength.tell(1);
  const gone = () => Promise.reject(new RockpoolError("NOT_FOUND", "The block is replaced"));
  t.mock.method(file.readerOf(cluster.writer.client), "readPayloads", gone);
  await assert.rejects(file.showGrowth(cluster.writer.identity), { code: "ESTALE" });
  cluster.put(2, Buffer.from("new"));
  await file.showGrowth(cluster.writer.identity);
  assert.equal(file.node.kernelLength.toldBytes, 5);
});

test("a touch leaves no instants to the commit of a writer who is not the owner", async (t) => {
  const { cluster, write } = setUp(t);
  const file = await cluster.create();
  await file.commit();
  await write(file, 0, Buffer.from("new"));
  await file.setTimes(cluster.writer.identity, { mtime: { seconds: 5, nanoseconds: 0 } });
  await file.setTimes(cluster.writer.identity, { atime: "now", mtime: "now" });
  const setAttributes = t.mock.method(cluster.writer.client.files.posix, "setAttributes");
  await file.commit();
  assert.equal(setAttributes.mock.callCount(), 0);
});
