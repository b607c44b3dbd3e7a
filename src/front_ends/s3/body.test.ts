import assert from "node:assert/strict";
import { test } from "node:test";
import { Body } from "./body.ts";

test("a document is read whole, although the memory of its pieces is freed", async () => {
  async function* source() {
    for (const text of ["<a/>", "<b/>", "<c/>"]) yield Buffer.alloc(4, text);
  }
  const body = new Body(new Map([["content-length", "12"]]), null, source());
  assert.equal(await body.text(100), "<a/><b/><c/>");
});
