/**
 * Plays rounds against a cluster, simulated or real, and has the model judge each of them.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { FileStatus, FileSystem } from "../../../src/client/file_system.ts";
import { orNull } from "../../../src/common/or_null.ts";
import { exceptionFor } from "./contract/exceptions.ts";
import {
  ABSENT,
  type Actor,
  type Call,
  type Content,
  changes,
  changesOf,
  contentOf,
  type Entry,
  FILES,
  type History,
  INCOMPLETE,
  isVersion,
  isWithin,
  type Operation,
  type Result,
  ROOT,
  type Snapshot,
  UNREADABLE,
} from "./contract/history.ts";
import { breachesOf } from "./contract/model.ts";
import { list } from "./front_ends/client.ts";
import type { Round, Step } from "./scenario.ts";

/** Direct access to the under store, by the paths of the namespace. */
export interface Store extends Pick<History, "isConditional" | "changesEtags"> {
  get(path: string): Content;
  /** ABSENT deletes the file. */
  set(path: string, content: Content): void;
}

export interface Target {
  readonly store: Store;
  /** A client that no fault hits. */
  readonly auditor: FileSystem;
  perform(actor: Exclude<Actor, "external">, operation: Operation): Promise<Result>;
  injectFaults(round: Round): void;
  /** Resolves when the faults are over, to the kinds of those that have struck. */
  heal(): Promise<readonly string[]>;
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
const SETTLE_MAX_MS = 120_000;

function describe(call: Call): string {
  const { actor, kind, startMs, endMs, outcome, error, seen, storedBefore, storedAfter, ...rest } =
    call;
  const words = Object.entries(rest).flatMap(([key, value]) =>
    value === true ? [key] : typeof value === "string" ? [value] : [],
  );
  const span = `${startMs.toFixed(0)}-${endMs.toFixed(0)}`;
  return `${span} ${actor} ${kind} ${words.join(" ")}: ${outcome} ${error ?? seen ?? ""} (store: ${storedBefore} > ${storedAfter})`;
}

function report({ before, calls, faults, settled, synced }: History): string {
  const files = ({ namespace, store }: Snapshot) =>
    [...new Set([...namespace.keys(), ...store.keys()])]
      .map((path) => {
        const { content = ABSENT, persistence = "" } = namespace.get(path) ?? {};
        const stored = store.get(path) ?? ABSENT;
        return `${path}=${content}${stored === content && persistence === "PERSISTED" ? "" : `(${persistence}, store: ${stored})`}`;
      })
      .join(" ");
  return [
    `before: ${files(before)}`,
    ...calls.map(describe),
    `faults: ${faults.join()}`,
    `settled: ${files(settled)}`,
    `synced: ${files(synced)}`,
  ].join("\n  ");
}

export class Driver {
  /** Counts of outcomes, faults and exceptions. */
  readonly counts: Record<string, number> = {};
  playedRounds = 0;
  readonly #target: Target;
  readonly #without: readonly string[];

  /** @param without exceptions that are not granted */
  constructor(target: Target, without: readonly string[] = []) {
    this.#target = target;
    this.#without = without;
  }

  /** @throws ContractError */
  async play(rounds: readonly Round[]): Promise<void> {
    const target = this.#target;
    const { isConditional, changesEtags } = target.store;
    await target.auditor.createDirectory(ROOT, { writeType: "CACHE_THROUGH", allowExists: true });
    for (const [at, path] of FILES.entries()) {
      target.store.set(path, `v0${at}:100`);
      await sleep(2); // a folder tells versions apart by their times
    }
    let before = await this.#snapshot("ALWAYS", null);
    for (const round of rounds) {
      target.note(`round ${++this.playedRounds}`);
      target.injectFaults(round);
      const calls = await this.#run(round.steps);
      if (round.faults.length > 0) await sleep(BACKGROUND_MS);
      const faults = await target.heal();
      await this.#settle();
      target.note("audit");
      const untouched = [...before.namespace].filter(
        ([path]) => !calls.some((call) => isWithin(path, call.path) || changes(call, path)),
      );
      const settled = await this.#snapshot("ONCE", new Map(untouched));
      const synced = await this.#snapshot("ALWAYS", settled.namespace);
      this.#judge({ isConditional, changesEtags, before, calls, faults, settled, synced });
      before = await this.#cleanUp(synced);
    }
  }

  async #run(steps: readonly Step[]): Promise<Call[]> {
    const calls: Promise<Call>[] = [];
    for (const step of steps) {
      if (!step.races) await calls.at(-1);
      await sleep(step.delayMs + 0.01);
      calls.push(this.#call(step));
    }
    return Promise.all(calls);
  }

