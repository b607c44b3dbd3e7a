/**
 * Installs Spark, and starts a session that runs the jobs of `spark/jobs.py`.
 * @module
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { cached, canRun, install, Jobs } from "./engine.ts";

const PYSPARK = "pyspark==3.5.7";

export function canRunSpark(): boolean {
  return canRun("SPARK", {
    java: "-version",
    mvn: "-version",
    python3: "--version",
    pip3: "--version",
  });
}

export function startSpark(settings: Readonly<Record<string, string>>, folder: string): Jobs {
  const packages = cached(PYSPARK, (partial) =>
    install("python3", ["-m", "pip", "install", "-q", "--target", partial, PYSPARK]),
  );
  const env = { ...process.env, PYTHONPATH: packages, SPARK_LOCAL_IP: "127.0.0.1" };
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
