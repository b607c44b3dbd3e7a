import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { mountTmpfs, NO_TMPFS } from "../../../base/world/tmpfs_fixture.ts";
import { fuseErrorOf } from "../kernel/errno.ts";
import { MEMORY_BYTES_MAX, Scratch, Spool } from "./scratch.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-scratch-"));
after(() => rmSync(folder, { recursive: true }));
const LENGTH_MAX = MEMORY_BYTES_MAX + 50_000;

const step = fc.record({
  isCut: fc.boolean(),
  offset: fc.oneof(fc.nat(100), fc.nat(LENGTH_MAX)),
  size: fc.nat(60_000),
  fill: fc.integer({ min: 1, max: 255 }),
});

test("a scratch holds what a buffer would, in memory and in its file", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), async (steps) => {
      const scratch = new Scratch(new Spool(folder, 10 * LENGTH_MAX));
      const model = Buffer.alloc(LENGTH_MAX + 60_000);
      let lengthBytes = 0;
      for (const { isCut, offset, size, fill } of steps) {
        if (isCut) {
          await scratch.truncate(offset);
          if (offset < lengthBytes) model.fill(0, offset, lengthBytes);
          lengthBytes = offset;
        } else if (size > 0) {
          await scratch.write(offset, Buffer.alloc(size, fill));
          model.fill(fill, offset, offset + size);
          lengthBytes = Math.max(lengthBytes, offset + size);
        }
      }
      const all = await scratch.read(0, LENGTH_MAX * 2);
      await scratch.close();
      assert.ok(model.subarray(0, lengthBytes).equals(all));
    }),
    { numRuns: 60 },
  );
  assert.deepEqual(readdirSync(folder), [], "its files have no names");
});

test("scratches share a limit, and give back what they took", async () => {
  const spool = new Spool(folder, 3 * MEMORY_BYTES_MAX);
  const [one, two] = [new Scratch(spool), new Scratch(spool)];
  await one.truncate(2 * MEMORY_BYTES_MAX);
  const isFull = (error: unknown) => isRockpoolError(error, "RESOURCE_EXHAUSTED");
  await assert.rejects(two.truncate(2 * MEMORY_BYTES_MAX), isFull);
  await one.close();
  await two.truncate(2 * MEMORY_BYTES_MAX);
  await two.close();
});

test("a full disk loses nothing of what a scratch had before", async (context) => {
  const disk = mkdtempSync(join(tmpdir(), "rockpool-full-"));
  after(() => rmSync(disk, { recursive: true }));
  const unmount = mountTmpfs(disk, 1280 * 1024);
  if (unmount === null) return context.skip(NO_TMPFS);
  const other = new Scratch(new Spool(disk, 10 * MEMORY_BYTES_MAX));
  const scratch = new Scratch(new Spool(disk, 10 * MEMORY_BYTES_MAX));
  const isFull = (error: unknown) => fuseErrorOf(error).code === "ENOSPC";
  try {
    const old = Buffer.alloc(900_000, "old");
    await scratch.write(0, old);
    await other.write(MEMORY_BYTES_MAX, Buffer.alloc(500_000, "x"));
    await assert.rejects(scratch.write(old.length, Buffer.alloc(300_000, "new")), isFull);
    assert.ok(old.equals(await scratch.read(0, MEMORY_BYTES_MAX)), "while it was in memory");
    await other.close();
    await scratch.write(MEMORY_BYTES_MAX, Buffer.from("end"));
    const before = await scratch.read(0, 2 * MEMORY_BYTES_MAX);
    await assert.rejects(scratch.write(before.length, Buffer.alloc(MEMORY_BYTES_MAX, "x")), isFull);
    await scratch.truncate(before.length + 100);
    const all = await scratch.read(0, 2 * MEMORY_BYTES_MAX);
    assert.ok(Buffer.concat([before, Buffer.alloc(100)]).equals(all), "when it had a file");
  } finally {
    await scratch.close();
    await other.close();
    unmount();
  }
});

test("the copies of streams share half of the disk", async (context) => {
  const disk = mkdtempSync(join(tmpdir(), "rockpool-copies-"));
  after(() => rmSync(disk, { recursive: true }));
  const unmount = mountTmpfs(disk, 16 * MEMORY_BYTES_MAX);
  if (unmount === null) return context.skip(NO_TMPFS);
  const spool = new Spool(disk, 100 * MEMORY_BYTES_MAX);
  const copies = [new Scratch(spool), new Scratch(spool)];
  const piece = Buffer.alloc(2 * MEMORY_BYTES_MAX, "x");
  try {
    while (!copies.some(({ lengthBytes }) => spool.isShortFor(lengthBytes)))
      for (const copy of copies) await copy.write(copy.lengthBytes, piece);
    for (const copy of copies) assert.equal(copy.lengthBytes, 4 * MEMORY_BYTES_MAX);
    assert.equal(spool.isShortFor(4096), false, "a tiny copy stays");
  } finally {
    for (const copy of copies) await copy.close();
    unmount();
  }
});
