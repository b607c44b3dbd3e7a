import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { SortedRows } from "./sorted_rows.ts";

const bytes = (maxLength: number) => fc.uint8Array({ maxLength });

test("rows come in order of their keys, whether they fit into memory or not", async () => {
  let spills = 0;
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(bytes(12), bytes(90)), { minLength: 40, size: "max", maxLength: 100 }),
      fc.integer({ min: 120, max: 1000 }),
      (given, arenaBytes) => {
        const folder = mkdtempSync(join(tmpdir(), "rockpool-sorted-"));
        const rows = new SortedRows({ scratchFolder: folder, arenaBytes });
        for (const [key, value] of given) rows.add({ key, value });
        const found = [...rows.sorted()].map(({ key, value }) => `${hex(key)} ${hex(value)}`);
        spills = Math.max(spills, readdirSync(folder).length);
        rows.close();
        rmSync(folder, { recursive: true });
        const keys = found.map((row) => row.split(" ")[0]);
        assert.deepEqual(keys, keys.toSorted());
        const all = given.map(([key, value]) => `${hex(key)} ${hex(value)}`);
        assert.deepEqual(found.toSorted(), all.toSorted());
      },
    ),
  );
  assert.ok(spills > 10, `at most ${spills} files were merged`);
});

const hex = (part: Uint8Array) => Buffer.from(part).toString("hex");

test("rows longer than a window of a file are read whole", () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-sorted-"));
  const rows = new SortedRows({ scratchFolder: folder, arenaBytes: 400_000 });
  for (let i = 9; i >= 0; i--)
    rows.add({ key: Uint8Array.of(i), value: new Uint8Array(150_000 + i).fill(i) });
  const found = [...rows.sorted()].map(({ key, value }) => [key[0], value.length, value.at(-1)]);
  assert.deepEqual(
    found,
    Array.from({ length: 10 }, (_, i) => [i, 150_000 + i, i]),
  );
  rows.close();
  rmSync(folder, { recursive: true });
});

test("a folder that cannot be written is reported with its path", () => {
  const rows = new SortedRows({ scratchFolder: "/nowhere", arenaBytes: 100 });
  rows.add({ key: Uint8Array.of(1), value: new Uint8Array(80) });
  assert.throws(
    () => rows.add({ key: Uint8Array.of(2), value: new Uint8Array(80) }),
    (error) => isRockpoolError(error, "RESOURCE_EXHAUSTED") && /\/nowhere\//.test(error.message),
  );
});
