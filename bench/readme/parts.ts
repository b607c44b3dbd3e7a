/**
 * The runs behind the figures of the README and of its comparisons in docs/performance.md. Each
 * stores bench/results/readme/PART.json.
 * @module
 */
import { readFileSync } from "node:fs";

const COLD_WORK = "--work=large,footers,tree";

/** A bench and its flags. `minutes` is its planned time on two cores. */
export const PARTS = {
  training: { minutes: 5, words: ["training"] },
  spark: { minutes: 3, words: ["spark", "--routes=rockpool,write-back,negative-cache,magic"] },
  fleet: { minutes: 11, words: ["fleet", "--only=fan-out,pooling"] },
  cold: {
    minutes: 3,
    words: ["cold", "--systems=rockpool-mount,rclone-mount,direct", COLD_WORK],
  },
  alluxio: { minutes: 4, words: ["cold", "--systems=rockpool-java,alluxio-java", COLD_WORK] },
  small_files: { minutes: 3, words: ["small_files", "--warm-up=10"] },
  failover: { minutes: 1.5, words: ["gap", "--only=rockpool", "--trials=3", "--cap=5"] },
  alluxio_failover: { minutes: 4, words: ["gap", "--only=alluxio", "--trials=3", "--cap=16"] },
  edge: { minutes: 2, words: ["edge_site"] },
  bytes: { minutes: 5, words: ["bytes"] },
  leader: { minutes: 1, words: ["leader"] },
  core: { minutes: 1.5, words: ["core", "--pairs=2"] },
} as const;

export type Part = keyof typeof PARTS;
export const PART_NAMES = Object.keys(PARTS) as Part[];

export const resultPath = (part: Part) => `bench/results/readme/${part}.json`;

export const storedResult = <Result>(part: Part): Result =>
  JSON.parse(readFileSync(resultPath(part), "utf8"));
