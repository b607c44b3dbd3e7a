/**
 * The kinds of rounds. Chance alone seldom produces the sequences that lose data, so each plot fixes
 * the outline of one and leaves the details to the dice.
 * @module
 */
import { type Actor, DIRECTORIES, FILES, isWithin, type Operation } from "./contract/history.ts";
import { AGES_MS } from "./deployments.ts";
import { Dice, type Pair } from "./dice.ts";
import {
  type Round,
  type Scenario,
  SESSION_TIMEOUT_MS,
  type Setup,
  type Task,
} from "./scenario.ts";

type Plot = (dice: Dice, paths: Pair) => Omit<Round, "salt">;

const ROUNDS = 6;

const next = (actor: Actor, ...operations: Operation[]): Task => ({
  actor,
  operations,
  delayMs: 0,
  races: false,
});
const racing = (delayMs: number, task: Task): Task => ({ ...task, delayMs, races: true });
const swapped = ([first, second]: Pair): Pair => [second, first];
const anyOrder = (dice: Dice, paths: Pair) => (dice.chance(0.5) ? paths : swapped(paths));
const times = <T>(count: number, make: () => T) => Array.from({ length: count }, make);
const filesWithin = (top: string) => FILES.filter((path) => isWithin(path, top));

/** A state in which an operation mostly succeeds. */
function givenFor(dice: Dice, operation: Operation): Round["given"] {
  const { kind, path } = operation;
  if (dice.chance(0.1)) return {};
  if (kind === "mkdir" || (kind === "write" && operation.mode === "create"))
    return { [path]: "absent" };
  const isRmdir = kind === "delete" && !operation.isRecursive && DIRECTORIES.includes(path);
  const emptied = (top: string) =>
    Object.fromEntries(filesWithin(top).map((file) => [file, "absent"] as const));
  if (isRmdir) return emptied(path);
  const source = { [dice.pick(filesWithin(path))]: dice.weighted({ present: 7, cacheOnly: 1 }) };
  if (!("to" in operation)) return source;
  if (operation.kind === "link" || !operation.overwrites)
    return { [operation.to]: "absent", ...source };
  if (DIRECTORIES.includes(path)) return { ...emptied(operation.to), ...source };
  return { [operation.to]: dice.weighted({ present: 2, cacheOnly: 1 }), ...source };
}

/** A file that a change concerns. */
function victimOf(dice: Dice, change: Operation): string {
  return dice.pick(filesWithin("to" in change && dice.chance(0.5) ? change.to : change.path));
}

function interference(dice: Dice, change: Operation): Task {
  return next("external", dice.operation("external", [victimOf(dice, change), ""]));
}

/** Anybody does anything. */
const mixture: Plot = (dice, paths) => {
  const external = dice.pick([0, 0, 6]);
  const raceRate = dice.pick([0, 0.5, 1]);
  const tasks = times(2 + dice.below(4), (): Task => {
    const actor = dice.weighted({ client1: 6, client2: 7, java1: 2, s3: 2, mount1: 2, external });
    const operations = [dice.operation(actor, anyOrder(dice, paths))];
    const delayMs = Math.round(dice.unit() * dice.pick([0, 10, 10, 40, 40, 200, 1000]));
    return { actor, operations, delayMs, races: dice.chance(raceRate) };
  });
  return {
    given: { [paths[0]]: "present" },
    tasks,
    faults: [...dice.faults(0.7), ...dice.faults(0.2)],
  };
};

const CROWD = { write: 4, append: 3, patch: 1, rename: 2, link: 2, delete: 1, read: 8 };

/** Several users make many calls on two files at once. */
const crowd: Plot = (dice, paths) => {
  const users = dice.shuffled(["client1", "client2", "mount1", "mount2", "java1", "s3"] as const);
  const tasks = users.slice(3).map((user) => {
    const kinds = /client|mount/.test(user) ? CROWD : undefined;
    const operations = times(5, () => dice.operation(user, anyOrder(dice, paths), kinds));
    return { ...racing(dice.below(20), next(user, ...operations)), areIndependent: true };
  });
  return { given: { [paths[0]]: "present" }, tasks, faults: dice.faults(0.5) };
};

