/**
 * Takes an engine's jar and settings from `client setup`, as users do.
 * @module
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import type { LocalCluster } from "../process/local_cluster.ts";

const JARS = resolve(process.env["ROCKPOOL_CACHE"] ?? ".cache", "engines/setup");

export async function sparkSetup(cluster: LocalCluster): Promise<Record<string, string>> {
  const { exit, stdout, stderr } = await cluster.cliProcess(
    "client",
    "setup",
    "--dir",
    JARS,
    "spark",
  );
  assert.equal(exit, 0, stderr);
  return Object.fromEntries(
    [...stdout.matchAll(/^(spark[^=]+)=(.*)$/gm)].map(([, key, value]) => [key, value]),
  );
}

/** The same, for a JVM without Spark. */
export async function jvmSetup(cluster: LocalCluster) {
  const settings = await sparkSetup(cluster);
  const ofHadoop = Object.entries(settings).filter(([key]) => key.startsWith("spark.hadoop."));
  return {
    jar: settings["spark.driver.extraClassPath"] ?? assert.fail("no jar"),
    options: settings["spark.driver.defaultJavaOptions"]?.split(" ") ?? assert.fail("no options"),
    hadoop: Object.fromEntries(
      ofHadoop.map(([key, value]) => [key.replace("spark.hadoop.", ""), value]),
    ),
  };
}

export function s3aSettings(endpoint: string, accessKey: string, secret: string, prefix = "") {
  return {
    [`${prefix}fs.s3a.endpoint`]: endpoint,
    [`${prefix}fs.s3a.endpoint.region`]: "us-east-1",
    [`${prefix}fs.s3a.path.style.access`]: "true",
    [`${prefix}fs.s3a.access.key`]: accessKey,
    [`${prefix}fs.s3a.secret.key`]: secret,
  };
}
