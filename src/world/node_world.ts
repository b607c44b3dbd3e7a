/**
 * The real world: Node's clocks, timers and random numbers.
 * @module
 */
import { randomInt } from "node:crypto";
import { TIMER_MS_MAX } from "../common/limits.ts";
import type { World } from "./ports.ts";

export function nodeWorld(): World {
  return {
    clock: { monotonicMs: () => performance.now(), wallMs: () => Date.now() },
    random: { uint32: () => randomInt(2 ** 32) },
    timers: {
      after(delayMs, callback) {
        const timer = setTimeout(callback, Math.min(delayMs, TIMER_MS_MAX));
        return { cancel: () => clearTimeout(timer) };
      },
      soon: (callback) => void setImmediate(callback),
    },
  };
}
