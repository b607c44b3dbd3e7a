/**
 * Checks the options `--store` and `--mount` of a local cluster, and derives what it will serve.
 * @module
 */

import { basename, resolve } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { locationsOverlap } from "../../base/common/store_location.ts";
import { parseDurationMs } from "../../base/common/units.ts";
import { parseDefinition, type Variables } from "../../base/conf/environment.ts";
import { holdsSecret } from "../../base/conf/keys.ts";
import { isStoreOption, ROOT_OPTION, UfsKeys } from "../../base/conf/ufs_keys.ts";
import type { StoreFindings } from "../../ufs/configured/store_diagnosis.ts";

/** For `parseArgs`. */
export const SERVING_OPTIONS = {
  store: { type: "string" },
  endpoint: { type: "string" },
  "no-sign-request": { type: "boolean" },
  readonly: { type: "boolean" },
  shared: { type: "boolean" },
  refresh: { type: "string" },
  "negative-cache": { type: "boolean" },
  mount: { type: "string" },
} as const;

type Given = {
  readonly store?: string | undefined;
  readonly endpoint?: string | undefined;
  readonly "no-sign-request"?: boolean | undefined;
  readonly readonly?: boolean | undefined;
  readonly shared?: boolean | undefined;
  readonly refresh?: string | undefined;
  readonly "negative-cache"?: boolean | undefined;
  readonly mount?: string | undefined;
};

export type ServedStore = {
  /** A URI, or the absolute path of a folder. */
  readonly uri: string;
  /** Options of its mount. Never credentials: the daemons inherit those from the environment. */
  readonly properties: ReadonlyMap<string, string>;
  /** The store's options among the `-D` of this start. The mount keeps them for later starts. */
  readonly defined?: ReadonlyMap<string, string>;
  readonly isReadOnly: boolean;
  /** The sync interval, as the value of a property. Left out: the cluster's. */
  readonly refresh?: string;
  /** Whether new files of others, too, show only after that interval. Default: false. */
  readonly cachesAbsence?: boolean;
};

export type ServingPlan = {
  readonly store: ServedStore | null;
  /** Absolute path at which the store is mounted, or without a store the whole cluster. */
  readonly folder: string | null;
  /** Is skipped if the store turns out to be mounted already. */
  readonly checkStore?: () => Promise<StoreFindings>;
};

/** As `fs mount --format json` prints it, with masked secrets. */
export type MountRow = {
  readonly path: string;
  readonly ufsUri: string;
  readonly isReadOnly: boolean;
  readonly isShared: boolean;
  readonly properties: Readonly<Record<string, string>>;
};

type Place = {
  readonly cwd: string;
  readonly clusterDir: string;
  readonly variables: Variables;
  readonly definitions?: readonly string[];
};

export const DEFAULT_REFRESH = "1min";
const MASKED = /\*{3}/;

/** Whether a property is one that a single store may have, and holds no credential. */
function isPublicOption([key, value]: readonly [string, string]): boolean {
  return isStoreOption(ROOT_OPTION + key) && !holdsSecret(key, value) && !MASKED.test(value);
}

function definedOptions(definitions: readonly string[]): ReadonlyMap<string, string> {
  const all = definitions.flatMap((text) => parseDefinition(text, "-D") ?? []);
  return new Map(all.map(({ name, value }) => [name, value] as const).filter(isPublicOption));
}

const invalid = (message: string) => new RockpoolError("INVALID_ARGUMENT", message, "");

/** @throws RockpoolError INVALID_ARGUMENT */
export function planServing(given: Given, place: Place): ServingPlan | null {
  for (const option of ["store", "mount"] as const)
    if (given[option] === "") throw invalid(`--${option} needs a value`);
  const store = storeOf(given, place);
  const folder = given.mount === undefined ? null : resolve(place.cwd, given.mount);
  if (store === null) return folder === null ? null : { store, folder };
  if (locationsOverlap(store.uri, place.clusterDir))
    throw invalid(
      `${store.uri} overlaps the cluster's own folder ${place.clusterDir}: name another one with --dir`,
    );
  if (folder !== null && locationsOverlap(store.uri, folder))
    throw invalid(`--mount ${folder} overlaps the store that it would show: name another folder`);
  return { store, folder };
}

