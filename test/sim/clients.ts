/**
 * Simulated clients of the namespace. Each one carries out one operation after another, with an
 * operation id, and retries like the real client: a master that does not lead refuses, the next one
 * is asked, and after a while the client gives up. All results and times go into the history.
 * Sometimes a client repeats an old operation, which must return the first result and change
 * nothing.
 * @module
 */

import { isRockpoolError } from "../../src/base/common/errors.ts";
import type { InodeId, LogIndex } from "../../src/base/common/ids.ts";
import { type Path, parsePath } from "../../src/base/common/path.ts";
import type { Call, CreateFileOptions, Principal } from "../../src/master/model/api.ts";
import { targetOf } from "../../src/master/model/inode_tree.ts";
import type { Recorded } from "./linearizability.ts";
import type { NodeState, Operation, Outcome } from "./model.ts";
import type { MasterProcess, SimNode } from "./node.ts";
import type { SimRandom } from "./random.ts";
import { callMaster, type Reply } from "./rpc.ts";
import { Host, Lane, type Scheduler } from "./scheduler.ts";

const ROOT: Principal = { user: "root", groups: ["root"], isSuperuser: true };
const CREATE: Omit<CreateFileOptions, "isRecursive"> = {
  isOverwrite: false,
  blockSizeBytes: 100,
  mode: 0o644,
  replicationMin: 0,
  replicationMax: -1,
  ttlMs: -1,
  ttlAction: "FREE",
  xattr: {},
};
const MKDIR = { mode: 0o755, ttlMs: -1, ttlAction: "FREE", xattr: {} } as const;
const NAMES = ["a", "b", "c"];
/** Errors after which a client tries again, because they do not concern the operation. */
const TRY_AGAIN = new Set<string>(["UNAVAILABLE", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED"]);
const READS = new Set<string>(["status", "list"]);
const BACKOFF_MAX_MS = 400;

export type ClientTraits = {
  readonly kinds: readonly Operation["kind"][];
  readonly thinkMaxMs: number;
  readonly deadlineMs: number;
  readonly patienceMs: number;
  /** Probability that a finished operation is repeated later. */
  readonly repeatChance: number;
  /** True: directories are also created in the under store. */
  readonly isThrough: boolean;
  readonly partitions: readonly string[];
};

export class ClientStats {
  operations = 0;
  unknown = 0;
  repeats = 0;
  longestMs = 0;
}

type Value = { readonly id: string | null; readonly seen: Outcome["seen"] };

function nodeOf(info: {
  readonly id: bigint;
  readonly isDirectory: boolean;
  readonly isCompleted: boolean;
}): NodeState {
  const { id, isDirectory, isCompleted } = info;
  return {
    kind: isDirectory ? "d" : "f",
    id: id.toString(),
    isComplete: !isDirectory && isCompleted,
  };
}

export class SimClient {
  readonly name: string;
  readonly lane: Lane;
  readonly #scheduler: Scheduler;
  readonly #random: SimRandom;
  readonly #traits: ClientTraits;
  readonly #masters: () => readonly SimNode[];
  readonly #history: Recorded[];
  readonly #stats: ClientStats;
  readonly #number: number;
  readonly #readFloor: () => LogIndex;
  readonly #onRead: (master: MasterProcess, floor: LogIndex) => void;
  readonly #kinds: readonly Operation["kind"][];
  readonly #thinkMaxMs: number;
  /** Time limit for one answer of one master. */
  readonly #deadlineMs: number;
  #operationCount = 0;
  #target = 0;
  isStopped = false;
  /** The operation in progress. */
  pending: Recorded | null = null;

  constructor(parts: {
    readonly number: number;
    readonly scheduler: Scheduler;
    readonly random: SimRandom;
    readonly traits: ClientTraits;
    readonly masters: () => readonly SimNode[];
    readonly history: Recorded[];
    readonly stats: ClientStats;
    /** True for the simulator's own client, which checks whether the cluster works. */
    readonly isPatient: boolean;
    /** The entry that every read must know if it is requested now. */
    readonly readFloor: () => LogIndex;
    readonly onRead: (master: MasterProcess, floor: LogIndex) => void;
  }) {
    this.#number = parts.number;
    this.name = `c${parts.number}`;
    this.lane = new Lane(this.name, new Host(this.name));
    this.#scheduler = parts.scheduler;
    this.#random = parts.random;
    this.#traits = parts.traits;
    this.#masters = parts.masters;
    this.#history = parts.history;
    this.#stats = parts.stats;
    this.#readFloor = parts.readFloor;
    this.#onRead = parts.onRead;
    const { kinds, thinkMaxMs, deadlineMs } = parts.traits;
    const random = parts.random.fork("temper");
    // Some clients only read, but often. Some give up on a silent master much sooner than others.
    const isReader = !parts.isPatient && random.chance(0.2);
    this.#kinds = isReader ? kinds.filter((kind) => READS.has(kind)) : kinds;
    this.#thinkMaxMs = isReader ? Math.min(60, thinkMaxMs) : thinkMaxMs;
    const isHasty = !parts.isPatient && random.chance(0.4);
    this.#deadlineMs = isHasty ? random.between(40, 150) : deadlineMs;
  }

  begin(): void {
    this.#scheduler.after(this.#random.between(1, 50), this.lane, "begin", () => {
      void this.#run(); // it never rejects, because every call returns an answer
    });
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#scheduler.after(ms, this.lane, "sleep", resolve));
  }

  async #run(): Promise<void> {
    while (!this.isStopped) {
      await this.#sleep(this.#random.skewed(1, this.#thinkMaxMs));
      if (!this.isStopped) await this.perform(this.#choose());
    }
  }

  #path(): string {
    const top = this.#random.pick(this.#traits.partitions);
    const one = `${top}/${this.#random.pick(NAMES)}`;
    return this.#random.chance(0.5) ? one : `${one}/${this.#random.pick(NAMES)}`;
  }

  #choose(): Operation {
    const random = this.#random;
    const kind = random.pick(this.#kinds);
    const path = this.#path();
    switch (kind) {
      case "create":
        return { kind, path, isRecursive: random.chance(0.5) };
      case "mkdir":
        return { kind, path, isRecursive: random.chance(0.5), allowExists: random.chance(0.3) };
      case "remove":
        return { kind, path, isRecursive: random.chance(0.7) };
      case "rename": {
        const top = path.slice(0, path.indexOf("/", 1));
        const to = `${top}/${random.pick(NAMES)}`;
        return { kind, path, to: random.chance(0.4) ? `${to}/${random.pick(NAMES)}` : to };
      }
      case "list":
        return { kind, path: random.chance(0.5) ? path : path.slice(0, path.indexOf("/", 1)) };
      default:
        return { kind, path };
    }
  }

  /** Carries out one operation, with retries. */
  async perform(operation: Operation): Promise<Reply<Value> | null> {
    this.#operationCount += 1;
    const operationId = { high: BigInt(this.#number), low: BigInt(this.#operationCount) };
    const calledMs = this.#scheduler.nowMs;
    const call = { client: this.name, operation, calledMs };
    this.pending = { ...call, returnedMs: Number.POSITIVE_INFINITY, outcome: null };
    const isRead = READS.has(operation.kind);
    const reply = await this.#repeated(calledMs, (master) =>
      isRead
        ? this.#read(master, operation, operationId)
        : this.#carryOut(master, operation, operationId),
    );
    this.pending = null;
    this.#stats.operations += 1;
    const returnedMs = this.#scheduler.nowMs;
    if (reply === null) {
      this.#stats.unknown += 1;
      this.#history.push({ ...call, returnedMs: Number.POSITIVE_INFINITY, outcome: null });
      return null;
    }
    this.#stats.longestMs = Math.max(this.#stats.longestMs, returnedMs - calledMs);
    const status = reply.kind === "ok" ? "ok" : reply.status;
    const seen = reply.kind === "ok" ? reply.value.seen : [];
    this.#scheduler.note(
      `${this.name} ${operation.kind} ${operation.path}${"to" in operation ? ` ${operation.to}` : ""} -> ${status} ${seen.map(({ node }) => node.id).join()}`,
    );
    this.#history.push({ ...call, returnedMs, outcome: { status, seen } });
    if (reply.kind === "ok") this.#perhapsRepeat(operation, operationId, reply.value);
    return reply;
  }

  /**
   * Reads. Whatever the answer is, its state must include everything that was known anywhere at the
   * time of the request.
   */
  async #read(
    master: MasterProcess,
    operation: Operation,
    operationId: { readonly high: bigint; readonly low: bigint },
  ): Promise<Value> {
    const floor = this.#readFloor();
    try {
      const value = await this.#carryOut(master, operation, operationId);
      this.#onRead(master, floor);
      return value;
    } catch (error) {
      if (isRockpoolError(error) && !TRY_AGAIN.has(error.status)) this.#onRead(master, floor);
      throw error;
    }
  }

  /** @returns null when the client gave up */
  async #repeated(
    calledMs: number,
    act: (master: MasterProcess) => Promise<Value>,
  ): Promise<Reply<Value> | null> {
    for (let attempt = 0; ; attempt++) {
      const masters = this.#masters();
      const master = masters[this.#target % masters.length];
      if (master === undefined) return null;
      const reply = await callMaster(this.lane, master, act, this.#deadlineMs);
      if (reply.kind === "ok" || !TRY_AGAIN.has(reply.status)) return reply;
      this.#target += 1;
      if (this.#scheduler.nowMs - calledMs > this.#traits.patienceMs) return null;
      const backoffMs = Math.min(BACKOFF_MAX_MS, 10 * 2 ** Math.floor(attempt / masters.length));
      await this.#sleep(this.#random.between(1, backoffMs));
    }
  }

  async #carryOut(
    master: MasterProcess,
    operation: Operation,
    operationId: { readonly high: bigint; readonly low: bigint },
  ): Promise<Value> {
    const { fileSystem } = master.namespace;
    // As from a program of its own, since one that opens a path twice is refused.
    const peer = `${operationId.high}:${operationId.low}`;
    const call = { principal: ROOT, operationId, peer };
    const path = parsePath(operation.path);
    const nothing: Value = { id: null, seen: [] };
    switch (operation.kind) {
      case "create": {
        const info = await fileSystem.createFile(call, path, {
          ...CREATE,
          isRecursive: operation.isRecursive,
        });
        // The file may have been completed or renamed since it was created.
        const node = { ...nodeOf(info), isComplete: false };
        return { id: node.id, seen: [{ name: operation.path, node }] };
      }
      case "mkdir": {
        const { isRecursive, allowExists } = operation;
        const isPersisted = this.#traits.isThrough;
        const options = { ...MKDIR, isRecursive, allowExists, isPersisted };
        await fileSystem.createDirectory(call, path, options);
        return nothing;
      }
      case "remove": {
        const { isRecursive } = operation;
        await fileSystem.remove(call, path, { isRecursive, isAlluxioOnly: false });
        return nothing;
      }
      case "rename":
        await fileSystem.rename(call, path, parsePath(operation.to), { isOverwrite: false });
        return nothing;
      case "complete":
        await completeAt(master, call, path);
        return nothing;
      case "status": {
        const options = { loadMetadata: "never", accessBits: 0 } as const;
        const info = await fileSystem.getStatus(call, path, options);
        return { id: null, seen: [{ name: operation.path, node: nodeOf(info) }] };
      }
      case "list": {
        const seen: { name: string; node: NodeState }[] = [];
        const options = { isRecursive: false, loadMetadata: "never" } as const;
        for await (const batch of fileSystem.listStatus(call, path, options))
          for (const info of batch) seen.push({ name: info.path, node: nodeOf(info) });
        return { id: null, seen };
      }
    }
  }

  /** May repeat a finished operation later. It must return the first result, and change nothing. */
  #perhapsRepeat(
    operation: Operation,
    operationId: { readonly high: bigint; readonly low: bigint },
    first: Value,
  ): void {
    const isChange = !["status", "list", "complete"].includes(operation.kind);
    // If the directory already existed, there was no journal entry, so the operation id is not
    // remembered.
    const isRemembered = isChange && !(operation.kind === "mkdir" && operation.allowExists);
    const isSame = operation.kind === "rename" && operation.path === operation.to;
    if (!isRemembered || isSame || !this.#random.chance(this.#traits.repeatChance)) return;
    const waitMs = this.#random.skewed(1, 4000);
    this.#scheduler.after(waitMs, this.lane, "repeat", () => {
      const masters = this.#masters();
      const master = masters[this.#random.below(masters.length)];
      if (master === undefined) return;
      void callMaster(
        this.lane,
        master,
        (process) => this.#carryOut(process, operation, operationId),
        this.#traits.deadlineMs,
      ).then((reply) => this.#judgeRepeat(operation, first, reply));
    });
  }

  #judgeRepeat(operation: Operation, first: Value, reply: Reply<Value>): void {
    if (reply.kind === "error" && TRY_AGAIN.has(reply.status)) return;
    this.#stats.repeats += 1;
    // A file that was deleted meanwhile cannot be described any more.
    if (reply.kind === "error" && reply.status === "ABORTED" && operation.kind === "create") return;
    const isEqual = reply.kind === "ok" && reply.value.id === first.id;
    if (isEqual) return;
    const now = reply.kind === "ok" ? `id ${reply.value.id}` : `${reply.status} ${reply.message}`;
    this.#scheduler.fail(
      new Error(
        `I11: ${this.name} asked again for ${operation.kind} ${operation.path}, which had given id ${first.id}, and got ${now}`,
      ),
    );
  }
}

/** Completes whichever file has the path. A call by path alone would follow its writer's lease. */
async function completeAt({ namespace, state }: MasterProcess, call: Call, path: Path) {
  const idThere = () =>
    (state.view.isInitialized() ? targetOf(state.view.walk(path))?.id : null) ?? (-1n as InodeId);
  for (;;) {
    const id = idThere();
    const seen = [{ path, id, xattr: {} }];
    const options = { ufsLengthBytes: null, isAsyncPersist: false, contentHash: "", seen };
    try {
      return await namespace.fileSystem.completeFile({ ...call, writtenFileId: id }, path, options);
    } catch (error) {
      const hasMissed = isRockpoolError(error, "NOT_FOUND") && idThere() !== -1n;
      if (!hasMissed && !isRockpoolError(error, "ABORTED")) throw error;
    }
  }
}
