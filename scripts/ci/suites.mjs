/**
 * The suites of CI.
 *
 *     seconds      its usual time on two cores, with other lanes busy and an empty tool cache
 *     files        prefixes of its test files. A file belongs to the suite with the longest one
 *     command      runs instead of the files
 *     watches      prefixes of the paths that it tests in particular, besides its files
 *     env          further variables
 *     isAlone      no other suite runs beside it
 */
import { testsBelow } from "../test_files.mjs";

const below = (folder, names) => names.split(/\s+/).map((name) => `${folder}/${name}`);

const JOURNAL = below("src", "consensus/raft/ consensus/journal/");
const SHARED_JOURNAL = below("src", "consensus/ufs_journal/ consensus/zookeeper/");
const JAVA_API = below("src", "network/proto/ master/services/ worker/streams/");
const BUCKETS = below("src", "ufs/s3/ master/leader/store_ops/ master/leader/sync/");
const OPERATIONS = [
  ...below("src", "client/admin/ daemon/journal/ master/health/ tools/local/rolling"),
  ...["conf/alerts.yml", "docs/runbook/", "test/services/operations.ts"],
];
const PACKAGE = ["package", "build.mjs", "bin/", "scripts/prepare"];
/** Each round waits for elections of stopped servers. `npm run test:services` does ten. */
const TWO_ROUNDS = { ROCKPOOL_ROUNDS: "2" };
const DATA_PLANE = below("src", "data_plane/ base/world/node_ network/h2/ front_ends/fuse/kernel/");
const processTests = (names) => `node scripts/process_tests.mjs ${below("test", names).join(" ")}`;

/** In every run. */
export const CORE = [
  { name: "npm-test", seconds: 190, command: "npm test", files: ["test/smoke/"], isAlone: true },
  { name: "slow-units", seconds: 245, command: "npm run unit -- --slow", isAlone: true },
  // It tells how long clients wait for the next leader.
  { name: "failover", seconds: 130, files: ["test/failover/"], isAlone: true },
  // A starved worker misses pings, and its peers then fetch its blocks a second time.
  { name: "fleet-counts", seconds: 60, files: ["test/services/fleet"], isAlone: true },
  {
    name: "system-simulator",
    seconds: 540,
    command: "node scripts/sim_system.mjs",
  },
  { name: "raft-seeds", seconds: 45, command: "node scripts/sim.mjs --seeds 10" },
  { name: "processes", seconds: 820, files: ["test/process/"] },
  { name: "mounts", seconds: 310, files: below("test/process", "mount lost_mount") },
  { name: "s3-api", seconds: 140, files: ["test/process/s3_"] },
  {
    name: "data-paths",
    seconds: 480,
    files: [
      ...below("test/process", "common_jobs edge_reads login mount. mount_hosts mount_recovery"),
      ...below("test/process", "mount_signals mount_threads s3. small_files tls workers"),
    ],
  },
  {
    name: "upgrades",
    seconds: 220,
    files: below("test/process", "mount_upgrade released rolling_upgrade"),
  },
  { name: "java-client", seconds: 340, files: ["test/interop/"] },
  { name: "write-counts", seconds: 110, files: ["test/services/write_counts"] },
  { name: "durable-writes", seconds: 120, files: ["test/services/durable_writes"] },
  {
    name: "bytes-on-public-apis",
    seconds: 30,
    env: { ROCKPOOL_NODE_INTERNALS: "false" },
    command: processTests("process/byte_paths"),
  },
];

