import assert from "node:assert/strict";
import { test } from "node:test";
import { keyOfToken, tokenOf } from "./page_token.ts";

test("a token gives its key back, and has only characters that XML can contain", () => {
  for (const key of ["", "a/b%41+ü", "a\u0001b", " a ", "c\rd\n", "b\uffff", "\u{1f600}\t"]) {
    assert.equal(keyOfToken(tokenOf(key)), key);
    assert.match(tokenOf(key), /^[^\p{C}\s]*$/u);
  }
  assert.equal(tokenOf("a/b%41+ü"), "a/b%41+ü");
  assert.throws(() => keyOfToken("/%"), { code: "InvalidArgument" });
});
