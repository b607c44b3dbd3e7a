/**
 * `npm run chaos -- --minutes N …`: runs real processes under faults; see docs/internals/chaos.md.
 * Builds the checker with Go. The daemons run from a copy, so that a new build does not affect
 * them.
 *
 * `npm run chaos -- --network [--short] [--shared] [--fault a,b]`: real network faults instead.
 */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { nodeTarget } from "../build.mjs";
import { seeCores } from "./cores.mjs";
import { buildIfStale, checkNode, installIfNeeded, root } from "./prepare.mjs";
import "./help.mjs";

/** Before each try to fetch the checker's modules. */
const FETCH_PAUSES_S = [0, 5, 20];
const CHECKER = "test/chaos/checker";

/**
 * Without Go or Porcupine, linearizability is not checked. That is a failure if the check is
 * required.
 */
function skipped(reason) {
  console.log(`\n!!! SKIPPED: linearizability is not judged. ${reason} !!!\n`);
  if (process.env.ROCKPOOL_REQUIRE_GO === "1") process.exit(1);
  return null;
}

/** Tests the checker with planted bugs, and builds it. */
function buildChecker(outfile) {
  const cwd = join(root, CHECKER);
  const go = (...words) => spawnSync("go", words, { cwd, stdio: ["ignore", "inherit", "inherit"] });
  if (spawnSync("go", ["version"], { stdio: "ignore" }).status !== 0)
    return skipped("It needs Go (https://go.dev) to build its checker.");
  const isFetched = FETCH_PAUSES_S.some((seconds) => {
    spawnSync("sleep", [`${seconds}`]);
    return go("mod", "download").status === 0;
  });
  if (!isFetched) return skipped("Porcupine could not be fetched through the Go module proxy.");
  if (go("test", "./...").status !== 0 || go("build", "-o", outfile, ".").status !== 0) {
    console.error(`The checker in ${CHECKER} is broken`);
    process.exit(1);
  }
  return outfile;
}

checkNode();
installIfNeeded();
buildIfStale();
const folder = join(root, `dist/tests/chaos-${process.pid}`);
mkdirSync(join(folder, "package/dist"), { recursive: true });
for (const name of readdirSync(join(root, "dist")).filter((file) =>
  /\.(js|cjs)(\.map)?$/.test(file),
))
  cpSync(join(root, "dist", name), join(folder, "package/dist", name));
cpSync(join(root, "package.json"), join(folder, "package/package.json"));
await build({
  ...nodeTarget,
  entryPoints: {
    main: process.argv.includes("--network") ? "test/network/main.ts" : "test/chaos/main.ts",
    client_process: "test/chaos/client_process.ts",
  },
  outdir: folder,
});
const checker = buildChecker(join(folder, "checker"));
const words = checker === null ? [] : ["--checker", checker];
seeCores();
// Ctrl-C also reaches the run, which then ends in order. This process waits for it.
process.on("SIGINT", () => {});
const { status } = spawnSync(
  process.execPath,
  ["--enable-source-maps", join(folder, "main.js"), ...process.argv.slice(2), ...words],
  { stdio: "inherit", cwd: root },
);
rmSync(folder, { recursive: true, force: true });
process.exit(status ?? 1);
