/**
 * Gives each case of cases.ts a simulated cluster of its own. run.mjs bundles and starts it.
 * @module
 */
import "../system/machine/install.ts";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { playLinks } from "../links.ts";
import { SimRandom } from "../random.ts";
import { SimulatedCluster } from "../system/cluster.ts";
import { Dice } from "../system/dice.ts";
import { Machine, machine } from "../system/machine/machine.ts";
import type { Setup } from "../system/scenario.ts";
import { appendsUnderFaults, type Case, FIXED_CASES, randomEdits } from "./cases.ts";

const RUN_MAX_MS = 10 * 60_000;

async function simulate(play: Case, seed: number, setup: Partial<Setup>): Promise<void> {
  const { scheduler } = new Machine(seed);
  const folder = mkdtempSync(`${tmpdir()}/rockpool-edits-`);
  if (process.env["TRACE"]) scheduler.onLine = (line) => line.includes(" · ") || console.log(line);
  try {
    await machine().run(async () => {
      machine().watchdog(RUN_MAX_MS, () => scheduler.fail(new Error("a call hangs")));
      const cluster = await SimulatedCluster.start(
        {
          ...new Dice(seed, { deployment: "defaults" }).setup,
          isNested: false,
          cacheBytes: 2 ** 30,
          tiers: 1,
          fetchesWholeBlocks: false,
          ...setup,
        },
        folder,
      );
      await play(cluster, new SimRandom(seed));
    });
    console.log(`ok ${play.name}, seed ${seed}`);
  } catch (error) {
    console.error(`FAILED ${play.name}, seed ${seed}: ${(error as Error).stack}`);
    process.exitCode = 1;
  }
  rmSync(folder, { recursive: true });
}

for (const event of ["unhandledRejection", "uncaughtException"])
  process.on(event, (error: Error) => machine().scheduler.fail(error));

const randomLinks: Case = async (cluster, random) =>
  playLinks(await cluster.connect(), cluster.auditor, random.uint32());

const [count = 2, first = 1] = process.argv.slice(2).map(Number);
for (const play of first === 1 ? FIXED_CASES : [])
  await simulate(play, 1, { store: "bucket", masters: 1, workers: 2 });
for (let seed = first; seed < first + count; seed++) {
  const store = seed % 2 === 0 ? "bucket" : "folder";
  await simulate(randomEdits, seed, { store, masters: 1, workers: 2 });
  await simulate(randomLinks, seed, { store, masters: 1, workers: 2 });
  await simulate(appendsUnderFaults, seed, { store, masters: 3, workers: 2 });
}
