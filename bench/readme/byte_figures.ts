/**
 * Renders the results of bench/bytes.bench.ts, and calculates cores from them.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { tableOf } from "../harness.ts";

type Cost = { readonly all: number; readonly mount: number; readonly main: number };
const GBITS = [25, 100, 200];
const WRITE = "write and `fsync`";

const costs = (): Record<string, Record<string, Cost>> =>
  JSON.parse(readFileSync("bench/results/bytes.json", "utf8")).costs;

const costOf = (way: string, setup: string) =>
  costs()[way]?.[setup] ?? assert.fail(`The result lacks "${way}" with ${setup}`);

export function byteHeadlines(): string {
  const beside = (way: string, other: string) =>
    ["wasm", other].map((setup) => `${costOf(way, setup).all.toFixed(2)} s`).join(" instead of ");
  return `- **CPU for a GB beside rclone's mount:** ${beside("cached here", "rclone")} from the cache,
  ${beside("cold", "rclone")} from the bucket, and ${beside(WRITE, "rclone")} to write it.
- **WebAssembly beside JavaScript:** that cached GB takes ${beside("cached here", "js")}.`;
}

export function bytes(): string {
  const rows = Object.entries(costs()).map(([way, bySetup]) => [
    way,
    ...["rclone", "wasm", "js", "threads"].map((setup) => bySetup[setup]?.all.toFixed(2) ?? "–"),
    costOf(way, "threads").main.toFixed(2),
  ]);
  const heads = ["rclone", "`wasm`", "`js`", "`wasm`, four data threads", "… its main thread"];
  return tableOf(["CPU seconds for a GB", ...heads], rows);
}

export function cores(): string {
  const remote = costOf("cached elsewhere", "threads");
  const relayed = costOf("cached on a peer", "threads");
  const holderSeconds = remote.all - remote.mount;
  const hosts = {
    "a worker serves cached blocks": { ...remote, all: holderSeconds },
    "a mount without a worker reads them": { ...remote, all: remote.mount },
    "a mount reads them through its own worker": { ...relayed, all: relayed.all - holderSeconds },
    "mount and worker read from the bucket": costOf("cold", "threads"),
    "mount and worker write to the bucket": costOf(WRITE, "threads"),
  };
  const rows = Object.entries(hosts).map(([work, { all, main }]) => [
    work,
    ...GBITS.map((gbits) => String(Math.ceil((all * gbits) / 8))),
    `${Math.round(8 / main)} Gbit/s`,
  ]);
  const heads = GBITS.map((gbits) => `${gbits} Gbit/s`);
  return tableOf(["cores, calculated", ...heads, "one main thread carries"], rows);
}
