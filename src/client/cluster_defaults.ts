/**
 * Default properties that the masters give to their clients: for the cluster, and for paths, which
 * override those.
 *
 * They are fetched when a call needs one, and again when they are old. A value that this client
 * cannot parse counts as absent, so that a newer master does not stop its clients.
 * @module
 */

import { parseDurationMs, parseSizeBytes } from "../base/common/units.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { abortable, throwIfAborted } from "../base/world/waiting.ts";
import { READ_TYPES, WRITE_TYPES } from "./file_status.ts";
import type { MasterClient } from "./master_client.ts";
import type { MasterDefaults, Properties } from "./master_options.ts";
import type { DefaultsAtPath } from "./options.ts";
import type { Signal } from "./ports.ts";

/** As `alluxio.user.conf.sync.interval`. */
const AGE_MAX_MS = 60_000;

function isWithin(ancestor: string, path: string): boolean {
  return ancestor === "/" || path === ancestor || path.startsWith(`${ancestor}/`);
}

/**
 * The properties at a path: those of the innermost path that sets a property, then those of the
 * cluster.
 */
export function propertiesAt({ cluster, byPath }: MasterDefaults, path: string): Properties {
  const ofPaths = [...byPath]
    .filter(([ancestor]) => isWithin(ancestor, path))
    .sort(([one], [other]) => one.length - other.length);
  return new Map([...cluster, ...ofPaths.flatMap(([, properties]) => [...properties])]);
}

function innermostAt({ cluster, byPath }: MasterDefaults, path: string): Properties {
  let innermost = "";
  for (const ancestor of byPath.keys())
    if (ancestor.length > innermost.length && isWithin(ancestor, path)) innermost = ancestor;
  return byPath.get(innermost) ?? cluster;
}

const integerOf = (text: string) => (/^-?\d{1,9}$/.test(text) ? Number(text) : null);
const umaskOf = (text: string) => (/^[0-7]{1,4}$/.test(text) ? Number.parseInt(text, 8) : null);
const booleanOf = (text: string) => (/^(true|false)$/i.test(text) ? /^t/i.test(text) : null);
const sizeOf = (text: string) => {
  const size = parseSizeBytes(text);
  return size !== null && size > 0 && Number.isSafeInteger(size) ? size : null;
};

/** Parses the properties that clients know. */
export function typedDefaults(properties: Properties): DefaultsAtPath {
  const read = <T>(key: string, parse: (text: string) => T | null | undefined): T | undefined => {
    const text = properties.get(key)?.trim();
    return text === undefined ? undefined : (parse(text) ?? undefined);
  };
  const found = {
    writeType: read("alluxio.user.file.writetype.default", (text) =>
      WRITE_TYPES.find((type) => type === text.toUpperCase()),
    ),
    readType: read("alluxio.user.file.readtype.default", (text) =>
      READ_TYPES.find((type) => type === text.toUpperCase()),
    ),
    blockSizeBytes: read("alluxio.user.block.size.bytes.default", sizeOf),
    umask: read("alluxio.security.authorization.permission.umask", umaskOf),
    replicationMin: read("alluxio.user.file.replication.min", integerOf),
    replicationMax: read("alluxio.user.file.replication.max", integerOf),
    replicationDurable: read("alluxio.user.file.replication.durable", integerOf),
    cachesPassively: read("alluxio.user.file.passive.cache.enabled", booleanOf),
    cachesAbsence: read("rockpool.user.metadata.negative.cache", booleanOf),
    persistsOnRename: read("alluxio.user.file.persist.on.rename", booleanOf),
    persistWaitMs: read("alluxio.user.file.persistence.initial.wait.time", parseDurationMs),
    mayOverflow: read("alluxio.user.file.ufs.tier.enabled", booleanOf),
    syncIntervalMs: read("alluxio.user.file.metadata.sync.interval", parseDurationMs),
    ttlMs: read("alluxio.user.file.create.ttl", parseDurationMs),
    ttlAction: read("alluxio.user.file.create.ttl.action", (text) =>
      (["FREE", "DELETE", "DELETE_ALLUXIO"] as const).find(
        (action) => action === text.toUpperCase(),
      ),
    ),
  };
  return Object.fromEntries(Object.entries(found).filter(([, value]) => value !== undefined));
}

export class ClusterDefaults {
  readonly #master: MasterClient;
  #pending: Promise<MasterDefaults> | null = null;
  #last: MasterDefaults | null = null;
  #readAtMs = Number.NEGATIVE_INFINITY;
  /** By the innermost properties that apply, which determine the outer ones. */
  readonly #parsed = new WeakMap<Properties, DefaultsAtPath>();

  constructor(master: MasterClient) {
    this.#master = master;
  }

  /** @throws RockpoolError when no master answers */
  async properties(path: string, signal: Signal): Promise<Properties> {
    throwIfAborted(signal);
    return propertiesAt(await abortable(this.#current(), signal), path);
  }

  async at(path: string, signal: Signal): Promise<DefaultsAtPath> {
    throwIfAborted(signal);
    return this.#typedAt(await abortable(this.#current(), signal), path);
  }

  /** Uses old defaults while it fetches new ones, so that reads go on without a leader. */
  async lastKnownAt(path: string, signal: Signal): Promise<DefaultsAtPath> {
    if (this.#last === null) return this.at(path, signal);
    throwIfAborted(signal);
    void this.#current();
    return this.#typedAt(this.#last, path);
  }

  /** Runs for each file, so it parses properties only once. */
  #typedAt(all: MasterDefaults, path: string): DefaultsAtPath {
    const innermost = innermostAt(all, path);
    let parsed = this.#parsed.get(innermost);
    if (parsed === undefined) {
      parsed = typedDefaults(propertiesAt(all, path));
      this.#parsed.set(innermost, parsed);
    }
    return parsed;
  }

  /**
   * Callers at the same time share one request. It ignores their signals, since others may wait for
   * it.
   */
  #current(): Promise<MasterDefaults> {
    const nowMs = performance.now();
    if (this.#pending !== null && nowMs - this.#readAtMs < AGE_MAX_MS) return this.#pending;
    this.#readAtMs = nowMs;
    this.#pending = this.#master.defaults(null);
    // After a failure the next call asks again. The callers get the error from the promise itself.
    this.#pending.then(
      (defaults) => {
        this.#last = defaults;
      },
      () => {
        this.#readAtMs = Number.NEGATIVE_INFINITY;
      },
    );
    return this.#pending;
  }
}

/** Properties that are set on this host, which have priority over those of the masters. */
export function ownDefaults(configuration: Configuration): DefaultsAtPath {
  const set = configuration
    .setNames()
    .map((name) => [name, configuration.text(name) ?? ""] as const);
  return typedDefaults(new Map(set));
}
