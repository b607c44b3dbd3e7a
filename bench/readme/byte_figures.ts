/**
 * Renders the results of bench/bytes.bench.ts, and calculates cores from them.
 * @module
 */
import assert from "node:assert/strict";
import { tableOf } from "../harness.ts";
import { storedResult } from "./parts.ts";

type Cost = { readonly all: number; readonly mount: number; readonly main: number };
const GBITS = [25, 100, 200];
/** Runs of the bench differ by up to this factor. */
const NOISE = 4 / 3;
const WRITE = "write and `fsync`";

const costs = () => storedResult<{ costs: Record<string, Record<string, Cost>> }>("bytes").costs;

const costOf = (way: string, setup: string) =>
  costs()[way]?.[setup] ?? assert.fail(`The result lacks "${way}" with ${setup}`);

function beside(way: string, other: string): string {
  const [own, theirs] = [costOf(way, "wasm").all, costOf(way, other).all];
  const isTie = Math.max(own / theirs, theirs / own) < NOISE;
  return `${own.toFixed(2)} s against ${theirs.toFixed(2)} s${isTie ? " (a tie)" : ""}`;
}

export function byteHeadlines(): string {
  return `- **CPU for a GB beside rclone's mount**, with four data threads: from the cache ${beside("cached here", "rclone")},
  from the bucket ${beside("cold", "rclone")}, to write it ${beside(WRITE, "rclone")}.
- **WebAssembly beside JavaScript:** that cached GB takes ${beside("cached here", "js")}.`;
}

export function bytes(): string {
  const rows = Object.entries(costs()).map(([way, bySetup]) => [
    way,
    ...["rclone", "wasm", "js", "no-threads"].map((setup) => bySetup[setup]?.all.toFixed(2) ?? "–"),
    costOf(way, "wasm").main.toFixed(2),
  ]);
  const heads = ["rclone", "`wasm`", "`js`", "`wasm` without data threads", "busiest main thread"];
  return tableOf(["CPU seconds for a GB", ...heads], rows);
}

export function cores(): string {
  const remote = costOf("cached elsewhere", "wasm");
  const relayed = costOf("cached on a peer", "wasm");
  const holderSeconds = remote.all - remote.mount;
  const hosts = {
    "a worker serves cached blocks": { ...remote, all: holderSeconds },
    "a mount without a worker reads them": { ...remote, all: remote.mount },
    "a mount reads them through its own worker": { ...relayed, all: relayed.all - holderSeconds },
    "mount and worker read from the bucket": costOf("cold", "wasm"),
    "mount and worker write to the bucket": costOf(WRITE, "wasm"),
  };
  const rows = Object.entries(hosts).map(([work, { all, main }]) => [
    work,
    ...GBITS.map((gbits) => String(Math.ceil((all * gbits) / 8))),
    `${Math.round(8 / main)} Gbit/s`,
  ]);
  const heads = GBITS.map((gbits) => `${gbits} Gbit/s`);
  return tableOf(["cores, calculated", ...heads, "one main thread carries"], rows);
}
