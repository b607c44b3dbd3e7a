import assert from "node:assert/strict";
import { test } from "node:test";
import { PAGE_BYTES } from "../files/extents.ts";
import type { SavedBuffer, SavedDraft, SavedLease } from "./rows.ts";
import { readDraft, rowFieldsOf, writeDraft } from "./saved_draft.ts";

const leaseOf = (lengthBytes: number) => ({ status: { lengthBytes } }) as SavedLease;
const hold = async (lease: SavedLease) => lease;
const BUFFER: SavedBuffer = {
  ...{ scratch: { content: new Uint8Array(), lengthBytes: 0 }, pages: new Map() },
  ...{ ranges: [{ start: 2, end: 4 }], truncatedBytes: Infinity, lengthMinBytes: 9 },
};
const draftWith = (fields: Partial<SavedDraft>) =>
  ({ isAppendOnly: false, isSequential: false, prefix: null, ...fields }) as SavedDraft;

test("a draft is saved in the oldest form that can hold it", async () => {
  const source = leaseOf(9);
  const at = (start: number, end: number, position = start) => ({ start, end, source, position });
  for (const [field, kind, leased] of [
    ["draft", "patch", []],
    ["draft", "rewrite", []],
    ["leasedDraft", "rewrite", [at(0, 2), at(4, 7)]],
    ["extentDraft", "rewrite", [at(0, 2), at(5, 7)]],
    ["extentDraft", "patch", [at(4, 7, 0)]],
  ] as const) {
    const saved = writeDraft({ ...draftWith({}), kind, order: "random", buffer: BUFFER, leased });
    assert.deepEqual(rowFieldsOf(saved), { draft: "volatile", [field]: saved });
    const { extents, ...read } = await readDraft(saved, hold);
    assert.equal(read.kind, kind);
    const wanted = field === "leasedDraft" ? [at(0, 7)] : leased;
    assert.deepEqual(
      extents.filter((one) => one.source !== null),
      wanted,
    );
  }
});

test("the spilled pages of release 0.6.0 lie over its stream and its local pages", async () => {
  const [creation, segment] = [leaseOf(3 * PAGE_BYTES), leaseOf(PAGE_BYTES)];
  const range = { start: 10, end: PAGE_BYTES + 5 };
  const segments = [[segment, new Map([[1, 0]])] as const];
  const buffer = { ...BUFFER, ranges: [range], segments, truncatedBytes: 2 * PAGE_BYTES };
  const { extents, leases } = await readDraft(
    draftWith({ buffer, creation, base: "creation" }),
    hold,
  );
  assert.deepEqual(extents, [
    { start: 0, end: 2 * PAGE_BYTES, source: creation, position: 0 },
    { ...range, source: null, position: 10 },
    { start: PAGE_BYTES, end: range.end, source: segment, position: 0 },
  ]);
  assert.deepEqual(leases, [segment]);
});
