/**
 * Plays rounds against a cluster, simulated or real, and has the contract judge each of them.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { FileSystem } from "../../../src/client/file_system.ts";
import { Auditor } from "./auditor.ts";
import { judge } from "./contract/exceptions.ts";
import { excuseOf } from "./contract/excuses.ts";
import {
  type Actor,
  type Call,
  callsOn,
  changesOf,
  type Faults,
  FILES,
  type History,
  isExternal,
  type Operation,
  type Result,
  ROOT,
  type Snapshot,
  type User,
} from "./contract/history.ts";
import { describeCall, describeRound } from "./contract/report.ts";
import { durabilityOf } from "./contract/rules.ts";
import type { Round, Task } from "./scenario.ts";
import type { Store } from "./stores/store.ts";

export interface Target {
  readonly store: Store;
  readonly hasSyncInterval?: boolean;
  /** A client that no fault hits, and that sees symbolic links as a mount does. */
  readonly auditor: FileSystem;
  perform(user: User, operation: Operation): Promise<Result>;
  /** A real cluster cannot skip time. */
  age?(durationMs: number): Promise<void>;
  injectFaults(round: Round): void;
  /** Resolves when the faults are over. */
  heal(): Promise<Faults>;
  note(line: string): void;
}

export class ContractError extends Error {
  readonly rule: string;
  /** Groups the failures of a long run. */
  readonly kind: string;

  constructor(rule: string, message: string, calls: readonly Call[] = []) {
    super(`${rule}: ${message}`);
    this.rule = rule;
    this.kind = [rule, ...new Set(calls.map(({ kind }) => kind).sort())].join(" ");
  }
}

/** Faults stay armed for so long after the calls, so that background work meets them, too. */
const BACKGROUND_MS = 400;
const WAITING_MS = 2000;
const ALL_FILES: Round["given"] = Object.fromEntries(FILES.map((path) => [path, "present"]));

export class Driver {
  /** Counts of outcomes, faults and exceptions. */
  readonly counts: Record<string, number> = {};
  playedRounds = 0;
  readonly #target: Target;
  readonly #auditor: Auditor;
  readonly #without: readonly string[];

  /** @param without exceptions that are not granted */
  constructor(target: Target, without: readonly string[] = []) {
    this.#target = target;
    this.#auditor = new Auditor(target.auditor, target.store, (line) => target.note(line));
    this.#without = without;
  }

  /** @throws ContractError */
  async play(rounds: readonly Round[]): Promise<void> {
    await this.#target.auditor.createDirectory(ROOT, { writeType: "THROUGH", allowExists: true });
    let files = await this.#auditor.prepare({ namespace: new Map(), store: new Map() }, ALL_FILES);
    for (const round of rounds) {
      this.playedRounds += 1;
      if (round.afterMs) await this.#target.age?.(round.afterMs);
      const history = await this.#record(round, await this.#auditor.prepare(files, round.given));
      this.#judge(history);
      files = history.synced;
    }
  }

  async #record(round: Round, before: Snapshot): Promise<History> {
    const [target, auditor] = [this.#target, this.#auditor];
    target.note(`round ${this.playedRounds}`);
    target.injectFaults(round);
    const calls = await this.#runAll(round.tasks);
    // A server may still be working on a call whose client has hung up.
    if (round.faults.length > 0 || calls.some(({ outcome }) => outcome === "unknown"))
      await sleep(BACKGROUND_MS);
    const struck = await target.heal();
    // No status shows that a file's persistence wait time is running.
    if (calls.some((call) => call.kind === "write" && call.waitMs)) await sleep(WAITING_MS);
    auditor.noteLeases({ calls, before, faults: struck.faults });
    const endless = await auditor.settle(
      struck.lateChanges.length > 0 ||
        calls.some((call) => isExternal(call) || (call.kind === "rename" && call.outcome !== "ok")),
    );
    target.note("audit");
    auditor.distrust(FILES.filter((path) => callsOn({ calls, before }, path).length > 0));
    const settled = await auditor.snapshot("ONCE");
    const synced = endless === undefined ? await auditor.snapshot("ALWAYS") : settled;
    const { isConditional, renamesByCopy } = target.store;
    const history = {
      isConditional,
      renamesByCopy,
      hasSyncInterval: target.hasSyncInterval,
      before,
      calls,
      conflicts: await auditor.newConflicts(),
      ...struck,
      settled,
      synced,
    };
    if (endless === undefined) return history;
    throw new ContractError("live", `${endless} does not end\n  ${describeRound(history)}`, calls);
  }

  async #runAll(tasks: readonly Task[]): Promise<Call[]> {
    const running: Promise<Call[]>[] = [];
    for (const task of tasks) {
      if (!task.races) await running.at(-1);
      await sleep(task.delayMs + 0.01);
      running.push(this.#run(task));
    }
    return (await Promise.all(running)).flat();
  }

  async #run({ actor, operations, areIndependent }: Task): Promise<Call[]> {
    const calls: Call[] = [];
    for (const operation of operations) {
      const hasFailed = calls.some(({ outcome }) =>
        areIndependent ? outcome === "unknown" : outcome !== "ok",
      );
      if (!hasFailed || operation.kind === "unlock") calls.push(await this.#call(actor, operation));
      await sleep(0.01);
    }
    return calls;
  }

  async #call(actor: Actor, operation: Operation): Promise<Call> {
    const { store } = this.#target;
    const [startMs, storeBefore] = [performance.now(), store.contents()];
    if (operation.kind === "external") store.set(operation.path, operation.content);
    const result: Result =
      actor === "external" ? { outcome: "ok" } : await this.#target.perform(actor, operation);
    const [endMs, storeAfter] = [performance.now(), store.contents()];
    const call = { actor, startMs, endMs, storeBefore, storeAfter, ...operation, ...result };
    this.#target.note(describeCall(call));
    return call;
  }

  #judge(history: History): void {
    const { breaches, granted } = judge(history, this.#without);
    for (const { rule, path, content, message } of breaches) {
      const text = `"${content}" at ${path} ${message}\n  ${describeRound(history)}`;
      throw new ContractError(rule, text, changesOf(history, path));
    }
    const keys = [
      ...history.calls.map(({ outcome }) => `calls ${outcome}`),
      ...history.calls.filter(({ outcome }) => outcome === "ok").map(({ kind }) => `ok ${kind}`),
      ...history.faults.map((fault) => `faults ${fault.split(" ")[0]}`),
      ...history.calls
        .flatMap((call) => excuseOf(history, call) ?? [])
        .map((by) => `excused ${by}`),
      ...history.calls
        .flatMap((call) => durabilityOf(history, call) ?? [])
        .map((how) => `durable ${how}`),
      ...granted.map((name) => `exceptions ${name}`),
    ];
    for (const key of keys) this.counts[key] = (this.counts[key] ?? 0) + 1;
  }
}
