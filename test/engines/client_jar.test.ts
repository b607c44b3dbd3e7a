/**
 * The jar of Alluxio's client comes first on an engine's class path, so its classes hide those of
 * the same name.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { canRun, clientJar } from "./engine.ts";

const isReady = canRun("THE CLIENT'S JAR", { jar: "--version", mvn: "-version" });

/** Libraries of S3A, of streams and their state, and of metrics. */
const OF_ENGINES = [
  "com/amazonaws/",
  "software/amazon/",
  "com/rabbitmq/",
  "org/rocksdb/",
  "io/prometheus/",
];

test("the jar hides no library that engines bring", { skip: !isReady }, () => {
  const names = execFileSync("jar", ["tf", clientJar()], { encoding: "utf8", maxBuffer: 2 ** 26 });
  const classes = names.split("\n").filter((name) => name.endsWith(".class"));
  const hiding = OF_ENGINES.filter((folder) => classes.some((name) => name.startsWith(folder)));
  assert.deepEqual(hiding, []);
});
