/**
 * All that a process has for moving the bytes of files: buffers in one shared memory, the block
 * kernel, and data threads.
 *
 * The main thread decides, and passes references around. Data threads touch the bytes: they own
 * connections, and run tasks such as checksums. Without threads the same code runs on the main
 * thread, as it does on small hosts and in the simulator.
 * @module
 */
import { PAGE_BYTES } from "../base/common/limits.ts";
import type { BlockKernel, Flavour } from "../base/kernels/block_kernel.ts";
import { JS_BLOCK_KERNEL } from "../base/kernels/block_kernel_js.ts";
import { REGION_BYTES, WasmBlockKernel } from "../base/kernels/block_kernel_wasm.ts";
import { noMemory } from "../base/kernels/checked_kernels.ts";
import { copyBytes } from "../base/kernels/copy_bytes.ts";
import { NODE_FEATURES } from "../base/world/node_internals.ts";
import { probeNode } from "../base/world/node_probes.ts";
import { Arena, arenaBytesOf, UNIT_BYTES } from "./arena.ts";
import { BufferPool } from "./buffer_pool.ts";
import { DataThread, type ThreadOptions } from "./data_thread.ts";
import { MemoryShare } from "./memory_shares.ts";
import { lengthOfAll, type Payload } from "./payload.ts";
import { ThreadPool } from "./thread_pool.ts";
import type { SharedMemory, Task } from "./thread_protocol.ts";
import { PING } from "./thread_protocol.ts";

const WASM_PAGE_BYTES = 65_536;
/** The kernel's memory is limited to 2 GiB, so that addresses stay positive in JavaScript. */
const MEMORY_BYTES_MAX = 2 ** 31 - 4 * 1024 * 1024;
/** Less work than on so many bytes is done faster than it is passed to a thread. */
const OFFLOADED_BYTES_MIN = 2 * PAGE_BYTES;
/** A message to a thread costs a third of a task. More tasks in one would wait for each other. */
const TASKS_PER_MESSAGE = 4;

export type DataPlaneOptions = {
  readonly flavour: Flavour;
  /** The budget of the buffers. Only the part that is used takes memory. */
  readonly budgetBytes: number;
  /** How many threads it may come to have. Default: 0. */
  readonly threadCount?: number;
  /** See `ArenaLayout`. Default: false. */
  readonly poisons?: boolean;
};

export type ThreadStart = {
  /** Lowers the number of threads for which the plane was opened. */
  readonly countMax?: number;
  /** Whether only the first starts at once. Default: false. */
  readonly isOnDemand?: boolean;
};

export const PAGE_CRCS: Task<[Payload], Uint32Array> = {
  name: "pageCrcs",
  run: (kernel, { bytes }) => kernel.pageCrcs(bytes),
};

export const JOIN: Task<[readonly Payload[], Payload], Uint32Array> = {
  name: "join",
  run(kernel, pieces, { bytes }) {
    let at = 0;
    for (const piece of pieces) {
      copyBytes(piece.bytes, bytes, at);
      at += piece.length;
    }
    return kernel.pageCrcs(bytes);
  },
};

export class DataPlane {
  readonly kernel: BlockKernel;
  readonly arena: Arena;
  readonly pool: BufferPool;
  /** For all clients of the process. */
  readonly replayMemory: MemoryShare;
  /** Chunks that have arrived damaged, by the host that has sent them. */
  readonly mismatches = new Map<string, number>();
  /** The names of those that limit the process. A daemon keeps this up to date. */
  saturatedThreads: readonly string[] = [];
  onMismatch: (peer: string) => void = () => {};
  readonly #shared: SharedMemory;
  #threadPool: ThreadPool | null = null;
  #lastTasked: DataThread | null = null;

  /** Joins a memory that `open` has made. */
  constructor(shared: SharedMemory, region: number) {
    const { memory, layout } = shared;
    const isWasm = !(memory instanceof SharedArrayBuffer);
    const arena = new Arena(isWasm ? memory.buffer : memory, layout);
    if (region === 0) arena.format();
    this.#shared = shared;
    this.arena = arena;
    this.kernel = isWasm
      ? new WasmBlockKernel(memory as WebAssembly.Memory, region)
      : JS_BLOCK_KERNEL;
    this.pool = new BufferPool(arena, layout.offsetBytes > REGION_BYTES);
    this.replayMemory = new MemoryShare(this.pool.shareOf("replay"));
  }

