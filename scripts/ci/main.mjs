/**
 * Runs the suites of scripts/ci/suites.mjs. No test is retried, and all suites run even after a
 * failure.
 *
 *   .ci/run                  npm test, the core, and this commit's share of the rotation
 *   .ci/run --all            every suite
 *   .ci/run hive flink       the suites of these names
 *   .ci/run --plan [--all]   prints the suites, and neither installs nor runs anything
 */
import { execFileSync } from "node:child_process";
import { parseArgs } from "node:util";
import { buildIfStale, checkNode, installIfNeeded } from "../prepare.mjs";
import { expectedSeconds, LANES, shareOf, stagesOf } from "./plan.mjs";
import { runSuite } from "./run_suite.mjs";
import { CORE, SUITES } from "./suites.mjs";
import "../help.mjs";

/** Older changes have no say in the choice. */
const COMMITS_MAX = 100;
const FAILURE_LINES = 100;
const FAILURE_MARKS = [/^\[[\d/]+\] (FAILED|TIMED OUT) /, /^Seed \d+ FAILS/];

function readHistory() {
  const git = (...words) => execFileSync("git", words, { encoding: "utf8", maxBuffer: 1 << 28 });
  const log = git("log", `-${COMMITS_MAX}`, "--format=%x00", "--name-only", "--no-renames");
  return {
    commit: git("rev-parse", "HEAD").trim(),
    changes: log.split("\0").map((paths) => paths.split("\n")),
  };
}

function suiteNamed(name) {
  const suite = SUITES.find((one) => one.name === name);
  if (suite !== undefined) return suite;
  console.error(`There is no suite ${name}. ".ci/run --plan --all" lists them.`);
  process.exit(2);
}

function choose({ values, positionals }) {
  if (values.all) return SUITES;
  if (positionals.length > 0) return positionals.map(suiteNamed);
  return [...CORE, ...shareOf(readHistory())];
}

const row = (name, seconds, note) => `${name.padEnd(22)}${`${seconds} s`.padStart(7)}  ${note}`;

function printPlan(stages) {
  for (const suite of stages.flat()) {
    const kind = CORE.includes(suite) ? "core" : "rotation";
    console.log(row(suite.name, suite.seconds, suite.reason ?? kind));
  }
  console.log(`About ${Math.round(expectedSeconds(stages) / 60)} minutes on two cores\n`);
}

const verdictOf = ({ suite, seconds, isPassed }) =>
  row(suite.name, seconds, `${isPassed ? "ok" : "FAILED"} (planned: ${suite.seconds} s)`);

/** The output of a suite comes in one piece when it has ended. */
async function runStage(suites) {
  const queue = suites.values();
  const results = [];
  const lane = async () => {
    for (const suite of queue) {
      console.log(`== begins: ${suite.name}`);
      const result = await runSuite(suite);
      console.log(`== ended: ${verdictOf(result)}\n${result.output}`);
      results.push(result);
    }
  };
  await Promise.all(Array.from({ length: LANES }, lane));
  return results;
}

/** What has failed in a suite, or else its last line. */
function digestOf({ suite, output }) {
  const lines = output.trimEnd().split("\n");
  const matches = FAILURE_MARKS.map((mark) => lines.filter((line) => mark.test(line)));
  const shown = matches.find(({ length }) => length > 0) ?? lines.slice(-1);
  return shown.map((line) => `${suite.name}: ${line}`).join("\n");
}

/** Failures are repeated at the end, where they are found. The last lines name all of them. */
function printSummary(results) {
  console.log(results.map(verdictOf).join("\n"));
  const failures = results.filter(({ isPassed }) => !isPassed);
  for (const { suite, output } of failures) {
    const lines = output.split("\n").filter((line) => !/^\[[\d/]+\] ok /.test(line));
    console.log(`\n== failed: .ci/run ${suite.name}\n${lines.slice(-FAILURE_LINES).join("\n")}`);
  }
  for (const failure of failures) console.log(digestOf(failure));
  const minutes = Math.round(process.uptime() / 60);
  const counts = `${results.length - failures.length} passed, ${failures.length} failed`;
  console.log(`\nSuites: ${counts}, in ${minutes} minutes`);
}

async function run(stages) {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(1));
  // Once, before lanes would do it at the same time.
  installIfNeeded();
  buildIfStale();
  const results = [];
  for (const stage of stages) results.push(...(await runStage(stage)));
  printSummary(results);
  return results.every(({ isPassed }) => isPassed);
}

checkNode();
const options = { all: { type: "boolean" }, plan: { type: "boolean" } };
const given = parseArgs({ options, allowPositionals: true });
const stages = stagesOf(choose(given));
printPlan(stages);
if (!given.values.plan) process.exitCode = (await run(stages)) ? 0 : 1;
