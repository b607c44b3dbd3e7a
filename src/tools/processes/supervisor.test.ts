import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { isRunning } from "../../base/world/process_table.ts";
import { lastLines } from "./daemon_log.ts";
import { awaitReady, spawnDaemon, stopProcess } from "./supervisor.ts";

const PATIENT = { timeoutMs: 60_000, describe: (why: string) => `It ${why}` };

/** Starts a daemon that runs the code, and is ready then. */
async function started(context: TestContext, code: string) {
  const cwd = mkdtempSync(join(tmpdir(), "rockpool-supervisor-"));
  const mainScript = join(cwd, "main.mjs");
  writeFileSync(mainScript, `${code}; console.log("ready"); setInterval(() => {}, 1000);`);
  const run = spawnDaemon(
    { mainScript, kind: "worker", confDir: cwd, definitions: [], cwd, env: {} },
    join(cwd, "log"),
  );
  context.after(() => {
    run.child.kill("SIGKILL");
    rmSync(cwd, { recursive: true });
  });
  await awaitReady(run, { ...PATIENT, check: async () => lastLines(run.logFile, 0) === "ready" });
  return { ...run, identity: run.identity ?? assert.fail() };
}

test("a failed start shows how the daemon ended, and its log", async (context) => {
  await assert.rejects(started(context, 'console.log("no disk"); process.exit(3)'), {
    message: "It ended with exit code 3\nno disk",
  });
});

test("a start times out only without progress", async (context) => {
  const run = await started(context, "");
  let count = 0;
  const check = async () => ++count < 4 && ("progressing" as const);
  await assert.rejects(awaitReady(run, { ...PATIENT, timeoutMs: 0, check }), /not ready yet/);
  assert.equal(count, 4);
});

test("a daemon that ignores SIGTERM is killed, unless the stop is soft", async (context) => {
  const { identity } = await started(context, 'process.on("SIGTERM", () => {})');
  assert.equal(await stopProcess(identity, { timeoutMs: 0, isSoft: true }), "hangs");
  assert.ok(isRunning(identity));
  assert.equal(await stopProcess(identity, { timeoutMs: 0 }), "killed");
  assert.equal(await stopProcess(identity, { timeoutMs: 0 }), "notSignalled");
});

test("a drain is reported up to its last line, and can be cut short", async (context) => {
  const code = `process.on("SIGTERM", () => console.log('draining text="2 files"'));
    process.on("SIGINT", () => process.exit(console.log('drainIncomplete text="1 left"')))`;
  const { identity, logFile } = await started(context, code);
  const cut = new AbortController();
  const reports: string[] = [];
  const onReport = (text: string, isFinal: boolean) => {
    reports.push(`${text} ${isFinal}`);
    cut.abort();
  };
  const stop = { ...PATIENT, signal: cut.signal, drain: { logFile, onReport } };
  assert.equal(await stopProcess(identity, stop), "stopped");
  assert.deepEqual(reports, ["2 files false", "1 left true"]);
});
