/**
 * Finds settings with which a master or a worker does not start, without starting it.
 *
 * Pure.
 * @module
 */
import { isRockpoolError, type RockpoolError } from "../common/errors.ts";
import { electionTimes, rootUnderStore } from "./cluster.ts";
import type { Configuration } from "./configuration.ts";
import { refusals } from "./property_support.ts";
import { storageTiers } from "./storage_tiers.ts";

/** These throw for settings that cannot be used, although each value has the right type. */
const READERS = { master: [rootUnderStore, electionTimes], worker: [storageTiers] } as const;

export function startRefusals(
  configuration: Configuration,
  kind: keyof typeof READERS,
): readonly RockpoolError[] {
  const found = [...refusals(configuration, kind)];
  for (const read of READERS[kind])
    try {
      read(configuration);
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      found.push(error);
    }
  return found;
}
