import assert from "node:assert/strict";
import { test } from "node:test";
import { lineageOf, lineageXattr } from "./lineage.ts";

const first = { id: 16777215n, xattr: new Map() };

test("a stored lineage names the first version for ever", () => {
  const xattr = new Map([["rockpool.lineage", Buffer.from("1:16777215")]]);
  assert.equal(lineageOf({ id: 33554431n, xattr }), lineageOf(first));
  assert.deepEqual(lineageXattr(lineageOf(first)), xattr);
});

test("a file without the attribute begins a lineage", () => {
  assert.notEqual(lineageOf({ id: 33554431n, xattr: new Map() }), lineageOf(first));
});
