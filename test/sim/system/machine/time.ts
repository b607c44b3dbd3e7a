/**
 * Virtual clocks and timers, and seeded randomness, in place of Node's.
 * @module
 */
import crypto from "node:crypto";
import timers from "node:timers/promises";
import type { SimEvent } from "../../scheduler.ts";
import { machine } from "./machine.ts";

export const EPOCH_MS = 1_750_000_000_000;
const IMMEDIATE_MS = 0.002;

export const trueNowMs = () => Math.floor(EPOCH_MS + performance.now());

type Callback = (...values: unknown[]) => void;

class Timer {
  readonly #delayMs: number;
  readonly #fire: () => void;
  #event: SimEvent | null = null;

  constructor(delayMs: number, repeats: boolean, callback: () => void) {
    this.#delayMs = delayMs;
    this.#fire = () => {
      if (repeats) this.refresh();
      callback();
    };
    this.refresh();
  }

  refresh(): this {
    this.close();
    this.#event = machine().after(this.#delayMs, "timer", this.#fire);
    return this;
  }

  close(): void {
    this.#event?.cancel();
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

const timerOf =
  (repeats: boolean) =>
  (callback: Callback, delayMs = 1, ...values: unknown[]) =>
    new Timer(Math.max(1, delayMs), repeats, () => callback(...values));

function sleep<T>(delayMs: number, value: T, { signal }: { signal?: AbortSignal } = {}) {
  return new Promise<T>((resolve, reject) => {
    const abort = () => {
      const error = new Error("The operation was aborted", { cause: signal?.reason });
      reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
    };
    if (signal?.aborted) return abort();
    signal?.addEventListener("abort", abort);
    machine().after(delayMs, "sleep", () => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    });
  });
}

export function virtualizeTime(): void {
  const clear = (timer?: Timer | null) => timer?.close();
  Object.assign(globalThis, {
    setTimeout: timerOf(false),
    setInterval: timerOf(true),
    setImmediate: (callback: Callback, ...values: unknown[]) =>
      new Timer(IMMEDIATE_MS, false, () => callback(...values)),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
  });
  Object.assign(timers, {
    setTimeout: sleep,
    setImmediate: (value: unknown) => sleep(IMMEDIATE_MS, value),
  });
  performance.now = () => machine().scheduler.nowMs;
  Date.now = () => trueNowMs() + (machine().clockErrorsMs.get(machine().current.name) ?? 0);
  AbortSignal.timeout = (delayMs) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(new DOMException("Timed out", "TimeoutError")), delayMs);
    return controller.signal;
  };
}

export function virtualizeRandomness(): void {
  const randomBytes = (length: number) => {
    const bytes = Buffer.allocUnsafe(length);
    for (let at = 0; at < length; at++) bytes[at] = machine().entropy.below(256);
    return bytes;
  };
  const randomInt = (from: number, to = 0) => Math.floor(machine().entropy.between(from, to));
  const randomUUID = () =>
    randomBytes(16)
      .toString("hex")
      .replace(/(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-");
  Object.assign(crypto, { randomBytes, randomInt, randomUUID });
  Math.random = () => machine().entropy.unit();
}
