/**
 * Derives from the store's requests when a process was between its check of a file and its change.
 * A check counts only if it is recent, so a change that relies on an old one gets no window.
 * @module
 */
import type { CheckWindow, Span } from "./contract/history.ts";
import type { Process } from "./machine/machine.ts";

/** Enough for a few requests and a proof of leadership. */
const CHECK_AGE_MAX_MS = 50;

/** Workers send small objects after the leader's check. */
const isOnBehalf = (sender: Process, checker: Process) =>
  sender.name.startsWith("worker") && checker.name.startsWith("master");

export class CheckWindows {
  readonly found: CheckWindow[] = [];
  readonly #checks: { sender: Process; paths: readonly string[]; atMs: number }[] = [];
  readonly #stalls: Span[] = [];

  /** A fault holds up a request or a process. That time does not age a check. */
  stalled(durationMs: number): void {
    this.#stalls.push({ fromMs: performance.now(), toMs: performance.now() + durationMs });
  }

  /** @param paths one that ends in "/" stands for all below it */
  checked(sender: Process, paths: readonly string[]): void {
    this.#checks.push({ sender, paths, atMs: performance.now() });
  }

  changed(sender: Process, path: string): void {
    const toMs = performance.now();
    const covers = (one: string) => one === path || (one.endsWith("/") && path.startsWith(one));
    const check = this.#checks.find(
      (one) =>
        (one.sender === sender || isOnBehalf(sender, one.sender)) &&
        one.paths.some(covers) &&
        this.#unstalledMs({ fromMs: one.atMs, toMs }) <= CHECK_AGE_MAX_MS,
    );
    if (check !== undefined) this.found.push({ path, fromMs: check.atMs, toMs });
  }

  #unstalledMs({ fromMs, toMs }: Span): number {
    const overlapMs = (stall: Span) =>
      Math.max(0, Math.min(toMs, stall.toMs) - Math.max(fromMs, stall.fromMs));
    return this.#stalls.reduce((leftMs, stall) => leftMs - overlapMs(stall), toMs - fromMs);
  }
}