  async #call(step: Step): Promise<Call> {
    const { store } = this.#target;
    const { races: _, ...operation } = step;
    const stored = () => (FILES.includes(step.path) ? store.get(step.path) : ABSENT);
    const [startMs, storedBefore] = [performance.now(), stored()];
    let result: Result = { outcome: "ok" };
    if (step.actor === "external") store.set(step.path, "content" in step ? step.content : ABSENT);
    else result = await this.#target.perform(step.actor, step);
    const call = {
      ...operation,
      ...result,
      startMs,
      endMs: performance.now(),
      storedBefore,
      storedAfter: stored(),
    };
    this.#target.note(describe(call));
    return call;
  }

  /** Waits for queued changes, persisting and TTLs. */
  async #settle(): Promise<void> {
    for (let waitMs = 300; ; waitMs *= 2) {
      const pending = await this.#pending().catch(String);
      if (pending === undefined) return;
      if (waitMs > SETTLE_MAX_MS / 2) throw new ContractError("live", `${pending} does not end`);
      await sleep(waitMs);
    }
  }

  async #pending(): Promise<string | undefined> {
    const { auditor, store } = this.#target;
    const files = await list(auditor, ROOT, "NEVER");
    const { changes: all, files: unpersisted } = await auditor.admin.unfinishedInStores();
    const queued = all.filter(({ isRefused }) => !isRefused);
    const isBlocked = (path: string) =>
      store.get(path) !== ABSENT &&
      unpersisted.some((file) => file.path === path && /exist|others/i.test(file.reason ?? ""));
    const isOpen = (path: string) =>
      files.some((file) => file.path.startsWith(path) && !file.isDirectory && !file.isCompleted);
    const busy = files.find(
      ({ path, ttlMs, persistence }) =>
        !isOpen(path) && (ttlMs >= 0 || (persistence === "TO_BE_PERSISTED" && !isBlocked(path))),
    );
    if (queued.length === 0 && busy === undefined) return undefined;
    return JSON.stringify({ path: busy?.path, ttlMs: busy?.ttlMs, queued, unpersisted });
  }

  /** @param earlier files that need not be read again; null if all come fresh from the store */
  async #snapshot(
    load: "ONCE" | "ALWAYS",
    earlier?: Snapshot["namespace"] | null,
  ): Promise<Snapshot> {
    const { auditor, store } = this.#target;
    const namespace = new Map<string, Entry>();
    for (const file of await list(auditor, ROOT, load)) {
      const { path, id, persistence, isDirectory } = file;
      if (isDirectory) continue;
      const known = earlier === null ? { id, content: store.get(path) } : earlier?.get(path);
      const isKnown = known?.id === id && isVersion(known.content);
      namespace.set(path, {
        id,
        persistence,
        content: isKnown ? known.content : await this.#read(file),
      });
    }
    const stored = FILES.map((path) => [path, store.get(path)] as const);
    return { namespace, store: new Map(stored.filter(([, content]) => content !== ABSENT)) };
  }

  async #read(file: FileStatus): Promise<Content> {
    if (!file.isCompleted) return INCOMPLETE;
    const opened = this.#target.auditor.openKnown(file, "NO_CACHE");
    return opened.readAt(0, file.lengthBytes).then(contentOf, (error: unknown) => {
      this.#target.note(`${file.path} is unreadable: ${error}`);
      return UNREADABLE;
    });
  }

  #judge(history: History): void {
    const keys = [
      ...history.calls.map(({ outcome }) => `calls ${outcome}`),
      ...history.faults.map((kind) => `faults ${kind}`),
    ];
    const granted = breachesOf(history).map((breach) => {
      const { rule, path, content, message } = breach;
      const name = exceptionFor(breach, history, this.#without);
      if (name !== undefined) return `exceptions ${name}`;
      throw new ContractError(
        rule,
        `${content} at ${path} ${message}\n  ${report(history)}`,
        changesOf(history, path),
      );
    });
    for (const key of [...keys, ...new Set(granted)])
      this.counts[key] = (this.counts[key] ?? 0) + 1;
  }

  /** Removes the remains of failed writers and of exceptions, so that the next round starts sound. */
  async #cleanUp(snapshot: Snapshot): Promise<Snapshot> {
    const { auditor, store } = this.#target;
    const isSound = (path: string) => {
      const { content, persistence } = snapshot.namespace.get(path) ?? {};
      if (!FILES.includes(path) || content === INCOMPLETE || content === UNREADABLE) return false;
      return (
        persistence !== "TO_BE_PERSISTED" &&
        snapshot.store.get(path) === (persistence === "PERSISTED" ? content : undefined)
      );
    };
    const unsound = [...new Set([...FILES, ...snapshot.namespace.keys()])].filter(
      (path) => !isSound(path),
    );
    if (unsound.length === 0) return snapshot;
    for (const path of unsound) {
      store.set(path, ABSENT);
      await orNull(auditor.delete(path));
    }
    await this.#settle();
    return this.#snapshot("ALWAYS");
  }
}
