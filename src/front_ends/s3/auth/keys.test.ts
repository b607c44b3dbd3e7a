import assert from "node:assert/strict";
import { test } from "node:test";
import { isOpenToOthers, parseKeys } from "./keys.ts";

test("a group may read the keys only where root has given them to this process's group", () => {
  const mounted = { mode: 0o440, uid: 0, gid: 10_001 };
  assert.equal(isOpenToOthers(mounted, 10_001), false);
  assert.equal(isOpenToOthers({ mode: 0o600, uid: 7, gid: 7 }, 7), false);
  for (const change of [{ mode: 0o444 }, { mode: 0o460 }, { uid: 7 }, { gid: 7 }])
    assert.equal(isOpenToOthers({ ...mounted, ...change }, 10_001), true);
});

test("a comment hides no key, whatever ends its line", () => {
  const secret = "s".repeat(40);
  for (const end of ["\n", "\r\n", "\r"]) {
    const keys = parseKeys(["# keys", `A ann ${secret}`, `B bob ${secret}`, ""].join(end), "keys");
    assert.deepEqual([...keys.keys()], ["A", "B"]);
  }
});
