/**
 * A scenario is plain data, drawn from a seed: a cluster, and rounds of a few operations and
 * faults. Each round starts from the files that the one before has left.
 * @module
 */
import { dirname } from "node:path/posix";
import { WRITE_TYPES, type WriteType } from "../../../src/client/file_status.ts";
import { SimRandom } from "../random.ts";
import {
  type Actor,
  DIRECTORIES,
  EMPTY,
  FILES,
  isWithin,
  type Operation,
  ROOT,
  type Write,
} from "./contract/history.ts";

export type Setup = {
  readonly masters: number;
  readonly workers: number;
  readonly store: "bucket" | "folder";
  readonly isConditional: boolean;
  /** False as with encrypted objects, whose copies get other ETags. */
  readonly hasDigestEtags: boolean;
  readonly removesInBulk: boolean;
  readonly pageKeys: number;
  readonly mountWriteType: WriteType;
};

/** Begins `delayMs` after the step before it has ended or, if it `races`, has begun. */
export type Step = Operation & {
  readonly actor: Actor;
  readonly delayMs: number;
  readonly races: boolean;
};

const FAULTS = {
  lostRequest: 1,
  lostReply: 3,
  slowRequest: 2,
  slowReply: 3,
  lateRequest: 1,
  rejection: 4,
  outage: 2,
  killLeader: 5,
  pauseLeader: 1,
  resetLeader: 2,
  killWorker: 1,
  killClient: 1,
};
export type FaultKind = keyof typeof FAULTS;

export type Fault = {
  readonly kind: FaultKind;
  /** Strikes at the round's nth request to the store, its nth change there, or its nth ms. */
  readonly on: "request" | "change" | "ms";
  readonly nth: number;
  readonly durationMs: number;
};

export type Round = {
  /** Seeds the latencies, so that a round keeps its timing when others are removed. */
  readonly salt: number;
  readonly steps: readonly Step[];
  readonly faults: readonly Fault[];
};

export type Scenario = {
  readonly seed: number;
  readonly setup: Setup;
  readonly rounds: readonly Round[];
};

export const BLOCK_BYTES = 1024;
const PLOTS = 5;
const OPERATIONS: Readonly<Record<Actor, Partial<Record<Operation["kind"], number>>>> = {
  client1: { write: 6, rename: 9, delete: 5, expire: 1 },
  client2: {
    write: 8,
    rename: 5,
    delete: 2,
    read: 5,
    list: 1,
    sync: 3,
    free: 1,
    persist: 1,
    mkdir: 1,
    chmod: 1,
    evict: 2,
  },
  s3: { write: 4, delete: 1, read: 2 },
  mount: { write: 4, rename: 2, delete: 1, read: 2 },
  external: { externalWrite: 3, externalDelete: 1 },
};

type Plot = Omit<Round, "salt">;

const next = (operation: Operation, actor: Actor = "client1"): Step => ({
  actor,
  ...operation,
  delayMs: 0,
  races: false,
});

class Generator {
  readonly setup: Setup;
  readonly #random: SimRandom;
  /** Paths that probably have no file, which most operations avoid. */
  readonly #vacant = new Set<string>();
  #versions = 0;

  constructor(seed: number) {
    const random = new SimRandom(seed);
    const store = random.chance(0.7) ? "bucket" : "folder";
    this.#random = random;
    this.setup = {
      masters: random.chance(0.15) ? 3 : 1,
      workers: random.pick([1, 1, 2]),
      store,
      isConditional: random.chance(0.8) && store === "bucket",
      hasDigestEtags: random.chance(0.5),
      removesInBulk: random.chance(0.7),
      pageKeys: random.pick([2, 1000]),
      mountWriteType: random.pick(WRITE_TYPES),
    };
  }

