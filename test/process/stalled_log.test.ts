/**
 * A daemon that fails ends with its exit code whatever becomes of its log, and its last line arrives
 * where it can.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, test } from "node:test";
import { EXIT } from "../../src/base/common/errors.ts";

const home = mkdtempSync(join(tmpdir(), "rockpool-stalled-log-"));
after(() => rmSync(home, { recursive: true }));

/** Runs a master whose journal was never formatted. */
async function requireExit(log: number, signal: AbortSignal): Promise<void> {
  const child = spawn(process.execPath, [resolve("dist/main.js"), "master"], {
    env: { PATH: process.env["PATH"], ALLUXIO_HOME: home, ALLUXIO_CONF_DIR: home },
    stdio: ["ignore", log, "inherit"],
    signal,
    killSignal: "SIGKILL",
  });
  const ended = await once(child, "exit").finally(() => closeSync(log));
  assert.deepEqual(ended, [EXIT.notFormatted, null]);
}

test("the last line arrives on a sound disk", async (t) => {
  const path = join(home, "log");
  await requireExit(openSync(path, "w"), t.signal);
  assert.match(readFileSync(path, "utf8"), /FATAL main cannot start: .*\n$/);
});

test("a full disk does not keep a daemon from ending", (t) =>
  requireExit(openSync("/dev/full", "w"), t.signal));

test("a stalled reader does not keep a daemon from ending", async (t) => {
  const path = join(home, "pipe");
  execFileSync("mkfifo", [path]);
  const pipe = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  assert.throws(() => {
    for (;;) writeSync(pipe, Buffer.alloc(4096));
  }, /EAGAIN/);
  await requireExit(pipe, t.signal);
});
