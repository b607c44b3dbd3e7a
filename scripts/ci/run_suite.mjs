/** Runs one suite, and collects its output. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { filesOf } from "./suites.mjs";

const LOGS = ".ci-output/logs";
/** A suite that has not ended by then hangs. `timeout` ends its whole process group. */
const TIMEOUT = ["--kill-after=10", "40m"];

const commandOf = (suite) =>
  suite.command?.split(" ") ?? ["node", "scripts/process_tests.mjs", ...filesOf(suite)];

export async function runSuite(suite) {
  mkdirSync(LOGS, { recursive: true });
  const log = join(LOGS, `${suite.name}.log`);
  const file = openSync(log, "w");
  const begunMs = performance.now();
  const child = spawn("timeout", [...TIMEOUT, ...commandOf(suite)], {
    env: { ...process.env, ...suite.env },
    stdio: ["ignore", file, file],
  });
  closeSync(file);
  const stop = () => child.kill();
  process.on("exit", stop);
  const [status] = await once(child, "exit");
  process.off("exit", stop);
  const seconds = Math.round((performance.now() - begunMs) / 1000);
  return { suite, isPassed: status === 0, seconds, output: readFileSync(log, "utf8") };
}
