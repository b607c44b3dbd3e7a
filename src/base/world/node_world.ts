/**
 * The real world: Node's clocks, timers and random numbers.
 * @module
 */
import { randomInt } from "node:crypto";
import { TIMER_MS_MAX } from "../common/limits.ts";
import type { Timers, World } from "./ports.ts";

function timersOf(keepsAlive: boolean): Timers {
  return {
    after(delayMs, callback) {
      const timer = setTimeout(callback, Math.max(0, Math.min(delayMs, TIMER_MS_MAX)));
      if (!keepsAlive) timer.unref();
      return { cancel: () => clearTimeout(timer) };
    },
    soon: (callback) => void setImmediate(callback),
  };
}

export const nodeTimers = timersOf(true);
/** Timers that do not keep the process alive. */
export const backgroundTimers = timersOf(false);

export function nodeWorld(): World {
  return {
    clock: { monotonicMs: () => performance.now(), wallMs: () => Date.now() },
    random: { uint32: () => randomInt(2 ** 32) },
    timers: nodeTimers,
  };
}
