import assert from "node:assert/strict";
import {
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { sourceOf } from "./rows.ts";
import { StateFolder } from "./state_folder.ts";
import { readStateLog, SLACK_BYTES, StateLog } from "./state_log.ts";

function opened(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-state-"));
  const [path, rows, failures] = [join(folder, "log"), new Map<number, string>(), [] as unknown[]];
  const log = new StateLog(path, (error) => failures.push(error));
  t.after(() => {
    log.close();
    rmSync(folder, { recursive: true });
  });
  log.register(
    "nodes",
    sourceOf(rows, (row) => row),
  );
  log.snapshot();
  const put = (key: number, row?: string) => {
    if (row === undefined) rows.delete(key);
    else rows.set(key, row);
    log.touch("nodes", key);
    log.flush();
  };
  return { folder, path, log, put, rows, failures };
}

test("a state log stays bounded, and remembers the highest key of deleted rows", (t) => {
  const { path, put, rows } = opened(t);
  put(9, "gone");
  put(9);
  for (let round = 0; round < 300; round++) put(1, String(round).padEnd(100_000));
  assert.ok(statSync(path).size < SLACK_BYTES + 300_000);
  assert.deepEqual(readStateLog(path).nodes, { rows, lastKey: 9 });
});

test("a torn last frame is ignored, and another version refused", (t) => {
  const { path, put } = opened(t);
  put(1, "whole");
  const wholeBytes = statSync(path).size;
  put(1, "torn");
  for (let length = statSync(path).size - 1; length >= wholeBytes; length--) {
    truncateSync(path, length);
    assert.equal(readStateLog(path).nodes.rows.get(1), "whole");
  }
  writeFileSync(path, "RPMS\x03\0\0\0");
  assert.throws(() => readStateLog(path), /this version can read/);
});

test("a state log that cannot be written is deleted, and written anew later", (t) => {
  const { path, log, put, rows, failures } = opened(t);
  symlinkSync("missing/log", `${path}.new`);
  assert.deepEqual([log.snapshot(), existsSync(path), failures.length], [false, false, 1]);
  for (let key = 1; key < 1100; key++) put(key, "row");
  assert.deepEqual(readStateLog(path).nodes.rows, rows);
});

test("a crash loop ends a mount, and occasional crashes do not", (t) => {
  const state = new StateFolder(opened(t).folder);
  for (let start = 0; start < 50; start++) state.countStart(start * 10_000);
  for (let start = 0; start < 20; start++) state.countStart(1e9);
  assert.throws(() => state.countStart(1e9), /20 times within a minute/);
});

test("the open files of a mount that is too old are refused, and its state stays", (t) => {
  const { folder, path } = opened(t);
  const saved = readFileSync("test/fixtures/mount-state-v1.bin");
  writeFileSync(path, saved);
  const state = new StateFolder(folder);
  state.setSuccessor(null);
  assert.throws(() => state.readState(), /too old/);
  assert.deepEqual(readFileSync(path), saved);
});

test("a running mount that is too old is refused before it has opened a file", (t) => {
  const state = new StateFolder(opened(t).folder);
  writeFileSync(join(state.path, "program"), `${process.execPath}\nmain.js\n`);
  assert.throws(() => state.readState(), /too old/);
  state.setSuccessor("main.js");
  assert.equal(state.readState().files.rows.size, 0);
});

test("a log of version 1 is read if its files state whether they need leases", (t) => {
  const { path, log } = opened(t);
  const rows = new Map([[1, { draft: null, needsLeases: false }]]);
  log.register(
    "files",
    sourceOf(rows, (row) => row),
  );
  log.snapshot();
  writeFileSync(path, "RPMS\x01", { flag: "r+" });
  assert.deepEqual(readStateLog(path).files.rows, rows);
});
