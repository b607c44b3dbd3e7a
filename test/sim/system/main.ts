/**
 * A process of the system simulator. It prints a line of JSON for each seed of its order.
 * scripts/sim_system.mjs bundles and starts it.
 * @module
 */
import "./machine/install.ts";
import { mkdtempSync, rmSync } from "node:fs";
import { SimulatedCluster } from "./cluster.ts";
import { Dice } from "./dice.ts";
import { ContractError, Driver } from "./driver.ts";
import { Machine, machine } from "./machine/machine.ts";
import { type PlotName, scenarioOf } from "./plots.ts";
import type { Scenario } from "./scenario.ts";
import { shrink } from "./shrink.ts";
import { reached } from "./substitutes/marks.ts";
import { playWorkload, workloadOf } from "./workloads/workloads.ts";

type Order = {
  readonly seeds: readonly number[];
  readonly plot?: PlotName;
  readonly folder: string;
  readonly without: readonly string[];
  readonly isTraced: boolean;
  readonly shrinks: boolean;
};

const RUN_MAX_MS = 120 * 60_000;
const order = JSON.parse(process.argv[2] ?? "{}") as Order;

type Player = Pick<Driver, "counts" | "playedRounds">;

async function simulate({ seed, setup, rounds, workload }: Scenario, isTraced = false) {
  const { scheduler } = new Machine(seed);
  reached.clear();
  const folder = mkdtempSync(`${order.folder}/`);
  if (isTraced) scheduler.onLine = (line) => line.includes(" · ") || console.error(line);
  const isUpgraded = rounds[0]?.faults[0]?.kind === "upgrade";
  let player: Player = { counts: {}, playedRounds: 0 };
  const failure = await machine()
    .run(async () => {
      machine().watchdog(RUN_MAX_MS, () =>
        scheduler.fail(new ContractError("live", "a call hangs")),
      );
      const cluster = await SimulatedCluster.start(setup, folder, isUpgraded);
      if (workload === undefined) {
        const driver = new Driver(cluster, order.without);
        player = driver;
        return driver.play(rounds);
      }
      const dice = new Dice(seed, setup);
      player.counts[`workloads ${workload}`] = await playWorkload(workload, cluster, dice);
    })
    .then(
      () => null,
      (error: Error) =>
        error instanceof ContractError
          ? { rule: error.rule, kind: error.kind, message: error.message }
          : { rule: "crash", kind: error.message.slice(0, 60), message: error.stack },
    );
  rmSync(folder, { recursive: true });
  const { hash, nowMs: virtualMs, eventCount } = scheduler;
  return {
    seed,
    setup,
    hash,
    virtualMs,
    eventCount,
    rounds: player.playedRounds,
    counts: player.counts,
    marks: [...reached],
    failure,
  };
}

async function simulateAndShrink(whole: Scenario) {
  const result = await simulate(whole);
  if (result.failure === null) return result;
  const failing = { ...whole, rounds: whole.rounds.slice(0, result.rounds) };
  const scenario = await shrink(
    failing,
    async (smaller) => (await simulate(smaller)).failure?.rule === result.failure?.rule,
  );
  return { ...(await simulate(scenario, order.isTraced)), scenario };
}

for (const event of ["unhandledRejection", "uncaughtException"])
  process.on(event, (error: Error) => machine().scheduler.fail(error));

for (const seed of order.seeds) {
  const began = process.cpuUsage();
  const scenario = workloadOf(seed, order.plot) ?? scenarioOf(seed, order);
  const result = await (order.shrinks
    ? simulateAndShrink(scenario)
    : simulate(scenario, order.isTraced));
  const { user, system } = process.cpuUsage(began);
  console.log(JSON.stringify({ ...result, cpuMs: (user + system) / 1000 }));
}
