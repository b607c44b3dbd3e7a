/**
 * Runs tests that start real processes: `node scripts/process_tests.mjs test/process/` runs all
 * tests below a folder, or those whose path begins with one of the arguments. One file runs at a
 * time, unless `--test-concurrency` says otherwise. `--except=PREFIX` leaves files out. Other flags
 * are for Node, as `--test-name-pattern=TEXT`; `--verbose` prints all output.
 */
import { rmSync } from "node:fs";
import { basename, join } from "node:path";
import { build } from "esbuild";
import { nodeTarget } from "../build.mjs";
import { seeCores } from "./cores.mjs";
import { buildIfStale } from "./prepare.mjs";
import { runBundles } from "./run_bundles.mjs";
import { testsBelow } from "./test_files.mjs";
import "./help.mjs";

/** A file of tests that has not ended by then hangs. Some run for a given time besides. */
const TIMEOUT_MS = (15 + Number(process.env.ROCKPOOL_MINUTES ?? 0)) * 60_000;
const CONCURRENCY = "--test-concurrency=";
const EXCEPT = "--except=";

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
const flags = options.filter((flag) => !flag.startsWith(CONCURRENCY) && !flag.startsWith(EXCEPT));
const found = testsBelow("test")
  .filter((path) => wanted.some((word) => path.startsWith(word)))
  .filter((path) => !options.some((flag) => `${EXCEPT}${path}`.startsWith(flag)));
if (found.length === 0) {
  console.error(`No test matches ${wanted.join(" ")}`);
  process.exit(1);
}
buildIfStale();
seeCores();
const folder = `dist/tests/process-${process.pid}`;
const bundleOf = (path) => join(folder, path.replaceAll("/", "-").replace(/ts$/, "js"));
// One build, since the tests share most modules.
await build({
  ...nodeTarget,
  splitting: true,
  entryPoints: found.map((path) => ({ in: path, out: basename(bundleOf(path), ".js") })),
  outdir: folder,
});

process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
const bundles = found.map((name) => ({ name, path: bundleOf(name) }));
process.exitCode = (await runBundles(bundles, { concurrency, flags, timeoutMs: TIMEOUT_MS }))
  ? 0
  : 1;
