/**
 * The runs behind the README's figures. Each stores bench/results/readme/PART.json.
 * @module
 */

/** A bench and its flags. `minutes` is its planned time on two cores. */
export const PARTS = {
  rollout: { minutes: 2, words: ["fleet", "--only=fan-out", "--routes=no cache,mount"] },
  training: { minutes: 5, words: ["training"] },
  spark: { minutes: 3, words: ["spark", "--routes=rockpool,negative-cache,magic"] },
  failover: {
    minutes: 1.5,
    words: ["gap", "--only=rockpool", "--trials=3", "--cap=5"],
  },
  edge: { minutes: 2, words: ["edge_site"] },
  core: { minutes: 1.5, words: ["core", "--pairs=2"] },
  alluxio: {
    minutes: 3,
    words: [
      "cold",
      "--rounds=1",
      "--systems=rockpool-java,alluxio-java",
      "--work=large,footers,tree",
    ],
  },
} as const;

export type Part = keyof typeof PARTS;
export const PART_NAMES = Object.keys(PARTS) as Part[];

export const resultPath = (part: Part) => `bench/results/readme/${part}.json`;
