import assert from "node:assert/strict";
import { test } from "node:test";
import { isAskedToEnd } from "./signals.ts";

const skip = process.platform === "linux" ? false : "mounts need Linux";

test("a thread without a pending signal is not asked to end", { skip }, () => {
  assert.equal(isAskedToEnd(process.pid), false);
});

test("any signal ends the close of a thread outside the mount's container", () => {
  assert.equal(isAskedToEnd(0), true); // the kernel's number for all of them
});
