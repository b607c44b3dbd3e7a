/**
 * Replaces src/master/model/rules.ts, so that a cluster can begin under the last release's rules.
 * @module
 */
import { MINIMUM_RULES, RULES as NEWEST } from "../../../../src/master/model/rules.ts";

// biome-ignore lint/performance/noBarrelFile: the rest of the module stays as it is
export * from "../../../../src/master/model/rules.ts";

/** Whether an upgrade from the last release raises the feature level. */
export const HAS_NEWER_RULES = NEWEST > MINIMUM_RULES;

export let RULES = NEWEST;

export function offerRules(which: "released" | "newest"): void {
  RULES = which === "released" ? MINIMUM_RULES : NEWEST;
}