/** Each run has a share of these: see plan.mjs. */
export const ROTATION = [
  {
    name: "command-line",
    seconds: 270,
    files: below("test/process", "cli launcher addressing"),
    watches: below("src", "tools/shell/ tools/launch/ tools/local/ cli_main"),
  },
  {
    name: "package",
    seconds: 270,
    files: ["test/process/package", "test/long/git_url"],
    watches: PACKAGE,
  },
  {
    name: "two-cores",
    seconds: 240,
    env: { ROCKPOOL_CORES: "2" },
    command: processTests(
      "smoke/ process/byte_paths process/mount.test process/s3.test process/tls",
    ),
    watches: DATA_PLANE,
  },
  {
    name: "public-apis",
    seconds: 200,
    env: { ROCKPOOL_NODE_INTERNALS: "false" },
    command: processTests("process/mount.test process/mount_recovery process/tls"),
    watches: DATA_PLANE,
  },
  {
    name: "cache-space",
    seconds: 270,
    files: below("test/process", "copies load_jobs overflow overwriting tiers"),
    watches: below("src", "worker/store/ master/leader/replication/ client/write/"),
  },
  { name: "memory", seconds: 80, files: ["test/process/memory_bounds"], watches: DATA_PLANE },
  {
    name: "containers",
    seconds: 300,
    files: [...below("test/process", "csi pods"), "test/hosts/image"],
    watches: ["deploy/", "src/front_ends/csi/", "src/front_ends/fuse/recovery/"],
  },
  {
    name: "backups",
    seconds: 150,
    files: below("test/process", "backup"),
    watches: below("src", "master/backup/ master/model/ base/kv/"),
  },
  {
    name: "damage",
    seconds: 150,
    files: ["test/process/damage"],
    watches: below("src", "consensus/journal/ base/kv/ worker/store/"),
  },
  {
    name: "membership",
    seconds: 220,
    files: below("test/process", "membership rolling."),
    watches: JOURNAL,
  },
  {
    name: "hosts",
    seconds: 260,
    files: ["test/hosts/"],
    watches: below("src", "tools/shell/hosts/ tools/launch/ tools/processes/"),
  },
  {
    name: "browser",
    seconds: 130,
    files: ["test/browser/"],
    watches: below("src", "front_ends/web/ front_ends/web_ui/"),
  },
  {
    name: "edge",
    seconds: 280,
    files: ["test/edge/"],
    watches: ["src/front_ends/edge/", "workers-runtime/"],
  },
  { name: "h2spec", seconds: 140, files: ["test/interop/h2spec"], watches: ["src/network/h2/"] },
  {
    name: "crowds",
    seconds: 240,
    files: ["test/long/crowds"],
    watches: below("src", "worker/ client/"),
  },
  {
    name: "contract",
    seconds: 60,
    files: ["test/long/contract"],
    watches: ["test/sim/system/", "src/master/leader/"],
  },

  {
    name: "s3-store",
    seconds: 520,
    files: ["test/services/s3"],
    watches: [...BUCKETS, "src/worker/fetch/"],
  },
  {
    name: "object-headers",
    seconds: 70,
    files: ["test/services/object_headers"],
    watches: [...BUCKETS, "src/front_ends/s3/"],
  },
  {
    name: "write-through",
    seconds: 40,
    files: ["test/services/mount_write_through"],
    watches: below("src", "front_ends/fuse/files/ client/write/"),
  },
  {
    name: "java-fleet",
    seconds: 30,
    files: ["test/services/fleet_java"],
    isAlone: true,
    watches: below("src", "master/services/local_relay worker/peers/"),
  },
  { name: "store-events", seconds: 100, files: ["test/services/store_events"], watches: BUCKETS },
  {
    name: "azure",
    seconds: 200,
    files: ["test/services/azure"],
    watches: ["src/ufs/azure/"],
  },
  { name: "hdfs", seconds: 400, files: ["test/services/hdfs"], watches: ["src/ufs/hdfs/"] },
  {
    name: "kerberos",
    seconds: 90,
    files: below("test/services", "hdfs_kerberos kerberos"),
    watches: ["src/ufs/hdfs/"],
  },
  {
    name: "gluster",
    seconds: 60,
    files: ["test/services/gluster"],
    watches: ["src/ufs/local/local_log"],
  },
  {
    name: "journal-stores",
    seconds: 400,
    files: ["test/services/journal_stores"],
    watches: [...SHARED_JOURNAL, "src/ufs/log_"],
  },
  {
    name: "zookeeper",
    seconds: 240,
    files: below("test/services", "zookeeper leader_election"),
    env: TWO_ROUNDS,
    watches: SHARED_JOURNAL,
  },
  ...Object.entries({ raft: 120, directory: 150, s3: 220, hdfs: 300 }).map(
    ([journal, seconds]) => ({
      name: `operations-${journal}`,
      seconds,
      files: [`test/services/operations_${journal}`],
      watches: [...(journal === "raft" ? [] : SHARED_JOURNAL), ...OPERATIONS],
    }),
  ),
  {
    name: "zookeeper-upgrade",
    seconds: 100,
    files: ["test/services/zookeeper_upgrade"],
    watches: [...SHARED_JOURNAL, ...OPERATIONS],
  },
  {
    name: "zookeeper-java",
    seconds: 90,
    files: below("test/services", "zookeeper_java zookeeper_masters"),
    env: TWO_ROUNDS,
    watches: SHARED_JOURNAL,
  },

  {
    name: "s3-cases",
    seconds: 480,
    files: ["test/services/versitygw"],
    watches: ["src/front_ends/s3/"],
  },
  {
    name: "python",
    seconds: 80,
    files: ["test/services/python"],
    watches: below("src", "front_ends/s3/ front_ends/rest/"),
  },
  {
    name: "hadoop-classes",
    seconds: 450,
    files: below("test/engines", "client_jar hadoop tables"),
    watches: ["hadoop/"],
  },
  {
    name: "java-25",
    seconds: 120,
    files: ["test/engines/newest_java"],
    watches: ["hadoop/client/"],
  },
  {
    name: "s3a",
    seconds: 360,
    files: below("test/engines", "s3a_outage s3a_parity s3a_spark"),
    watches: ["hadoop/", "src/tools/shell/cluster/engine_settings"],
  },
  { name: "hadoop-shell", seconds: 100, files: ["test/interop/hadoop_shell"], watches: JAVA_API },
  { name: "spark", seconds: 450, files: ["test/engines/spark"], watches: JAVA_API },
  {
    name: "spark-secured",
    seconds: 200,
    files: ["test/engines/spark_secured"],
    watches: ["hadoop/", "src/network/tls/", "src/network/rpc/"],
  },
  { name: "hive", seconds: 250, files: ["test/engines/hive"], watches: JAVA_API },
  { name: "flink", seconds: 200, files: ["test/engines/flink"], watches: JAVA_API },
  {
    name: "migration",
    seconds: 190,
    files: ["test/alluxio/metadata"],
    watches: ["src/master/backup/"],
  },
  { name: "alluxio-processes", seconds: 120, files: ["test/alluxio/"], watches: JAVA_API },

  {
    name: "conformance",
    seconds: 60,
    command: "npm run conformance",
    watches: ["src/consensus/raft/", "test/conformance/"],
  },
  {
    name: "fuzzers",
    seconds: 120,
    command: "node scripts/fuzz.mjs --executions 400000",
    watches: [
      ...below(
        "src",
        "consensus/journal/ master/model/ network/h2/ network/proto/ front_ends/edge/",
      ),
      "test/fuzz/",
    ],
  },
  {
    name: "raft-simulator",
    seconds: 150,
    command: "node scripts/sim.mjs --seeds 80",
    watches: JOURNAL,
  },
  {
    name: "shared-simulator",
    seconds: 100,
    command: "npm run sim -- --shared --seeds 50",
    watches: SHARED_JOURNAL,
  },
  {
    name: "chaos",
    seconds: 150,
    command: "node scripts/chaos.mjs --minutes 1",
    watches: [...JOURNAL, "test/chaos/"],
  },
  {
    name: "shared-chaos",
    seconds: 170,
    command: "npm run chaos -- --minutes 1 --shared",
    watches: [...SHARED_JOURNAL, "test/chaos/"],
  },
  {
    name: "network-faults",
    seconds: 180,
    command: "npm run chaos -- --network --short",
    watches: [...JOURNAL, "src/network/rpc/", "test/network/"],
  },
];

export const SUITES = [...CORE, ...ROTATION];

const matchLength = ({ files = [] }, path) =>
  Math.max(0, ...files.filter((prefix) => path.startsWith(prefix)).map(({ length }) => length));

export function owns(suite, path) {
  const length = matchLength(suite, path);
  return length > 0 && SUITES.every((other) => matchLength(other, path) <= length);
}

const TESTS = testsBelow("test");

export const filesOf = (suite) => TESTS.filter((path) => owns(suite, path));
