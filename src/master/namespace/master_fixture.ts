/**
 * For tests: a namespace with an in-memory journal that commits at once, and a clock that the test
 * controls.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId, InodeId, MemberId } from "../../base/common/ids.ts";
import { parsePath } from "../../base/common/path.ts";
import type { KeyValueStore } from "../../base/kv/kv.ts";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import type { Timer, World } from "../../base/world/ports.ts";
import type {
  CommittedEntry,
  JournalStatus,
  JournalSystem,
  LeadershipEvent,
  StateMachine,
} from "../../consensus/journal/api/journal_system.ts";
import type { StatePosition } from "../../consensus/raft/messages.ts";
import type { MountedUfs } from "../../ufs/ufs_uri.ts";
import type { UnderFileSystem } from "../../ufs/under_file_system.ts";
import type { ApplyResult } from "../commands/apply.ts";
import { createMasterState, type MasterState } from "../commands/state_machine.ts";
import type { PersistQueue } from "../leader/durability/persist_scheduler.ts";
import type { PersistTask } from "../leader/durability/persist_task.ts";
import type { NamespaceEvent } from "../leader/master_event.ts";
import type { FindBlock } from "../leader/writes/rival_streams.ts";
import { NO_WORKERS } from "../leader/writes/workers_fixture.ts";
import type {
  BlockLocation,
  Call,
  CreateFileOptions,
  Principal,
  WorkerInfo,
} from "../model/api.ts";
import { createFileSystemMaster, type NamespaceServices } from "./file_system_master.ts";

/** Outcomes of the next proposals. */
type Weather =
  | "fine"
  /** The entry is applied, but leadership is lost before the answer. */
  | "lostAfterApply"
  /** Leadership is already lost, which the next proposal or read barrier notices. */
  | "lostBefore";

const LOST = () => new RockpoolError("UNAVAILABLE", "This master leads no more", "Try again");

/** Commits each proposal by itself in the next turn of the event loop, and keeps the log. */
export class FakeJournal implements JournalSystem<ApplyResult> {
  readonly log: CommittedEntry[] = [];
  weather: Weather = "fine";
  /** Number of proposals before `weatherLater` applies. */
  proposalsUntilLater = Infinity;
  weatherLater: Weather = "fine";
  readonly #machine: StateMachine<ApplyResult>;
  readonly #listeners: ((event: LeadershipEvent) => void)[] = [];
  #isServing = false;
  #term = 0;

  constructor(machine: StateMachine<ApplyResult>) {
    this.#machine = machine;
  }

  async start(): Promise<void> {}

  async propose(payload: Uint8Array): Promise<ApplyResult> {
    await null;
    if (!this.#isServing) throw LOST();
    this.proposalsUntilLater -= 1;
    if (this.proposalsUntilLater < 0) this.weather = this.weatherLater;
    if (this.weather === "lostBefore") {
      this.lose();
      throw LOST();
    }
    const index = this.#machine.position().index + 1;
    const entry = { index, term: this.#term, payload };
    this.log.push(entry);
    const [result] = this.#machine.apply([entry], {
      index,
      term: this.#term,
      membership: null,
    });
    if (this.weather === "lostAfterApply" || result === undefined) {
      this.lose();
      throw LOST();
    }
    return result;
  }

