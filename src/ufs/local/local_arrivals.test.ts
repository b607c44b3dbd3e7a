/** A local tree into which others put files with old times, after a command to remove it. */
import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";

/** More than a step of the clock by which the system dates files. */
const TICK_MS = 25;

let [root, tree] = ["", ""];
let commandMs = 0;
const at = (path: string) => join(root, path);
const newer = () => new LocalUnderFileSystem(root).findArrived(tree, commandMs);

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), "rockpool-late-"));
  tree = at("tree");
  for (const folder of ["tree/below", "other"]) mkdirSync(at(folder), { recursive: true });
  for (const file of ["tree/below/one", "tree/below/two", "other/file"])
    writeFileSync(at(file), "");
  symlinkSync("../other", at("tree/link"));
  await delay(TICK_MS);
  commandMs = Date.now();
  await delay(TICK_MS);
});
afterEach(() => rmSync(root, { recursive: true }));

test("a file that was copied in with its old time is newer than the command", async () => {
  writeFileSync(at("tree/below/copy"), "theirs");
  utimesSync(at("tree/below/copy"), 1, 1);
  assert.equal(await newer(), at("tree/below/copy"));
});

test("a file that was moved in is newer than the command", async () => {
  renameSync(at("other/file"), at("tree/file"));
  assert.equal(await newer(), at("tree/file"));
});

test("a folder that was moved in, or has taken the tree's name, is newer", async () => {
  renameSync(at("other"), at("tree/moved"));
  assert.equal(await newer(), at("tree/moved"));
  renameSync(at("tree/moved"), at("other"));
  rmSync(tree, { recursive: true });
  renameSync(at("other"), tree);
  assert.equal(await newer(), tree);
});

test("a new file counts although its name is not UTF-8", {
  skip: process.platform !== "linux" && "other systems refuse such names",
}, async () => {
  writeFileSync(Buffer.concat([Buffer.from(`${tree}/`), Buffer.of(0xe9)]), "theirs");
  assert.notEqual(await newer(), null);
});

test("an earlier attempt, a temporary file and what a link leads to do not count", async () => {
  rmSync(at("tree/below/one"));
  writeFileSync(at(`tree/${TEMPORARY_PREFIX}left`), "");
  writeFileSync(at("other/new"), "");
  assert.ok(existsSync(at("tree/link/new")));
  assert.equal(await newer(), null);
});