  /** One plot, after a round that prepares its paths if it needs one. */
  rounds(): Round[] {
    const random = this.#random;
    const paths = random.shuffled(FILES).slice(0, 2);
    const plots = {
      mixture: () => this.#mixture(paths),
      interruptedChange: () => this.#interruptedChange(paths),
      staleChange: () => this.#staleChange(paths),
      disturbedWriter: () => this.#disturbedWriter(paths),
    };
    const plot =
      plots[
        this.#weighted({ mixture: 3, interruptedChange: 4, staleChange: 1, disturbedWriter: 2 })
      ]();
    const steps = plot.steps.flatMap((step) => this.#prepare(step)).slice(0, 1);
    const round = { salt: random.uint32(), ...plot };
    return steps.length === 0 ? [round] : [{ salt: 0, steps, faults: [] }, round];
  }

  /** Varies the target of a rename, which would mostly be persisted. */
  #prepare(step: Step): Step[] {
    if (step.kind !== "rename" || this.#random.chance(step.overwrites ? 0.6 : 0.2)) return [];
    if (!step.overwrites) return [next({ kind: "delete", path: step.to, isUnchecked: false })];
    const write = this.#write("client1", step.to);
    return [next({ ...write, writeType: "MUST_CACHE", mode: "inPlace", openMs: 0, aborts: false })];
  }

  /** An external writer uses a name that the change concerns. */
  #interference(change: Operation): Operation {
    const top = change.kind === "rename" && this.#random.chance(0.5) ? change.to : change.path;
    return this.#operation(
      "external",
      FILES.filter((path) => isWithin(path, top)),
    );
  }

  /** A change fails or is held up in the store, mostly with an external writer meanwhile. */
  #interruptedChange(paths: readonly string[]): Plot {
    const random = this.#random;
    const kind = this.#weighted({
      killLeader: 4,
      outage: 2,
      slowReply: 2,
      rejection: 3,
      lostReply: 1,
    });
    const change = this.#operation("client1", paths);
    // Long enough to outlast the time in which the change goes by name.
    const durationMs = kind === "rejection" ? 200 : change.kind === "delete" ? 6000 : 2000;
    const on = kind === "slowReply" ? "request" : "change";
    const nthMax =
      (change.kind === "delete" ? 1 : change.kind === "rename" ? 2 : 3) *
      (on === "request" || DIRECTORIES.includes(change.path) ? 3 : 1);
    const steps = [next(change)];
    if (!/rejection|lostReply/.test(kind) && random.chance(0.85))
      steps.push({
        ...next(this.#interference(change), "external"),
        delayMs: 0.9 * durationMs,
        races: true,
      });
    return { steps, faults: [{ kind, on, nth: 1 + random.below(nthMax), durationMs }] };
  }

  /** A change follows an external one that the masters have not seen. */
  #staleChange(paths: readonly string[]): Plot {
    const change = this.#operation("client1", paths);
    return { steps: [next(this.#interference(change), "external"), next(change)], faults: [] };
  }

  /** Another client changes a file while it is written or persisted. */
  #disturbedWriter(paths: readonly string[]): Plot {
    const random = this.#random;
    const change = this.#operation("client1", paths);
    const actor = this.#weighted({ client2: 4, s3: 1, mount: 1 });
    const write = this.#write(actor, this.#interference(change).path);
    const openMs = random.pick([0, 30, 1500]);
    const steps = [
      next({ ...write, openMs }, actor),
      { ...next(change), delayMs: random.below(50), races: true },
    ];
    return { steps, faults: random.chance(0.3) ? [this.#fault()] : [] };
  }

  #mixture(paths: readonly string[]): Plot {
    const random = this.#random;
    const external = random.pick([0, 0, 6]);
    const raceRate = random.pick([0, 0.5, 1]);
    const steps = Array.from({ length: 2 + random.below(4) }, (): Step => {
      const actor = this.#weighted({ client1: 6, client2: 5, s3: 2, mount: 2, external });
      const delayMs = Math.round(random.unit() * random.pick([0, 10, 10, 40, 40, 200, 1500]));
      return { actor, ...this.#operation(actor, paths), delayMs, races: random.chance(raceRate) };
    });
    const faults = Array.from({ length: random.pick([0, 0, 1, 1, 1, 2]) }, () => this.#fault());
    return { steps, faults };
  }

  #fault(): Fault {
    const random = this.#random;
    const kind = this.#weighted(FAULTS);
    const on = this.#weighted({
      change: 4,
      request: 2,
      ms: /^(kill|pause|reset)/.test(kind) ? 2 : 0,
    });
    const nth = 1 + random.below({ change: 4, request: 15, ms: 60 }[on]);
    return { kind, on, nth, durationMs: random.pick([1, 100, 100, 100, 2000, 2000, 6000]) };
  }

  #operation(actor: Actor, paths: readonly string[]): Operation {
    const random = this.#random;
    const [path = "", to = ""] = random.shuffled(paths);
    const refills = this.#vacant.has(path) && actor !== "external" && random.chance(0.7);
    const kind = refills ? "write" : this.#weighted(OPERATIONS[actor]);
    if (/rename|delete|expire/i.test(kind)) this.#vacant.add(path);
    if (/rename|write/i.test(kind)) this.#vacant.delete(kind === "rename" ? to : path);
    const directory = dirname(path) === ROOT ? random.pick(DIRECTORIES) : dirname(path);
    const either = actor.startsWith("client") && random.chance(0.3) ? directory : path;
    switch (kind) {
      case "write":
        return this.#write(actor, path);
      case "externalWrite":
        return { kind, path, content: this.#version() };
      case "rename":
        if (either === path)
          return { kind, path, to, overwrites: actor === "mount" || random.chance(0.7) };
        return {
          kind,
          path: directory,
          to: DIRECTORIES.find((other) => other !== directory) ?? "",
          overwrites: false,
        };
      case "delete":
        return { kind, path: either, isUnchecked: random.chance(0.3) };
      case "read":
      case "persist":
      case "externalDelete":
        return { kind, path };
      case "mkdir":
        return { kind, path: directory };
      case "list":
      case "sync":
        return { kind, path: random.pick([path, directory, ROOT]) };
      default:
        return { kind, path: either };
    }
  }

  #write(actor: Actor, path: string): Write {
    const random = this.#random;
    const isClient = actor.startsWith("client");
    const fixedType = actor === "s3" ? "CACHE_THROUGH" : this.setup.mountWriteType;
    return {
      kind: "write",
      path,
      content: isClient && random.chance(0.08) ? EMPTY : this.#version(),
      writeType: isClient ? random.pick([...WRITE_TYPES, "ASYNC_THROUGH"]) : fixedType,
      mode: this.#weighted({ create: 1, staged: 2, inPlace: isClient ? 2 : 0 }),
      openMs: random.pick([0, 0, 0, 30, 30, 1500]),
      aborts: actor !== "mount" && random.chance(0.15),
    };
  }

  /** Lengths are mostly equal, since those versions are the hardest to tell apart. */
  #version(): string {
    return `v${++this.#versions}:${this.#random.pick([100, 100, 2.5 * BLOCK_BYTES])}`;
  }

  #weighted<K extends string>(weights: Partial<Record<K, number>>): K {
    const entries = Object.entries(weights) as [K, number][];
    return this.#random.pick(entries.flatMap(([key, weight]) => Array<K>(weight).fill(key)));
  }
}

export function scenarioOf(seed: number): Scenario {
  const generator = new Generator(seed);
  return {
    seed,
    setup: generator.setup,
    rounds: Array.from({ length: PLOTS }, () => generator.rounds()).flat(),
  };
}
