/**
 * Opens under stores: local directories, HDFS (by WebHDFS), S3 and the stores that speak its
 * protocol, Azure, and web servers.
 * @module
 */

import { existsSync, readFileSync } from "node:fs";
import { userInfo } from "node:os";
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { decodeText } from "../../base/common/decode_text.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { unreachable } from "../../base/common/invariant.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import type { KeySpec } from "../../base/conf/key_spec.ts";
import { ObjectStoreKeys } from "../../base/conf/object_store_keys.ts";
import { ROOT_OPTION, UfsKeys } from "../../base/conf/ufs_keys.ts";
import { KNOWN_STORES } from "../../base/conf/under_store_uris.ts";
import { HeaderCache } from "../../base/world/header_cache.ts";
import { memoryFor } from "../../data_plane/sizing.ts";
import { type HadoopProperties, nameNodesOf, readHadoopSites } from "../hdfs/hadoop_site.ts";
import type { KerberosLogin } from "../hdfs/hdfs_login.ts";
import { HdfsUnderFileSystem } from "../hdfs/hdfs_ufs.ts";
import type { WebHdfsOptions } from "../hdfs/webhdfs_client.ts";
import type { HttpProxy } from "../http_proxy.ts";
import type { KnownDisks } from "../local/known_disks.ts";
import { LocalUnderFileSystem } from "../local/local_ufs.ts";
import type { ModeChange, OnModeChange } from "../s3/s3_mode.ts";
import { DEFAULT_REGION, regionOfEndpoint } from "../s3/s3_region.ts";
import { type S3UfsOptions, S3UnderFileSystem } from "../s3/s3_ufs.ts";
import { UploadBudget } from "../s3/upload_budget.ts";
import type { TemporaryNotes } from "../temporary_files.ts";
import { pathWithinStore } from "../ufs_uri.ts";
import type { UnderFileSystem } from "../under_file_system.ts";
import { WebUnderFileSystem } from "../web/web_ufs.ts";
import { openAzure } from "./azure_store.ts";
import { mountSecrets } from "./mount_secrets.ts";
import { type ObjectStoreKind, objectStoreOptions, type Settings } from "./object_stores.ts";

/** Number of retries; same as the default of the AWS library that Alluxio uses. */
const S3_RETRIES = 3;

/** Masters and workers have logins of their own. */
type Role = "master" | "worker";

export type UnderStoreOptions = {
  /** Records unfinished files for a later cleanup; null when a crash may leave them. */
  readonly notes?: TemporaryNotes | null;
  /** Remembers the disks of local stores, and the folders of those in HDFS. */
  readonly disks?: KnownDisks | null;
  /** Shared by all stores of objects. */
  readonly uploads?: UploadBudget;
  readonly headerCache?: HeaderCache | undefined;
  /** Hadoop's site files; missing ones are ignored. */
  readonly hdfsSiteFiles?: readonly string[];
  /** The user for requests to HDFS. */
  readonly hdfsUser?: string;
  readonly hdfsCaFile?: string | null;
  /** The login to HDFS with Kerberos; null for HDFS without it. */
  readonly hdfsLogin?: KerberosLogin | null;
  /** Options for all buckets. */
  readonly s3?: Omit<S3UfsOptions, "bucket">;
  /** Reads the properties of other stores. Those of a store are needed when it is opened. */
  readonly settings?: Settings;
  /** Reads properties whose names depend on the store. */
  readonly textOf?: (name: string) => string | null;
};

/** Options of a single store: returns the text of a key, and the name under which it is set. */
type OwnOptions = {
  readonly text: (key: string) => string | null;
  readonly nameOf: (key: string) => string;
};

/**
 * The options for under stores in a configuration.
 * @param prefix prefix of properties that have priority over those for all stores
 */
export function underStoreOptions(
  configuration: Configuration,
  prefix = ROOT_OPTION,
  role: Role = "master",
): UnderStoreOptions {
  const nameOf = (key: string) => `${prefix}${key}`;
  return optionsBy(configuration, role, { text: (key) => configuration.text(nameOf(key)), nameOf });
}

/** Options of a mounted store: the mount's own properties, then those in the configuration. */
function mountOptions(
  configuration: Configuration,
  role: Role,
  properties: ReadonlyMap<string, string>,
): UnderStoreOptions {
  const text = (key: string) => properties.get(key) ?? null;
  return optionsBy(configuration, role, { text, nameOf: (key) => `the mount's option ${key}` });
}

