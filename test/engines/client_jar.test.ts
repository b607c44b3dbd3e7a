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

test("the jar hides neither the SDK of S3A nor the RocksDB of streams", { skip: !isReady }, () => {
  const names = execFileSync("jar", ["tf", clientJar()], { encoding: "utf8", maxBuffer: 2 ** 26 });
  const classes = names.split("\n").filter((name) => name.endsWith(".class"));
  const hiding = ["com/amazonaws/", "software/amazon/", "org/rocksdb/"].filter((folder) =>
    classes.some((name) => name.startsWith(folder)),
  );
  assert.deepEqual(hiding, []);
});
