/**
 * The configuration of a process. Layers of texts are parsed once into typed values, and then
 * frozen.
 *
 * Pure. The first layer that sets a key wins. Within a layer the key's own name wins over its
 * aliases. `${name}` in a value is replaced by the text of that key, from any layer. All keys of
 * the tables are parsed before anything starts. All errors are reported together, each with key,
 * value, expected form, file and line.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import type { KeySpec } from "./key_spec.ts";
import {
  ALL_KEYS,
  defaultTextOf,
  holdsSecret,
  isKnownName,
  isSecretName,
  keyOf,
  nearestName,
} from "./keys.ts";

/** The source of a value, named as in Alluxio's tools. */
export type Source =
  | "RUNTIME"
  | "SYSTEM_PROPERTY"
  | "ENVIRONMENT"
  | "SITE_PROPERTY"
  | "PATH_DEFAULT"
  | "CLUSTER_DEFAULT"
  | "DEFAULT";

export type Assignment = {
  readonly name: string;
  readonly value: string;
  /** "conf/alluxio-site.properties:12", "-D", "environment variable ALLUXIO_HOME". */
  readonly origin: string;
};

/** Later assignments of one layer win over earlier ones. */
export type Layer = { readonly source: Source; readonly assignments: readonly Assignment[] };

/** One line of `conf get`. */
export type ConfigurationEntry = {
  readonly key: string;
  /** Null when unset. Secrets are masked. */
  readonly value: string | null;
  readonly source: Source;
  /** File and line, or another exact place; empty for defaults. */
  readonly origin: string;
};

type Setting = { readonly text: string; readonly source: Source; readonly origin: string };

export const MASKED = "******";
/** A longer chain of references is treated as an error, even if it is not circular. */
const DEPTH_MAX = 20;
/**
 * Limits for one value, including nested references. A few lines that refer to each other must not
 * fill the memory.
 */
const REFERENCES_MAX = 1000;
const RESOLVED_LENGTH_MAX = 64 * 1024;

export class Configuration {
  /** Warnings about unknown names and ignored values. */
  readonly warnings: readonly string[];
  /** The layers of this configuration, strongest first. */
  readonly layers: readonly Layer[];
  readonly #settings: ReadonlyMap<string, Setting>;
  readonly #values: ReadonlyMap<string, unknown>;

  constructor(parts: {
    readonly settings: ReadonlyMap<string, Setting>;
    readonly values: ReadonlyMap<string, unknown>;
    readonly warnings: readonly string[];
    readonly layers: readonly Layer[];
  }) {
    this.layers = parts.layers;
    this.#settings = parts.settings;
    this.#values = parts.values;
    this.warnings = Object.freeze([...parts.warnings]);
    Object.freeze(this);
  }

  /** The value of a key of the tables; null only when it is unset and has no default. */
  get<T>(spec: KeySpec<T>): T {
    // The value was parsed with this spec's type, so it is a T.
    return this.#values.get(spec.key) as T;
  }

  /** True when the key or one of its aliases is set; false for defaults. */
  isSet(spec: KeySpec<unknown>): boolean {
    return this.#settings.has(spec.key);
  }

