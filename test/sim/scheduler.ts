/**
 * Virtual time: one queue of events for the whole simulated world, which run one after another.
 *
 * - An event belongs to a lane (a thread of a simulated process) or to nobody. Events of a dead
 *   lane are dropped. Those of a paused lane wait, in order, until it continues.
 * - After each event all pending promises of the product are settled before the next one. For this,
 *   each event is a separate immediate, since Node empties the microtask queue between two of them.
 * - All events go into one hash, in order. So two different runs of a seed have different hashes.
 * @module
 */
import { setImmediate } from "node:timers"; // the global one may be virtual
import { hashText } from "./random.ts";

/** A machine, which survives its processes. */
export class Host {
  readonly name: string;
  /** False when it has no power. Then it does not even refuse connections. */
  isUp = true;

  constructor(name: string) {
    this.name = name;
  }
}

/** One thread of a simulated process. */
export class Lane {
  readonly name: string;
  readonly host: Host;
  readonly id: number;
  isAlive = true;
  isPaused = false;
  /** Events that arrived during a pause. */
  backlog: SimEvent[] = [];
  /** Called once when the lane continues. */
  onResume: (() => void)[] = [];

  constructor(name: string, host: Host) {
    this.name = name;
    this.host = host;
    this.id = hashText(name);
  }
}

export class SimEvent {
  readonly atMs: number;
  readonly order: number;
  readonly lane: Lane | null;
  readonly label: string;
  act: (() => void) | null;

  constructor(atMs: number, order: number, lane: Lane | null, label: string, act: () => void) {
    this.atMs = atMs;
    this.order = order;
    this.lane = lane;
    this.label = label;
    this.act = act;
  }

  cancel(): void {
    this.act = null;
  }
}

/** Thrown to stop a simulated process in the middle of its work. */
export class SimCrash extends Error {
  override readonly name = "SimCrash";
}

/** Number of immediates that are scheduled at once. More would only take memory. */
const IMMEDIATES = 256;
const LINES_KEPT = 3000;

export class Scheduler {
  nowMs = 0;
  eventCount = 0;
  hash = 0x811c9dc5;
  current: Lane | null = null;
  /** A checker's violation, or an unhandled error of the product. It ends the run. */
  failure: Error | null = null;
  onLine: ((line: string) => void) | null = null;
  #heap: SimEvent[] = [];
  #order = 0;
  #lines: string[] = [];
  #lineAt = 0;

  at(atMs: number, lane: Lane | null, label: string, act: () => void): SimEvent {
    this.#order += 1;
    const event = new SimEvent(Math.max(atMs, this.nowMs), this.#order, lane, label, act);
    this.#push(event);
    return event;
  }

  after(delayMs: number, lane: Lane | null, label: string, act: () => void): SimEvent {
    return this.at(this.nowMs + delayMs, lane, label, act);
  }

  pause(lane: Lane): void {
    lane.isPaused = true;
  }

  resume(lane: Lane): void {
    lane.isPaused = false;
    const { backlog } = lane;
    lane.backlog = [];
    for (const { label, act } of backlog) if (act !== null) this.at(this.nowMs, lane, label, act);
    const { onResume } = lane;
    lane.onResume = [];
    for (const listener of onResume) listener();
  }

  fail(error: Error): void {
    this.failure ??= error;
  }

  /** Adds a line to the trace, which is hashed, and shown when the run fails. */
  note(text: string): void {
    this.hash = hashText(text, this.hash);
    const line = `${this.nowMs.toFixed(3).padStart(11)} ${text}`;
    this.onLine?.(line);
    this.#lines[this.#lineAt % LINES_KEPT] = line;
    this.#lineAt += 1;
  }

  /** Adds a number to the hash only. */
  mix(value: number): void {
    this.hash = Math.imul(this.hash ^ value, 0x01000193) >>> 0;
  }

  lastLines(count: number): string[] {
    const lines: string[] = [];
    for (let at = Math.max(0, this.#lineAt - count); at < this.#lineAt; at++)
      lines.push(this.#lines[at % LINES_KEPT] ?? "");
    return lines;
  }

  /**
   * Runs events until `isDone` returns true, a failure, or the end of the queue. `isDone` is called
   * before each event.
   */
  run(isDone: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      let isOver = false;
      const turn = () => {
        if (isOver) return;
        try {
          if (this.failure === null && !isDone() && this.#step()) return;
        } catch (error) {
          isOver = true;
          reject(error);
          return;
        }
        isOver = true;
        this.current = null;
        resolve();
      };
      const batch = () => {
        turn();
        for (let at = 1; at < IMMEDIATES && !isOver; at++) setImmediate(turn);
        if (!isOver) setImmediate(batch);
      };
      setImmediate(batch);
    });
  }

  /** @returns false when the queue is empty */
  #step(): boolean {
    for (;;) {
      const event = this.#pop();
      if (event === null) return false;
      const { act, lane } = event;
      if (act === null || lane?.isAlive === false) continue;
      this.nowMs = Math.max(this.nowMs, event.atMs);
      if (lane?.isPaused === true) {
        lane.backlog.push(event);
        continue;
      }
      event.act = null;
      this.eventCount += 1;
      this.current = lane;
      this.mix((lane?.id ?? 0) ^ Math.trunc(this.nowMs * 1000));
      if (this.onLine !== null && lane !== null)
        this.onLine(`${this.nowMs.toFixed(3).padStart(11)}   · ${lane.name} ${event.label}`);
      try {
        act();
      } catch (error) {
        if (!(error instanceof SimCrash)) throw error;
      }
      return true;
    }
  }

  #isBefore(one: SimEvent, other: SimEvent): boolean {
    return one.atMs < other.atMs || (one.atMs === other.atMs && one.order < other.order);
  }

  #push(event: SimEvent): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      const above = heap[parent] as SimEvent; // within the heap
      if (!this.#isBefore(event, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = event;
  }

  #pop(): SimEvent | null {
    const heap = this.#heap;
    const top = heap[0];
    const last = heap.pop();
    if (top === undefined || last === undefined) return null;
    if (heap.length === 0) return top;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      const left = heap[child];
      if (left === undefined) break;
      const right = heap[child + 1];
      if (right !== undefined && this.#isBefore(right, left)) child += 1;
      const least = heap[child] as SimEvent; // one of the two
      if (!this.#isBefore(least, last)) break;
      heap[at] = least;
      at = child;
    }
    heap[at] = last;
    return top;
  }
}
