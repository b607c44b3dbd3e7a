/** When lookups earn the lease of a folder, whose sync is due. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createMaster, list, root } from "../leader/ufs_fixture.ts";
import { at, STATUS } from "./master_fixture.ts";

const INTERVAL_MS = 60_000;
const call = { ...root, syncIntervalMs: INTERVAL_MS };
const watch = { sessionId: 1n, durationMs: 1 };

async function folderOf(fileCount: number, isListed: boolean) {
  const master = createMaster();
  const { fileSystem, ufs } = master;
  for (let name = 0; name < fileCount; name++) master.put(`d/${name}`);
  if (isListed) await list(master, "/d");
  await master.world.pass(INTERVAL_MS + 1);
  ufs.calls.length = 0;
  return {
    ...master,
    listingCount: () => ufs.calls.filter((one) => one === `list ${master.root}/d`).length,
    async lookUp(count: number) {
      for (let name = 0; name < count; name++)
        await fileSystem.getStatus(call, at(`/d/${name}`), STATUS);
    },
    lease: (by = call) =>
      fileSystem.leaseDirectory(by, at("/d"), { watch, startAfter: "", purpose: "lookups" }),
  };
}

for (const [fileCount, paidCount] of [
  [50, 3],
  [1400, 7],
] as const)
  test(`a folder of ${fileCount} files is listed for a lease after ${paidCount} lookups`, async () => {
    const { lookUp, lease, listingCount, put } = await folderOf(fileCount, true);
    await lookUp(paidCount - 1);
    assert.deepEqual([(await lease()).durationMs, listingCount()], [0, 0]);
    await lookUp(paidCount);
    assert.equal(listingCount(), 0, "lookups alone gain nothing from a listing");
    put("d/external");
    const { durationMs, childCount } = await lease();
    assert.ok(durationMs > 0 && durationMs <= INTERVAL_MS, `${durationMs} ms`);
    assert.deepEqual([childCount, listingCount()], [fileCount + 1, 1]);
  });

test("a folder that was never listed may be huge, and gets no lease", async () => {
  const { lookUp, lease, listingCount } = await folderOf(50, false);
  await lookUp(50);
  assert.deepEqual([(await lease()).durationMs, listingCount()], [0, 0]);
});

test("a caller that always syncs gets no lease, and causes no listing", async () => {
  const { lookUp, lease, listingCount } = await folderOf(50, true);
  await lookUp(50);
  assert.equal((await lease({ ...call, syncIntervalMs: 0 })).durationMs, 0);
  assert.equal(listingCount(), 0);
});
