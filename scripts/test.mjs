/**
 * `npm test`: types, lint, unit tests, a short simulation, and one real cluster that loses its
 * leader. `--quick` leaves out the last two. All steps run, even after a failure. `.ci/run` has the
 * slower suites.
 */
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildIfStale, checkNode, installIfNeeded, root } from "./prepare.mjs";
import { countsText, sumOf } from "./run_bundles.mjs";

checkNode();
installIfNeeded();
buildIfStale();

const bin = (name) => join(root, "node_modules/.bin", name);
const node = process.execPath;
const tally = join(root, `dist/tally-${process.pid}`);

/** A command that counts as one test. Its output is shown only when it fails. */
function check(command, ...args) {
  const options = { cwd: root, encoding: "utf8", maxBuffer: 1 << 28 };
  const { status, stdout, stderr, error } = spawnSync(command, args, options);
  if (status !== 0) console.log(error?.message ?? stdout + stderr);
  return sumOf([status === 0 ? { passed: 1 } : { failed: 1 }]);
}

/** A script that shows its progress, and counts its tests. */
function suite(...args) {
  writeFileSync(tally, "");
  const env = { ...process.env, ROCKPOOL_TALLY: tally };
  const { status } = spawnSync(node, args, { cwd: root, stdio: "inherit", env });
  const counts = sumOf([JSON.parse(readFileSync(tally, "utf8") || "{}")]);
  rmSync(tally);
  return { ...counts, failed: Math.max(counts.failed, Number(status !== 0)) };
}

const quick = {
  types: () => check(bin("tsc")),
  "types of the web UI": () => check(bin("tsc"), "-p", "tsconfig.web_ui.json"),
  "types of the edge client": () => check(bin("tsc"), "-p", "workers-runtime/tsconfig.json"),
  lint: () => check(bin("biome"), "check"),
  "unit tests": () => suite("scripts/unit.mjs", "--short"),
};
const all = {
  ...quick,
  simulation: () => check(node, "scripts/sim.mjs", "--seeds", "2"),
  "a cluster that loses its leader": () => suite("scripts/process_tests.mjs", "test/smoke/"),
};

const results = Object.entries(process.argv.includes("--quick") ? quick : all).map(
  ([name, run]) => {
    console.log(`== ${name}`);
    const begunMs = performance.now();
    const counts = run();
    const seconds = Math.round((performance.now() - begunMs) / 1000);
    console.log(`${counts.failed === 0 ? "ok" : "FAILED"} (${seconds} s)`);
    return { ...counts, name };
  },
);
const failures = results.filter(({ failed }) => failed > 0).map(({ name }) => name);
if (failures.length > 0) console.log(`\nFailed: ${failures.join(", ")}`);
console.log(`\n${countsText(sumOf(results))}`);
process.exitCode = Number(failures.length > 0);
