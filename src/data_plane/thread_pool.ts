/**
 * The data threads of a process. One runs from the start, and the others can start on demand, since
 * each takes memory.
 *
 * A connection stays on its thread, so a new one gets a thread without connections while there is
 * one to start. Tasks can go anywhere, so they start further threads only when the others are busy.
 * @module
 */
import { invariant } from "../base/common/invariant.ts";
import type { DataThread } from "./data_thread.ts";

/** The threads are busy when they have worked for this share of a sample, on average. */
const BUSY = { share: 0.5, sampleMs: 200 };
/** A connection that has got its thread shows in the thread's count within this time. */
const ARRIVAL_MS = 250;

/** The place of a thread, which may still be starting. */
export type ThreadSlot = {
  /** That of another slot if its own could not start. */
  readonly thread: Promise<DataThread>;
};

type Slot = ThreadSlot & { running: DataThread | null; assignedMs: number };

/** @param number from 1 on */
export type StartThread = (number: number) => Promise<DataThread>;

export class ThreadPool {
  readonly #start: StartThread;
  readonly #onCannotGrow: (error: unknown) => void;
  readonly #first: DataThread;
  readonly #slots: Slot[];
  readonly #running: DataThread[];
  #countMax: number;
  #slotTurn = 0;
  #taskTurn = 0;
  #sample = { atMs: performance.now(), activeMs: 0 };

  constructor(
    first: DataThread,
    countMax: number,
    start: StartThread,
    onCannotGrow: (error: unknown) => void,
  ) {
    this.#start = start;
    this.#onCannotGrow = onCannotGrow;
    this.#first = first;
    this.#slots = [{ thread: Promise.resolve(first), running: first, assignedMs: -Infinity }];
    this.#running = [first];
    this.#countMax = countMax;
  }

  get running(): readonly DataThread[] {
    return this.#running;
  }

  get countMax(): number {
    return this.#countMax;
  }

  async startAll(): Promise<void> {
    while (this.#grow() !== null);
    await Promise.all(this.#slots.map(({ thread }) => thread));
  }

  /** The running threads in turn, for a task or a short-lived connection. */
  next(): DataThread {
    this.#growIfBusy();
    return this.#running[this.#taskTurn++ % this.#running.length] ?? this.#first;
  }

  /** @param avoided the slots of the caller's other connections, which should work in parallel */
  forConnection(avoided: readonly ThreadSlot[] = []): ThreadSlot {
    const nowMs = performance.now();
    const others = this.#slots.filter((slot) => !avoided.includes(slot));
    const isUnused = ({ running, assignedMs }: Slot) =>
      (running?.endpointCount ?? 0) === 0 && nowMs - assignedMs > ARRIVAL_MS;
    const slot =
      others.find(isUnused) ??
      this.#grow() ??
      this.#inTurn(others.length > 0 ? others : this.#slots);
    slot.assignedMs = nowMs;
    return slot;
  }

  /** Each round begins one further, since clients open busy and idle connections in a pattern. */
  #inTurn(slots: readonly Slot[]): Slot {
    const turn = this.#slotTurn++;
    const slot = slots[(turn + Math.floor(turn / slots.length)) % slots.length];
    invariant(slot !== undefined, "a pool has a thread");
    return slot;
  }

  #growIfBusy(): void {
    const { length } = this.#running;
    if (this.#slots.length >= this.#countMax || this.#slots.length > length) return;
    const atMs = performance.now();
    const earlier = this.#sample;
    if (atMs - earlier.atMs < BUSY.sampleMs) return;
    const activeMs = this.#running.reduce((sum, { utilization }) => sum + utilization.active, 0);
    this.#sample = { atMs, activeMs };
    const neededCount = (activeMs - earlier.activeMs) / (BUSY.share * (atMs - earlier.atMs));
    for (let count = length; count < neededCount; count++) this.#grow();
  }

  /** @returns null at the limit */
  #grow(): Slot | null {
    if (this.#slots.length >= this.#countMax) return null;
    const onStarted = (thread: DataThread) => {
      this.#running.push(thread);
      this.#sample.activeMs += thread.utilization.active; // its start is no load
      slot.running = thread;
      return thread;
    };
    const onFailed = (error: unknown) => {
      this.#countMax = this.#slots.length;
      this.#onCannotGrow(error);
      slot.running = this.next();
      return slot.running;
    };
    const thread = this.#start(this.#slots.length + 1).then(onStarted, onFailed);
    const slot: Slot = { thread, running: null, assignedMs: -Infinity };
    this.#slots.push(slot);
    return slot;
  }
}
