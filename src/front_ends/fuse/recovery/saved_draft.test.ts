import assert from "node:assert/strict";
import { test } from "node:test";
import type { SavedBuffer, SavedDraft, SavedLease } from "./rows.ts";
import { readDraft, writeDraft } from "./saved_draft.ts";

const leaseOf = (lengthBytes: number) => ({ status: { lengthBytes } }) as SavedLease;
const hold = async (lease: SavedLease) => lease;
const BUFFER: SavedBuffer = {
  ...{ scratch: { content: new Uint8Array(), lengthBytes: 0 }, pages: new Map() },
  ...{ ranges: [{ start: 2, end: 4 }], truncatedBytes: Infinity, lengthMinBytes: 9 },
};
const draftWith = (fields: Partial<SavedDraft>) =>
  ({ isAppendOnly: false, isSequential: false, ...fields }) as SavedDraft;

test("a draft is read with the kind and the leased extents that it was saved with", async () => {
  const source = leaseOf(9);
  const at = (start: number, end: number, position = start) => ({ start, end, source, position });
  for (const [kind, leased] of [
    ["patch", []],
    ["rewrite", []],
    ["rewrite", [at(0, 2), at(4, 7)]],
    ["rewrite", [at(0, 2), at(5, 7)]],
    ["patch", [at(4, 7, 0)]],
  ] as const) {
    const saved = writeDraft({ ...draftWith({}), kind, order: "random", buffer: BUFFER, leased });
    const read = await readDraft(saved, hold);
    assert.equal(read.kind, kind);
    assert.deepEqual(read.extents, [{ start: 2, end: 4, source: null, position: 2 }, ...leased]);
  }
});

test("the base of a saved draft lies below its local pages", async () => {
  const creation = leaseOf(9);
  const buffer = { ...BUFFER, truncatedBytes: 7 };
  const read = await readDraft(draftWith({ buffer, creation, base: "creation" }), hold);
  assert.deepEqual(read.extents, [
    { start: 0, end: 7, source: creation, position: 0 },
    { start: 2, end: 4, source: null, position: 2 },
  ]);
  assert.deepEqual([read.creation, read.leases], [creation, []]);
});