/** Adds a reader to a plot, during its calls and after them. */
const observed =
  (plot: Plot): Plot =>
  (dice, paths) => {
    const round = plot(dice, paths);
    const reads = () => {
      const operations = times(2, () =>
        dice.operation("client2", anyOrder(dice, paths), { read: 5, list: 1 }),
      );
      return { ...next("client2", ...operations), areIndependent: true };
    };
    return { ...round, tasks: [...round.tasks, racing(dice.below(30), reads()), reads()] };
  };

/** A change fails or is held up in the store, while others use its paths. */
const interruptedChange: Plot = (dice, paths) => {
  const kind = dice.weighted({
    killLeader: 4,
    outage: 2,
    slowReply: 2,
    slowRequest: 1,
    rejection: 3,
    lostReply: 2,
  });
  const change = dice.operation("client1", paths);
  const durationMs = kind === "rejection" ? 200 : dice.pick([300, 300, 2000]);
  const on = kind === "slowReply" ? "request" : "change";
  const nthMax =
    (change.kind === "delete" ? 1 : 2) *
    (on === "request" || DIRECTORIES.includes(change.path) ? 3 : 1);
  const nth = 1 + dice.below(dice.pick([1, 1, 1, 3]) * nthMax);
  const tasks = [next("client1", change)];
  if (dice.chance(0.3))
    tasks.push(
      racing(dice.below(30), next("client2", dice.operation("client2", anyOrder(dice, paths)))),
    );
  if (!/rejection|lostReply/.test(kind) && dice.chance(0.7))
    tasks.push(racing(0.9 * durationMs, interference(dice, change)));
  return { given: givenFor(dice, change), tasks, faults: [{ kind, on, nth, durationMs }] };
};

/** A change is retried long after its call, and meets a newer external file. */
const lateRetry: Plot = (dice, paths) => {
  const change = dice.operation("client1", paths, { delete: 3, rename: 2, write: 1 });
  const kind = dice.weighted({ outage: 3, killLeader: 1 });
  return {
    given: givenFor(dice, change),
    tasks: [next("client1", change), racing(1400, interference(dice, change))],
    faults: [{ kind, on: "change", nth: dice.pick([1, 1, 2]), durationMs: 1500 }],
  };
};

/** An external writer gets in between the masters' look at the store and their request. */
const overtakenChange: Plot = (dice, paths) => {
  const drawn = dice.operation("client1", paths, {
    write: 4,
    rename: 3,
    delete: 1,
    append: 1,
    expire: 1,
    link: 1,
  });
  const change = drawn.kind === "write" ? { ...drawn, openMs: 0, aborts: false } : drawn;
  return {
    given: givenFor(dice, change),
    tasks: [next("client1", change), racing(1200, interference(dice, change))],
    faults: [
      { kind: "slowRequest", on: "change", nth: dice.pick([1, 1, 1, 2, 2, 4]), durationMs: 1500 },
    ],
  };
};

/** A change follows an external one that the masters have not seen. */
const staleChange: Plot = (dice, paths) => {
  const change = dice.operation("client1", paths);
  return {
    given: givenFor(dice, change),
    tasks: [interference(dice, change), next("client1", change)],
    faults: [],
  };
};

/** Another client changes a file while it is written or persisted. */
const disturbedWriter: Plot = (dice, paths) => {
  const writer = dice.weighted({ client2: 3, java1: 3, s3: 1, mount1: 1 });
  const rival = dice.weighted({ client1: 3, java2: 1 });
  const change = dice.operation(rival, paths);
  const write = { ...dice.write(writer, victimOf(dice, change)), openMs: dice.pick([0, 30, 200]) };
  return {
    given: { ...givenFor(dice, change), ...givenFor(dice, write) },
    tasks: [next(writer, write), racing(dice.below(dice.pick([50, 250])), next(rival, change))],
    faults: dice.faults(0.5),
  };
};

