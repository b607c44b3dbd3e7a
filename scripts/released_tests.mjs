/**
 * Runs the black-box tests of the last release, unchanged, against this build: a copy of the
 * checkout gets that release's `test/`. Only the tests in test/released_differences.json may fail.
 * Their imports follow the sources that have moved (moved_sources.mjs).
 *
 *   npm run test:released                       the suites with real processes
 *   npm run test:released -- test/process/s3    the files whose path begins so
 *   npm run test:released -- --changed          the files that were edited or deleted since
 *   npm run test:released -- --release=14cedc8  the tests of an earlier release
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
import { followMoves, isEdited } from "./moved_sources.mjs";
import { buildIfStale } from "./prepare.mjs";
import { countsText } from "./run_bundles.mjs";
import "./help.mjs";

const RELEASE = "--release=";
const SUITES = [
  ...["process/", "interop/", "failover/", "smoke/", "browser/", "hosts/", "edge/"],
  ...[
    "hdfs",
    "s3",
    "azure",
    "python",
    "zookeeper",
    "leader_election",
    "store_events",
    "write_counts",
  ].map((name) => `services/${name}`),
  ...["engines/spark_secured", "engines/hadoop", "engines/tables", "alluxio/metadata"],
].map((prefix) => `test/${prefix}`);

/** What may differ from a later release may also differ from this one. The newest is listed first. */
function releaseNamed(name) {
  const all = JSON.parse(readFileSync("test/released_differences.json", "utf8"));
  const names = all.map((one) => one.release);
  const at = names.indexOf(name ?? names[0]);
  if (at < 0) {
    console.error(`Unknown release ${name}. Choose one of ${names.join(", ")}`);
    process.exit(2);
  }
  return {
    release: names[at],
    differences: all.slice(0, at + 1).flatMap((one) => one.differences),
  };
}

const given = process.argv.slice(2);
const { release, differences } = releaseNamed(
  given.find((word) => word.startsWith(RELEASE))?.slice(RELEASE.length),
);

const git = (...words) => execFileSync("git", words, { maxBuffer: 1024 ** 3 });
const linesOf = (bytes) => String(bytes).split("\n").filter(Boolean);

function changedFiles() {
  return linesOf(git("diff", "--name-only", "--no-renames", "--diff-filter=MD", release, "test"))
    .filter((path) => path.endsWith(".test.ts"))
    .filter((path) => SUITES.some((prefix) => path.startsWith(prefix)))
    .filter(
      (path) =>
        !existsSync(path) ||
        isEdited(String(git("show", `${release}:${path}`)), readFileSync(path, "utf8")),
    );
}

function assemble(folder) {
  const sources = linesOf(git("ls-files", "-co", "--exclude-standard", "--", ":!test"));
  // Releases had test/rpc in src/. The build comes last, so that it is newer than its sources.
  for (const path of [
    ...sources,
    "test/rpc",
    "src/network/proto/gen",
    "workers-runtime/dist",
    "dist",
  ].filter(existsSync))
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
  chmodSync(folder, 0o755); // some tests run commands as other users
}

/** Passes the output on, and resolves to it. */
async function runTests(folder, words) {
  const child = spawn(process.execPath, ["scripts/process_tests.mjs", ...words], {
    cwd: folder,
    env: {
      ROCKPOOL_ROUNDS: "2",
      ...process.env,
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
      `${known ? "Differs" : "BROKEN"}: ${file}: ${test}${known ? `\n  ${known.reason}` : ""}`,
    );
    if (!known) failed += 1;
  }
  console.log(`${release}: ${countsText({ passed: passed ?? 0, failed, skipped: skipped ?? 0 })}`);
  return failed === 0;
}

const flags = given.filter((word) => /^--(?!changed$|release=)/.test(word));
const named = given.filter((word) => !word.startsWith("--"));
const fallback = named.length === 0 ? SUITES : [];
const files = [...named, ...(given.includes("--changed") ? changedFiles() : fallback)];
if (files.length === 0) console.log(`No black-box test has changed since ${release}`);
else {
  buildIfStale();
  const folder = mkdtempSync(join(tmpdir(), "rockpool-released-"));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  assemble(folder);
  process.exitCode = judge(await runTests(folder, [...files, ...flags])) ? 0 : 1;
}