function storeOf(given: Given, { cwd, variables, definitions = [] }: Place): ServedStore | null {
  const { store, refresh } = given;
  if (store === undefined) {
    for (const option of [
      "endpoint",
      "no-sign-request",
      "readonly",
      "shared",
      "refresh",
      "negative-cache",
    ] as const)
      if (given[option] !== undefined) throw invalid(`--${option} needs --store`);
    return null;
  }
  if (refresh !== undefined && parseDurationMs(refresh) === null)
    throw invalid(`--refresh takes a time such as 10s or 5min, or -1 for never, not "${refresh}"`);
  const isS3 = /^s3a?:/i.test(store);
  for (const option of ["endpoint", "no-sign-request"] as const)
    if (!isS3 && given[option] !== undefined) throw invalid(`--${option} is for stores at s3://`);
  const endpoint =
    given.endpoint ?? (variables["AWS_ENDPOINT_URL_S3"] || variables["AWS_ENDPOINT_URL"] || null);
  const properties = new Map(isS3 && endpoint !== null ? endpointProperties(endpoint) : []);
  if (given["no-sign-request"] === true) properties.set(UfsKeys.s3Anonymous.key, "true");
  if (given.shared === true) properties.set(UfsKeys.sharedReading.key, "true");
  return {
    uri: /^[a-z][a-z0-9+.-]*:\//i.test(store) ? store : resolve(cwd, store),
    properties,
    defined: definedOptions(definitions),
    isReadOnly: given.readonly === true,
    ...(refresh !== undefined && { refresh }),
    ...(given["negative-cache"] === true && { cachesAbsence: true }),
  };
}

function endpointProperties(endpoint: string): ReadonlyMap<string, string> {
  if (!/^https?:\/\//i.test(endpoint) || !URL.canParse(endpoint))
    throw invalid(
      `Wrong endpoint: "${endpoint}" is no URL. Write http://HOST:PORT or https://HOST`,
    );
  return new Map([
    [UfsKeys.s3Endpoint.key, endpoint],
    // Few stores besides Amazon's have a host name for each bucket.
    [UfsKeys.s3DisableDnsBuckets.key, "true"],
  ]);
}

/** The name of a store's top-level directory. S3 clients must accept it as that of a bucket. */
export function directoryNameOf(uri: string): string {
  const words =
    basename(uri)
      .slice(0, 50)
      .toLowerCase()
      .match(/[a-z0-9]+/g) ?? [];
  return (words.join("-").length < 3 ? ["store", ...words] : words).join("-");
}

/** The options of the known mount that this start has not named, as `key=value`. */
export function keptOptions(store: ServedStore, known: MountRow | undefined): readonly string[] {
  return Object.entries(known?.properties ?? {})
    .filter(isPublicOption)
    .filter(([key]) => !store.properties.has(key) && store.defined?.has(key) !== true)
    .map((option) => option.join("="));
}

/** The command that applies options to a mount, or makes it. */
export function mountCommand(
  store: ServedStore,
  path: string,
  known?: MountRow,
): readonly string[] | null {
  const options = mountOptions(store, known);
  if (options === null) return null;
  if (known === undefined) return ["mount", ...options, path, store.uri];
  const { key } = UfsKeys.sharedReading;
  const wanted = store.properties.get(key) ?? store.defined?.get(key) ?? known.properties[key];
  // Files get their modes when they are loaded, so they must be loaded again.
  return wanted === known.properties[key]
    ? ["updateMount", ...options, path]
    : ["mount", "--remount", ...options, path, known.ufsUri];
}

/**
 * The options for `fs mount` or `fs updateMount`; null when the known mount has them all.
 * @throws RockpoolError INVALID_ARGUMENT when the update, which replaces all options, drops one
 */
export function mountOptions(store: ServedStore, known?: MountRow): readonly string[] | null {
  const present = Object.entries(known?.properties ?? {});
  const kept = present.filter(isPublicOption);
  // A mount with further options was made by hand, and no update could keep them.
  const defined = kept.length === present.length ? (store.defined ?? []) : [];
  const properties = new Map([...kept, ...defined, ...store.properties]);
  const isReadOnly = store.isReadOnly || known?.isReadOnly === true;
  if (known !== undefined) {
    const hasAll = [...properties].every(([key, value]) => known.properties[key] === value);
    if (hasAll && isReadOnly === known.isReadOnly) return null;
    const dropped = Object.keys(known.properties).filter((key) => !properties.has(key));
    if (dropped.length > 0)
      throw invalid(
        `${known.path} would lose its options ${dropped.join(", ")}: change it with \`fs updateMount\``,
      );
  }
  return [
    ...[...properties].flatMap(([key, value]) => ["--option", `${key}=${value}`]),
    ...(isReadOnly ? ["--readonly"] : []),
    ...(known?.isShared === true ? ["--shared"] : []),
  ];
}
