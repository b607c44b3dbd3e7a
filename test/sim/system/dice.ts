/**
 * Draws setups, operations and faults from a seed.
 * @module
 */
import { dirname, relative } from "node:path/posix";
import type { EffectiveWriteType } from "../../../src/client/file_status.ts";
import { SimRandom } from "../random.ts";
import { ABSENT, EMPTY, version } from "./contract/content.ts";
import { type Actor, DIRECTORIES, type Kind, type Operation, ROOT } from "./contract/history.ts";
import { drawDeployment } from "./deployments.ts";
import {
  AMPLE_CACHE_BYTES,
  type Fault,
  type FaultKind,
  type Setup,
  SMALL_CACHE_BYTES,
} from "./scenario.ts";

export type Weights<K extends string> = Partial<Record<K, number>>;
/** The two files of a round. */
export type Pair = readonly [string, string];

const JAVA = { write: 4, rename: 1, delete: 1, read: 1 };
const MOUNT = { write: 4, append: 2, patch: 1, rename: 2, link: 1, delete: 1, read: 3 };
const OPERATIONS: Readonly<Record<Actor, Weights<Kind>>> = {
  client1: {
    write: 12,
    append: 2,
    patch: 1,
    rename: 16,
    link: 2,
    delete: 10,
    expire: 3,
    mkdir: 1,
    chmod: 1,
  },
  client2: {
    write: 8,
    append: 2,
    patch: 1,
    rename: 5,
    delete: 2,
    read: 5,
    list: 2,
    sync: 3,
    free: 1,
    persist: 2,
    mkdir: 1,
    chmod: 2,
    label: 1,
    evict: 2,
  },
  java1: JAVA,
  java2: JAVA,
  mount1: MOUNT,
  mount2: MOUNT,
  s3: { write: 4, delete: 1, read: 2 },
  external: { external: 1 },
};

const WRITE_TYPES: Weights<EffectiveWriteType> = {
  DEFAULT: 4,
  ASYNC_THROUGH: 2,
  CACHE_THROUGH: 1,
  THROUGH: 1,
  MUST_CACHE: 1,
};

/** The type that a write without one has. */
export const defaultOf = ({ writesBack }: Pick<Setup, "writesBack">) =>
  writesBack ? "ASYNC_THROUGH" : "DEFAULT";

const FAULTS: Weights<FaultKind> = {
  lostRequest: 1,
  lostReply: 3,
  slowRequest: 2,
  slowReply: 3,
  lateRequest: 1,
  rejection: 4,
  fullStore: 1,
  outage: 2,
  killLeader: 5,
  pauseLeader: 1,
  resetLeader: 2,
  killWorker: 1,
  resetWorker: 1,
  killClient: 1,
  pauseClient: 1,
  isolateLeader: 2,
  fullCache: 4,
  slowLookups: 2,
  stepClock: 3,
};

/** A few faults outlast the timeouts of calls, or those of leases. */
const LONG_MS: Weights<FaultKind> = { outage: 70_000, slowRequest: 70_000, killClient: 15_000 };

export class Dice extends SimRandom {
  readonly setup: Setup;
  #versions = 0;

  constructor(seed: number, fixed: Partial<Setup> = {}) {
    super(seed);
    const cache = this.fork("cache");
    const general = {
      masters: this.chance(0.4) ? 3 : 1,
      workers: this.pick([1, 1, 2]),
      store: this.chance(0.55) ? "bucket" : "folder",
      isNested: this.chance(0.2),
      isConditional: this.chance(0.8),
      hasDigestEtags: this.chance(0.5),
      hasAllCalls: this.chance(0.7),
      pageKeys: this.pick([2, 1000, 1000]),
      mountWriteType: this.weighted(WRITE_TYPES),
      cacheBytes: this.chance(0.2) ? SMALL_CACHE_BYTES : AMPLE_CACHE_BYTES,
      tiers: cache.pick([1, 1, 2]),
      evictionOrder: cache.pick(["LIRS", "LIRS", "LRU", "LRFU"]),
      fetchConcurrency: cache.pick([2, 48]),
      fetchesWholeBlocks: cache.chance(0.15),
    } satisfies Partial<Setup>;
    const deployment = drawDeployment(this.fork("deployment"), fixed.deployment);
    const setup = { ...general, ...deployment, ...fixed };
    this.setup = {
      ...setup,
      isConditional: setup.isConditional && setup.store === "bucket",
      mountWriteType: setup.mountWriteType === "DEFAULT" ? defaultOf(setup) : setup.mountWriteType,
    };
  }

  weighted<K extends string>(weights: Weights<K>): K {
    const entries = Object.entries(weights) as [K, number][];
    return this.pick(entries.flatMap(([key, weight]) => Array<K>(weight).fill(key)));
  }

