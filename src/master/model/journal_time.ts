/**
 * The two times of the journal. Pure.
 *
 * The *time of day* dates files. It goes back only when a clock is corrected by more than
 * {@link SET_BACK_MIN_MS}, since rules 15. The *steady time* is the time of day plus all such
 * corrections. It never goes back, so delays and the retention of results are measured in it.
 * @module
 */
import { containerIdOf } from "../../base/common/ids.ts";
import { mark } from "../../base/common/marks.ts";
import type { Inode, StateRow } from "./inode.ts";

/** A clock that is behind by less is waited for. */
export const SET_BACK_MIN_MS = 10_000;

type Times = Pick<StateRow, "lastTimeMs" | "setBack">;

export const setsTimeBack = (lastTimeMs: number, timeMs: number): boolean =>
  lastTimeMs - timeMs > SET_BACK_MIN_MS;

/** The state after the time of day has gone back to `timeMs`. */
export function setBackTo(
  { lastTimeMs, setBack }: Times,
  timeMs: number,
  nextContainerId: number,
): Times {
  mark("clock.setBack");
  return {
    lastTimeMs: timeMs,
    setBack: {
      totalMs: (setBack?.totalMs ?? 0) + lastTimeMs - timeMs,
      earliestMs: Math.min(timeMs, setBack?.earliestMs ?? timeMs),
      nextContainerId,
    },
  };
}

/** The steady time of an entry that has this time of day. */
export function steadyMsOf({ lastTimeMs, setBack }: Times, timeMs: number): number {
  return Math.max(timeMs, lastTimeMs) + (setBack?.totalMs ?? 0);
}

/** A time of day before which no change is dated that came after an inode's creation. */
export function earliestAfterCreation({ lastTimeMs, setBack }: Times, inode: Inode): number {
  if (setBack === undefined) return inode.createdMs;
  // A rewritten file has a new id, and the date of its first version.
  const mayBeAhead =
    Number(containerIdOf(inode.id)) < setBack.nextContainerId || inode.createdMs > lastTimeMs;
  return mayBeAhead ? Math.min(inode.createdMs, setBack.earliestMs) : inode.createdMs;
}
