import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMode } from "./modes.ts";

test("parseMode() reads the spellings that people type", () => {
  const cases: readonly [string, number, string, boolean?][] = [
    ["755", 0o640, "755"],
    ["0755", 0o640, "755"],
    ["7", 0o640, "7"],
    ["1777", 0o640, "777"],
    ["u=rwx,go=rx", 0o777, "755"],
    ["u=rw", 0o777, "600"],
    ["u+x", 0o644, "744"],
    ["+x", 0o644, "755"],
    ["go-w", 0o666, "644"],
    ["a-x,u+w", 0o555, "644"],
    ["g=u", 0, "refused"],
    ["a+X", 0o644, "644"],
    ["a+X", 0o744, "755"],
    ["a+X", 0o600, "711", true],
    ["g+w,o=", 0o755, "770"],
    ["go=", 0o644, "600"],
    ["g=rx,o=", 0o777, "750"],
    ["u=rw,o=", 0o777, "600"],
    ["g=r", 0o777, "40"],
    ["a=rx", 0, "555"],
    ["=r", 0, "444"],
    ["999", 0, "refused"],
    ["12345", 0, "refused"],
    ["", 0, "refused"],
    ["rwxr-xr-x", 0, "refused"],
    ["u+x,", 0, "refused"],
  ];
  for (const [text, before, expected, isDirectory = false] of cases) {
    const read = () => parseMode(text).after(before, isDirectory).toString(8);
    if (expected === "refused") assert.throws(read, /Invalid mode/, text);
    else assert.equal(read(), expected, text);
  }
  assert.equal(parseMode("u=rw,g=r").mode, 0o640);
  assert.equal(parseMode("u+x").mode, null);
});