  async readBarrier(): Promise<void> {
    await null;
    if (this.weather === "lostBefore" && this.#isServing) this.lose();
    if (!this.#isServing) throw LOST();
  }

  isServing(): boolean {
    return this.#isServing;
  }

  gain(): void {
    this.#term += 1;
    this.#isServing = true;
    this.weather = "fine";
    for (const tell of this.#listeners) tell({ kind: "gained", term: this.#term, tookMs: 0 });
  }

  lose(): void {
    this.#isServing = false;
    for (const tell of this.#listeners) tell({ kind: "lost", term: this.#term });
  }

  status(): JournalStatus {
    const appliedIndex = this.#machine.position().index;
    return {
      isServing: this.#isServing,
      role: this.#isServing ? "leader" : "follower",
      term: this.#term,
      leader: this.#isServing ? (1n as MemberId) : null,
      lastIndex: appliedIndex,
      commitIndex: appliedIndex,
      appliedIndex,
      members: [],
      lastGainedMs: null,
      lastLostMs: null,
      lastFailover: null,
      flushes: { count: 0, samplesMs: [] },
      lags: { count: 0, samplesMs: [] },
    };
  }

  onLeadership(listener: (event: LeadershipEvent) => void): void {
    this.#listeners.push(listener);
  }

  async transferLeadership(): Promise<void> {}

  async addMember(): Promise<void> {}

  async removeMember(): Promise<void> {}

  async checkpoint(): Promise<StatePosition> {
    return this.#machine.position();
  }

  async close(): Promise<void> {}
}

/** Time passes only when the test advances it. */
export class FakeWorld implements World {
  #nowMs = 1_700_000_000_000;
  #timers: { dueMs: number; callback: () => void }[] = [];
  readonly clock = { monotonicMs: () => this.#nowMs, wallMs: () => this.#nowMs };
  readonly random = { uint32: () => 0x1234_5678 };
  readonly timers = {
    after: (delayMs: number, callback: () => void): Timer => {
      const timer = { dueMs: this.#nowMs + delayMs, callback };
      this.#timers.push(timer);
      return {
        cancel: () => {
          this.#timers = this.#timers.filter((other) => other !== timer);
        },
      };
    },
    soon: (callback: () => void): void => void setImmediate(callback),
  };

  get timerCount(): number {
    return this.#timers.length;
  }

  pass(ms: number): void {
    this.#nowMs += ms;
    const due = this.#timers.filter(({ dueMs }) => dueMs <= this.#nowMs);
    this.#timers = this.#timers.filter(({ dueMs }) => dueMs > this.#nowMs);
    for (const { callback } of due) callback();
  }
}

export const ROOT_USER: Principal = { user: "root", groups: ["root"], isSuperuser: true };
export const ALICE: Principal = { user: "alice", groups: ["users"], isSuperuser: false };
export const BOB: Principal = { user: "bob", groups: ["staff", "users"], isSuperuser: false };

export function callBy(principal: Principal, operationId: Call["operationId"] = null): Call {
  return { principal, operationId };
}

export const CREATE_FILE: CreateFileOptions = {
  isRecursive: true,
  isOverwrite: false,
  blockSizeBytes: 100,
  mode: 0o644,
  replicationMin: 0,
  replicationMax: -1,
  ttlMs: -1,
  ttlAction: "FREE",
  xattr: {},
};

export const CREATE_DIRECTORY = {
  isRecursive: true,
  allowExists: false,
  mode: 0o755,
  isPersisted: false,
  ttlMs: -1,
  ttlAction: "FREE",
  xattr: {},
} as const;

/** Options of setAttribute that change nothing. */
export const NO_CHANGE = {
  isRecursive: false,
  owner: null,
  group: null,
  mode: null,
  isPinned: null,
  isPersisted: null,
  replicationMin: null,
  replicationMax: null,
  ttlMs: null,
  ttlAction: null,
} as const;

export const LIST = { isRecursive: false, loadMetadata: "once" } as const;
export const STATUS = { loadMetadata: "once", accessBits: 0 } as const;

export const at = parsePath;

/** Waits until a condition holds, while other work runs. The timeout is that of the test. */
export async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await new Promise((resolve) => setImmediate(resolve));
}

/** Reads up to `limit` tasks. */
type Pending = (limit: number, afterFileId: InodeId | null) => readonly PersistTask[];

export type MasterFixture = NamespaceServices & {
  readonly persistQueue: PersistQueue & { readonly pending: Pending };
  readonly journal: FakeJournal;
  readonly state: MasterState;
  readonly world: FakeWorld;
  readonly events: NamespaceEvent[];
  readonly removedBlocks: BlockId[];
  /** Blocks that workers were told to drop although their files still exist. */
  readonly freedBlocks: BlockId[];
  readonly locations: Map<BlockId, BlockLocation[]>;
  readonly workers: WorkerInfo[];
  /** Creates another master with the same state, which becomes the leader. */
  takeOver(): MasterFixture;
};

/**
 * Creates a leading master.
 * @param rootUfsUri URI of a folder, which may be missing
 */
export function createMasterFixture(options: {
  readonly ufs: UnderFileSystem;
  readonly rootUfsUri: string;
  /** Opens the stores when there are several mounts. */
  readonly openUfs?: MountedUfs;
  readonly store?: KeyValueStore;
  readonly world?: FakeWorld;
  readonly dedupeEntriesMax?: number;
  readonly awaitsRestore?: boolean;
  readonly rewoundMs?: number;
  readonly isRootUfsReadOnly?: boolean | null;
  readonly umask?: number;
  readonly findBlock?: FindBlock;
}): MasterFixture {
  const { ufs, rootUfsUri, dedupeEntriesMax, awaitsRestore = false, umask = 0o022 } = options;
  const store = options.store ?? new MemoryKeyValueStore();
  const world = options.world ?? new FakeWorld();
  const removedBlocks: BlockId[] = [];
  const freedBlocks: BlockId[] = [];
  const events: NamespaceEvent[] = [];
  const workers: WorkerInfo[] = [];
  const locations = new Map<BlockId, BlockLocation[]>();
  const state = createMasterState({
    store,
    options: dedupeEntriesMax === undefined ? {} : { dedupeEntriesMax },
    onBlocksRemoved: (ids) => removedBlocks.push(...ids),
  });
  const journal = new FakeJournal(state.stateMachine);
  const services = createFileSystemMaster({
    journal,
    state,
    openUfs: options.openUfs ?? (() => ufs),
    blocks: {
      locationsOf: (id) => locations.get(id) ?? [],
      blocksRemoved: (ids) => freedBlocks.push(...ids),
    },
    workers: { ...NO_WORKERS, workers: () => workers },
    findBlock: options.findBlock,
    world,
    options: {
      writesBack: () => true,
      ...{ rootUfsUri, rootOwner: "root", rootGroup: "root", awaitsRestore },
      rewoundMs: options.rewoundMs ?? 0,
      isRootUfsReadOnly: options.isRootUfsReadOnly ?? null,
      umask: () => umask,
    },
    onEvent: (event) => events.push(event),
  });
  journal.gain();
  const { persistQueue } = services;
  const pending: Pending = (limit, afterFileId) => {
    const tasks: PersistTask[] = [];
    for (const { read } of persistQueue.waiting(afterFileId)) {
      const task = read();
      if (task !== null && tasks.length < limit) tasks.push(task);
    }
    return tasks;
  };
  return {
    ...services,
    persistQueue: Object.assign(persistQueue, { pending }),
    journal,
    state,
    world,
    events,
    removedBlocks,
    freedBlocks,
    locations,
    workers,
    takeOver() {
      if (journal.isServing()) journal.lose();
      return createMasterFixture({ ...options, store, world });
    },
  };
}
