/**
 * Properties that every process reads: folders, network, security, and Rockpool's own ones.
 * @module
 */
import {
  BOOLEAN,
  BUFFER_MEMORY,
  classOf,
  DURATION,
  integer,
  keySpec,
  LIST,
  LOCATION,
  MODE,
  oneOf,
  POSITIVE_DURATION,
  STRING,
  unsetKeySpec,
} from "./key_spec.ts";

/** Alluxio's documentation names KERBEROS, too; its open clients fail with it at once. */
const AUTHENTICATION_TYPE = {
  ...oneOf(["SIMPLE", "NOSASL", "CUSTOM"]),
  expected: "one of SIMPLE, NOSASL, CUSTOM (Alluxio's open clients have no KERBEROS)",
};

export const CommonKeys = {
  home: keySpec("alluxio.home", STRING, "/opt/alluxio", {
    scope: "ALL",
    doc: "The folder of the installation; ALLUXIO_HOME, else the current folder",
  }),
  confDir: keySpec("alluxio.conf.dir", STRING, `\${alluxio.home}/conf`, {
    scope: "ALL",
    doc: "The folder of alluxio-site.properties, masters and workers",
  }),
  workDir: keySpec("alluxio.work.dir", LOCATION, `\${alluxio.home}`, {
    scope: "SERVER",
    doc: "The default parent folder of journal, metastore and logs",
  }),
  logsDir: keySpec("alluxio.logs.dir", LOCATION, `\${alluxio.work.dir}/logs`, {
    scope: "ALL",
    doc: "The folder of the logs",
  }),
  dynamicUpdateEnabled: keySpec("alluxio.conf.dynamic.update.enabled", BOOLEAN, "false", {
    scope: "ALL",
    doc: "Allow `fsadmin updateConf` to change dynamic properties of running masters",
  }),
  version: keySpec("alluxio.version", STRING, "2.9.4", {
    scope: "ALL",
    doc: "The version of Alluxio that is reported to clients",
  }),
  debug: keySpec("alluxio.debug", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "Log at debug level",
  }),
  siteConfDir: unsetKeySpec("alluxio.site.conf.dir", LIST, {
    scope: "ALL",
    doc: "Folders that are searched for alluxio-site.properties; given by -D or in the environment",
  }),
  ipAddressUsed: keySpec("alluxio.network.ip.address.used", BOOLEAN, "false", {
    scope: "ALL",
    doc: "A process without a configured host name advertises its IP address",
  }),
  authenticationTimeout: keySpec(
    "alluxio.network.connection.auth.timeout",
    POSITIVE_DURATION,
    "30sec",
    { scope: "ALL", doc: "How long a login may take" },
  ),
  groupMapping: keySpec(
    "alluxio.security.group.mapping.class",
    classOf(["ShellBasedUnixGroupsMapping", "IdentityUserGroupsMapping"]),
    "ShellBasedUnixGroupsMapping",
    {
      scope: "ALL",
      doc: "Where users' groups come from: the master's operating system, or one group with the user's name",
    },
  ),
  authenticationType: keySpec(
    "alluxio.security.authentication.type",
    AUTHENTICATION_TYPE,
    "SIMPLE",
    {
      scope: "ALL",
      doc: "SIMPLE: names need a proof, except from rockpool.security.trusted.hosts; CUSTOM: they always need one; NOSASL: as SIMPLE, but permissions are off, and trusted hosts need not log in",
    },
  ),
  loginUsername: unsetKeySpec("alluxio.security.login.username", STRING, {
    scope: "CLIENT",
    doc: "Act as this user; unset: the user of the operating system",
  }),
  impersonationUsername: keySpec(
    "alluxio.security.login.impersonation.username",
    STRING,
    "_HDFS_USER_",
    { scope: "CLIENT", doc: "Whom to act for; _NONE_ for nobody, _HDFS_USER_ for Hadoop's user" },
  ),
  permissionEnabled: keySpec("alluxio.security.authorization.permission.enabled", BOOLEAN, "true", {
    scope: "ALL",
    doc: "Check permissions of files and directories",
  }),
  supergroup: keySpec(
    "alluxio.security.authorization.permission.supergroup",
    STRING,
    "supergroup",
    { scope: "MASTER", doc: "Members of this group may do everything" },
  ),
  umask: keySpec("alluxio.security.authorization.permission.umask", MODE, "022", {
    scope: "ALL",
    doc: "Bits that are removed from the modes of new files and directories",
  }),
  webUiEnabled: keySpec("alluxio.web.ui.enabled", BOOLEAN, "true", {
    scope: "SERVER",
    doc: "Serve the web UI; health, leader, metrics and the JSON behind the pages are served in any case",
  }),
  webRefreshInterval: keySpec("alluxio.web.refresh.interval", POSITIVE_DURATION, "2s", {
    scope: "SERVER",
    doc: "How often an open page of the web UI refreshes",
  }),
  webFileInfoEnabled: keySpec("alluxio.web.file.info.enabled", BOOLEAN, "true", {
    scope: "SERVER",
    doc: "Let the web UI show files, their contents and the logs",
  }),
  webActionsEnabled: keySpec("rockpool.web.actions.enabled", BOOLEAN, "true", {
    scope: "SERVER",
    doc: "Let the web port change files, elect a leader and change log levels",
  }),
  webAllowedHosts: keySpec("rockpool.web.allowed.hosts", LIST, "", {
    scope: "SERVER",
    doc: "Further names under which this process is reached, as that of a proxy; under others its web port answers health checks alone",
  }),
  webForwarding: keySpec("rockpool.web.forwarding.enabled", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "A standby passes web requests on to the leader instead of naming it; for a load balancer",
  }),
  localityNode: unsetKeySpec("alluxio.locality.node", STRING, {
    scope: "ALL",
    doc: "The machine of a worker or mount in a container; a mount prefers the workers of its own",
  }),
  slowOperationThreshold: keySpec("rockpool.slow.operation.threshold", DURATION, "1s", {
    scope: "SERVER",
    doc: "Operations that take this long are logged with where the time went; 0 logs none",
  }),
  hdfsConfiguration: keySpec(
    "alluxio.underfs.hdfs.configuration",
    LOCATION,
    `\${alluxio.conf.dir}/core-site.xml:\${alluxio.conf.dir}/hdfs-site.xml`,
    {
      scope: "SERVER",
      doc: "Hadoop's site files, separated by colons, which resolve hdfs:// URIs; missing files are skipped",
    },
  ),
  hdfsUser: unsetKeySpec("rockpool.underfs.hdfs.user", STRING, {
    scope: "SERVER",
    doc: "The user for requests to HDFS; unset: the user of the process",
  }),
  rockpoolCore: keySpec("rockpool.core", oneOf(["wasm", "js"]), "wasm", {
    scope: "ALL",
    doc: "Which twin of the kernels computes checksums: WebAssembly or JavaScript",
  }),
  dataThreads: unsetKeySpec("rockpool.data.threads", integer({ min: 0, max: 64 }), {
    scope: "ALL",
    doc: "Threads that move bytes in each worker, mount and S3 gateway. Unset: half of the cores, at most 16 and one for each 32 MiB of the budget, and none below 4 cores or 1 GiB; mounts and gateways start them on demand. A master has one thread for its requests to buckets, unless this is 0",
  }),
  bufferMemory: unsetKeySpec("rockpool.data.memory", BUFFER_MEMORY, {
    scope: "ALL",
    doc: "Budget of a process for the bytes that it moves, at most about 2 GiB. Unset: 512 MiB and 32 for each data thread; for a master or worker 640 and 160; at most half of the host or container",
  }),
  rockpoolLogFormat: keySpec("rockpool.log.format", oneOf(["text", "json"]), "text", {
    scope: "SERVER",
    doc: "Format of log lines",
  }),
  rockpoolLogLevel: keySpec(
    "rockpool.log.level",
    oneOf(["trace", "debug", "info", "warn", "error"]),
    "info",
    { scope: "SERVER", doc: "Lines below this level are left out" },
  ),
} as const;
