/**
 * Takes all cores of the machine, and counts the elections that a healthy cluster holds meanwhile.
 * @module
 */
import { cpus, loadavg } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { FileSystem } from "../src/client/file_system.ts";
import type { MasterStatus } from "../src/front_ends/web/api_types.ts";
import type { LocalCluster } from "../test/process/local_cluster.ts";
import { percentile } from "./harness.ts";

const WRITE_PAUSE_MS = 250;

/** Spins one thread for each core until this process ends. */
export function takeAllCores(): void {
  for (let core = 0; core < cpus().length; core++) new Worker("for (;;);", { eval: true }).unref();
}

/** Writes a small file and reads the term, by turns. A failed write ends the watch. */
export async function watchElections(cluster: LocalCluster, minutes: number) {
  const { webPort } = cluster.node("master", await cluster.leader());
  const termNow = async () => {
    const answer = await fetch(`http://localhost:${webPort}/api/v1/rockpool/status`);
    return ((await answer.json()) as { readonly master: MasterStatus }).master.term;
  };
  const client = await FileSystem.connect({ masters: cluster.masters, writeType: "MUST_CACHE" });
  const terms = new Set([await termNow()]);
  const loads: number[] = [];
  try {
    for (const endMs = performance.now() + minutes * 60_000; performance.now() < endMs;) {
      await client.writeFile(`/busy/${loads.length}`, "busy");
      terms.add(await termNow());
      loads.push(loadavg()[0] ?? 0);
      await delay(WRITE_PAUSE_MS);
    }
  } finally {
    await client.close();
  }
  const load = { median: percentile(loads, 0.5), most: percentile(loads, 1) };
  return { minutes, elections: terms.size - 1, writes: loads.length, load };
}
