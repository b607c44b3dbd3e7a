/**
 * Finds the configuration files and combines the layers.
 *
 * Precedence: `-D` on the command line, then ALLUXIO_*JAVA_OPTS, then other variables of the
 * environment (alluxio-env.sh of the configuration folder counts as such), then the first
 * alluxio-site.properties that is found, then the security settings of a local cluster, then the
 * defaults.
 * @module
 */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { homedir } from "node:os";
import { basename, join, resolve, sep } from "node:path";
import { decodeText } from "../common/decode_text.ts";
import { codeOf, messageOf, RockpoolError } from "../common/errors.ts";
import {
  type Assignment,
  type Configuration,
  createConfiguration,
  type Layer,
} from "./configuration.ts";
import {
  environmentAssignments,
  javaOptions,
  miswrittenOptions,
  type ProcessKind,
  parseDefinition,
  type Variables,
  variablesWithoutEffect,
} from "./environment.ts";
import { evaluateEnvFile } from "./load_env_file.ts";
import { isSecuritySetting, type LocalMembership, localDefaults } from "./local_cluster.ts";
import { type PropertiesFile, parseProperties } from "./properties_file.ts";

export const SITE_FILE = "alluxio-site.properties";
export const ENV_FILE = "alluxio-env.sh";

/**
 * The default for ALLUXIO_HOME: the package's folder, as in Alluxio. If the package is in
 * node_modules, the current folder, because files in node_modules are lost when packages change.
 */
export function defaultHome(packageRoot: string, currentFolder: string): string {
  return resolve(packageRoot).split(sep).includes("node_modules") ? currentFolder : packageRoot;
}

/**
 * Configuration folders of local clusters: `data/conf`, if `data/local.json` shows that the cluster
 * is complete.
 * @param folders later ones count first: the installation, then the current folder
 */
export function localConfDirs(folders: readonly string[]): string[] {
  return folders
    .toReversed()
    .map((folder) => join(folder, "data"))
    .filter((data) => existsSync(join(data, "local.json")))
    .map((data) => join(data, "conf"));
}

/** Null for a site file that is not part of a local cluster. */
function membershipOf(siteFile: string): LocalMembership | null {
  const [, dir, node] =
    /^(.*?)(\/(?:master|worker)-\d+)?\/conf$/.exec(resolve(siteFile, "..")) ?? [];
  const state = dir === undefined ? null : readIfThere(join(dir, "local.json"));
  if (dir === undefined || state === null) return null;
  // Not parsed as JSON: a damaged file is for `rockpool local` to report.
  const [, offset = 0] = /"portOffset":\s*(-?\d+)/.exec(state.toString("utf8")) ?? [];
  return { dir, portOffset: Number(offset), isNode: node !== undefined };
}

/**
 * Older builds kept S3 keys in each process's configuration folder, by default the `conf` beside
 * `data`. Such a file stays in use: a copy would keep keys that are revoked in the original.
 */
function s3KeysFileOf({ dir }: LocalMembership, confDir: string): string {
  const own = join(dir, "conf");
  const beside = resolve(dir, "../conf");
  // With a site file, that folder belongs to another cluster.
  const isDefault = basename(dir) === "data" && !existsSync(join(beside, SITE_FILE));
  const folders = isDefault ? [confDir, own, beside] : [confDir, own];
  const fileIn = (folder: string) => join(folder, "s3-keys");
  return folders.map(fileIn).find(existsSync) ?? fileIn(own);
}

function siteAssignments({ properties }: PropertiesFile, path: string | undefined): Assignment[] {
  return properties.map(({ key, value, line }) => ({
    name: key,
    value,
    origin: `${path}:${line}`,
  }));
}

/** The security settings that a master or worker inherits from its local cluster. */
function inheritedLayers(membership: LocalMembership | null): Layer[] {
  const site = membership?.isNode ? firstSiteFile([join(membership.dir, "conf")]) : null;
  if (site === null) return [];
  const all = siteAssignments(parseProperties(site.text, site.path), site.path);
  return [{ source: "SITE_PROPERTY", assignments: all.filter(isSecuritySetting) }];
}

