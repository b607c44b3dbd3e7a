import assert from "node:assert/strict";
import { test } from "node:test";
import { isOfDate } from "../../../base/common/dated_version.ts";
import { fingerprintFromAlluxio } from "./fingerprint.ts";

const line = (hash: string) =>
  `TYPE|FILE UFS|local OWNER|a GROUP|a MODE|ownerBits:_READ\notherBits:_READ\n CONTENT_HASH|${hash} `;

test("fingerprintFromAlluxio() keeps the etag, or the time and the length", () => {
  const dated = fingerprintFromAlluxio(line("(len:6,_modtime:1797725876032)"));
  assert.ok(isOfDate(dated, { lastModifiedMs: 1797725876032.7, lengthBytes: 6 }));
  assert.ok(!isOfDate(dated, { lastModifiedMs: 1797725876033, lengthBytes: 6 }));
  assert.ok(!isOfDate(dated, { lastModifiedMs: 1797725876032, lengthBytes: 7 }));
  const etag = "d41d8cd98f00b204e9800998ecf8427e-2";
  assert.equal(fingerprintFromAlluxio(line(etag)), etag);
  assert.equal(fingerprintFromAlluxio(line("_")), "");
  assert.equal(fingerprintFromAlluxio(""), "");
});
