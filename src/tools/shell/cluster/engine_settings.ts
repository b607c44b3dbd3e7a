/**
 * The settings with which an engine uses a cluster through Rockpool's jar, in the engine's syntax.
 * @module
 */

import { quote } from "../../../base/common/quote.ts";
import { canonicalLocation } from "../../../base/common/store_location.ts";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { CLIENT_ADVICE } from "../../../base/conf/dynamic_keys.ts";
import { SecurityKeys } from "../../../base/conf/security_keys.ts";
import type { MountPoint } from "../../../client/file_status.ts";

export type Setting = readonly [key: string, value: string];

export type EngineSetup = {
  readonly jar: string;
  /** Alluxio's client reads these before it sees Hadoop's configuration. */
  readonly jvm: readonly Setting[];
  readonly hadoop: readonly Setting[];
};

const FS = "org.apache.hadoop.fs";
/** Hadoop's schemes for each kind of store, with their usual drivers. */
const DRIVERS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  s3: { s3a: `${FS}.s3a.S3AFileSystem`, s3: `${FS}.s3a.S3AFileSystem` },
  gs: { gs: "com.google.cloud.hadoop.fs.gcs.GoogleHadoopFileSystem" },
  wasb: {
    abfs: `${FS}.azurebfs.AzureBlobFileSystem`,
    abfss: `${FS}.azurebfs.SecureAzureBlobFileSystem`,
    wasb: `${FS}.azure.NativeAzureFileSystem`,
    wasbs: `${FS}.azure.NativeAzureFileSystem$Secure`,
  },
  oss: { oss: `${FS}.aliyun.oss.AliyunOSSFileSystem` },
  obs: { obs: `${FS}.obs.OBSFileSystem` },
};

const COMMITTERS = "rockpool.hadoop.CommitterFactory";
const FILE_COMMITTERS = "org.apache.hadoop.mapreduce.lib.output.FileOutputCommitterFactory";

const POLICY = "rockpool.failover.ResponsiveWorkerPolicy";
/** The cluster's own values of these are kept. */
const FAILOVER: readonly Setting[] = [
  ...CLIENT_ADVICE,
  ["alluxio.user.block.write.location.policy.class", POLICY],
  ["alluxio.user.ufs.block.read.location.policy", POLICY],
  // A connection whose send buffer is full does not close at once.
  ["alluxio.network.connection.shutdown.timeout", "200ms"],
];
/** Java 17 needs the second flag, and Java 8 the first to accept it. */
const JVM_FLAGS = [
  "-XX:+IgnoreUnrecognizedVMOptions",
  "--add-opens=java.base/java.nio=ALL-UNNAMED",
];

/** @param login the folder of the CA and the login for jobs; null without TLS */
export function jvmSettings(
  configuration: Configuration,
  login: string | null,
): readonly Setting[] {
  const own = new Set(configuration.setNames());
  const settings = FAILOVER.map(
    ([key, value]): Setting => [key, (own.has(key) ? configuration.text(key) : null) ?? value],
  );
  settings.push([
    "alluxio.network.tls.ssl.context.provider.classname",
    "rockpool.failover.FailoverProvider",
  ]);
  if (login !== null)
    settings.push([SecurityKeys.tlsEnabled.key, "true"], [SecurityKeys.securityDir.key, login]);
  if (configuration.get(CommonKeys.authenticationType) === "NOSASL")
    settings.push([CommonKeys.authenticationType.key, "NOSASL"]);
  return settings;
}

function schemeSettings([scheme, driver]: Setting): readonly Setting[] {
  return [
    [`fs.${scheme}.impl`, "rockpool.hadoop.CachedFileSystem"],
    [`fs.AbstractFileSystem.${scheme}.impl`, "rockpool.hadoop.CachedFs"],
    // A driver that the site's files name, such as EMR's, takes precedence.
    [`rockpool.fs.${scheme}.default.impl`, driver],
    // The committers of other stores give the same result as Hadoop's, and some refuse our class.
    [
      `mapreduce.outputcommitter.factory.scheme.${scheme}`,
      scheme.startsWith("s3") ? COMMITTERS : FILE_COMMITTERS,
    ],
  ];
}

const kindOf = ({ ufsUri }: MountPoint) => canonicalLocation(ufsUri).store.replace(/:.*/, "");

/** `URI` or `URI;ENDPOINT`, as Mounts.java parses it. */
function mountEntry({ ufsUri, properties }: MountPoint): string {
  return [ufsUri, properties.get("alluxio.underfs.s3.endpoint") ?? []]
    .flat()
    .map((part) => part.replace(/[^:/@=]+/g, encodeURIComponent))
    .join(";");
}