function optionsBy(configuration: Configuration, role: Role, own: OwnOptions): UnderStoreOptions {
  const get = <T>(spec: KeySpec<T>): T => optionOf(configuration, own, spec);
  const user = userInfo().username;
  return {
    hdfsSiteFiles: get(CommonKeys.hdfsConfiguration).split(":"),
    hdfsUser: get(CommonKeys.hdfsUser) ?? user,
    hdfsCaFile: get(UfsKeys.hdfsCaPath),
    hdfsLogin: kerberosLogin(configuration, role, get(CommonKeys.hdfsUser)),
    s3: s3Options(get, get(UfsKeys.objectOwner) ?? user),
    settings: get,
    textOf: (name) => own.text(name) ?? configuration.text(name),
  };
}

/** The login of this process, when both a principal and its key are configured. */
function kerberosLogin(
  configuration: Configuration,
  role: Role,
  doAs: string | null,
): KerberosLogin | null {
  const [principal, keytab] =
    role === "worker"
      ? [UfsKeys.workerPrincipal, UfsKeys.workerKeytab]
      : [UfsKeys.masterPrincipal, UfsKeys.masterKeytab];
  const login = { principal: configuration.get(principal), keytab: configuration.get(keytab) };
  if (login.principal === null && login.keytab === null) return null;
  if (login.principal === null || login.keytab === null)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Of ${principal.key} and ${keytab.key} only one is set`,
      "Set both, or none for HDFS without Kerberos",
    );
  const krb5Conf = configuration.get(UfsKeys.krb5Conf);
  return { principal: login.principal, keytab: login.keytab, krb5Conf, doAs };
}

function optionOf<T>(configuration: Configuration, own: OwnOptions, spec: KeySpec<T>): T {
  for (const key of [spec.key, ...spec.aliases]) {
    const text = own.text(key);
    if (text === null) continue;
    const value = spec.type.parse(text);
    if (value !== null) return value;
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Bad value of ${own.nameOf(key)}: expected ${spec.type.expected}`,
      "Correct it where it is set",
    );
  }
  return configuration.get(spec);
}

function s3Options(get: <T>(spec: KeySpec<T>) => T, owner: string): Omit<S3UfsOptions, "bucket"> {
  const accessKeyId = get(UfsKeys.s3AccessKey);
  const secretAccessKey = get(UfsKeys.s3SecretKey);
  if ((accessKeyId === null) !== (secretAccessKey === null))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Of ${UfsKeys.s3AccessKey.key} and ${UfsKeys.s3SecretKey.key} only one is set`,
      "Set both, or none for the AWS chain of credentials",
    );
  const named = get(UfsKeys.s3Endpoint);
  const isEncrypted = get(UfsKeys.s3Encryption);
  const kmsKeyId = get(UfsKeys.s3KmsKey);
  const scheme = get(UfsKeys.s3SecureHttp) || isEncrypted || kmsKeyId !== null ? "https" : "http";
  const endpoint = named === null || /^https?:/i.test(named) ? named : `${scheme}://${named}`;
  return {
    endpoint,
    region: get(UfsKeys.s3EndpointRegion) ?? get(UfsKeys.s3Region) ?? likelyRegion(endpoint),
    credentials:
      accessKeyId === null || secretAccessKey === null ? null : { accessKeyId, secretAccessKey },
    isAnonymous: get(UfsKeys.s3Anonymous),
    proxy: configuredProxy(get),
    isPathStyle: get(UfsKeys.s3DisableDnsBuckets),
    isEncrypted,
    kmsKeyId,
    paysRequests: get(UfsKeys.s3RequesterPays),
    listsFlat: get(UfsKeys.s3FlatListing),
    probesConditions: get(UfsKeys.probesConditions),
    directorySuffix: get(UfsKeys.s3DirectorySuffix),
    removesInBulk: get(UfsKeys.s3BulkDelete),
    attemptsMax: (get(UfsKeys.s3MaxErrorRetry) ?? S3_RETRIES) + 1,
    socketsMax: get(UfsKeys.s3ThreadsMax),
    silenceMaxMs: get(UfsKeys.s3SocketTimeout),
    owner,
    mode: get(UfsKeys.s3DefaultMode),
  };
}

function configuredProxy(get: Settings): HttpProxy | undefined {
  const [host, port] = [get(UfsKeys.s3ProxyHost), get(UfsKeys.s3ProxyPort)];
  if (host === null) return undefined;
  const address = port === null ? host : `${host}:${port}`;
  return { address, source: UfsKeys.s3ProxyHost.key, isBypassed: () => false };
}

