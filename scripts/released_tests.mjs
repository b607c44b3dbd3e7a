/**
 * Runs the black-box tests of the last release, unchanged, against this build: a copy of the
 * checkout gets that release's `test/`. Only the tests in test/released_differences.json may fail.
 * Their imports follow the sources that have moved (moved_sources.mjs). Tests that start a still
 * older release are skipped.
 *
 *   npm run test:released                       the suites with real processes
 *   npm run test:released -- test/process/s3    the files whose path begins so
 *
 * Other flags are those of process_tests.mjs.
 */

import { execFileSync, spawn } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { JDK_17 } from "../test/jdk.ts";
import { followMoves } from "./moved_sources.mjs";
import { buildIfStale } from "./prepare.mjs";
import { countsText } from "./run_bundles.mjs";
import "./help.mjs";

const SUITES = [
  ...["process/", "interop/", "failover/", "smoke/", "browser/", "hosts/", "edge/"],
  ...["hdfs", "s3", "azure", "python", "zookeeper", "store_events", "write_counts"].map(
    (name) => `services/${name}`,
  ),
  ...["engines/spark_secured", "engines/hadoop", "engines/tables", "alluxio/metadata"],
].map((prefix) => `test/${prefix}`);

/** These test internals. This build's own versions of them run in CI. */
const INTERNAL = [
  "interop/descriptors",
  "process/data_threads",
  "process/released.",
  "process/thread_connections",
  "services/s3_others",
  "services/zookeeper.",
  "services/zookeeper_masters",
  "services/zookeeper_roster",
].map((prefix) => `--except=test/${prefix}`);

const { release, differences } = JSON.parse(readFileSync("test/released_differences.json", "utf8"));

const git = (...words) => execFileSync("git", words, { maxBuffer: 1024 ** 3 });
const linesOf = (bytes) => String(bytes).split("\n").filter(Boolean);

/** This build does not serve the peers of releases before the last. */
function skipOlderReleases(folder) {
  const path = join(folder, "test/process/released_build.ts");
  const source = readFileSync(path, "utf8");
  const skipping = source.replace(/^export function hasRelease\(.*\{$/m, "$& return false;");
  if (skipping === source) throw new Error(`${path} no longer declares hasRelease`);
  writeFileSync(path, skipping);
}

function assemble(folder) {
  const sources = linesOf(git("ls-files", "-co", "--exclude-standard", "--", ":!test"));
  // The build comes last, so that it is newer than its sources.
  for (const path of [...sources, "src/network/proto/gen", "workers-runtime/dist", "dist"].filter(
    existsSync,
  ))
    cpSync(path, join(folder, path), {
      recursive: true,
      verbatimSymlinks: true,
      preserveTimestamps: path === "package-lock.json",
      filter: (from) => !/dist\/(tests|sim)$/.test(from),
    });
  // A link would dangle in tests with a private /tmp, if the checkout lies there.
  cpSync("node_modules", join(folder, "node_modules"), { recursive: true, verbatimSymlinks: true });
  symlinkSync(resolve(".git"), join(folder, ".git"));
  execFileSync("tar", ["x", "-C", folder], { input: git("archive", release, "test") });
  for (const path of linesOf(git("ls-tree", "-r", "--name-only", release, "test"))) {
    const copy = join(folder, path);
    if (path.endsWith(".ts")) writeFileSync(copy, followMoves(readFileSync(copy, "utf8")));
  }
  skipOlderReleases(folder);
  chmodSync(folder, 0o755); // some tests run commands as other users
}

/** Passes the output on, and resolves to it. */
async function runTests(folder, words) {
  const child = spawn(process.execPath, ["scripts/process_tests.mjs", ...words], {
    cwd: folder,
    env: {
      ROCKPOOL_ROUNDS: "2",
      ...process.env,
      // These tests run Alluxio's programs with the `java` of the PATH.
      PATH: `${JDK_17}/bin:${process.env.PATH}`,
      ROCKPOOL_CACHE: resolve(process.env.ROCKPOOL_CACHE ?? ".cache"),
    },
    stdio: ["ignore", "pipe", "inherit"],
  });
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill(signal));
  let output = "";
  for await (const text of child.stdout.setEncoding("utf8")) {
    process.stdout.write(text);
    output += text;
  }
  return output;
}

/** The failed tests, without the suites around them. A file that crashed or hung counts, too. */
function failuresIn(output) {
  return output.split(/^\[\d+\/\d+\] /m).flatMap((report) => {
    const [, outcome, file] = /^(FAILED|TIMED OUT) (\S+)/.exec(report) ?? [];
    if (outcome === undefined) return [];
    const block = /^( *)not ok \d+ - (.*)$[\s\S]*?^\1 {2}\.\.\.$/gm;
    const tests = [...report.matchAll(block)]
      .filter(([text]) => !text.includes("'subtestsFailed'"))
      .map(([, , name]) => name);
    // The runner prints the whole output of a file that has ended without its summary.
    const isCut = report.includes("# Subtest:") && !/^# fail \d+$/m.test(report);
    if (tests.length === 0 || isCut || outcome === "TIMED OUT") tests.push("(the file as a whole)");
    return tests.map((test) => ({ file, test }));
  });
}

/** @returns whether all failures are listed differences */
function judge(output) {
  const [, passed, skipped] = /^(\d+) passed, \d+ failed, (\d+) skipped\n$/m.exec(output) ?? [];
  let failed = passed === undefined ? 1 : 0;
  for (const { file, test } of failuresIn(output)) {
    const known = differences.find((one) => one.file === file && one.test === test);
    console.log(
      `${known ? "Differs" : "BROKEN"}: ${file}: ${test}${known ? `\n  Upgrade step: ${known.upgradeStep}` : ""}`,
    );
    if (!known) failed += 1;
  }
  console.log(`${release}: ${countsText({ passed: passed ?? 0, failed, skipped: skipped ?? 0 })}`);
  return failed === 0;
}

const given = process.argv.slice(2);
const namesFiles = given.some((word) => !word.startsWith("--"));
buildIfStale();
const folder = mkdtempSync(join(tmpdir(), "rockpool-released-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
assemble(folder);
const words = namesFiles ? given : [...SUITES, ...INTERNAL, ...given];
process.exitCode = judge(await runTests(folder, words)) ? 0 : 1;
