/**
 * Runs tests that start real processes: `node scripts/process_tests.mjs test/process/` runs all
 * tests below a folder, or those whose path begins with one of the arguments. One file runs at a
 * time, unless `--test-concurrency` says otherwise. Other flags are for Node, as
 * `--test-name-pattern=TEXT`.
 *
 * Each file is a process group of its own. When the file has ended or hangs, what it started and
 * left running is ended, too.
 */
import { spawn } from "node:child_process";
import { closeSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { build } from "esbuild";
import { nodeTarget } from "../build.mjs";
import { buildIfStale } from "./prepare.mjs";
import "./help.mjs";

/** A file of tests that has not ended by then hangs. Some run for a given time besides. */
const TIMEOUT_MS = (15 + Number(process.env.ROCKPOOL_MINUTES ?? 0)) * 60_000;
const CONCURRENCY = "--test-concurrency=";

const words = process.argv.slice(2).filter((argument) => !argument.startsWith("--"));
// `npm run test:process -- FILE` names the folder and then the file.
const narrowest = words.filter(
  (word) => !word.endsWith("/") || !words.some((other) => other !== word && other.startsWith(word)),
);
const wanted = words.length > 0 ? narrowest : ["test/process/"];
const options = process.argv.slice(2).filter((argument) => argument.startsWith("--"));
const concurrency = Number(
  options.findLast((flag) => flag.startsWith(CONCURRENCY))?.slice(CONCURRENCY.length) ?? 1,
);
const flags = options.filter((flag) => !flag.startsWith(CONCURRENCY));
const found = readdirSync("test", { recursive: true, encoding: "utf8" })
  .map((path) => `test/${path}`)
  .filter((path) => path.endsWith(".test.ts") && wanted.some((word) => path.startsWith(word)))
  .sort();
if (found.length === 0) {
  console.error(`No test matches ${wanted.join(" ")}`);
  process.exit(1);
}
buildIfStale();
const folder = `dist/tests/process-${process.pid}`;
const bundleOf = (path) => join(folder, path.replaceAll("/", "-").replace(/ts$/, "js"));
// One build, since the tests share most modules.
await build({
  ...nodeTarget,
  splitting: true,
  entryPoints: found.map((path) => ({ in: path, out: basename(bundleOf(path), ".js") })),
  outdir: folder,
});

const running = new Set();
function endGroup(child) {
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch {} // nothing of it runs any more
}
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
  process.on(signal, () => {
    for (const child of running) endGroup(child);
    rmSync(folder, { recursive: true, force: true });
    process.exit(1);
  });

/** @returns whether all tests of the file passed */
async function passes(path) {
  // A file instead of a pipe, which would stay open as long as a forgotten process has it.
  const log = `${bundleOf(path)}.log`;
  const output = concurrency > 1 ? openSync(log, "w") : "inherit";
  const reporter = ["--test-reporter=tap", "--test-reporter-destination=stdout"];
  const begunMs = performance.now();
  const child = spawn(
    process.execPath,
    ["--enable-source-maps", ...reporter, ...flags, bundleOf(path)],
    { stdio: ["ignore", output, output], detached: true },
  );
  running.add(child);
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    endGroup(child);
  }, TIMEOUT_MS);
  const status = await new Promise((resolve) => child.on("exit", resolve));
  clearTimeout(timer);
  endGroup(child);
  running.delete(child);
  if (output !== "inherit") {
    closeSync(output);
    process.stdout.write(readFileSync(log));
  }
  const seconds = Math.round((performance.now() - begunMs) / 1000);
  const how = isLate ? "hung, and was ended" : status === 0 ? "passed" : "FAILED";
  console.log(`# ${path} ${how} after ${seconds} s`);
  return status === 0;
}

/** @returns the files with failed tests */
async function run(paths, laneCount) {
  const waiting = [...paths];
  const failed = [];
  const lane = async () => {
    for (let path = waiting.shift(); path !== undefined; path = waiting.shift())
      if (!(await passes(path))) failed.push(path);
  };
  await Promise.all(Array.from({ length: laneCount }, lane));
  return failed;
}

let failed = await run(found, concurrency);
// These tests use real processes, sockets and browsers on a shared machine. So a failed file gets a
// second try, which is reported.
if (process.env.ROCKPOOL_RETRY === "1" && failed.length > 0) {
  console.log(`\n!!! RUN ONCE MORE, since tests in them failed: ${failed.join(", ")} !!!\n`);
  failed = await run(failed, 1);
  if (failed.length === 0)
    console.log("\n!!! They passed this time: what failed above is not reliable !!!\n");
}
rmSync(folder, { recursive: true, force: true });
console.log(
  failed.length === 0 ? `# all ${found.length} files passed` : `# FAILED: ${failed.join(", ")}`,
);
process.exit(failed.length === 0 ? 0 : 1);