/** Null leaves the search to the AWS chain, which knows only about Amazon's store. */
export function likelyRegion(endpoint: string | null): string | null {
  const ofProcess = process.env["AWS_REGION"] || process.env["AWS_DEFAULT_REGION"] || null;
  return endpoint === null
    ? ofProcess
    : (regionOfEndpoint(endpoint) ?? ofProcess ?? DEFAULT_REGION);
}

export function hdfsOptionsOf(store: string, options: UnderStoreOptions): WebHdfsOptions {
  const { hdfsSiteFiles = [], hdfsUser: user = userInfo().username } = options;
  const { hdfsCaFile: caFile = null, hdfsLogin: kerberos = null } = options;
  const nameNodes = nameNodesOf(store, readSites(hdfsSiteFiles));
  return { nameNodes, user, uri: store, caFile, kerberos };
}

/** The hosts of a URI's name nodes, however it names them; none for other stores. */
export function nameNodeHostsOf(uri: string, options: UnderStoreOptions): readonly string[] {
  const { kind, store } = locate(uri);
  if (kind !== "hdfs") return [];
  const { nameNodes } = hdfsOptionsOf(store, options);
  return nameNodes.map((address) => address.replace(/^https:\/\/|:\d+$/g, "").toLowerCase());
}

/** @param store s3://bucket */
export function s3OptionsOf(store: string, options: UnderStoreOptions): S3UfsOptions {
  const { s3, uploads, headerCache } = options;
  return { ...s3, uploads, headerCache, bucket: store.slice("s3://".length) };
}

/** @param store such as gs://bucket */
function objectStoreOptionsOf(
  kind: ObjectStoreKind,
  store: string,
  { settings, s3, uploads, headerCache }: UnderStoreOptions,
): S3UfsOptions {
  const bucket = store.slice(`${kind}://`.length);
  const { owner = userInfo().username, probesConditions } = s3 ?? {};
  return {
    owner,
    probesConditions,
    uploads,
    headerCache,
    ...objectStoreOptions(kind, bucket, settings ?? defaultOf),
  };
}

/** The default of a property, where there is no configuration. */
function defaultOf<T>(spec: KeySpec<T>): T {
  const value = spec.defaultText === null ? null : spec.type.parse(spec.defaultText);
  return value as T; // `T` includes null when there is no default
}

/** A location: its store ("" for local files), and the path in it. */
export type Location = {
  readonly kind: "local" | "hdfs" | "s3" | "azure" | "web" | ObjectStoreKind;
  readonly store: string;
  readonly path: string;
};

const OBJECT_STORES: readonly ObjectStoreKind[] = ["gs", "oss", "cos", "obs"];

/** @throws RockpoolError INVALID_ARGUMENT for an unknown scheme */
export function locate(uri: string): Location {
  const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(uri)?.[1]?.toLowerCase() ?? "file";
  const path = pathWithinStore(uri).replace(/(?<=.)\/+$/, "");
  if (scheme === "file") return { kind: "local", store: "", path };
  const [store] = /^(s?web)?hdfs:\/\/[^/]*/i.exec(uri) ?? [];
  if (store !== undefined) return { kind: "hdfs", store, path };
  const [, bucket] = /^s3a?:\/\/([^/]+)/i.exec(uri) ?? [];
  if (bucket !== undefined) return { kind: "s3", store: `s3://${bucket}`, path };
  const [azure] = /^(wasb|abfs)s?:\/\/[^/@]+@[^/@]+/i.exec(uri) ?? [];
  if (azure !== undefined) return { kind: "azure", store: azure, path };
  const [web] = /^https?:\/\/[^/@]+/i.exec(uri) ?? [];
  if (web !== undefined) return { kind: "web", store: web, path };
  const [, name, other] = /^(gs|oss|cos|obs):\/\/([^/]+)/i.exec(uri) ?? [];
  const kind = OBJECT_STORES.find((one) => one === name?.toLowerCase());
  if (kind !== undefined) return { kind, store: `${kind}://${other}`, path };
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `No under store is known for ${uri}`,
    `Use ${KNOWN_STORES}`,
  );
}

/**
 * Maximum number of stores that are kept; others are garbage-collected, and opened again on demand.
 */
const STORES_MAX = 1024;

/** Creates one object for each root with its properties, and returns the same one each time. */
export class UnderStores {
  readonly #byRoot = new Map<string, UnderFileSystem>();
  readonly #sentCounts = new BoundedMap<string, number>(STORES_MAX);
  /** For the log of a daemon. */
  onModeChange: (change: ModeChange & { readonly store: string }) => void = () => {};
  readonly #options: UnderStoreOptions;
  readonly #optionsOfMount: (properties: ReadonlyMap<string, string>) => UnderStoreOptions;

