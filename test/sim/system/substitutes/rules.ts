/**
 * Replaces src/master/model/rules.ts, so that a cluster can begin under the last release's rules.
 * @module
 */
import { RULES as NEWEST } from "../../../../src/master/model/rules.ts";

// biome-ignore lint/performance/noBarrelFile: the rest of the module stays as it is
export * from "../../../../src/master/model/rules.ts";

const RELEASED = 11;

export let RULES = NEWEST;

export function offerRules(which: "released" | "newest"): void {
  RULES = which === "released" ? RELEASED : NEWEST;
}
