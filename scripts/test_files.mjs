/** Finds the files of tests. */
import { readdirSync } from "node:fs";

/** Tests that start other programs. All others are unit tests. */
export const INTEGRATION =
  /^test\/(process|interop|failover|browser|hosts|services|edge|engines|alluxio|kubernetes|long|network|smoke)\//;

export const testsBelow = (folder) =>
  readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".test.ts"))
    .map((path) => `${folder}/${path}`)
    .sort();