  constructor(
    options: UnderStoreOptions = {},
    optionsOfMount: (properties: ReadonlyMap<string, string>) => UnderStoreOptions = () => options,
  ) {
    this.#options = options;
    this.#optionsOfMount = optionsOfMount;
  }

  /**
   * Creates the stores of a configuration.
   * @param notes see {@link UnderStoreOptions}
   * @param role whose login to HDFS is used
   * @param disks see {@link UnderStoreOptions}
   */
  static of(
    configuration: Configuration,
    notes: TemporaryNotes | null = null,
    role: Role = "master",
    disks: KnownDisks | null = null,
  ): UnderStores {
    const secrets = mountSecrets(configuration);
    const own = underStoreOptions(configuration, ROOT_OPTION, role);
    const uploads = new UploadBudget(memoryFor("upload", configuration));
    const headerCache = role === "worker" ? new HeaderCache() : undefined;
    return new UnderStores({ ...own, notes, disks, uploads, headerCache }, (properties) => ({
      ...mountOptions(configuration, role, secrets.open(properties)),
      notes,
      disks,
      uploads,
      headerCache,
    }));
  }

  /** The options of a mount with these properties; null stands for the root. */
  optionsOf(properties: ReadonlyMap<string, string> | null): UnderStoreOptions {
    return properties === null ? this.#options : this.#optionsOfMount(properties);
  }

  /** See {@link MountedUfs}. */
  at(rootUri: string, properties: ReadonlyMap<string, string> | null = null): UnderFileSystem {
    const location = locate(rootUri);
    const key = JSON.stringify([location.store, location.path, properties && [...properties]]);
    const known = this.#byRoot.get(key);
    if (known !== undefined) return known;
    const options = this.optionsOf(properties);
    if (location.kind !== "local") this.#sentCounts.set(rootUri, this.sentCountOf(rootUri) ?? 0);
    const store = open(location, options, {
      onRequest: () => this.#sentCounts.set(rootUri, (this.sentCountOf(rootUri) ?? 0) + 1),
      onModeChange: (change) => this.onModeChange({ store: location.store, ...change }),
    });
    this.#byRoot.set(key, store);
    const [oldest] = this.#byRoot.keys();
    if (this.#byRoot.size > STORES_MAX && oldest !== undefined) this.#byRoot.delete(oldest);
    return store;
  }

  /** The HTTP requests that were sent for a root; null for a local folder. */
  readonly sentCountOf = (rootUri: string): number | null => {
    return this.#sentCounts.get(rootUri) ?? null;
  };
}

function open(
  { kind, store, path }: Location,
  options: UnderStoreOptions,
  listeners: { readonly onRequest: () => void; readonly onModeChange: OnModeChange },
): UnderFileSystem {
  const { onRequest } = listeners;
  switch (kind) {
    case "local":
      return new LocalUnderFileSystem(path, {
        ...{ notes: options.notes ?? null, disks: options.disks ?? null },
      });
    case "hdfs":
      return new HdfsUnderFileSystem(
        path,
        { ...hdfsOptionsOf(store, options), onRequest },
        options.disks ?? null,
      );
    case "s3":
      return new S3UnderFileSystem(path, { ...s3OptionsOf(store, options), ...listeners });
    case "azure": {
      const { settings = defaultOf, textOf = () => null, s3, uploads } = options;
      return openAzure(store, path, {
        get: settings,
        textOf,
        uploads,
        onRequest,
        owner: s3?.owner,
      });
    }
    case "web": {
      const { settings: get = defaultOf, s3 } = options;
      return new WebUnderFileSystem(path, {
        ...{ origin: store, owner: s3?.owner ?? userInfo().username },
        onRequest,
        titles: get(ObjectStoreKeys.webTitles),
        silenceMaxMs: get(ObjectStoreKeys.webTimeout),
      });
    }
    case "gs":
    case "oss":
    case "cos":
    case "obs":
      return new S3UnderFileSystem(path, {
        ...objectStoreOptionsOf(kind, store, options),
        ...listeners,
      });
    default:
      return unreachable(kind);
  }
}

function readSites(files: readonly string[]): HadoopProperties {
  const read = files.filter((file) => file !== "" && existsSync(file));
  const variables = Object.entries(process.env).map(
    ([name, value]) => [name, value ?? ""] as const,
  );
  return readHadoopSites(
    read.map((path) => ({ path, text: decodeText(readFileSync(path)) })),
    new Map([...variables, ["user.name", userInfo().username]]),
  );
}