export type LoadOptions = {
  readonly kind: ProcessKind;
  /** "key=value" texts; later ones win. */
  readonly definitions: readonly string[];
  readonly variables: Variables;
  /** The folder to use when ALLUXIO_HOME is not set. */
  readonly home: string;
  /** Overrides ALLUXIO_CONF_DIR. */
  readonly confDir?: string | undefined;
  /** Folders of local clusters: searched after the configuration folder, before the user's own. */
  readonly moreConfDirs?: readonly string[];
};

export type Loaded = {
  readonly configuration: Configuration;
  /** Path of the site file that was read; null when there is none. */
  readonly siteFile: string | null;
  /** Folder of the local cluster to which that file belongs; null for other clusters. */
  readonly localDir: string | null;
  /** The folder for alluxio-site.properties, masters and workers, even if they do not exist yet. */
  readonly confDir: string;
  /** The environment after alluxio-env.sh has run. */
  readonly variables: Variables;
  /** Warnings about the files. `configuration.warnings` has those about the keys. */
  readonly warnings: readonly string[];
};

function readIfThere(path: string): Buffer | null {
  try {
    return readFileSync(path);
  } catch (error) {
    const code = codeOf(error);
    if (code === "ENOENT" || code === "ENOTDIR") return null;
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Cannot read ${path}: ${messageOf(error)}`,
      "Make the file readable, or name another folder with ALLUXIO_CONF_DIR",
    );
  }
}

function definitionsOf(definitions: readonly string[]): Assignment[] {
  return definitions.map((text) => {
    const assignment = parseDefinition(text, "-D");
    if (assignment === null)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `-D${text} is not of the form -Dkey=value`,
        "Write -Dkey=value without blanks around the =",
      );
    return assignment;
  });
}

function firstSiteFile(folders: readonly string[]): { path: string; text: string } | null {
  for (const folder of folders) {
    const path = join(folder, SITE_FILE);
    const bytes = readIfThere(path);
    if (bytes !== null) return { path, text: decodeText(bytes) };
  }
  return null;
}

/**
 * Folders in which to look for a site file. @param given configured folders, separated by commas
 */
function searchPath(
  given: string | undefined,
  places: { readonly home: string; readonly confDir: string; readonly more: readonly string[] },
): readonly string[] {
  const { home, confDir, more } = places;
  if (given === undefined || given.trim() === "")
    return [confDir, ...more, join(homedir(), ".alluxio"), "/etc/alluxio"];
  return given
    .split(",")
    .map((folder) => folder.trim())
    .filter((folder) => folder !== "")
    .map((folder) =>
      folder.replaceAll(`\${alluxio.conf.dir}`, confDir).replaceAll(`\${alluxio.home}`, home),
    );
}

/** Folders for the site file that alluxio-env.sh or ALLUXIO_*JAVA_OPTS name. */
function foldersNamedIn(
  variables: Variables,
  kind: ProcessKind,
  places: { readonly home: string; readonly confDir: string },
): readonly string[] {
  const options = javaOptions(variables, kind);
  const option = (name: string) => options.findLast((one) => one.name === name)?.value;
  const named = option("alluxio.site.conf.dir") ?? option("alluxio.conf.dir");
  const folders = named ?? variables["ALLUXIO_CONF_DIR"] ?? "";
  return folders.trim() === "" ? [] : searchPath(folders, { ...places, more: [] });
}

/** A warning when named folders have a site file, and another one is read. */
function passedOver(folders: readonly string[], read: string | undefined): string[] {
  const meant = folders.map((folder) => resolve(folder, SITE_FILE)).find(existsSync);
  if (meant === undefined || read === undefined || meant === resolve(read)) return [];
  return [`${meant} has no effect: ${read} is read in its place`];
}

/**
 * Warnings about files in named folders that are read only from the configuration folder.
 * @param script the text of alluxio-env.sh, which may run another one itself
 */
function unreadIn(folders: readonly string[], confDir: string, script: string): string[] {
  const runsAnother = /^[^#\n]*(?<![^\s;&|])(\.|source)[ \t].*alluxio-env\.sh/m.test(script);
  const real = (path: string) => (existsSync(path) ? realpathSync(path) : null);
  return [...(runsAnother ? [] : [ENV_FILE]), "masters", "workers"].flatMap((name) =>
    folders
      .map((folder) => resolve(folder, name))
      .filter((path) => existsSync(path) && real(path) !== real(join(confDir, name)))
      .map((path) => `${path} has no effect: ${name} counts only in ${confDir}`),
  );
}

/** The environment after alluxio-env.sh has run, the script's errors, and its text. */
function withEnvFile(given: Variables, home: string, confDir: string) {
  const path = join(confDir, ENV_FILE);
  const bytes = readIfThere(path);
  if (bytes === null) return { variables: given, complaints: [], text: "" };
  const text = decodeText(bytes);
  const { variables, complaints } = evaluateEnvFile({
    path,
    bytes,
    text,
    variables: given,
    known: { ALLUXIO_HOME: home, ALLUXIO_CONF_DIR: confDir },
  });
  // A variable that the file itself uses later has an effect, whatever its name.
  const set = Object.keys(variables).filter(
    (name) => variables[name] !== given[name] && !new RegExp(`\\$\\{?${name}\\b`).test(text),
  );
  return {
    variables,
    text,
    complaints: [
      ...complaints,
      ...variablesWithoutEffect(set),
      ...miswrittenOptions(variables),
    ].map((one) => `${path}: ${one}`),
  };
}

/** @throws RockpoolError INVALID_ARGUMENT for invalid values and unreadable files */
export function loadConfiguration(options: LoadOptions): Loaded {
  const definitions = definitionsOf(options.definitions);
  const defined = (name: string) => definitions.findLast((one) => one.name === name)?.value;
  const given = options.variables;
  const home = resolve(defined("alluxio.home") ?? (given["ALLUXIO_HOME"] || options.home));
  const confDir = resolve(
    options.confDir ??
      defined("alluxio.conf.dir") ??
      (given["ALLUXIO_CONF_DIR"] || join(home, "conf")),
  );
  const { variables, complaints, text: script } = withEnvFile(given, home, confDir);
  const { kind } = options;
  // The caller's own ALLUXIO_CONF_DIR is `confDir`, or was overridden.
  const isMoved = variables["ALLUXIO_CONF_DIR"] !== given["ALLUXIO_CONF_DIR"];
  const later = isMoved ? variables : { ...variables, ALLUXIO_CONF_DIR: undefined };
  const named = foldersNamedIn(later, kind, { home, confDir });
  const site = firstSiteFile(
    searchPath(defined("alluxio.site.conf.dir") ?? variables["ALLUXIO_SITE_CONF_DIR"], {
      home,
      confDir,
      more: [...named, ...(options.moreConfDirs ?? [])],
    }),
  );
  const parsed = parseProperties(site?.text ?? "", site?.path ?? SITE_FILE);
  const membership = site === null ? null : membershipOf(site.path);
  const layers: Layer[] = [
    { source: "SYSTEM_PROPERTY", assignments: definitions },
    { source: "SYSTEM_PROPERTY", assignments: javaOptions(variables, kind) },
    { source: "ENVIRONMENT", assignments: environmentAssignments(variables) },
    { source: "SITE_PROPERTY", assignments: siteAssignments(parsed, site?.path) },
    ...inheritedLayers(membership),
    {
      source: "DEFAULT",
      assignments: [
        { name: "alluxio.home", value: home, origin: "where this was started" },
        { name: "alluxio.conf.dir", value: confDir, origin: "where this was started" },
        ...(membership === null
          ? []
          : localDefaults(membership, s3KeysFileOf(membership, confDir))),
      ],
    },
  ];
  return {
    configuration: createConfiguration(layers),
    siteFile: site?.path ?? null,
    localDir: membership?.dir ?? null,
    confDir,
    variables,
    warnings: [
      ...complaints,
      ...passedOver(named, site?.path),
      ...unreadIn(named, confDir, script),
      ...parsed.warnings.map(({ line, text }) => `${site?.path}:${line}: ${text}`),
    ],
  };
}
