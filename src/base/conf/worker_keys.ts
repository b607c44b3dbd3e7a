/**
 * Keys of workers.
 * @module
 */
import {
  BOOLEAN,
  BUFFER_MEMORY,
  classOf,
  DATASIZE,
  DATASIZE_LIST,
  DURATION,
  decimal,
  integer,
  type KeySpec,
  keySpec,
  LIST,
  LOCATIONS,
  PORT,
  POSITIVE_DURATION,
  STRING,
  unsetKeySpec,
  type ValueType,
} from "./key_spec.ts";

/** Nine letters of permissions, as in the output of `ls`. */
const POSIX_MODE: ValueType<number> = {
  name: "STRING",
  expected: "nine letters of permissions such as rwxr-x---",
  parse: (text) => {
    if (!/^([r-][w-][x-]){3}$/.test(text)) return null;
    return [...text].reduce((mode, letter) => 2 * mode + (letter === "-" ? 0 : 1), 0);
  },
};

const SHARE = decimal({ min: 0, max: 1 });

/** More levels than any real configuration has. */
export const TIER_LEVELS_MAX = 5;

export const WorkerKeys = {
  hostname: unsetKeySpec("alluxio.worker.hostname", STRING, {
    scope: "WORKER",
    doc: "The name under which clients and masters reach this worker; unset: the host's own",
  }),
  bindHost: keySpec("alluxio.worker.bind.host", STRING, "0.0.0.0", {
    scope: "WORKER",
    doc: "The address that the RPC port listens on",
  }),
  rpcPort: keySpec("alluxio.worker.rpc.port", PORT, "29999", {
    scope: "ALL",
    doc: "The port of calls and data",
    aliases: ["alluxio.worker.port"],
  }),
  webPort: keySpec("alluxio.worker.web.port", PORT, "30000", {
    scope: "WORKER",
    doc: "The port of status page, health and metrics",
  }),
  webBindHost: keySpec("alluxio.worker.web.bind.host", STRING, "0.0.0.0", {
    scope: "WORKER",
    doc: "The address that the web port listens on",
  }),
  ramdiskSize: keySpec("alluxio.worker.ramdisk.size", DATASIZE, "1GB", {
    scope: "WORKER",
    doc: "The default quota of the first tier",
    aliases: ["alluxio.worker.memory.size"],
  }),
  dataFolder: keySpec("alluxio.worker.data.folder", STRING, "/alluxioworker/", {
    scope: "WORKER",
    doc: "The folder that is made in each tier directory; formatting removes nothing outside it",
  }),
  dataFolderMode: unsetKeySpec("alluxio.worker.data.folder.permissions", POSIX_MODE, {
    scope: "WORKER",
    doc: "Permissions of that folder, in which only its owner ever writes; unset: rwx------ where logins are required, else rwxr-xr-x",
  }),
  isSynced: keySpec("rockpool.worker.block.sync.enabled", BOOLEAN, "false", {
    scope: "WORKER",
    doc: "Whether each block is on its disk before it is acknowledged, and so survives a power cut",
  }),
  tierLevels: keySpec(
    "alluxio.worker.tieredstore.levels",
    integer({ min: 1, max: TIER_LEVELS_MAX }),
    "1",
    { scope: "WORKER", doc: "Number of tiers" },
  ),
  annotator: keySpec(
    "alluxio.worker.block.annotator.class",
    classOf(["LIRSAnnotator", "LRUAnnotator", "LRFUAnnotator"]),
    "LIRSAnnotator",
    {
      scope: "WORKER",
      doc: "Which blocks are evicted first: those only written or read once (LIRS), the least recently used, or by recency and frequency",
    },
  ),
  fetchMemory: keySpec("rockpool.worker.fetch.memory", BUFFER_MEMORY, "256MB", {
    scope: "WORKER",
    doc: "Memory for all ranges that are being read from peers and under stores; half of it may be read-ahead. Unless set: two fifths of `rockpool.data.memory`",
  }),
  fetchConcurrency: keySpec(
    "rockpool.worker.fetch.concurrency",
    integer({ min: 1, max: 4096 }),
    "48",
    {
      scope: "WORKER",
      doc: "Ranged reads of one mount at a time; throttling lowers it for a while",
    },
  ),
  drainTimeout: keySpec("rockpool.worker.drain.timeout", DURATION, "60s", {
    scope: "WORKER",
    doc: "How long a worker that is told to stop goes on persisting its files; 0: it stops at once",
  }),
  prefetchesFiles: keySpec("rockpool.worker.fetch.prefetch.files", BOOLEAN, "true", {
    scope: "WORKER",
    doc: "Prefetch other small files or footers of a directory when a mount reads many of them",
  }),
  fillsBlocks: keySpec("rockpool.worker.fetch.whole.blocks", BOOLEAN, "false", {
    scope: "WORKER",
    doc: "Fetch the whole block when a part of it is read, as Alluxio does",
  }),
  isRelayed: keySpec("rockpool.worker.fetch.relay.enabled", BOOLEAN, "true", {
    scope: "WORKER",
    doc: "Whether Java clients read through this worker, which gets blocks from the workers that own them",
  }),
  handoverRate: keySpec("rockpool.worker.handover.rate", DATASIZE, "100MB", {
    scope: "WORKER",
    doc: "Bytes a second that a joining worker gets from its peers, and a leaving one gives them; 0: none",
  }),
  lrfuStep: keySpec(
    "alluxio.worker.block.annotator.lrfu.step.factor",
    decimal({ min: 0, max: 1 }),
    "0.25",
    { scope: "WORKER", doc: "For LRFU: near 0 it acts as LFU, near 1 as LRU" },
  ),
  lrfuAttenuation: keySpec(
    "alluxio.worker.block.annotator.lrfu.attenuation.factor",
    decimal({ min: 2, max: Infinity }),
    "2.0",
    { scope: "WORKER", doc: "For LRFU: how fast old uses of a block lose weight" },
  ),
  isPromoted: keySpec("alluxio.worker.management.tier.promote.enabled", BOOLEAN, "true", {
    scope: "WORKER",
    doc: "Whether blocks that are read often move to a higher tier",
  }),
  promotePercent: keySpec(
    "alluxio.worker.management.tier.promote.quota.percent",
    integer({ min: 0, max: 100 }),
    "90",
    { scope: "WORKER", doc: "How full a tier may become by blocks that move up" },
  ),
  isAligned: keySpec("alluxio.worker.management.tier.align.enabled", BOOLEAN, "true", {
    scope: "WORKER",
    doc: "Whether cold blocks make room for blocks that should move up",
  }),
  heartbeatInterval: keySpec("alluxio.worker.block.heartbeat.interval", POSITIVE_DURATION, "1sec", {
    scope: "WORKER",
    doc: "Interval of a worker's heartbeats to the masters",
    aliases: ["alluxio.worker.block.heartbeat.interval.ms"],
  }),
  heartbeatTimeout: keySpec(
    "alluxio.worker.block.heartbeat.timeout",
    POSITIVE_DURATION,
    `\${alluxio.worker.master.connect.retry.timeout}`,
    {
      scope: "WORKER",
      doc: "After this long without any master the worker logs an error; it goes on trying",
      aliases: ["alluxio.worker.block.heartbeat.timeout.ms"],
    },
  ),
} as const;

