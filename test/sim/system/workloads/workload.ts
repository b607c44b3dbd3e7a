/**
 * What workloads have in common. A workload takes random steps, one at a time, and keeps an exact
 * model, so it knows each answer. Its faults are those that the product promises to mask.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isRockpoolError } from "../../../../src/base/common/errors.ts";
import type { SimulatedCluster } from "../cluster.ts";
import type { Dice } from "../dice.ts";
import { Errno } from "../front_ends/kernel.ts";
import { Refusal } from "../front_ends/s3.ts";
import { machine, type Process } from "../machine/machine.ts";
import { partition } from "../machine/sockets.ts";
import type { FaultKind } from "../scenario.ts";

export type Context = {
  readonly cluster: SimulatedCluster;
  readonly dice: Dice;
  /** Adds details of the present step to the trace, and to the report of a failure. */
  readonly note: (...words: unknown[]) => void;
};

export type Steps = Readonly<
  Record<string, readonly [weight: number, take: () => Promise<unknown>]>
>;

export interface Workload {
  readonly steps: Steps;
  start(): Promise<void>;
  finish(): Promise<void>;
}

const EVENTUALLY_MS = 30_000;

/** "ok", or the status, errno or HTTP status of an expected kind of error. */
export async function outcomeOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "ok";
  } catch (error) {
    if (isRockpoolError(error)) return error.status;
    if (error instanceof Errno || error instanceof Refusal)
      return error.message.split(" ")[0] ?? "";
    throw error;
  }
}

export async function eventually(
  what: string,
  holds: () => boolean | Promise<boolean>,
  limitMs = EVENTUALLY_MS,
): Promise<void> {
  const deadlineMs = performance.now() + limitMs;
  while (!(await holds())) {
    assert.ok(performance.now() < deadlineMs, `it never happens that ${what}`);
    await sleep(300);
  }
}

/** Runs `work` while a fault strikes, and waits for the cluster to recover. */
export async function withFault(
  { cluster, dice, note }: Context,
  kinds: readonly FaultKind[],
  work: () => Promise<unknown> = async () => {},
): Promise<void> {
  const kind = dice.pick(kinds);
  const on = /Request|Reply|outage/.test(kind) ? "request" : "ms";
  const nth = 1 + dice.below(on === "ms" ? dice.pick([4, 20]) : 4);
  note(kind);
  cluster.inject({ kind, on, nth, durationMs: /slow|outage/.test(kind) ? 1500 : 100 });
  await Promise.all([work(), sleep(nth + 1)]);
  await cluster.heal();
}

/** A program in a process of its own, which can be killed or cut off. */
export class Remote<T> {
  readonly process: Process;
  readonly #program: Promise<T>;

  constructor(host: string, start: () => Promise<T>) {
    this.process = machine().spawn(host);
    this.#program = machine().call(this.process, start);
  }

  async run<R>(work: (program: T) => Promise<R>): Promise<R> {
    const program = await this.#program;
    return machine().call(this.process, () => work(program));
  }

  isolate(durationMs: number): void {
    partition(this.process, machine().processes, durationMs);
  }
}
