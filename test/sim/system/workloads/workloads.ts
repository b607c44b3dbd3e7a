/**
 * Assigns workloads to seeds, and plays them.
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { SimulatedCluster } from "../cluster.ts";
import { AGES_MS, DAY_MS, MINUTE_MS } from "../deployments.ts";
import { Dice } from "../dice.ts";
import { ContractError } from "../driver.ts";
import { machine } from "../machine/machine.ts";
import { AMPLE_CACHE_BYTES, type Scenario, type Setup } from "../scenario.ts";
import { Checkpoints } from "./checkpoints.ts";
import { claims } from "./claims.ts";
import { coherence } from "./coherence.ts";
import { Conditions } from "./conditions.ts";
import { Fetching } from "./fetching.ts";
import { Fleet } from "./fleet.ts";
import { Freshness } from "./freshness.ts";
import { Jobs } from "./jobs.ts";
import { Leases } from "./leases.ts";
import { links } from "./links.ts";
import { Locks } from "./locks.ts";
import { Outliers } from "./outliers.ts";
import { Permissions } from "./permissions.ts";
import { pressure } from "./pressure.ts";
import { Recovery } from "./recovery.ts";
import { Storing } from "./storing.ts";
import { Surroundings } from "./surroundings.ts";
import type { Context, Workload } from "./workload.ts";
import { WriteBack } from "./write_back.ts";

type Kind = {
  readonly stepCount: number;
  readonly create: (context: Context) => Workload;
  /** Settings without which it would check nothing. */
  readonly needs?: Partial<Setup>;
  /** Limits the time that is skipped between two steps. */
  readonly skipMaxMs?: number;
};

/** The counts make them about equally expensive. */
const WORKLOADS: Readonly<Record<string, Kind>> = {
  // No client renews during a skip, and a day without a renewal ends the lease of an unnamed file.
  leases: { stepCount: 70, skipMaxMs: DAY_MS / 2, create: (context) => new Leases(context) },
  conditions: { stepCount: 20, create: (context) => new Conditions(context) },
  fetching: { stepCount: 40, create: (context) => new Fetching(context) },
  pressure: { stepCount: 30, create: pressure },
  links: { stepCount: 50, create: links },
  locks: { stepCount: 60, create: (context) => new Locks(context) },
  coherence: { stepCount: 25, create: coherence },
  jobs: { stepCount: 8, create: (context) => new Jobs(context) },
  claims: { stepCount: 12, create: claims },
  freshness: { stepCount: 16, create: (context) => new Freshness(context) },
  permissions: {
    stepCount: 6,
    create: (context) => new Permissions(context),
    needs: { requiresLogins: true },
  },
  recovery: {
    stepCount: 20,
    create: (context) => new Recovery(context),
    needs: { recoversMounts: true },
  },
  storing: {
    stepCount: 14,
    create: (context) => new Storing(context),
    needs: { writesBack: false },
  },
  writeBack: {
    stepCount: 10,
    create: (context) => new WriteBack(context),
    needs: { writesBack: false },
  },
  checkpoints: {
    stepCount: 5,
    create: (context) => new Checkpoints(context),
    needs: { mountWriteType: "ASYNC_THROUGH", writesBack: true },
  },
  surroundings: { stepCount: 2, create: (context) => new Surroundings(context) },
  outliers: {
    stepCount: 2,
    create: (context) => new Outliers(context),
    needs: { workers: 4, store: "bucket" },
  },
  fleet: {
    stepCount: 6,
    create: (context) => new Fleet(context),
    needs: { workers: 4, store: "bucket" },
  },
};
const STEP_MAX_MS = 200_000;
/** Outlasts the timeouts of connections, caches and workers. Longer times are skipped. */
const IDLE_MS = 16 * MINUTE_MS;
const SHOWN_STEPS = 12;

/** Freshness has the most mechanisms to check, and the most settings. */
const TURNS = [...Object.keys(WORKLOADS).filter((name) => name !== "surroundings"), "freshness"];

/** Every third seed plays rounds, or now and then `surroundings`. The others take turns. */
function nameOf(seed: number): string | undefined {
  if (seed % 33 === 1) return "surroundings";
  return seed % 3 === 1 ? undefined : TURNS[Math.floor((2 * seed) / 3) % TURNS.length];
}

/** @returns null for a seed or a plot of rounds */
export function workloadOf(seed: number, plot?: string): Scenario | null {
  const workload = plot ?? nameOf(seed);
  if (workload === undefined || !(workload in WORKLOADS)) return null;
  const { setup } = new Dice(seed, {
    cacheBytes: AMPLE_CACHE_BYTES,
    ...WORKLOADS[workload]?.needs,
  });
  return { seed, setup, workload, rounds: [] };
}

/** @returns the number of steps @throws ContractError */
export async function playWorkload(
  name: string,
  cluster: SimulatedCluster,
  dice: Dice,
): Promise<number> {
  const {
    stepCount,
    create,
    skipMaxMs = Infinity,
  } = WORKLOADS[name] ?? assert.fail(`there is no workload ${name}`);
  const log: unknown[][] = [];
  const note = (...words: unknown[]) => {
    log.at(-1)?.push(...words);
    cluster.note(`STEP ${words.join(" ")}`);
  };
  async function take(
    step: string,
    work: () => Promise<unknown>,
    limitMs = STEP_MAX_MS,
  ): Promise<void> {
    log.push([performance.now().toFixed(0)]);
    note(step);
    await new Promise((resolve, reject) => {
      const cancel = machine().watchdog(limitMs, () => reject(new Error("the step hangs")));
      work().then(resolve, reject).finally(cancel);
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
  for (let count = 0; count < stepCount; count++) {
    // Per seed, an aged cluster ages twice more, and one in twenty is idle.
    if (dice.setup.ageMs > 0 && dice.chance(2 / stepCount))
      await take("age", () => cluster.age(Math.min(skipMaxMs, dice.pick(AGES_MS))));
    if (dice.chance(0.05 / stepCount)) await take("idle", () => sleep(IDLE_MS), 2 * IDLE_MS);
    await dice.pick(urn)();
  }
  await take("finish", () => workload.finish());
  return stepCount;
}