  /** A fault with this probability. */
  faults(probability: number, kinds = FAULTS): Fault[] {
    if (!this.chance(probability)) return [];
    const kind = this.weighted(kinds);
    const on = this.weighted({
      change: 4,
      request: 2,
      ms: /Leader|Worker|Client|Cache|Lookups|Clock/.test(kind) ? 4 : 0,
    });
    const nth = 1 + this.below({ change: this.pick([2, 6]), request: 15, ms: 80 }[on]);
    const durationMs = this.pick([1, 100, 100, 100, 2000, 2000, 6000]);
    return [{ kind, on, nth, durationMs: (this.chance(0.06) && LONG_MS[kind]) || durationMs }];
  }

  /** An operation on the first path or its directory. The second is the target, if it needs one. */
  operation(actor: Actor, [path, to]: Pair, kinds = OPERATIONS[actor]): Operation {
    const kind = this.weighted(kinds);
    const isClient = actor.startsWith("client");
    const directory = dirname(path) === ROOT ? this.pick(DIRECTORIES) : dirname(path);
    const either = isClient && this.chance(0.3) ? directory : path;
    const writeType = this.writeType(actor);
    switch (kind) {
      case "write":
        return this.write(actor, path);
      case "append":
        return { kind, path, writeType, content: this.version([1, 1, 4]) };
      case "patch":
        return {
          kind,
          path,
          writeType,
          content: this.version([1, 2]),
          atCell: this.below(8),
          truncates: isClient && this.chance(0.3),
        };
      case "external":
        return { kind, path, content: this.chance(0.25) ? ABSENT : this.version() };
      case "rename": {
        const persists = isClient && this.chance(0.15);
        const overwrites = isClient ? this.chance(0.7) : actor.startsWith("mount");
        if (either === path) return { kind, path, to, overwrites, persists };
        const other = DIRECTORIES.find((one) => one !== directory) ?? "";
        return { kind, path: directory, to: other, overwrites: this.chance(0.3), persists };
      }
      case "link":
        return { kind, path, to, writeType };
      case "symlink":
        return { kind, path, target: relative(dirname(path), to), writeType };
      case "delete":
        return {
          kind,
          path: either,
          isRecursive: this.chance(0.8),
          isUnchecked: isClient && this.chance(0.3),
        };
      case "mkdir":
        return { kind, path: directory, writeType };
      case "chmod":
        return {
          kind,
          path: either,
          bits: 0o700 + this.below(0o100),
          by: this.pick(["attribute", "acl", "posix"]),
        };
      case "label":
        return { kind, path: either, label: this.version([0, 1, 1]) };
      case "expire":
        return {
          kind,
          path: either,
          action: this.weighted({ DELETE: 4, DELETE_ALLUXIO: 1, FREE: 1 }),
        };
      case "lock":
        return { kind, path, isShared: this.chance(0.2) };
      case "read":
        if (isClient && this.chance(0.4))
          return {
            kind,
            path,
            fromCell: this.below(this.pick([2, 8])),
            cellCount: 1 + this.below(3),
          };
        return { kind, path, openMs: this.pick([0, 0, 50]) };
      case "sync":
        return { kind, path: this.pick([path, directory, ROOT]) };
      case "remount":
        return { kind, path: ROOT };
      case "free":
      case "evict":
        return { kind, path: either };
      default:
        return { kind, path };
    }
  }

  write(actor: Actor, path: string): Operation<"write"> {
    const isClient = actor.startsWith("client");
    const write = {
      kind: "write",
      path,
      content: this.chance(0.06) ? EMPTY : this.version(),
      writeType: this.writeType(actor),
      mode: this.weighted({ create: 2, overwrite: 3, staged: isClient ? 3 : 0 }),
      openMs: this.pick([0, 0, 0, 0, 30, 30, 30, 1500]),
      aborts: !actor.startsWith("mount") && this.chance(0.12),
      inParts: actor === "s3" && this.chance(0.3),
      hasMetadata: actor === "s3" && this.chance(0.3),
      waitMs: isClient && this.chance(0.1) ? 500 : 0,
    } as const;
    const isDelayed = write.waitMs > 0 && write.writeType === "DEFAULT";
    return isDelayed ? { ...write, writeType: "ASYNC_THROUGH" } : write;
  }

  writeType(actor: Actor): EffectiveWriteType {
    if (actor.startsWith("mount")) return this.setup.mountWriteType;
    if (actor === "s3") return "CACHE_THROUGH";
    const drawn = this.weighted(WRITE_TYPES);
    // Alluxio's client sends the same request for both.
    const isUnset = drawn === "DEFAULT" || (drawn === "ASYNC_THROUGH" && actor.startsWith("java"));
    return isUnset ? defaultOf(this.setup) : drawn;
  }

  /** Lengths are mostly equal, since those versions are the hardest to tell apart. */
  version(cellCounts = [2, 2, 2, 8]): string {
    return version(++this.#versions, this.pick(cellCounts));
  }
}
