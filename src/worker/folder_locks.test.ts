import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { startOfRunning } from "../base/world/folder_lock.ts";
import { lockFolders } from "./folder_locks.ts";

function foldersFor(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), "rockpool-folder-locks-"));
  t.after(() => rmSync(root, { recursive: true }));
  const at = (name: string) => join(root, name);
  for (const name of ["ram", "ssd"]) mkdirSync(at(name));
  symlinkSync(at("ssd"), at("link"));
  return { ram: at("ram"), ssd: at("ssd"), link: at("link"), gone: at("gone") };
}

const lockIn = (folder: string) => join(folder, "unfinished", "lock");

test("two names of one folder are refused", (t) => {
  const { ram, ssd, link } = foldersFor(t);
  assert.throws(() => lockFolders([ram, ssd, link]), {
    message: `${ssd} and ${link} are the same folder`,
  });
});

test("a folder of another process is refused, and the others are left unlocked", (t) => {
  const { ram, ssd } = foldersFor(t);
  const start = startOfRunning(readFileSync(`/proc/${process.ppid}/stat`, "utf8"));
  mkdirSync(join(ssd, "unfinished"));
  writeFileSync(lockIn(ssd), `${process.ppid} ${start}`);
  assert.throws(() => lockFolders([ram, ssd]), {
    message: `The cache in ${ssd} is open in process ${process.ppid}`,
  });
  assert.deepEqual([ram, ssd].map(lockIn).map(existsSync), [false, true]);
});

test("missing folders, and locks that this process has already, are left alone", (t) => {
  const { ram, ssd, gone } = foldersFor(t);
  t.after(lockFolders([ram]));
  const unlock = lockFolders([ram, gone, ssd]);
  assert.deepEqual([ram, gone, ssd].map(lockIn).map(existsSync), [true, false, true]);
  unlock();
  assert.deepEqual([ram, gone, ssd].map(lockIn).map(existsSync), [true, false, false]);
});