/** Clients change a file only if nobody else has. */
const compareAndSwap: Plot = (dice, [path]) => {
  const tasks = dice
    .shuffled(["client1", "client2", "s3", "external"] as const)
    .slice(1)
    .map((actor) => {
      const change: Operation = dice.chance(0.2)
        ? { kind: "delete", path, ifUnchanged: true }
        : { ...dice.write(actor, path), mode: "staged", inParts: false, ifUnchanged: true };
      return racing(
        dice.below(30),
        actor === "external" ? interference(dice, change) : next(actor, change),
      );
    });
  return { given: { [path]: "present" }, tasks, faults: dice.faults(0.4) };
};

/** A new file is made durable by fsync, or by the delete of the file that it succeeds. */
const commit: Plot = (dice, [path, old]) => {
  const actor = dice.setup.mountWriteType === "ASYNC_THROUGH" ? "mount1" : "client1";
  const write = { ...dice.write(actor, path), writeType: "ASYNC_THROUGH", aborts: false } as const;
  const barrier = dice.pick<Operation>([
    { kind: "persist", path },
    { kind: "delete", path: old },
  ]);
  return {
    given: { [old]: "present", ...givenFor(dice, write) },
    tasks: [next(actor, write, barrier)],
    faults: dice.faults(0.7),
  };
};

/** Several hosts edit and read one file. */
const sharedFile: Plot = (dice, paths) => {
  const actors = dice.shuffled(["client1", "client2", "mount1", "mount2"] as const).slice(2);
  const kinds = { append: 6, patch: 2, write: 1, read: 4 };
  const tasks = actors.map((actor) =>
    racing(dice.below(40), next(actor, ...times(2, () => dice.operation(actor, paths, kinds)))),
  );
  const reader = dice.pick(actors);
  tasks.push(next(reader, { kind: "read", path: paths[0] }));
  return { given: { [paths[0]]: "present" }, tasks, faults: dice.faults(0.7) };
};

/** Two mounts read and append under a lock, whose holder may stall until its session has ended. */
const criticalSections: Plot = (dice, paths) => {
  const [path] = paths;
  const tasks = (["mount1", "mount2"] as const).map((actor) => {
    const writeType = dice.writeType(actor);
    const task = next(
      actor,
      dice.operation(actor, paths, { lock: 1 }),
      { kind: "read", path, openMs: 100 },
      { kind: "append", path, writeType, content: dice.version([1]), isLocked: true },
      { kind: "unlock", path },
    );
    return racing(dice.below(30), task);
  });
  const faults = dice
    .faults(0.9, { pauseClient: 3, killClient: 1, killLeader: 3, resetLeader: 1 })
    .map(({ kind }) => ({
      kind,
      on: "ms" as const,
      nth: dice.below(200),
      durationMs: kind === "pauseClient" ? 2 * SESSION_TIMEOUT_MS : 100,
    }));
  return { given: { [path]: "present" }, tasks, faults };
};

/** A file gets a second name, and then both are used. */
const hardLink: Plot = (dice, paths) => {
  const [path, to] = paths;
  const tasks = times(2, () => {
    const actor = dice.weighted({ client1: 2, client2: 2, mount1: 1 });
    return next(actor, dice.operation(actor, anyOrder(dice, paths)));
  });
  const link = { kind: "link", path, to, writeType: dice.writeType("client1") } as const;
  return {
    given: givenFor(dice, link),
    tasks: [next("client1", link), ...tasks],
    faults: dice.faults(0.5),
  };
};

/** A symbolic link stays one, and readers get its target. */
const symbolicLink: Plot = (dice, paths) => {
  const operations = [{ symlink: 1 }, { evict: 3, sync: 1, delete: 1 }, { read: 1 }].map((kinds) =>
    dice.operation("client1", paths, kinds),
  );
  return {
    given: { [paths[0]]: "absent", [paths[1]]: "present" },
    tasks: [next("client1", ...operations)],
    faults: dice.faults(0.5),
  };
};

