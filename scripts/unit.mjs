/**
 * Runs unit tests: all, or those whose path begins with one of the arguments, as in `node
 * scripts/unit.mjs src/consensus/raft test/tidy`. The tests are bundled into a few files per core, because
 * one bundle per test file would start much more slowly. `--verbose` prints every test.
 * `--short` leaves out the slow files, and `--slow` runs only those.
 */
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { build } from "esbuild";
import { nodeTarget } from "../build.mjs";
import { runBundles } from "./run_bundles.mjs";
import { INTEGRATION, testsBelow } from "./test_files.mjs";
import "./help.mjs";

/** Each process takes about 1 GB. */
const PROCESSES_MAX = 4;
/** Number of bundles per process. There are several because some take far longer than others. */
const SHARDS_EACH = 3;
/** A bundle that has not ended by then hangs. The slowest takes two minutes on two free cores. */
const TIMEOUT_MS = 600_000;

/** The slowest files: they sweep fault points, run many seeds, or wait for disks and backoffs. */
const SLOW = [
  "src/base/kv/image",
  "src/consensus/journal/checkpoints/checkpoint_faults",
  "src/consensus/journal/checkpoints/checkpoints",
  "src/consensus/journal/log/wal_damage",
  "src/consensus/journal/log/wal_faults",
  "src/consensus/journal/log/wal_random",
  "src/consensus/journal/members/members",
  "src/consensus/journal/members/newcomer",
  "src/consensus/raft/random",
  "src/front_ends/edge/gateway",
  "src/master/backup/restorer",
  "src/master/leader/durability/persist_barrier",
  "src/master/leader/entry_times",
  "src/master/leader/store_ops/external_conflicts",
  "src/master/leader/store_ops/renamed_over",
  "src/master/leader/store_ops/replaced_random",
  "src/master/leader/store_ops/takeover",
  "src/master/leader/sync/evictions",
  "src/master/leader/sync/lookups_random",
  "src/master/leader/sync/tree_walks",
  "src/network/proto/codecs",
  "src/network/rpc/grpc",
  "src/tools/shell/interrupt",
  "src/ufs/azure/azure_bucket",
  "src/ufs/hdfs/hdfs_late_calls",
  "src/ufs/hdfs/hdfs_router",
  "src/ufs/hdfs/hdfs_ufs",
  "src/ufs/s3/proxy_pages",
  "src/ufs/s3/s3_copy_notes",
  "src/ufs/s3/s3_dialect",
  "src/ufs/s3/s3_directory_rename",
  "src/ufs/s3/s3_integrity",
  "src/ufs/s3/s3_log_store",
  "src/ufs/s3/s3_servers",
  "src/ufs/s3/s3_ufs",
  "src/worker/fetch/fetcher",
  "src/worker/store/block_store",
  "src/worker/store/eviction/eviction",
  "src/worker/store/eviction/waiting_writers",
  "src/worker/streams/cancel",
  "src/worker/streams/data_service",
  "src/worker/streams/overflow_write",
  "test/sim/edits/edits",
  "test/sim/sim",
].map((path) => `${path}.test.ts`);

/** A suite is run only by an argument that names its folder. */
const selects = (word, path) =>
  path.startsWith(word) && (!INTEGRATION.test(path) || INTEGRATION.test(`${word}/`));

const wanted = process.argv.slice(2).filter((argument) => !argument.startsWith("--"));
const flags = process.argv.slice(2).filter((argument) => /^--(?!short$|slow$)/.test(argument));
const selected = ["src", "workers-runtime", "test"]
  .flatMap(testsBelow)
  .filter((path) => (wanted.length === 0 ? [""] : wanted).some((word) => selects(word, path)))
  .filter((path) => !process.argv.includes(SLOW.includes(path) ? "--short" : "--slow"))
  .sort();
const hasOpenssl = spawnSync("openssl", ["version"]).status === 0;
const found = selected.filter((path) => {
  if (hasOpenssl || !readFileSync(path, "utf8").includes("certificate_fixture.ts")) return true;
  console.log(`SKIPPED ${path}: it needs openssl`);
  return false;
});
if (found.length === 0) {
  console.error(`No test matches ${wanted.join(" ")}`);
  process.exit(1);
}
const folder = `dist/tests/unit-${process.pid}`;
// More than there are cores, since many tests wait for timers and disks.
const processCount = Math.min(2 * availableParallelism(), PROCESSES_MAX);
const shardCount = Math.min(SHARDS_EACH * processCount, found.length);
const outfiles = Array.from(
  { length: shardCount },
  (_, shard) => `${folder}/shard-${shard}.test.js`,
);
/** Each entry imports the tests of a bundle. */
const entries = {
  name: "entries",
  setup(run) {
    run.onResolve({ filter: /^shard:/ }, ({ path }) => ({ path, namespace: "shard" }));
    run.onLoad({ filter: /./, namespace: "shard" }, ({ path }) => ({
      // Neighbouring files take about equally long, so they go into different bundles.
      contents: found
        .filter((_, at) => at % shardCount === Number(path.slice("shard:".length)))
        .map((test) => `import "./${test}";`)
        .join("\n"),
      resolveDir: process.cwd(),
      loader: "ts",
    }));
  },
};
await build({
  ...nodeTarget,
  splitting: true,
  plugins: [entries],
  entryPoints: outfiles.map((file, shard) => ({
    in: `shard:${shard}`,
    out: file.slice(`${folder}/`.length, -".js".length),
  })),
  outdir: folder,
});
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
const bundles = outfiles.map((path, shard) => ({
  name: shardCount === found.length ? found[shard] : `shard ${shard + 1}`,
  path,
}));
const skipped = selected.length - found.length;
const options = { concurrency: processCount, flags, timeoutMs: TIMEOUT_MS, skipped };
process.exitCode = (await runBundles(bundles, options)) ? 0 : 1;
