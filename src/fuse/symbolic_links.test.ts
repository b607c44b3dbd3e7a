import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileStatus } from "../client/file_status.ts";
import { linkTargetOf, typeOf } from "./symbolic_links.ts";

function fileWith(name: string, lengthBytes: number): FileStatus {
  const xattr = new Map([[name, Buffer.from("../a")]]);
  return { isDirectory: false, lengthBytes, xattr } as unknown as FileStatus; // what is read
}

test("an empty file with a target is a link, as it was stored by every version", () => {
  const link = fileWith("rockpool.link", 0);
  assert.deepEqual(linkTargetOf(link), Buffer.from("../a"));
  assert.equal(typeOf(link), 0o120000);
  for (const file of [fileWith("rockpool.link", 1), fileWith("color", 0)]) {
    assert.equal(linkTargetOf(file), null);
    assert.equal(typeOf(file), 0o100000);
  }
});

test("so is a file that holds its target", () => {
  assert.deepEqual(linkTargetOf(fileWith("rockpool.link", 4)), Buffer.from("../a"));
  assert.equal(linkTargetOf(fileWith("color", 4)), null);
});
