/**
 * Properties of masters: addresses, journal, election, metadata, and what masters expect of
 * workers.
 *
 * Some defaults differ from Alluxio's. A leader is given up after 0.8 to 5 s of silence instead of
 * 10 to 20 s. Longer configured values are respected, and a dead process is noticed at once.
 * Standbys serve their web port.
 * @module
 */
import {
  ADDRESSES,
  BOOLEAN,
  DATASIZE,
  DURATION,
  integer,
  keySpec,
  LIST,
  LOCATION,
  MODE,
  oneOf,
  PORT,
  POSITIVE_DURATION,
  STRING,
  unsetKeySpec,
  type ValueType,
} from "./key_spec.ts";

const JOURNAL = "alluxio.master.embedded.journal";

/** Minutes since midnight. */
const TIME_OF_DAY: ValueType<number> = {
  name: "STRING",
  expected: "a time such as 05:00 or 23:30",
  parse: (text) => {
    const match = /^([01]?\d|2[0-3]):([0-5]\d)$/.exec(text.trim());
    return match === null ? null : 60 * Number(match[1]) + Number(match[2]);
  },
};

export const MasterKeys = {
  hostname: unsetKeySpec("alluxio.master.hostname", STRING, {
    scope: "ALL",
    doc: "The name under which others reach this master; one of the journal addresses",
    aliases: ["alluxio.master.address"],
  }),
  bindHost: keySpec("alluxio.master.bind.host", STRING, "0.0.0.0", {
    scope: "MASTER",
    doc: "The address that the RPC port listens on",
  }),
  rpcPort: keySpec("alluxio.master.rpc.port", PORT, "19998", {
    scope: "ALL",
    doc: "The RPC port",
    aliases: ["alluxio.master.port"],
  }),
  rpcAddresses: unsetKeySpec("alluxio.master.rpc.addresses", ADDRESSES, {
    scope: "ALL",
    doc: "Where clients and workers find the masters; unset: the journal's hosts with the RPC port",
  }),
  webPort: keySpec("alluxio.master.web.port", PORT, "19999", {
    scope: "ALL",
    doc: "The port of status page, health, leader and metrics",
  }),
  webBindHost: keySpec("alluxio.master.web.bind.host", STRING, "0.0.0.0", {
    scope: "MASTER",
    doc: "The address that the web port listens on",
  }),
  webAddresses: unsetKeySpec("rockpool.master.web.addresses", ADDRESSES, {
    scope: "ALL",
    doc: "Web addresses in the order of the journal addresses, with ZooKeeper of the RPC addresses; unset: their hosts with the web port",
  }),
  journalType: keySpec("alluxio.master.journal.type", oneOf(["EMBEDDED", "UFS"]), "EMBEDDED", {
    scope: "ALL",
    doc: "EMBEDDED: the masters agree by Raft; UFS: a shared store with ZooKeeper",
  }),
  journalFolder: keySpec(
    "alluxio.master.journal.folder",
    LOCATION,
    `\${alluxio.work.dir}/journal`,
    {
      scope: "MASTER",
      doc: "The journal's local folder, or its URI on a shared store",
    },
  ),
  journalTailerSleep: keySpec("alluxio.master.journal.tailer.sleep.time", DURATION, "250ms", {
    scope: "MASTER",
    doc: "How often a standby polls a journal on a shared store",
    aliases: ["alluxio.master.journal.tailer.sleep.time.ms"],
  }),
  strictReads: keySpec("rockpool.master.journal.strict.reads", BOOLEAN, "false", {
    scope: "MASTER",
    doc: "With a journal on a shared store: reads ask that store whether another master leads, instead of ZooKeeper",
  }),
  journalAddresses: unsetKeySpec(`${JOURNAL}.addresses`, ADDRESSES, {
    scope: "ALL",
    doc: "The journal port of each master; unset: this master alone",
  }),
  journalPort: keySpec(`${JOURNAL}.port`, PORT, "19200", {
    scope: "ALL",
    doc: "The port on which masters talk to each other",
  }),
  journalBindHost: keySpec("rockpool.master.journal.bind.host", STRING, "0.0.0.0", {
    scope: "MASTER",
    doc: "The address that the journal port listens on",
  }),
  electionTimeoutMin: keySpec(`${JOURNAL}.election.timeout.min`, POSITIVE_DURATION, "800ms", {
    scope: "MASTER",
    doc: "A leader that is still connected and silent for this long may be replaced; longer where pauses were seen. One whose process died is replaced at once",
    aliases: [`${JOURNAL}.election.timeout`],
  }),
  electionTimeoutMax: keySpec(`${JOURNAL}.election.timeout.max`, POSITIVE_DURATION, "5s", {
    scope: "MASTER",
    doc: "A silent leader is replaced after this long, whatever pauses were seen; unset: 5s, or twice the minimum",
  }),
  heartbeatInterval: unsetKeySpec(`${JOURNAL}.heartbeat.interval`, POSITIVE_DURATION, {
    scope: "MASTER",
    doc: "Interval of the leader's heartbeats to its standbys; unset: an eighth of the shortest election time, 50ms or more",
  }),
  checkpointPeriodEntries: keySpec(
    "alluxio.master.journal.checkpoint.period.entries",
    integer({ min: 1000, max: 2 ** 31 - 1 }),
    "200000",
    {
      scope: "MASTER",
      doc: "Entries after which a master writes a checkpoint of its state and trims the journal",
    },
  ),
  initFromBackup: unsetKeySpec("alluxio.master.journal.init.from.backup", LOCATION, {
    scope: "MASTER",
    doc: "A backup that fills a freshly formatted cluster when it first starts",
  }),
  exitOnDemotion: keySpec("alluxio.master.journal.exit.on.demotion", BOOLEAN, "false", {
    scope: "MASTER",
    doc: "A deposed leader shuts down instead of becoming a standby",
  }),
  journalSpaceInterval: keySpec(
    "alluxio.master.journal.space.monitor.interval",
    POSITIVE_DURATION,
    "10min",
    { scope: "MASTER", doc: "How often the free space of the journal's disk is checked" },
  ),
  journalSpaceThreshold: keySpec(
    "alluxio.master.journal.space.monitor.percent.free.threshold",
    integer({ min: 0, max: 100 }),
    "10",
    {
      scope: "MASTER",
      doc: "Percentage of free space on the journal's disk below which the master warns",
    },
  ),
  backupDirectory: keySpec("alluxio.master.backup.directory", LOCATION, "/alluxio_backups", {
    scope: "MASTER",
    doc: "Where backups go: a directory of the root's under store",
  }),
  dailyBackupEnabled: keySpec("alluxio.master.daily.backup.enabled", BOOLEAN, "false", {
    scope: "MASTER",
    doc: "The leader makes a backup every day",
  }),
  dailyBackupTime: keySpec("alluxio.master.daily.backup.time", TIME_OF_DAY, "05:00", {
    scope: "MASTER",
    doc: "Time of the daily backup, in UTC",
  }),
  dailyBackupsRetained: keySpec(
    "alluxio.master.daily.backup.files.retained",
    integer({ min: 1, max: 10_000 }),
    "3",
    { scope: "MASTER", doc: "How many backups the daily backup keeps in its directory" },
  ),
  auditLogEnabled: keySpec("alluxio.master.audit.logging.enabled", BOOLEAN, "false", {
    scope: "MASTER",
    doc: "Write a line to master_audit.log for each request of a client to the namespace",
  }),
  auditLogCapacity: keySpec(
    "alluxio.master.audit.logging.queue.capacity",
    integer({ min: 1, max: 10_000_000 }),
    "10000",
    { scope: "MASTER", doc: "Lines of the audit log that may wait; beyond it they are dropped" },
  ),
  zookeeperEnabled: keySpec("alluxio.zookeeper.enabled", BOOLEAN, "false", {
    scope: "ALL",
    doc: "Elect the leader through ZooKeeper",
    aliases: ["alluxio.usezookeeper"],
  }),
  rootUfs: keySpec(
    "alluxio.master.mount.table.root.ufs",
    STRING,
    `\${alluxio.work.dir}/underFSStorage`,
    {
      scope: "MASTER",
      doc: "The under store of the root directory",
      aliases: ["alluxio.underfs.address", "alluxio.dora.client.ufs.root"],
    },
  ),
  rootReadonly: keySpec("alluxio.master.mount.table.root.readonly", BOOLEAN, "false", {
    scope: "MASTER",
    doc: "The root's under store is never written",
  }),
  rootShared: keySpec("alluxio.master.mount.table.root.shared", BOOLEAN, "true", {
    scope: "MASTER",
    doc: "All users may use the root's under store",
  }),
  rootMode: keySpec("rockpool.master.root.mode", MODE, "0755", {
    scope: "MASTER",
    doc: "Permission bits of the root directory of a new cluster",
  }),
  metastoreDir: keySpec(
    "alluxio.master.metastore.dir",
    LOCATION,
    `\${alluxio.work.dir}/metastore`,
    {
      scope: "MASTER",
      doc: "The folder of the metadata, which is rebuilt from the journal if it is lost",
      aliases: ["alluxio.master.metastore.dir.inode"],
    },
  ),
  persistenceSchedulerInterval: keySpec(
    "alluxio.master.persistence.scheduler.interval",
    POSITIVE_DURATION,
    "1s",
    { scope: "MASTER", doc: "How often the leader schedules the persistence of queued files" },
  ),
  persistenceBlacklist: keySpec(
    "alluxio.master.persistence.blacklist",
    LIST,
    "/_temporary/,/.spark-staging-,/.hive-staging",
    {
      scope: "MASTER",
      doc: "A new file whose path contains one of these strings is persisted only when it is moved elsewhere, or on demand",
    },
  ),
  persistenceBlacklistMaxDelay: keySpec(
    "rockpool.master.persistence.blacklist.max.delay",
    DURATION,
    "1h",
    {
      scope: "MASTER",
      doc: "Time after which a file on the blacklist is persisted where it is",
    },
  ),
  persistenceSuccessMarkers: keySpec(
    "rockpool.master.persistence.success.markers",
    LIST,
    "_SUCCESS",
    {
      scope: "MASTER",
      doc: "A file with one of these names is written only once its directory is persisted",
    },
  ),
  replicationCheckInterval: keySpec(
    "alluxio.master.replication.check.interval",
    POSITIVE_DURATION,
    "1min",
    {
      scope: "MASTER",
      doc: "How often the replica counts of files are checked",
    },
  ),
  standbyHeartbeatInterval: keySpec(
    "alluxio.master.standby.heartbeat.interval",
    POSITIVE_DURATION,
    "5sec",
    { scope: "MASTER", doc: "How often standbys report their configuration to the leader" },
  ),
  standbyTimeout: keySpec("alluxio.master.heartbeat.timeout", POSITIVE_DURATION, "10min", {
    scope: "MASTER",
    doc: "The report of a standby that was silent for this long is forgotten",
  }),
  eventQueues: keySpec("rockpool.master.store.events.sqs.urls", LIST, "", {
    scope: "MASTER",
    doc: "SQS queues with S3 event notifications, which the leader consumes",
  }),
  eventTokenPath: unsetKeySpec("rockpool.master.store.events.token.path", LOCATION, {
    scope: "MASTER",
    doc: "File with the bearer token of the webhook for S3 event notifications; read again when it changes; unset: there is no webhook",
  }),
  workerTimeout: keySpec("alluxio.master.worker.timeout", POSITIVE_DURATION, "5min", {
    scope: "MASTER",
    doc: "A worker that is silent for this long is lost",
    aliases: ["alluxio.master.worker.timeout.ms"],
  }),
  workerEjectionMaxPercent: keySpec(
    "rockpool.master.worker.ejection.max.percent",
    integer({ min: 0, max: 100 }),
    "20",
    {
      scope: "MASTER",
      doc: "Share of the workers that may be ejected as degraded, but at least one; 0: they are only reported",
    },
  ),
  lostWorkerDetectionInterval: keySpec(
    "alluxio.master.lost.worker.detection.interval",
    POSITIVE_DURATION,
    "10sec",
    {
      scope: "SERVER",
      doc: "How often the masters check for lost workers",
      aliases: ["alluxio.master.worker.heartbeat.interval"],
    },
  ),
  lostWorkerDeletionTimeout: keySpec(
    "alluxio.master.lost.worker.deletion.timeout",
    DURATION,
    "30min",
    {
      scope: "MASTER",
      doc: "A lost worker is forgotten after this long",
      aliases: ["alluxio.master.lost.worker.deletion.timeout.ms"],
    },
  ),
  userCallsPerSecond: keySpec(
    "rockpool.master.user.calls.per.second",
    integer({ min: 0, max: 1e6 }),
    "0",
    {
      scope: "MASTER",
      doc: "How many calls for files and directories each user may make a second; further ones wait. 0: no limit",
    },
  ),
  maxInboundMessageSize: keySpec(
    "alluxio.master.network.max.inbound.message.size",
    DATASIZE,
    "100MB",
    { scope: "MASTER", doc: "Largest RPC message that a master accepts" },
  ),
  shutdownGrace: keySpec("rockpool.shutdown.grace", DURATION, "3s", {
    scope: "SERVER",
    doc: "How long calls under way may take when the process is told to stop",
  }),
} as const;
