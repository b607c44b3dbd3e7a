/**
 * The tests of earlier releases import internals from src/, some of which have moved since. This
 * rewrites their imports. Add a row when you move or rename something that they use.
 */

/** Replacements, oldest first. */
const MOVES = [
  ["src/common/semaphore.ts", "src/world/concurrency.ts"],
  [/(?<=\{ forEachOf \} from "[./]+)src\/ufs\/attempts\.ts/g, "src/world/concurrency.ts"],
  [/\bforEachOf\b/g, "forEachLimited"],
  ["src/daemon/stores/under_stores.ts", "src/ufs/configured/under_stores.ts"],
  [/(?<!\w\/)\bsrc\/(common|world|conf|telemetry|kernels|kv)\b/g, "src/base/$1"],
  [/(?<!\w\/)\bsrc\/(rpc|proto|h2|tls|ldap)\b/g, "src/network/$1"],
  [/(?<!\w\/)\bsrc\/(raft|journal|ufs_journal|zookeeper)\b/g, "src/consensus/$1"],
  [/(?<!\w\/)\bsrc\/(s3|rest|fuse|csi|edge|web|web_ui)\b/g, "src/front_ends/$1"],
  [/(?<!\w\/)\bsrc\/(shell|local|launch|processes)\b/g, "src/tools/$1"],
  [/\bsrc\/tools\/processes\/(process_table|pid_file|dead_mount)\b/g, "src/base/world/$1"],
  [/\bsrc\/network\/rpc\/(grpc_server|open_server)\b/g, "test/rpc/$1"],
  [/\bdirectConnector(\(.*\))(?= \?\?)/g, "directConnector$1?.bulk"],
  [/\bdirectConnector\b/g, "directConnectors"],
  ["src/ufs/lean_connections.ts", "src/ufs/http_pool.ts"],
  ["src/ufs/lean_connection.ts", "src/ufs/http_connection.ts"],
  [/\bLeanConnections\b/g, "HttpPool"],
  [/\bLeanConnection\b/g, "BulkConnection"],
  ["DEFAULT_PATIENCE", "DEFAULT_TIMEOUTS"],
  ["patience: { helloMs", "timeouts: { helloMs"],
];

export const followMoves = (source) =>
  MOVES.reduce((text, [from, to]) => text.replaceAll(from, to), source);

const essenceOf = (source) => source.replace(/^import [^;]*;$|,(?=\s*[)\]}])|\s/gm, "");

/** Whether a test differs from its earlier version in more than imports, moves and formatting. */
export const isEdited = (earlier, source) => essenceOf(followMoves(earlier)) !== essenceOf(source);