  /** The text of any name, with references replaced; null when it is unset and has no default. */
  text(name: string): string | null {
    const key = keyOf(name)?.key ?? name;
    const resolved = resolve(this.#settings, key, []);
    return resolved.kind === "text" ? resolved.text : null;
  }

  source(name: string): Source {
    return this.#settings.get(keyOf(name)?.key ?? name)?.source ?? "DEFAULT";
  }

  /**
   * The exact place where the value was set: file and line, "-D", or a variable. "its default" when
   * it is not set.
   */
  origin(spec: KeySpec<unknown>): string {
    return this.#settings.get(spec.key)?.origin ?? "its default";
  }

  /** True for a known name, or one that is set. Others are probably typing errors. */
  isKnown(name: string): boolean {
    return isKnownName(name) || this.#settings.has(name);
  }

  /** Names that are set, with aliases replaced by their keys. */
  setNames(): readonly string[] {
    return [...this.#settings.keys()].filter((name) => this.source(name) !== "DEFAULT");
  }

  /** True when the value of another property refers to this name. */
  isReferredTo(name: string): boolean {
    return [...this.#settings.values()].some(({ text }) => text.includes(`\${${name}}`));
  }

  /**
   * The values of all set names with this prefix, for patterns such as logical names of clusters.
   */
  withPrefix(prefix: string): ReadonlyMap<string, string> {
    const found = new Map<string, string>();
    for (const name of this.#settings.keys()) {
      const text = name.startsWith(prefix) ? this.text(name) : null;
      if (text !== null) found.set(name.slice(prefix.length), text);
    }
    return found;
  }

  /** Every key of the tables and every other name that was set, sorted. Secrets are masked. */
  entries(): readonly ConfigurationEntry[] {
    const names = new Set([...ALL_KEYS.map((spec) => spec.key), ...this.#settings.keys()]);
    return [...names].sort().map((key) => {
      const text = this.text(key);
      const setting = this.#settings.get(key);
      return {
        key,
        value:
          text !== null && (holdsSecret(key, text) || isSecret(this.#settings, key))
            ? MASKED
            : text,
        source: setting?.source ?? "DEFAULT",
        origin: setting?.origin ?? "",
      };
    });
  }
}

type Resolved =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "unset" }
  | { readonly kind: "bad"; readonly problem: string };

function resolve(
  settings: ReadonlyMap<string, Setting>,
  key: string,
  chain: readonly string[],
  budget = { referencesLeft: REFERENCES_MAX },
): Resolved {
  if (chain.includes(key) || chain.length >= DEPTH_MAX)
    return { kind: "bad", problem: `it refers to itself: ${[...chain, key].join(" → ")}` };
  const raw = settings.get(key)?.text ?? defaultTextOf(key);
  if (raw === null) return { kind: "unset" };
  let problem: string | null = null;
  const text = raw.replace(/\$\{([^${}]*)\}/g, (whole, name: string) => {
    if (problem !== null) return whole;
    budget.referencesLeft -= 1;
    const inner: Resolved =
      budget.referencesLeft < 0
        ? { kind: "bad", problem: `it refers to more than ${REFERENCES_MAX} values` }
        : resolve(settings, keyOf(name)?.key ?? name, [...chain, key], budget);
    if (inner.kind === "text") return inner.text;
    problem ??= inner.kind === "bad" ? inner.problem : `\${${name}} has no value`;
    return whole;
  });
  if (text.length > RESOLVED_LENGTH_MAX && text !== raw)
    problem ??= `with its references it is longer than ${RESOLVED_LENGTH_MAX} characters`;
  return problem === null ? { kind: "text", text } : { kind: "bad", problem };
}

/**
 * True for names under Rockpool's and Alluxio's roots. Other names may belong to other programs, so
 * they are not judged.
 */
export function isOurs(name: string): boolean {
  return /^(alluxio|rockpool)\./.test(name);
}

const isUnknown = (name: string) => isOurs(name) && !isKnownName(name);

/** Each unknown name is compared with all known ones. */
const UNKNOWN_NAMES_MAX = 1000;

function requireFewUnknown(assignments: readonly Assignment[]): void {
  const unknown = assignments.filter(({ name }) => isUnknown(name));
  if (unknown.length > UNKNOWN_NAMES_MAX)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `${unknown.length} properties are unknown, such as ${unknown[0]?.name} (${unknown[0]?.origin})`,
      `Remove them: at most ${UNKNOWN_NAMES_MAX} are ignored`,
    );
}

function collect(layers: readonly Layer[], warnings: string[]): Map<string, Setting> {
  const settings = new Map<string, Setting>();
  for (const { source, assignments } of layers) {
    requireFewUnknown(assignments);
    const inLayer = new Map<string, { setting: Setting; isAlias: boolean }>();
    for (const { name, value, origin } of assignments) {
      const key = keyOf(name)?.key ?? name;
      const isAlias = key !== name;
      const before = inLayer.get(key);
      const setting = { text: value, source, origin };
      if (isAlias && before?.isAlias === false) {
        warnings.push(...overruled(name, setting, before.setting));
        continue;
      }
      if (before !== undefined) warnings.push(...overruled(name, before.setting, setting));
      inLayer.set(key, { setting, isAlias });
      if (isUnknown(name)) warnings.push(unknownName(name, origin));
    }
    for (const [key, { setting }] of inLayer) {
      const stronger = settings.get(key);
      if (stronger === undefined) settings.set(key, setting);
      else warnings.push(...overruled(key, setting, stronger));
    }
  }
  return settings;
}

/**
 * Warns about a line of a site file that a later line or another file overrides. An override on the
 * command line is intentional.
 */
function overruled(name: string, weak: Setting, strong: Setting): string[] {
  const isMeant = !["ENVIRONMENT", "SITE_PROPERTY", "SYSTEM_PROPERTY"].includes(strong.source);
  if (weak.source !== "SITE_PROPERTY" || isMeant || weak.text === strong.text) return [];
  return [`${name} in ${weak.origin} has no effect: ${strong.origin} says otherwise`];
}

function unknownName(name: string, origin: string): string {
  const nearest = nearestName(name);
  const advice = nearest === null ? "it is ignored" : `did you mean ${nearest}?`;
  return `Unknown property ${name} (${origin}): ${advice}`;
}

/**
 * @param layers strongest first
 * @throws RockpoolError INVALID_ARGUMENT that lists every invalid value, one per line
 */
export function createConfiguration(layers: readonly Layer[]): Configuration {
  const warnings: string[] = [];
  const settings = collect(layers, warnings);
  const values = new Map<string, unknown>();
  const problems = new Map<string, string>();
  for (const spec of ALL_KEYS) {
    const setting = settings.get(spec.key);
    const resolved = resolve(settings, spec.key, []);
    const text = resolved.kind === "text" ? resolved.text.trim() : null;
    // `key=` in a site file unsets a key that may be unset.
    const isUnset = resolved.kind === "unset" || (text === "" && spec.defaultText === null);
    const value = isUnset || text === null ? null : spec.type.parse(text);
    if (value === null && !isUnset)
      problems.set(spec.key, describe(spec, setting, resolved, isSecret(settings, spec.key)));
    values.set(spec.key, typeof value === "object" ? Object.freeze(value) : value);
  }
  if (problems.size > 0)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      causes(settings, problems).join("\n"),
      "Correct the values where they are set; `rockpool conf get` shows the rest",
    );
  return new Configuration({ settings, values, warnings, layers });
}

/**
 * The same configuration with changes that override everything.
 * @throws RockpoolError as {@link createConfiguration}
 */
export function withRuntime(
  configuration: Configuration,
  assignments: readonly Assignment[],
): Configuration {
  return createConfiguration([{ source: "RUNTIME", assignments }, ...configuration.layers]);
}

/** Every key to which this key's text refers, directly or not. */
function referencesOf(
  settings: ReadonlyMap<string, Setting>,
  key: string,
  found = new Set<string>(),
): ReadonlySet<string> {
  const raw = settings.get(key)?.text ?? defaultTextOf(key) ?? "";
  for (const [, name = ""] of raw.matchAll(/\$\{([^${}]*)\}/g)) {
    const inner = keyOf(name)?.key ?? name;
    if (found.has(inner)) continue;
    found.add(inner);
    referencesOf(settings, inner, found);
  }
  return found;
}

/** True when the key's text must be masked, because of its name or of a key to which it refers. */
function isSecret(settings: ReadonlyMap<string, Setting>, key: string): boolean {
  return isSecretName(key) || [...referencesOf(settings, key)].some(isSecretName);
}

/**
 * Leaves out errors that only follow from another key's error. For a circular reference all keys
 * are reported.
 */
function causes(
  settings: ReadonlyMap<string, Setting>,
  problems: ReadonlyMap<string, string>,
): readonly string[] {
  const isCaused = (key: string) =>
    [...referencesOf(settings, key)].some(
      (other) => problems.has(other) && !referencesOf(settings, other).has(key),
    );
  return [...problems].filter(([key]) => !isCaused(key)).map(([, problem]) => problem);
}

function describe(
  spec: KeySpec<unknown>,
  setting: Setting | undefined,
  resolved: Resolved,
  isHidden: boolean,
): string {
  const where = setting === undefined ? "its default" : setting.origin;
  if (resolved.kind === "bad") return `Bad value of ${spec.key} (${where}): ${resolved.problem}`;
  const shown = isHidden ? MASKED : resolved.kind === "text" ? resolved.text : "";
  return `Bad value "${shown}" of ${spec.key} (${where}): expected ${spec.type.expected}`;
}
