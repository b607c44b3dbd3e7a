/**
 * Runs bundles of tests, each as a process group of its own, so that processes which a test leaves
 * running end with it. Prints a line for each bundle, the details of failures, and a closing count.
 */
import { spawn } from "node:child_process";
import { appendFileSync, closeSync, openSync, readFileSync } from "node:fs";

/** Lines shown of a bundle that crashed or hung. */
const TAIL_LINES = 60;
const running = new Set();

export const countsText = ({ passed, failed, skipped }) =>
  `${passed} passed, ${failed} failed, ${skipped} skipped`;

export function sumOf(counts) {
  const total = (name) => counts.reduce((sum, count) => sum + (count[name] ?? 0), 0);
  return { passed: total("passed"), failed: total("failed"), skipped: total("skipped") };
}

function killGroup(child) {
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch (error) {
    if (error.code !== "ESRCH") throw error;
  }
}

async function execute(path, { flags, timeoutMs }) {
  // A file instead of a pipe, which would stay open as long as a forgotten process has it.
  const output = openSync(`${path}.log`, "w");
  const args = ["--enable-source-maps", "--test-reporter=tap", ...flags, path];
  const child = spawn(process.execPath, args, {
    stdio: ["ignore", output, output],
    detached: true,
    // Freed buffers are overwritten, so that a use after release shows.
    env: { ROCKPOOL_POISON_BUFFERS: "1", ...process.env },
  });
  running.add(child);
  let isTimedOut = false;
  const timer = setTimeout(() => {
    isTimedOut = true;
    killGroup(child);
  }, timeoutMs);
  const status = await new Promise((resolve) => child.on("exit", resolve));
  clearTimeout(timer);
  killGroup(child);
  running.delete(child);
  closeSync(output);
  const outcome = isTimedOut ? "TIMED OUT" : status === 0 ? "ok" : "FAILED";
  return { outcome, tap: readFileSync(`${path}.log`, "utf8") };
}

function countsOf({ outcome, tap }) {
  const count = (name) => Number(tap.match(RegExp(`(?<=^# ${name} )\\d+$`, "gm"))?.at(-1) ?? 0);
  const failed = Math.max(count("fail") + count("cancelled"), Number(outcome !== "ok"));
  return { passed: count("pass"), failed, skipped: count("skipped") };
}

/** Skipped and failed tests, and the last output of a bundle that failed outside of its tests. */
function detailsOf({ outcome, tap }) {
  const skipped = tap.match(/^ *ok .* # SKIP(?! test name does not match).*$|^.*!!!.*$/gm) ?? [];
  if (outcome === "ok") return skipped;
  const failures = tap.match(/^( *)not ok [\s\S]*?^\1 {2}\.\.\.$/gm) ?? [];
  const isExplained = failures.length > 0 && /^# fail /m.test(tap);
  return [...skipped, ...failures, ...(isExplained ? [] : tap.split("\n").slice(-TAIL_LINES))];
}

/**
 * @param bundles each with a `name` and a `path`
 * @param options `flags` are for Node, except `--verbose`, which prints all output
 * @param options.skipped files that the caller has left out
 * @returns whether all tests passed
 */
export async function runBundles(bundles, { concurrency, flags, timeoutMs, skipped = 0 }) {
  process.on("exit", () => running.forEach(killGroup));
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(1));
  const options = { flags: flags.filter((flag) => flag !== "--verbose"), timeoutMs };
  const queue = bundles.values();
  const counts = [];
  const work = async () => {
    for (const { name, path } of queue) {
      const begunMs = performance.now();
      const result = await execute(path, options);
      const seconds = Math.round((performance.now() - begunMs) / 1000);
      counts.push(countsOf(result));
      console.log(`[${counts.length}/${bundles.length}] ${result.outcome} ${name} (${seconds} s)`);
      for (const text of flags.includes("--verbose") ? [result.tap] : detailsOf(result))
        console.log(text);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  const total = sumOf([...counts, { skipped }]);
  // scripts/test.mjs collects the counts of its steps in this file.
  const tally = process.env.ROCKPOOL_TALLY;
  if (tally === undefined) console.log(countsText(total));
  else appendFileSync(tally, `${JSON.stringify(total)}\n`);
  return total.failed === 0;
}
