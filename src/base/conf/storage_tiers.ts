/**
 * The tiers of a worker, from the properties of each level.
 *
 * Pure.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import type { Configuration } from "./configuration.ts";
import type { KeySpec } from "./key_spec.ts";
import { TIER_KEYS, type TierKeys, WorkerKeys } from "./worker_keys.ts";

export type ConfiguredTier = {
  readonly alias: string;
  readonly directories: readonly {
    /** The folder that the user named; blocks lie in `alluxio.worker.data.folder` inside it. */
    readonly path: string;
    readonly quotaBytes: number;
    readonly mediumType: string;
  }[];
  /** Shares of the tier's quota. */
  readonly watermarks: { readonly high: number; readonly low: number };
};

const refused = (message: string, remedy: string) =>
  new RockpoolError("INVALID_ARGUMENT", message, remedy);

function required<T>(configuration: Configuration, spec: KeySpec<T | null>): T {
  const value = configuration.get(spec);
  if (value !== null) return value;
  const levels = `${WorkerKeys.tierLevels.key}=${configuration.get(WorkerKeys.tierLevels)}`;
  throw refused(
    `${spec.key} is not set, although ${levels}`,
    `Set ${spec.key}, or lower ${WorkerKeys.tierLevels.key} to the number of tiers that are used`,
  );
}

/** A list with one value for each directory, or one for all. */
function forEach<T>(
  configuration: Configuration,
  spec: KeySpec<readonly T[] | null>,
  paths: { readonly key: string; readonly count: number },
): (at: number) => T {
  const values = required(configuration, spec);
  const [first] = values;
  if (first === undefined || (values.length !== 1 && values.length !== paths.count))
    throw refused(
      `${paths.key} has ${paths.count} directories and ${spec.key} ${values.length} values`,
      "Give one value for all directories, or one for each",
    );
  return (at) => values[at] ?? first;
}

function tierOf(configuration: Configuration, keys: TierKeys): ConfiguredTier {
  const alias = required(configuration, keys.alias);
  const paths = required(configuration, keys.path);
  if (paths.length === 0)
    throw refused(`${keys.path.key} names no directory`, "Name one, or several with commas");
  const list = { key: keys.path.key, count: paths.length };
  const quotaOf = forEach(configuration, keys.quota, list);
  const mediumOf =
    configuration.get(keys.mediumType) === null
      ? () => alias
      : forEach(configuration, keys.mediumType, list);
  const high = configuration.get(keys.highWatermark);
  const low = configuration.get(keys.lowWatermark);
  // A default gives way to what is set.
  const watermarks = {
    high: configuration.isSet(keys.highWatermark) ? high : Math.max(high, low),
    low: configuration.isSet(keys.lowWatermark) ? low : Math.min(high, low),
  };
  if (watermarks.low > watermarks.high)
    throw refused(
      `${keys.lowWatermark.key}=${watermarks.low} is above ${keys.highWatermark.key}=${watermarks.high}`,
      "Set the low one below the high one",
    );
  const directories = paths.map((path, at) => ({
    path,
    quotaBytes: quotaOf(at),
    mediumType: mediumOf(at),
  }));
  return { alias, directories, watermarks };
}

function repeated(values: readonly string[]): string | undefined {
  return values.find((value, at) => values.indexOf(value) !== at);
}

/**
 * The tiers of a worker, the highest first.
 * @throws RockpoolError INVALID_ARGUMENT when a level is incomplete, or when two tiers share a name
 * or a directory
 */
export function storageTiers(configuration: Configuration): readonly ConfiguredTier[] {
  const levels = TIER_KEYS.slice(0, configuration.get(WorkerKeys.tierLevels));
  const tiers = levels.map((keys) => tierOf(configuration, keys));
  const alias = repeated(tiers.map((tier) => tier.alias));
  if (alias !== undefined)
    throw refused(
      `Two tiers are called ${alias}`,
      "Give each alluxio.worker.tieredstore.levelN.alias a name of its own, such as MEM, SSD and HDD",
    );
  const plain = (path: string) => path.replace(/\/+$/, "");
  const path = repeated(tiers.flatMap((tier) => tier.directories.map((one) => plain(one.path))));
  if (path !== undefined)
    throw refused(
      `The directory ${path || "/"} is named twice in alluxio.worker.tieredstore.levelN.dirs.path`,
      "Name each directory once: its quota counts for one tier",
    );
  return tiers;
}
