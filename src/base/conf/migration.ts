/**
 * Compares a configuration written for Alluxio with what Rockpool does with it, and names the edit
 * for each difference.
 *
 * Pure.
 * @module
 */
import { ACCEPTED_NAMES } from "./accepted_names.ts";
import type { Assignment, Configuration } from "./configuration.ts";
import { MASKED } from "./configuration.ts";
import type { KeySpec } from "./key_spec.ts";
import { ALL_KEYS, holdsSecret, keyOf } from "./keys.ts";
import { namesWithoutEffect, s3Refusals, supportOf, whyIgnored } from "./property_support.ts";
import { startRefusals } from "./start_refusals.ts";
import { TIER_KEYS, WorkerKeys } from "./worker_keys.ts";

export type Difference = {
  /** Whether Rockpool does not start before the edit is made. */
  readonly isRefused: boolean;
  readonly text: string;
  /** The change to make, and its place; null when nothing needs to be changed. */
  readonly edit: string | null;
};

/** A value that Rockpool cannot read, and the line that replaces it. */
export type Replacement = {
  readonly difference: Difference;
  /** `key=value`, with which the rest of the configuration can be read. */
  readonly definition: string;
};

/**
 * Values that stand in the files as they are, without references, and cannot be read. Each is
 * replaced by the default.
 */
export function unreadableValues(assignments: readonly Assignment[]): readonly Replacement[] {
  const last = new Map<string, { readonly spec: KeySpec<unknown>; readonly set: Assignment }>();
  for (const set of assignments) {
    const spec = keyOf(set.name);
    if (spec !== undefined) last.set(spec.key, { spec, set });
  }
  return [...last.values()].flatMap(({ spec, set: { name, value, origin } }) => {
    const text = value.trim();
    const isUnset = text === "" && spec.defaultText === null;
    if (isUnset || text.includes("${") || spec.type.parse(text) !== null) return [];
    const shown = holdsSecret(name, value) ? MASKED : value;
    const line = `${name}=${spec.defaultText ?? ""}`;
    const difference: Difference = {
      isRefused: true,
      text: `${name}=${shown} cannot be used: Rockpool takes ${spec.type.expected}`,
      edit: `${origin}: write ${line}`,
    };
    return [{ difference, definition: line }];
  });
}

/** Not of interest: a value of this machine, or one that is made of others. */
const NOT_COMPARED = /^alluxio\.(home|version)$|mediumtype$/;

function otherDefaults(configuration: Configuration): Difference[] {
  return ALL_KEYS.flatMap((spec) => {
    const there = ACCEPTED_NAMES.get(spec.key) ?? null;
    const isCompared = there !== null && !NOT_COMPARED.test(spec.key);
    if (!isCompared || configuration.isSet(spec) || supportOf(spec.key).kind !== "honoured")
      return [];
    const meaning = (text: string | null) =>
      text === null || text.includes("${") ? text : JSON.stringify(spec.type.parse(text));
    if (meaning(there) === meaning(spec.defaultText)) return [];
    return [
      {
        isRefused: false,
        text: `${spec.key} is not set: its default is ${spec.defaultText ?? "unset"} here, and ${there} in Alluxio`,
        edit: `to keep Alluxio's, add the line ${spec.key}=${there}`,
      },
    ];
  });
}

/** Alluxio sizes the first tier by the machine's memory. */
function otherRamdiskSize(configuration: Configuration, memoryBytes: number): Difference[] {
  const quota = TIER_KEYS[0]?.quota;
  const { ramdiskSize } = WorkerKeys;
  if (configuration.isSet(ramdiskSize) || (quota !== undefined && configuration.isSet(quota)))
    return [];
  const megabytes = Math.floor((memoryBytes * 2) / 3 / 1024 ** 2);
  return [
    {
      isRefused: false,
      text: `${ramdiskSize.key} is not set: workers cache up to ${ramdiskSize.defaultText} here, and up to two thirds of the memory in Alluxio`,
      edit: `to keep Alluxio's, add the line ${ramdiskSize.key}=${megabytes}MB (for a worker with as much memory as this machine)`,
    },
  ];
}

function withoutEffect(
  configuration: Configuration,
  placeOf: (name: string) => string | null,
): Difference[] {
  return namesWithoutEffect(configuration).map((name) => {
    const value = holdsSecret(name, configuration.text(name))
      ? MASKED
      : (configuration.text(name) ?? "");
    const place = placeOf(name);
    return {
      isRefused: false,
      text: `${name}=${value} has no effect: ${whyIgnored(name)}`,
      edit: place === null ? null : `${place}: the line may be taken out`,
    };
  });
}

/**
 * All differences between Alluxio and Rockpool with this configuration; refused ones first.
 * @param placeOf file and line where a name is set, or null
 */
export function migrationDifferences(
  configurations: { readonly master: Configuration; readonly worker: Configuration },
  memoryBytes: number,
  placeOf: (name: string) => string | null,
): readonly Difference[] {
  const { master, worker } = configurations;
  const refused = [...startRefusals(master, "master"), ...startRefusals(worker, "worker")].map(
    ({ message, remedy }): Difference => ({ isRefused: true, text: message, edit: remedy }),
  );
  const all = [
    ...refused,
    // A cluster without the S3 API starts all the same.
    ...s3Refusals(worker).map(({ message, remedy }) => ({
      isRefused: false,
      text: message,
      edit: remedy,
    })),
    ...otherRamdiskSize(worker, memoryBytes),
    ...otherDefaults(master),
    ...withoutEffect(master, placeOf),
    ...withoutEffect(worker, placeOf),
  ];
  return all.filter(({ text }, at) => all.findIndex((one) => one.text === text) === at);
}
