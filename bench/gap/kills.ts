/**
 * Measures the interruption that a client sees when the leading master is killed with -9. One
 * client writes small files continuously. The result is the longest time between two
 * acknowledgements after each kill. Any failed write fails the bench.
 *
 * With `--busy`, all cores are taken, and the kills follow so many minutes in which nothing dies. An
 * election in these minutes fails the bench.
 * @module
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { longestGapMs } from "../../test/process/gaps.ts";
import { LocalCluster } from "../../test/process/local_cluster.ts";
import { OwnWriter } from "../../test/process/own_writer.ts";
import { takeAllCores, watchElections } from "../busy_cores.ts";
import { machineFacts, numberFlag, percentile } from "../harness.ts";

const BUSY_MINUTES = numberFlag("busy", 0);
const IS_BUSY = BUSY_MINUTES > 0;
const TARGET_MS = IS_BUSY ? 300 : 150;
/** Number of acknowledgements to wait for before and after each kill. */
const PROGRESS = 20;
const KILLS = numberFlag("kills", 20);

async function measure(cluster: LocalCluster): Promise<number[]> {
  const writer = await OwnWriter.start(cluster, "/gap");
  const progress = async () => {
    const target = writer.acknowledged.length + PROGRESS;
    await cluster.until("the writer goes on", () => writer.acknowledged.length >= target);
  };
  const gapsMs: number[] = [];
  try {
    for (let round = 0; round < KILLS; round++) {
      await progress();
      const leader = await cluster.leader();
      const killedMs = Date.now();
      cluster.kill("master", leader, "SIGKILL");
      await progress();
      gapsMs.push(longestGapMs(writer.acknowledged, killedMs));
      await cluster.startProcess("master", leader);
      await cluster.untilHealthy();
    }
  } finally {
    await writer.stop();
  }
  if (writer.failures.length > 0)
    throw new Error(`Writes failed at the client: ${writer.failures.join("; ")}`);
  return gapsMs;
}

async function keepBusy(cluster: LocalCluster) {
  takeAllCores();
  const busy = await watchElections(cluster, BUSY_MINUTES);
  console.log(`${busy.elections} elections in ${busy.minutes} min at load ${busy.load.median}`);
  if (busy.elections > 0) process.exitCode = 1;
  return busy;
}

export async function measureKills(): Promise<void> {
  const cluster = await LocalCluster.start({ masters: 3, workers: 2 });
  try {
    const busy = IS_BUSY ? await keepBusy(cluster) : undefined;
    const gapsMs = await measure(cluster);
    const p50Ms = percentile(gapsMs, 0.5);
    console.log(`gaps: ${[...gapsMs].sort((a, b) => a - b).join(" ")} ms`);
    console.log(`p50 ${p50Ms} ms, max ${Math.max(...gapsMs)} ms`);
    console.log(`${p50Ms <= TARGET_MS ? "reached" : "MISSED"}: p50 at most ${TARGET_MS} ms`);
    if (p50Ms > TARGET_MS) process.exitCode = 1;
    mkdirSync("bench/results", { recursive: true });
    const measuredAt = new Date().toISOString();
    const name = IS_BUSY ? "gap_busy" : "gap";
    const result = { name, measuredAt, machine: machineFacts(), busy, gapsMs, targetMs: TARGET_MS };
    writeFileSync(`bench/results/${name}.json`, `${JSON.stringify(result, null, 2)}\n`);
  } finally {
    await cluster.stop();
  }
}
