/**
 * Trials of one fault. All clients of a cluster are measured in the same trial.
 * @module
 */
import { randomUUID } from "node:crypto";
import { loadavg } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "../../src/base/common/errors.ts";
import type { Client } from "./clients.ts";

export const FAULTS = ["leader-killed", "leader-frozen", "worker-frozen"] as const;
export type Fault = (typeof FAULTS)[number];

export type Victim = {
  signal(signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void;
  /** Starts it again if it was killed, and waits until the cluster is whole. */
  recover(): Promise<void>;
};

export type System = {
  readonly name: string;
  readonly clients: readonly Client[];
  leader(): Promise<Victim>;
  /** @param index 0 or 1 */
  worker(index: number): Victim;
};

export type Trial = {
  /** Null: a call has waited for longer than the cap. */
  readonly longestMs: number | null;
  /** Calls of over half a second. */
  readonly slowCalls: number;
  readonly failures: readonly string[];
};

export type Cell = {
  readonly system: string;
  readonly fault: Fault;
  readonly client: string;
  readonly measuredAt: string;
  readonly load: number;
  readonly capMs: number;
  readonly trials: readonly Trial[];
};

/** A shorter freeze would count as a pause, and lengthen the next election timeout. */
const FREEZE_MIN_MS = 5500;
const SLOW_MS = 500;
const WRITE_COUNT = 3;
/** Enough that some lie on the frozen worker. */
const READ_COUNT = 8;

type Call = () => Promise<unknown>;

/** Writes for a fault of the leader; reads of new persisted files for that of a worker. */
async function prepareCalls(fault: Fault, client: Client, writer: Client): Promise<Call[]> {
  const write = () => client.write(randomUUID());
  if (fault !== "worker-frozen") return Array.from({ length: WRITE_COUNT }, () => write);
  const files = Array.from({ length: READ_COUNT }, () => randomUUID());
  for (const file of files) await writer.write(file);
  return files.map((file) => () => client.read(file));
}

/** @param onOverdue called when a call has waited for `capMs` */
async function timeCalls(
  calls: readonly Call[],
  capMs: number | null,
  onOverdue: () => void,
): Promise<Trial> {
  const waitsMs: number[] = [];
  const failures: string[] = [];
  for (const call of calls) {
    const begunMs = performance.now();
    const timer = capMs === null ? undefined : setTimeout(onOverdue, capMs);
    await call().catch((error: unknown) => failures.push(messageOf(error)));
    clearTimeout(timer);
    waitsMs.push(Math.round(performance.now() - begunMs));
  }
  const longestMs = Math.max(...waitsMs);
  return {
    longestMs: capMs === null || longestMs < capMs ? longestMs : null,
    slowCalls: waitsMs.filter((ms) => ms > SLOW_MS).length,
    failures,
  };
}

/** The calls begin at the moment of the fault, on connections that were just used. */
async function runTrial(system: System, fault: Fault, number: number, capMs: number) {
  const { clients } = system;
  const prepareAll = () =>
    Promise.all(clients.map((one) => prepareCalls(fault, one, clients[0] ?? one)));
  const victim = fault === "worker-frozen" ? system.worker(number % 2) : await system.leader();
  const [warmUps, measured] = [await prepareAll(), await prepareAll()];
  await Promise.all(
    warmUps.map(async (calls) => {
      for (const call of calls) await call();
    }),
  );
  const isFreeze = fault !== "leader-killed";
  victim.signal(isFreeze ? "SIGSTOP" : "SIGKILL");
  const runs = measured.map((calls) => {
    const overdue = Promise.withResolvers<void>();
    const trial = timeCalls(calls, isFreeze ? capMs : null, overdue.resolve);
    return { trial, isDecided: Promise.race([trial, overdue.promise]) };
  });
  const trials = Promise.all(runs.map(({ trial }) => trial));
  if (isFreeze) {
    await Promise.all([delay(FREEZE_MIN_MS), ...runs.map(({ isDecided }) => isDecided)]);
    victim.signal("SIGCONT");
  }
  await trials;
  await victim.recover();
  return trials;
}

export async function measureFault(
  system: System,
  fault: Fault,
  count: number,
  capMs: number,
): Promise<Cell[]> {
  const rounds: Trial[][] = [];
  for (let number = 0; number < count; number++) {
    const round = await runTrial(system, fault, number, capMs);
    const waits = round.map(({ longestMs }) => longestMs ?? `>${capMs}`);
    console.log(`${system.name}, ${fault}: ${waits.join(" ")} ms`);
    rounds.push(round);
  }
  return system.clients.map(({ name }, at) => ({
    system: system.name,
    fault,
    client: name,
    measuredAt: new Date().toISOString(),
    load: loadavg()[0] ?? 0,
    capMs,
    trials: rounds.flatMap((round) => round[at] ?? []),
  }));
}
