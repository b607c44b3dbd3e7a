import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { lockFolderAt, startOfRunning } from "./folder_lock.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-lock-"));
after(() => rmSync(folder, { recursive: true, force: true }));

function lock(
  name: string,
  onTakenOver: (pid: number) => void = (pid) => assert.fail(`taken over from ${pid}`),
): () => void {
  return lockFolderAt(join(folder, name), { subject: "It", remedy: "Wait", onTakenOver });
}

test("lockFolderAt() refuses a lock of a live process, and takes over one that was left behind", () => {
  const release = lock("held");
  const isOpen = { status: "UNAVAILABLE", message: `It is open in process ${process.pid}` };
  assert.throws(() => lock("held"), isOpen);
  release();
  lock("held")();
  for (const [left, pid] of [
    ["999999999 1", 999_999_999],
    [`${process.pid} 1`, process.pid], // a reused pid
    ["", 0],
  ] as const) {
    writeFileSync(join(folder, "left"), left);
    const former: number[] = [];
    const releaseIt = lock("left", (one) => void former.push(one));
    assert.deepEqual(former, [pid]);
    assert.throws(() => lock("left"), isOpen);
    releaseIt();
  }
  assert.deepEqual(readdirSync(folder), []);
});

test("lockFolderAt() looks whether a process of another container or host touches its lock", () => {
  const path = join(folder, "elsewhere");
  writeFileSync(path, "1 1 another-machine/pid:[1]");
  const touching = spawn("sh", ["-c", 'while touch "$0"; do sleep 1; done', path]);
  try {
    assert.throws(() => lock("elsewhere"), { message: /process 1 of another container or host/ });
  } finally {
    touching.kill();
  }
  utimesSync(path, 0, 0);
  const former: number[] = [];
  lock("elsewhere", (pid) => void former.push(pid))();
  assert.deepEqual(former, [1]);
});

function stat(state: string, threads: number): string {
  return `42 (a (b) c) ${state} 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 ${threads} 0 4711 0 0\n`;
}

test("startOfRunning() knows a process that has ended from one whose threads still write", () => {
  for (const state of ["R", "S", "D", "T"]) assert.equal(startOfRunning(stat(state, 1)), "4711");
  for (const state of ["Z", "X"]) {
    assert.equal(startOfRunning(stat(state, 1)), null);
    assert.equal(startOfRunning(stat(state, 0)), null);
    assert.equal(startOfRunning(stat(state, 2)), "4711");
  }
});
