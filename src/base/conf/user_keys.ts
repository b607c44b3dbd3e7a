/**
 * Properties of clients: for the command line, and defaults that masters give to every client.
 * @module
 */
import {
  BOOLEAN,
  classOf,
  DATASIZE,
  DURATION,
  INTEGER,
  keySpec,
  oneOf,
  POSITIVE_DURATION,
  STRING,
  unsetKeySpec,
} from "./key_spec.ts";

const POLICIES = [
  "LocalFirstPolicy",
  "LocalFirstAvoidEvictionPolicy",
  "MostAvailableFirstPolicy",
  "RoundRobinPolicy",
  "SpecificHostPolicy",
  "DeterministicHashPolicy",
  "CapacityBaseRandomPolicy",
  "CapacityBasedDeterministicHashPolicy",
];

export const UserKeys = {
  writeType: unsetKeySpec(
    "alluxio.user.file.writetype.default",
    oneOf(["MUST_CACHE", "TRY_CACHE", "CACHE_THROUGH", "THROUGH", "ASYNC_THROUGH", "NONE"]),
    {
      scope: "CLIENT",
      doc: "Where new bytes go. Unset: to a worker, and to the under store before the write succeeds. ASYNC_THROUGH is write-back",
    },
  ),
  readType: keySpec(
    "alluxio.user.file.readtype.default",
    oneOf(["NO_CACHE", "CACHE", "CACHE_PROMOTE"]),
    "CACHE",
    { scope: "CLIENT", doc: "Whether bytes that are read stay on a worker" },
  ),
  blockSize: keySpec("alluxio.user.block.size.bytes.default", DATASIZE, "64MB", {
    scope: "CLIENT",
    doc: "Block size of new files. Files from a store get the masters' value, or their path's if that is larger",
  }),
  metadataSyncInterval: keySpec("alluxio.user.file.metadata.sync.interval", DURATION, "1min", {
    scope: "CLIENT",
    doc: "Ask the under store again after this long; -1 never, 0 always. Unless it is set, every listing for a Java client asks",
  }),
  negativeCache: keySpec("rockpool.user.metadata.negative.cache", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "A name that the under store was found to lack counts as missing for the sync interval",
  }),
  relaysJavaReads: keySpec("rockpool.user.file.java.relay.enabled", BOOLEAN, "false", {
    scope: "MASTER",
    doc: "Java clients read cached files through their local worker, even with passive caching off; can be set for a path",
  }),
  metadataLoadType: keySpec(
    "alluxio.user.file.metadata.load.type",
    oneOf(["ONCE", "ALWAYS", "NEVER"]),
    "ONCE",
    { scope: "CLIENT", doc: "When the under store is asked for paths that are not known" },
  ),
  createTtl: keySpec("alluxio.user.file.create.ttl", DURATION, "-1", {
    scope: "CLIENT",
    doc: "Time to live of new files; -1 for ever",
  }),
  createTtlAction: keySpec(
    "alluxio.user.file.create.ttl.action",
    oneOf(["FREE", "DELETE", "DELETE_ALLUXIO"]),
    "FREE",
    { scope: "CLIENT", doc: "What happens to a file when its TTL expires" },
  ),
  persistsOnRename: keySpec("alluxio.user.file.persist.on.rename", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "Bring files to the under store when they are renamed",
  }),
  persistWait: keySpec("alluxio.user.file.persistence.initial.wait.time", DURATION, "0", {
    scope: "CLIENT",
    doc: "How long ASYNC_THROUGH leaves a new file in the cache alone; -1 until it is renamed or persisted by command",
  }),
  ufsTierEnabled: keySpec("alluxio.user.file.ufs.tier.enabled", BOOLEAN, "false", {
    scope: "CLIENT",
    doc: "Write blocks to the under store when the cache has no room, instead of waiting. Unless it is set, Rockpool's clients do so for default writes",
  }),
  replicationMin: keySpec("alluxio.user.file.replication.min", INTEGER, "0", {
    scope: "CLIENT",
    doc: "Fewest copies of a block",
  }),
  replicationMax: keySpec("alluxio.user.file.replication.max", INTEGER, "-1", {
    scope: "CLIENT",
    doc: "Most copies of a block; -1 for any number",
  }),
  replicationDurable: keySpec("alluxio.user.file.replication.durable", INTEGER, "1", {
    scope: "CLIENT",
    doc: "Copies of a block until its file is in the under store",
  }),
  passiveCacheEnabled: keySpec("alluxio.user.file.passive.cache.enabled", BOOLEAN, "true", {
    scope: "CLIENT",
    doc: "Cache blocks that are read from remote workers on the local worker, too",
  }),
  includeOperationId: keySpec("alluxio.user.file.include.operation.id", BOOLEAN, "true", {
    scope: "CLIENT",
    doc: "Mark calls so that a retry is never done twice",
  }),
  writeTier: keySpec("alluxio.user.file.write.tier.default", INTEGER, "0", {
    scope: "CLIENT",
    doc: "First tier for new blocks; negative counts from the last",
  }),
  writeInitMaxDuration: keySpec("alluxio.user.file.write.init.max.duration", DURATION, "2min", {
    scope: "CLIENT",
    doc: "How long a write waits for a worker",
  }),
  writePolicy: keySpec(
    "alluxio.user.block.write.location.policy.class",
    classOf(POLICIES),
    "LocalFirstPolicy",
    { scope: "CLIENT", doc: "Which worker takes a new block" },
  ),
  ufsReadPolicy: keySpec(
    "alluxio.user.ufs.block.read.location.policy",
    classOf(POLICIES),
    "LocalFirstPolicy",
    { scope: "CLIENT", doc: "Which worker reads a block from the under store" },
  ),
  blockReadRetryMaxDuration: keySpec(
    "alluxio.user.block.read.retry.max.duration",
    DURATION,
    "5min",
    {
      scope: "CLIENT",
      doc: "How long a read survives without its worker",
    },
  ),
  rpcRetryMaxDuration: keySpec("alluxio.user.rpc.retry.max.duration", DURATION, "2min", {
    scope: "ALL",
    doc: "How long a call is tried again while no master serves",
  }),
  rpcRetryBaseSleep: keySpec("alluxio.user.rpc.retry.base.sleep", POSITIVE_DURATION, "50ms", {
    scope: "CLIENT",
    doc: "Initial backoff between retries",
    aliases: ["alluxio.user.rpc.retry.base.sleep.ms"],
  }),
  rpcRetryMaxSleep: keySpec("alluxio.user.rpc.retry.max.sleep", POSITIVE_DURATION, "3sec", {
    scope: "CLIENT",
    doc: "Longest backoff between retries",
    aliases: ["alluxio.user.rpc.retry.max.sleep.ms"],
  }),
  masterPollingTimeout: keySpec("alluxio.user.master.polling.timeout", POSITIVE_DURATION, "30sec", {
    scope: "CLIENT",
    doc: "How long one master may take to say whether it leads",
  }),
  masterPollingConcurrent: keySpec("alluxio.user.master.polling.concurrent", BOOLEAN, "true", {
    scope: "CLIENT",
    doc: "Ask all masters at once which of them leads",
  }),
  streamReadTimeout: keySpec("alluxio.user.streaming.data.read.timeout", POSITIVE_DURATION, "3m", {
    scope: "CLIENT",
    doc: "A block stream without bytes for this long is dead",
    aliases: [
      "alluxio.user.network.data.timeout.ms",
      "alluxio.user.network.data.timeout",
      "alluxio.user.streaming.data.timeout",
    ],
  }),
  streamWriteTimeout: keySpec(
    "alluxio.user.streaming.data.write.timeout",
    POSITIVE_DURATION,
    "3m",
    {
      scope: "CLIENT",
      doc: "A block stream that takes no bytes for this long is dead",
    },
  ),
  readChunkSize: keySpec("alluxio.user.streaming.reader.chunk.size.bytes", DATASIZE, "1MB", {
    scope: "CLIENT",
    doc: "Bytes of one message when reading",
    aliases: ["alluxio.user.network.reader.chunk.size.bytes"],
  }),
  writeChunkSize: keySpec("alluxio.user.streaming.writer.chunk.size.bytes", DATASIZE, "1MB", {
    scope: "CLIENT",
    doc: "Bytes of one message when writing",
    aliases: ["alluxio.user.network.writer.chunk.size.bytes"],
  }),
  workerListRefresh: keySpec(
    "alluxio.user.worker.list.refresh.interval",
    POSITIVE_DURATION,
    "2min",
    {
      scope: "CLIENT",
      doc: "Age at which the list of workers is asked for again",
    },
  ),
  clusterDefaultEnabled: keySpec("alluxio.user.conf.cluster.default.enabled", BOOLEAN, "true", {
    scope: "CLIENT",
    doc: "Take the masters' defaults for what is not set here",
  }),
  confSyncInterval: keySpec("alluxio.user.conf.sync.interval", DURATION, "1min", {
    scope: "CLIENT",
    doc: "How often clients look for changed defaults",
  }),
  shortCircuitEnabled: keySpec("alluxio.user.short.circuit.enabled", BOOLEAN, "true", {
    scope: "CLIENT",
    doc: "Open the block files of a worker on the same host directly",
  }),
  dateFormat: keySpec("alluxio.user.date.format.pattern", STRING, "MM-dd-yyyy HH:mm:ss:SSS", {
    scope: "CLIENT",
    doc: "How commands print times",
  }),
} as const;
