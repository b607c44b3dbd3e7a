/**
 * Injects the faults of a round. All requests to the store pass through here, so that a fault can
 * strike exactly between a change of the store and its reply.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { PRESSURE_MS } from "./cache_pressure.ts";
import { CheckWindows } from "./check_windows.ts";
import {
  type Call,
  type Faults,
  FILES,
  type Span,
  type Stored,
  storedAt,
} from "./contract/history.ts";
import { machine, type Process } from "./machine/machine.ts";
import type { Fault, FaultKind } from "./scenario.ts";
import type { Store } from "./stores/store.ts";

export type StoreRequest<T> = {
  readonly label: string;
  /** The files that it inspects, replaces or deletes, or the prefix that it lists. */
  readonly paths: readonly string[];
  readonly isChange: boolean;
  readonly takesSpace: boolean;
  readonly apply: () => T;
  /** Cuts off an upload whose bytes are still being sent. */
  readonly signal?: AbortSignal | undefined;
  /** The store's error for a missing answer, a missing permission or a lack of space. */
  readonly error: (kind: "lost" | "denied" | "full") => Error;
};

/** Time for restarts, elections and registrations after the last fault. */
const RECOVERY_MS = 2500;
/** Senders may give a request up after this time. */
const TIMEOUT_MS = 30_000;

function recoveryMsOf(kind: FaultKind): number {
  if (kind === "fullCache") return 2 * PRESSURE_MS;
  return /Leader|Worker|outage|upgrade/.test(kind) ? RECOVERY_MS : 10;
}

export class Nemesis {
  /** A further latency of some requests, which is no fault. */
  latencyMsOf: (request: Pick<StoreRequest<unknown>, "label" | "takesSpace">) => number = () => 0;
  /** Requests of this host are lost. */
  cutOffHost: string | null = null;
  storeDelayMs = 0;
  /** Called after each change of the store. */
  onChange = () => {};
  readonly #store: Store;
  readonly #hitProcess: (fault: Fault) => void;
  #armed: readonly Fault[] = [];
  #struck: FaultKind[] = [];
  #spans: Span[] = [];
  #storeLog: { atMs: number; store: Stored }[] = [];
  #lateChanges: Call<"external">[] = [];
  #windows = new CheckWindows();
  #counts = { request: 0, change: 0 };
  readonly #untilMs = new Map<FaultKind, number>();

  constructor(store: Store, hitProcess: (fault: Fault) => void) {
    this.#store = store;
    this.#hitProcess = hitProcess;
  }

