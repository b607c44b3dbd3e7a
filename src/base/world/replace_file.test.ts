import assert from "node:assert/strict";
import {
  chownSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { replaceFile } from "./replace_file.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-replace-"));
after(() => rmSync(folder, { recursive: true }));
const path = join(folder, "keys");

test("the rest of an earlier attempt gives neither its text nor its mode", () => {
  writeFileSync(`${path}.new`, "a longer text", { mode: 0o666 });
  replaceFile(path, "new", 0o600);
  assert.deepEqual([readFileSync(path, "utf8"), statSync(path).mode & 0o777], ["new", 0o600]);
  assert.deepEqual(readdirSync(folder), ["keys"]);
});

test("root leaves a file to its owner", { skip: process.geteuid?.() !== 0 && "needs root" }, () => {
  writeFileSync(path, "old");
  chownSync(path, 1234, 5678);
  replaceFile(path, "new", 0o600);
  assert.deepEqual([statSync(path).uid, statSync(path).gid], [1234, 5678]);
});