/** Metadata is evicted right after a change, and loaded again by lookups and listings. */
const eviction: Plot = (dice, paths) => {
  const actor = dice.pick(["client1", "s3"] as const);
  const change = dice.operation(actor, paths);
  const evict = dice.operation(
    "client2",
    paths,
    dice.setup.isNested ? { remount: 1 } : { evict: 1 },
  );
  const tasks = [
    next(actor, change),
    next("client2", evict),
    next("client2", dice.operation("client2", paths, { read: 1, list: 1 })),
    racing(dice.below(10), next("client1", dice.operation("client1", anyOrder(dice, paths)))),
  ];
  return {
    given: givenFor(dice, change),
    tasks,
    faults: evict.kind === "evict" ? dice.faults(0.5) : [],
  };
};

/** The modes of a tree are changed, and must outlast its rename. */
const treeAttributes: Plot = (dice) => {
  const [path = "", to = ""] = dice.shuffled(DIRECTORIES);
  const [bits, by] = [0o700 + dice.below(0o100), dice.pick(["attribute", "acl"] as const)];
  const rename = { kind: "rename", path, to, overwrites: false } as const;
  return {
    given: givenFor(dice, rename),
    tasks: [next("client1", { kind: "chmod", path, bits, by, isRecursive: true }, rename)],
    faults: dice.faults(0.7),
  };
};

/** All masters restart with the newest rules, while a file is open and a change is under way. */
const upgrade: Plot = (dice, paths) => {
  const path = dice.pick(FILES.filter((other) => !paths.includes(other)));
  const write = {
    ...dice.write("java1", path),
    mode: "create",
    openMs: dice.pick([0, 4000]),
  } as const;
  const change = dice.operation("java2", paths, { rename: 1, delete: 1 });
  return {
    given: { [path]: "absent", ...givenFor(dice, change) },
    tasks: [next("java1", write), racing(30, next("java2", change))],
    faults: [{ kind: "upgrade", on: "ms", nth: 30 + dice.below(40), durationMs: 100 }],
  };
};

const PLOTS = {
  mixture: observed(mixture),
  crowd,
  interruptedChange,
  lateRetry,
  overtakenChange,
  staleChange,
  disturbedWriter: observed(disturbedWriter),
  compareAndSwap,
  commit,
  sharedFile: observed(sharedFile),
  criticalSections,
  hardLink: observed(hardLink),
  symbolicLink,
  eviction,
  treeAttributes,
};
const WEIGHTS = {
  mixture: 8,
  crowd: 9,
  interruptedChange: 11,
  lateRetry: 3,
  overtakenChange: 6,
  staleChange: 5,
  disturbedWriter: 8,
  compareAndSwap: 4,
  commit: 2,
  sharedFile: 2,
  criticalSections: 1,
  hardLink: 2,
  symbolicLink: 1,
  eviction: 2,
  treeAttributes: 1,
};

export type PlotName = keyof typeof PLOTS;
type Fixed = {
  readonly plot?: PlotName;
  readonly roundCount?: number;
  readonly setup?: Partial<Setup>;
};

export function scenarioOf(
  seed: number,
  { plot, roundCount = ROUNDS, setup }: Fixed = {},
): Scenario {
  if (plot !== undefined && !(plot in PLOTS))
    throw new Error(`No plot "${plot}". Choose from: ${Object.keys(PLOTS).join(", ")}`);
  const dice = new Dice(seed, setup);
  const plots = times(roundCount, () => PLOTS[plot ?? dice.weighted(WEIGHTS)]);
  if (dice.chance(0.05)) plots[0] = upgrade;
  const rounds = plots.map((draw) => {
    const [first = "", second = ""] = dice.shuffled(FILES);
    const afterMs = dice.setup.ageMs > 0 && dice.chance(0.15) ? dice.pick(AGES_MS) : 0;
    return { salt: dice.uint32(), afterMs, ...draw(dice, [first, second]) };
  });
  return { seed, setup: dice.setup, rounds };
}
