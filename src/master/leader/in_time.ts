/**
 * Limits the time of a store's answer: a wrong address often leads to a host that never answers.
 * @module
 */
import { RockpoolError } from "../../common/errors.ts";
import type { Timers } from "../../world/ports.ts";

/** @throws RockpoolError UNAVAILABLE when the time is over */
export function inTime<T>(answer: Promise<T>, limitMs: number, timers: Timers): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(limitMs, () =>
      reject(new RockpoolError("UNAVAILABLE", `No answer within ${limitMs} ms`)),
    );
    answer.then(resolve, reject).finally(() => timer.cancel());
  });
}
