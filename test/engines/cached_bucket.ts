/**
 * A cluster that has `s3://lake/data` mounted with negative caching, and a JVM that calls Hadoop's
 * API with the settings of `client setup`.
 * @module
 */

import assert from "node:assert/strict";
import { userInfo } from "node:os";
import { resolve } from "node:path";
import { fetchJars } from "../interop/java_client.ts";
import { JAVA_17 } from "../jdk.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { canRunMinio, mountOptionsFor, startMinio } from "../services/minio_server.ts";
import { ACCESS_KEY, SECRET_KEY } from "../services/s3_servers.ts";
import { canRun, compiled, Jobs } from "./engine.ts";
import { jvmSetup, s3aSettings } from "./setup.ts";

const SOURCES = resolve("test/engines/s3a");
const Bucket = "lake";

export const canRunS3a = () =>
  canRun("S3A", { javac: "-version", mvn: "-version" }) && canRunMinio();

export type CachedBucket = Awaited<ReturnType<typeof startCachedBucket>>;
export type HadoopCalls = Awaited<ReturnType<typeof startCalls>>;

export async function startCachedBucket(masters = 1) {
  const minio = await startMinio(Bucket, {
    MINIO_KMS_SECRET_KEY: `key:${Buffer.alloc(32, 7).toString("base64")}`,
  });
  const put = (Key: string, Body: string | Buffer = Key) =>
    minio.client.putObject({ Bucket, Key, Body });
  await put("data/first");
  const cluster = await LocalCluster.start({
    masters,
    workers: 1,
    definitions: [
      "rockpool.user.metadata.negative.cache=true",
      "alluxio.user.file.metadata.sync.interval=1h",
      "alluxio.user.block.size.bytes.default=1MB",
      `alluxio.master.security.impersonation.${userInfo().username}.users=stranger`,
      "alluxio.user.short.circuit.enabled=false",
    ],
  });
  async function fs(...words: readonly string[]): Promise<void> {
    const { exit, stderr } = await cluster.cli("fs", ...words);
    assert.equal(exit, 0, stderr);
  }
  await fs("mount", ...mountOptionsFor(minio.endpoint), "/cached", "s3://lake/data");
  return {
    minio,
    cluster,
    put,
    fs,
    head: (Key: string) => minio.client.headObject({ Bucket, Key }),
    /** The files below a directory of the bucket. */
    async stored(directory: string): Promise<string[]> {
      const Prefix = `${directory}/`;
      const { Contents = [] } = await minio.client.listObjectsV2({ Bucket, Prefix });
      return Contents.flatMap(({ Key = "" }) =>
        Key.endsWith("/") ? [] : Key.slice(Prefix.length),
      );
    },
    signalAll(signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void {
      for (const { kind, number } of cluster.processes.nodes) cluster.kill(kind, number, signal);
    },
    stop: () => cluster.stop().finally(() => minio.stop()),
  };
}

export async function startCalls({ cluster, minio }: CachedBucket) {
  const { jar, options, hadoop } = await jvmSetup(cluster);
  const classes = compiled(SOURCES, `${fetchJars(`${SOURCES}/pom.xml`, "s3a")}/*`);
  const tuning = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
  const jobs = new Jobs(
    JAVA_17,
    [...tuning, ...options, "-cp", `${SOURCES}/site:${jar}:${classes}`, "Calls"],
    { cwd: cluster.dir, env: { ...process.env, AWS_EC2_METADATA_DISABLED: "true" } },
  );
  const direct = {
    ...s3aSettings(minio.endpoint, ACCESS_KEY, SECRET_KEY),
    "fs.s3a.directory.marker.retention": "keep", // the default since Hadoop 3.4
    "fs.s3a.committer.staging.tmp.path": `${cluster.dir}/staging`,
    "fs.s3a.committer.staging.unique-filenames": "false",
    "hadoop.tmp.dir": `${cluster.dir}/hadoop`,
  };
  return {
    /** Closes all file systems, and forgets the warnings. */
    configure: (settings = {}) => jobs.run("configure", { ...direct, ...hadoop, ...settings }),
    configureS3a: (settings = {}) => jobs.run("configure", { ...direct, ...settings }),
    /** @param key in the bucket, or a URI */
    run: (job: string, key: string, args = {}) =>
      jobs.run(job, { path: key.includes("://") ? key : `s3a://lake/${key}`, ...args }),
    warnings: () => jobs.run("warnings", {}) as Promise<string[]>,
    close: () => jobs.close(),
  };
}