export type TierKeys = {
  readonly alias: KeySpec<string | null>;
  readonly path: KeySpec<readonly string[] | null>;
  readonly quota: KeySpec<readonly number[] | null>;
  readonly mediumType: KeySpec<readonly string[] | null>;
  readonly highWatermark: KeySpec<number>;
  readonly lowWatermark: KeySpec<number>;
};

/** The properties of one tier. Only those of the first tier have defaults. */
function tierKeys(level: number): TierKeys {
  const prefix = `alluxio.worker.tieredstore.level${level}`;
  const scope = "WORKER";
  const first = (text: string) => (level === 0 ? text : null);
  return {
    alias: {
      ...unsetKeySpec(`${prefix}.alias`, STRING, { scope, doc: "Name of the tier" }),
      defaultText: first("MEM"),
    },
    path: {
      ...unsetKeySpec(`${prefix}.dirs.path`, LOCATIONS, { scope, doc: "Directories of the tier" }),
      defaultText: first("/mnt/ramdisk"),
    },
    quota: {
      ...unsetKeySpec(`${prefix}.dirs.quota`, DATASIZE_LIST, {
        scope,
        doc: "Bytes that each directory may hold",
      }),
      defaultText: first(`\${alluxio.worker.ramdisk.size}`),
    },
    mediumType: {
      ...unsetKeySpec(`${prefix}.dirs.mediumtype`, LIST, {
        scope,
        doc: "MEM, SSD or HDD, for each directory",
      }),
      defaultText: first(`\${${prefix}.alias}`),
    },
    highWatermark: keySpec(`${prefix}.watermark.high.ratio`, SHARE, "0.95", {
      scope,
      doc: "When the tier is fuller than this, its coldest blocks move to lower tiers",
    }),
    lowWatermark: keySpec(`${prefix}.watermark.low.ratio`, SHARE, "0.7", {
      scope,
      doc: "Blocks move down until the tier is no fuller than this",
    }),
  };
}

export const TIER_KEYS: readonly TierKeys[] = Array.from({ length: TIER_LEVELS_MAX }, (_, level) =>
  tierKeys(level),
);
