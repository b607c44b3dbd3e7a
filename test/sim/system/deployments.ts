/**
 * The settings that users run, and the ages that their clusters reach. Settings that a deployment
 * leaves open are drawn for each seed.
 * @module
 */
import type { SimRandom } from "../random.ts";
import type { Setup } from "./scenario.ts";

export const MINUTE_MS = 60_000;
export const DAY_MS = 24 * 60 * MINUTE_MS;
/** Between the product's timeouts, and beyond the longest. */
export const AGES_MS = [3 * MINUTE_MS, 20 * MINUTE_MS, 120 * MINUTE_MS, 2 * DAY_MS, 9 * DAY_MS];

/** A site file that sets nothing, on a cluster that has just started. */
export const DEFAULT_SETTINGS = {
  syncIntervalMs: MINUTE_MS,
  cachesAbsence: false,
  writesBack: false,
  requiresLogins: false,
  recoversMounts: false,
  ageMs: 0,
};

/** The settings that `npm start` and the chart share. */
const PACKAGED = {
  masters: 3,
  workers: 2,
  store: "bucket",
  mountWriteType: "DEFAULT",
  recoversMounts: true,
  tiers: 1,
  evictionOrder: "LIRS",
  fetchConcurrency: 48,
  fetchesWholeBlocks: false,
} as const;

const DEPLOYMENTS = {
  /** `npm start -- --store s3://bucket/prefix --negative-cache --mount ./files` */
  readme: () => ({ ...PACKAGED, isNested: true, cachesAbsence: true }),
  /** The Helm chart with volumes, with or without `security.logins`. */
  chart: (random) => ({ ...PACKAGED, isNested: false, requiresLogins: random.chance(0.6) }),
  defaults: () => ({}),
  /** Short intervals end in the middle of calls. */
  custom: (random) => ({
    workers: random.pick([1, 2, 3]),
    syncIntervalMs: random.pick([-1, 0, 200, 200, 3000, 3000, 12_000]),
    cachesAbsence: random.chance(0.5),
    requiresLogins: random.chance(0.3),
    recoversMounts: random.chance(0.5),
    writesBack: random.chance(0.35),
  }),
} satisfies Record<string, (random: SimRandom) => Partial<Setup>>;

export type Deployment = keyof typeof DEPLOYMENTS;

const URN = ["readme", "readme", "chart", "defaults", "custom", "custom", "custom"] as const;

export function drawDeployment(random: SimRandom, fixed?: Deployment) {
  const drawn = random.pick(URN);
  const deployment = fixed ?? drawn;
  const ageMs = random.chance(0.6) ? random.pick(AGES_MS) : 0;
  return { deployment, ...DEFAULT_SETTINGS, ageMs, ...DEPLOYMENTS[deployment](random) };
}