  arm(faults: readonly Fault[]): void {
    this.#armed = faults;
    this.#struck = [];
    this.#spans = [];
    this.#storeLog = [];
    this.#lateChanges = [];
    this.#windows = new CheckWindows();
    this.#counts = { request: 0, change: 0 };
    for (const fault of faults)
      if (fault.on === "ms")
        setTimeout(() => this.#armed === faults && this.#strike(fault), fault.nth);
  }

  /** Whether a fault of this round has occurred. */
  get hasStruck(): boolean {
    return this.#struck.length > 0;
  }

  async heal(): Promise<Faults> {
    this.#armed = [];
    await sleep(Math.max(0, ...this.#spans.map(({ toMs }) => toMs)) - performance.now());
    return {
      faults: this.#struck,
      faultSpans: this.#spans,
      storeLog: this.#storeLog,
      lateChanges: this.#lateChanges,
      checkWindows: this.#windows.found,
    };
  }

  #strike(fault: Fault): void {
    const { kind, durationMs } = fault;
    machine().scheduler.note(`FAULT ${kind} for ${durationMs} ms`);
    this.#struck.push(kind);
    if (/slowRe|lateRequest|(pause|isolate)Leader/.test(kind)) this.#windows.stalled(durationMs);
    const untilMs = performance.now() + (/lost|reset|fullCache/.test(kind) ? 0 : durationMs);
    this.#spans.push({ fromMs: performance.now(), toMs: untilMs + recoveryMsOf(kind) });
    this.#untilMs.set(kind, Math.max(untilMs, this.#untilMs.get(kind) ?? 0));
    machine().after(0, kind, () => this.#hitProcess(fault), machine().harness);
  }

  #due(isChange: boolean): Fault[] {
    const request = ++this.#counts.request;
    const change = isChange ? ++this.#counts.change : 0;
    const due = this.#armed.filter(({ on, nth }) => nth === { request, change, ms: null }[on]);
    for (const fault of due) this.#strike(fault);
    return due;
  }

  #applyLate<T>(apply: () => T): T {
    const storeBefore = this.#store.contents();
    const etags = new Map(FILES.map((path) => [path, this.#store.etagOf?.(path)]));
    const result = apply();
    const [storeAfter, startMs] = [this.#store.contents(), performance.now()];
    for (const path of FILES) {
      const content = storedAt(storeAfter, path);
      const hasSameEtag = this.#store.etagOf?.(path) === etags.get(path);
      if (content === storedAt(storeBefore, path) && hasSameEtag) continue;
      this.#lateChanges.push({
        actor: "external",
        kind: "external",
        path,
        content,
        outcome: "ok",
        startMs,
        endMs: startMs,
        storeBefore,
        storeAfter,
      });
    }
    return result;
  }

  #noteChange(sender: Process, paths: readonly string[]): void {
    for (const path of paths) this.#windows.changed(sender, path);
    this.onChange();
    this.#storeLog.push({ atMs: performance.now(), store: this.#store.contents() });
  }

  /** Carries a request to the store, where it takes effect even if its sender has died. */
  send<T>(request: StoreRequest<T>): Promise<T> {
    const { label, paths, isChange, takesSpace, apply, error, signal } = request;
    const { current: sender, harness, timing, scheduler } = machine();
    const due = this.#due(isChange);
    const lasting = (kind: FaultKind) => due.find((fault) => fault.kind === kind)?.durationMs ?? 0;
    const isOn = (kind: FaultKind) => performance.now() < (this.#untilMs.get(kind) ?? 0);
    return new Promise((resolve, reject) => {
      const reply = (outcome: string, settle: () => void) => {
        scheduler.note(`  ${sender.name} ${label}: ${outcome}`);
        machine().after(timing.skewed(0.2, 5) + lasting("slowReply"), "reply", settle, sender);
      };
      const fail = (failure: Error) =>
        reply(failure.message.split(":")[0] ?? "", () => reject(failure));
      if (sender.name === this.cutOffHost) return fail(error("lost"));
      if (isOn("outage") || lasting("lostRequest") > 0) return fail(error("lost"));
      if (isOn("rejection") && isChange) return fail(error("denied"));
      if (isOn("fullStore") && takesSpace) return fail(error("full"));
      if (lasting("lateRequest") > 0) fail(error("lost"));
      const latencyMs = this.latencyMsOf(request);
      const sentMs = performance.now() + latencyMs;
      let isCutOff = false;
      signal?.addEventListener("abort", () => {
        isCutOff = performance.now() < sentMs;
        if (isCutOff) fail(error("lost"));
      });
      const arrive = () => {
        if (isCutOff) return;
        this.#windows.checked(sender, paths);
        try {
          const isOrphan =
            lasting("slowRequest") > 0 &&
            (lasting("slowRequest") > TIMEOUT_MS ||
              this.#struck.some((kind) => /(kill|pause|isolate)Leader/.test(kind)) ||
              (sender.name.startsWith("worker") && this.#struck.includes("killWorker")));
          const result = lasting("lateRequest") > 0 || isOrphan ? this.#applyLate(apply) : apply();
          if (isChange) this.#noteChange(sender, paths);
          if (lasting("lostReply") > 0) throw error("lost");
          reply("done", () => resolve(result));
        } catch (failure) {
          fail(failure as Error);
        }
      };
      const delayMs = timing.skewed(0.2, 5) + lasting("slowRequest") + lasting("lateRequest");
      machine().after(delayMs + this.storeDelayMs + latencyMs, "request", arrive, harness);
    });
  }
}
