import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { loadLibc } from "../base/world/libc.ts";
import { DataPlane } from "./data_plane.ts";
import type { Payload } from "./payload.ts";
import { KEPT_PERIODS, Scavenger } from "./scavenger.ts";

const MiB = 1024 * 1024;
const skip = process.platform !== "linux";

async function scavengedPool(flavour: "js" | "wasm") {
  const { arena, pool } = DataPlane.open({ flavour, budgetBytes: 8 * MiB });
  const scavenger = new Scavenger(arena, await loadLibc());
  const pass = async (periodCount: number) => {
    for (let period = 0; period < periodCount; period++) await scavenger.step();
  };
  /** @returns how many of the bytes were still resident from the last use */
  const use = (lengthBytes: number) => {
    using payload = pool.allocate(lengthBytes);
    const firstZero = payload.bytes.indexOf(0);
    payload.bytes.fill(1);
    return firstZero < 0 ? lengthBytes : firstZero;
  };
  return { pool, pass, use };
}

test("the memory of a peak is returned, and that of a lasting load is kept", { skip }, async () => {
  const { pass, use } = await scavengedPool("wasm");
  use(4 * MiB);
  await pass(KEPT_PERIODS);
  assert.equal(use(4 * MiB), 4 * MiB);
  for (let period = 0; period <= KEPT_PERIODS; period++) {
    assert.equal(use(MiB), MiB);
    await pass(1);
  }
  assert.equal(use(4 * MiB), MiB);
  await pass(KEPT_PERIODS + 1);
  assert.equal(use(4 * MiB), 0);
});

// Only the memory of WebAssembly begins at the start of a page.
for (const flavour of ["js", "wasm"] as const)
  test(`buffers keep their bytes while their neighbours are returned (${flavour})`, { skip }, () =>
    fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(MiB / 8), fc.boolean())), async (steps) => {
        const { pool, pass } = await scavengedPool(flavour);
        const all = steps.map(([lengthBytes]) => pool.allocate(lengthBytes));
        for (const { bytes } of all) bytes.fill(1);
        const isHeld = (_: Payload, at: number) => steps[at]?.[1];
        for (const [at, payload] of all.entries()) if (!isHeld(payload, at)) payload.release();
        await pass(KEPT_PERIODS + 1);
        for (const { bytes } of all.filter(isHeld)) assert.equal(bytes.includes(0), false);
      }),
      { numRuns: 10 },
    ),
  );
