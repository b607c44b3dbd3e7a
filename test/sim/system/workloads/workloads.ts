/**
 * Assigns workloads to seeds, and plays them.
 * @module
 */

import assert from "node:assert/strict";
import type { SimulatedCluster } from "../cluster.ts";
import { Dice } from "../dice.ts";
import { ContractError } from "../driver.ts";
import { AMPLE_CACHE_BYTES, type Scenario } from "../scenario.ts";
import { coherence } from "./coherence.ts";
import { Conditions } from "./conditions.ts";
import { Fetching } from "./fetching.ts";
import { Jobs } from "./jobs.ts";
import { Leases } from "./leases.ts";
import { links } from "./links.ts";
import { Locks } from "./locks.ts";
import { pressure } from "./pressure.ts";
import type { Context, Workload } from "./workload.ts";

type Kind = { readonly stepCount: number; readonly create: (context: Context) => Workload };

/** The counts make them about equally expensive. */
const WORKLOADS: Readonly<Record<string, Kind>> = {
  leases: { stepCount: 70, create: (context) => new Leases(context) },
  conditions: { stepCount: 20, create: (context) => new Conditions(context) },
  fetching: { stepCount: 40, create: (context) => new Fetching(context) },
  pressure: { stepCount: 30, create: pressure },
  links: { stepCount: 50, create: links },
  locks: { stepCount: 60, create: (context) => new Locks(context) },
  coherence: { stepCount: 25, create: coherence },
  jobs: { stepCount: 8, create: (context) => new Jobs(context) },
};
const STEP_MAX_MS = 200_000;
const SHOWN_STEPS = 12;

/** The last ten of every 150 seeds run jobs. Other even seeds take the remaining workloads in turn. */
function nameOf(seed: number): string | undefined {
  if ((seed - 1) % 150 >= 140) return "jobs";
  const names = Object.keys(WORKLOADS).filter((name) => name !== "jobs");
  return seed % 2 === 0 ? names[(seed / 2) % names.length] : undefined;
}

/** @returns null for a seed or a plot of rounds */
export function workloadOf(seed: number, plot?: string): Scenario | null {
  const workload = plot ?? nameOf(seed);
  if (workload === undefined || !(workload in WORKLOADS)) return null;
  const { setup } = new Dice(seed, { cacheBytes: AMPLE_CACHE_BYTES });
  return { seed, setup, workload, rounds: [] };
}

/** @returns the number of steps @throws ContractError */
export async function playWorkload(
  name: string,
  cluster: SimulatedCluster,
  dice: Dice,
): Promise<number> {
  const { stepCount, create } = WORKLOADS[name] ?? assert.fail(`there is no workload ${name}`);
  const log: unknown[][] = [];
  const note = (...words: unknown[]) => {
    log.at(-1)?.push(...words);
    cluster.note(`STEP ${words.join(" ")}`);
  };
  async function take(step: string, work: () => Promise<unknown>): Promise<void> {
    log.push([performance.now().toFixed(0)]);
    note(step);
    await new Promise((resolve, reject) => {
      const timer = setTimeout(reject, STEP_MAX_MS, new Error("the step hangs"));
      work()
        .then(resolve, reject)
        .finally(() => clearTimeout(timer));
    }).catch((error: Error) => {
      const last = log.slice(-SHOWN_STEPS).map((words) => words.join(" "));
      throw new ContractError(`${name}.${step}`, [error.message, ...last].join("\n  "));
    });
  }
  const workload = create({ cluster, dice, note });
  // Each seed favours other steps, since an even mixture seldom builds up any one state.
  const urn = Object.entries(workload.steps).flatMap(([step, [weight, work]]) =>
    Array.from({ length: weight * dice.pick([1, 1, 2]) }, () => () => take(step, work)),
  );
  await take("start", () => workload.start());
  for (let count = 0; count < stepCount; count++) await dice.pick(urn)();
  await take("finish", () => workload.finish());
  return stepCount;
}
