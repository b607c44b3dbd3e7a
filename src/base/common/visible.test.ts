import assert from "node:assert/strict";
import { test } from "node:test";
import { visible, visibleInRow, visibleLines } from "./visible.ts";

test("names stay text: what a terminal obeys becomes an escape, all else stays", () => {
  const cases: readonly [string, string][] = [
    ["/a b/Ünï 文 😀", "/a b/Ünï 文 😀"],
    ["a\u001b[2Jb", "a\\u001b[2Jb"],
    ["a\nb\r\t\u0000\u007f\u009b31m", "a\\nb\\r\\t\\u0000\\u007f\\u009b31m"],
    ["invoice\u202efdp.exe\u2028", "invoice\\u202efdp.exe\\u2028"],
  ];
  for (const [text, shown] of cases) assert.equal(visible(text), shown);
  assert.equal(visibleLines("one\n\ttwo\r\u001b[2J\n"), "one\n\ttwo\\r\\u001b[2J\n");
});

test("in a row, a name with something to escape has no blanks, and differs from its escaped form", () => {
  const cases: readonly [string, string][] = [
    ["/a b\\n c", "/a b\\n c"],
    ["/c\n-rw-r--r--  root 100% forged", "/c\\n-rw-r--r--\\ \\ root\\ 100%\\ forged"],
    ["/a\\n\n", "/a\\\\n\\n"],
  ];
  for (const [name, shown] of cases) assert.equal(visibleInRow(name), shown);
});