  /** @throws RockpoolError RESOURCE_EXHAUSTED when there is not enough memory */
  static open(options: DataPlaneOptions): DataPlane {
    const { flavour, budgetBytes, threadCount = 0, poisons = false } = options;
    const offsetBytes = (1 + threadCount) * REGION_BYTES;
    const unitCount = Math.floor(
      Math.min(budgetBytes, MEMORY_BYTES_MAX - offsetBytes) / UNIT_BYTES,
    );
    const memory = allocate(flavour, offsetBytes + arenaBytesOf(unitCount));
    return new DataPlane({ memory, layout: { offsetBytes, unitCount, poisons } }, 0);
  }

  async startThreads(options: ThreadOptions, start: ThreadStart = {}): Promise<void> {
    const { countMax = Infinity, isOnDemand = false } = start;
    const count = Math.min(countMax, this.#shared.layout.offsetBytes / REGION_BYTES - 1);
    if (count < 1) return;
    await probeNode(NODE_FEATURES);
    const startOne = (region: number) =>
      DataThread.start({ ...this.#shared, region }, this.pool, options);
    const { onCannotGrow = () => {} } = options;
    this.#threadPool = new ThreadPool(await startOne(1), count, startOne, onCannotGrow);
    if (!isOnDemand) await this.#threadPool.startAll();
  }

  /** Null without data threads. */
  get threadPool(): ThreadPool | null {
    return this.#threadPool;
  }

  /** Those that have started. A process with data threads has at least one. */
  get threads(): readonly DataThread[] {
    return this.#threadPool?.running ?? [];
  }

  /** The threads that it may come to have. */
  get threadCountMax(): number {
    return this.#threadPool?.countMax ?? 0;
  }

  /** Resolves when the threads have run all tasks that were posted so far. */
  async settled(): Promise<void> {
    await Promise.all(this.threads.map((thread) => thread.run(PING)));
  }

  /** The threads in turn; null when there are none. */
  nextThread(): DataThread | null {
    return this.#threadPool?.next() ?? null;
  }

  /** A thread for work on these bytes; null when the caller had better do it. */
  threadFor({ isShared, length }: Pick<Payload, "isShared" | "length">): DataThread | null {
    if (!isShared || length < OFFLOADED_BYTES_MIN) return null;
    const queuedCount = this.#lastTasked?.queuedCount ?? 0;
    if (queuedCount === 0 || queuedCount >= TASKS_PER_MESSAGE) this.#lastTasked = this.nextThread();
    return this.#lastTasked;
  }

  /** Runs a task on a data thread, if there is one and the task's bytes are worth it. */
  async run<Values extends readonly unknown[], Result>(
    subject: Payload,
    task: Task<Values, Result>,
    ...values: Values
  ): Promise<Result> {
    const thread = this.threadFor(subject);
    return thread === null ? task.run(this.kernel, ...values) : thread.run(task, ...values);
  }

  /** The checksums of a payload. They are computed once, where its bytes enter Rockpool. */
  async crcsOf(payload: Payload): Promise<Uint32Array> {
    payload.crcs ??= await this.run(payload, PAGE_CRCS, payload);
    return payload.crcs;
  }

  /** Makes one payload with checksums of consecutive pieces. Several are copied. */
  async joinWithCrcs(pieces: readonly Payload[]): Promise<Payload> {
    const only = pieces.length === 1 ? pieces[0] : undefined;
    using joined = only?.slice() ?? this.pool.allocate(lengthOfAll(pieces));
    joined.crcs = await (only ? this.crcsOf(joined) : this.run(joined, JOIN, pieces, joined));
    return joined.slice();
  }

  /** @param peer "host:port" */
  noteMismatch(peer: string): void {
    const host = peer.slice(0, peer.lastIndexOf(":"));
    this.mismatches.set(host, (this.mismatches.get(host) ?? 0) + 1);
    this.onMismatch(peer);
  }
}

function allocate(flavour: Flavour, lengthBytes: number): SharedMemory["memory"] {
  const pages = Math.ceil(lengthBytes / WASM_PAGE_BYTES);
  try {
    if (flavour === "js") return new SharedArrayBuffer(lengthBytes);
    return new WebAssembly.Memory({ initial: pages, maximum: pages, shared: true });
  } catch (cause) {
    throw noMemory(lengthBytes, cause);
  }
}
