/**
 * Installs Spark, and starts a session that runs the jobs of `spark/jobs.py`.
 * @module
 */

import assert from "node:assert/strict";
import { resolve } from "node:path";
import { fetchJars } from "../interop/java_client.ts";
import { JDK_17 } from "../jdk.ts";
import { cached, canRun, install, Jobs } from "./engine.ts";

type Release = { readonly version: string; readonly env?: NodeJS.ProcessEnv };

const LATEST: Release = { version: "4.3.0" };
/** The latest one that Iceberg supports. It brings Hadoop 3.4.2. */
export const SPARK_FOR_TABLES: Release = { version: "4.1.4", env: { JAVA_HOME: JDK_17 } };

/** The class path of S3A for the latest Spark. */
export const s3aForSpark = () => `${fetchJars("test/engines/spark/pom.xml", "spark-s3a")}/*`;

export function canRunSpark(): boolean {
  return canRun("SPARK", {
    java: "-version",
    mvn: "-version",
    python3: "--version",
    pip3: "--version",
  });
}

export function startSpark(
  settings: Readonly<Record<string, string>>,
  folder: string,
  release = LATEST,
): Jobs {
  const name = `pyspark==${release.version}`;
  const packages = cached(name, (partial) =>
    install("python3", ["-m", "pip", "install", "-q", "--target", partial, name]),
  );
  const env = { ...process.env, ...release.env, PYTHONPATH: packages, SPARK_LOCAL_IP: "127.0.0.1" };
  const words = [resolve("test/engines/spark/jobs.py"), JSON.stringify(settings)];
  return new Jobs("python3", words, { cwd: folder, env });
}

/** Each pair is what was written and what was read back: rows, sum of their ids, checksum. */
export function assertPairs(answer: unknown): void {
  for (const [what, [written, read]] of Object.entries(
    answer as Record<string, [unknown, unknown]>,
  ))
    assert.deepEqual(read, written, what);
}