/** Schemes of other kinds of stores keep their drivers. */
function storeSettings(mounts: readonly MountPoint[]): readonly Setting[] {
  const served = mounts.filter((mount) => kindOf(mount) in DRIVERS);
  if (served.length === 0) return [];
  const kinds = [...new Set(served.map(kindOf))];
  return [
    ...kinds.flatMap((kind) => Object.entries(DRIVERS[kind] ?? {})).flatMap(schemeSettings),
    ["rockpool.fs.staging", "true"],
    ["rockpool.fs.fallback", "true"],
    ["rockpool.fs.mounts", served.map(mountEntry).join()],
  ];
}

export function hadoopSettings(
  masters: readonly string[],
  mounts: readonly MountPoint[],
): readonly Setting[] {
  return [
    ["fs.alluxio.impl", "alluxio.hadoop.FileSystem"],
    ["fs.AbstractFileSystem.alluxio.impl", "alluxio.hadoop.AlluxioFileSystem"],
    ["alluxio.master.nameservices.rockpool", masters.map((_, at) => `m${at + 1}`).join()],
    ...masters.map(
      (address, at): Setting => [`alluxio.master.rpc.address.rockpool.m${at + 1}`, address],
    ),
    ...storeSettings(mounts),
  ];
}

export const asProperty = ([key, value]: Setting) => `${key}=${value}`;
export const asJavaOption = (setting: Setting) => `-D${asProperty(setting)}`;
export function asXml([key, value]: Setting): string {
  const text = value.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
  return `<property><name>${key}</name><value>${text}</value></property>`;
}

const quotedIfSpaced = (word: string) => (/\s/.test(word) ? `"${word}"` : word);
const javaOptions = (jvm: readonly Setting[]) =>
  [...JVM_FLAGS, ...jvm.map(asJavaOption)].map(quotedIfSpaced);

function forSpark({ jar, jvm, hadoop }: EngineSetup): readonly string[] {
  // Jobs often name S3A's factory for its scheme, and this key takes precedence over that. It
  // applies to all schemes, so it would break MapReduce jobs that lack the jar.
  const ofCommitters: readonly Setting[] = hadoop.some(([, value]) => value === COMMITTERS)
    ? [["mapreduce.outputcommitter.factory.class", COMMITTERS]]
    : [];
  return [
    "# For conf/spark-defaults.conf. Every host needs the jar under this path.",
    ...["driver", "executor"].flatMap((role) => [
      `spark.${role}.extraClassPath=${jar}`,
      // Spark joins these with a job's own extraJavaOptions.
      `spark.${role}.defaultJavaOptions=${javaOptions(jvm).join(" ")}`,
    ]),
    ...[...hadoop, ...ofCommitters].map((setting) => `spark.hadoop.${asProperty(setting)}`),
  ];
}

function forHadoop({ jar, jvm, hadoop }: EngineSetup): readonly string[] {
  const options = javaOptions(jvm).join(" ");
  const ofTasks = [
    "mapreduce.admin.map.child.java.opts",
    "mapreduce.admin.reduce.child.java.opts",
    "yarn.app.mapreduce.am.admin-command-opts",
  ];
  return [
    "# For etc/hadoop/hadoop-env.sh. Every host needs the jar under this path.",
    `export HADOOP_CLASSPATH=${quote(jar)}\${HADOOP_CLASSPATH:+:$HADOOP_CLASSPATH}`,
    `export HADOOP_CLIENT_OPTS=${quote(options)}" $HADOOP_CLIENT_OPTS"`,
    "",
    "<!-- For etc/hadoop/core-site.xml, inside its configuration element. -->",
    "<!-- If it names a driver in fs.SCHEME.impl, rename that key to rockpool.fs.SCHEME.impl. -->",
    ...hadoop.map(asXml),
    "",
    "<!-- For etc/hadoop/mapred-site.xml, if you run MapReduce. Give jobs the jar with -libjars. -->",
    ...[
      ...ofTasks.map((key): Setting => [key, options]),
      ...hadoop.filter(([key]) => key.startsWith("mapreduce.")),
    ].map(asXml),
  ];
}

function forJava({ jar, jvm }: EngineSetup): readonly string[] {
  return [`# Options for a JVM that has ${jar} on its class path.`, ...javaOptions(jvm)];
}

export const ENGINES: ReadonlyMap<string, (setup: EngineSetup) => readonly string[]> = new Map([
  ["spark", forSpark],
  ["hadoop", forHadoop],
  ["java", forJava],
]);
