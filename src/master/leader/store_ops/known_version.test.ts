import assert from "node:assert/strict";
import { test } from "node:test";
import { isVersionOf } from "../../../ufs/version.ts";

test("a former fingerprint counts only with the known length", () => {
  const found = { fingerprint: "new", formerFingerprints: ["old"], lengthBytes: 5 };
  assert.equal(isVersionOf({ ufsFingerprint: "old", lengthBytes: 5 }, found), true);
  assert.equal(isVersionOf({ ufsFingerprint: "old", lengthBytes: 3 }, found), false);
});

test("the same fingerprint counts only with the known length", () => {
  const found = { fingerprint: "kept", formerFingerprints: [], lengthBytes: 5 };
  assert.equal(isVersionOf({ ufsFingerprint: "kept", lengthBytes: 5 }, found), true);
  assert.equal(isVersionOf({ ufsFingerprint: "kept", lengthBytes: 3 }, found), false);
});
