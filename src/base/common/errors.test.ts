import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { codeOf, RockpoolError, remedyOf } from "./errors.ts";

test("remedyOf() tells what to do about errors of this product and of the operating system", () => {
  assert.equal(remedyOf(new RockpoolError("UNAVAILABLE", "no leader", "Start one")), "Start one");
  const full = Object.assign(new Error("ENOSPC: no space left on device, write"), {
    code: "ENOSPC",
  });
  assert.match(remedyOf(full), /Free some room/);
  assert.throws(
    () => mkdirSync(tmpdir()),
    (error) => remedyOf(error) === "",
  );
  assert.equal(remedyOf("a text"), "");
});

test("the code of an error is found also when another realm has made it", () => {
  assert.equal(codeOf(runInNewContext("Object.assign(new Error(), { code: 'ENOENT' })")), "ENOENT");
  for (const other of [new Error(), { code: undefined }, null, "code"])
    assert.equal(codeOf(other), "");
});
