/**
 * The time limit of a call: it ends when its signal fires, or after a time without progress.
 *
 * Time only counts while the call waits for data, not while its reader is busy.
 * @module
 */
import { unavailable } from "./edge_error.ts";

/**
 * How often the time is checked. A reader that never continues keeps the process alive at most this
 * long.
 */
const LOOK_MS = 100;
const PAUSE_MIN_MS = 20;
const PAUSE_MAX_MS = 200;

export type Deadline = ReturnType<typeof deadlineOf>;

/**
 * The time starts at once. Call `end` when the work is done.
 * @param onOverdue called at each check that finds no progress since the last one
 */
export function deadlineOf(
  budgetMs: number,
  given?: AbortSignal,
  onOverdue?: (waitedMs: number) => void,
) {
  const aborter = new AbortController();
  const { signal } = aborter;
  /** Rejects when the signal fires. */
  const gone = new Promise<never>((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
  });
  gone.catch(() => {}); // the waiting code gets the error
  /** Time at which the call fails; Infinity while it does not wait. */
  let endMs = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let pauseMs = 0;
  let failure: unknown;

  // One timer serves many frames, because in some runtimes a timer costs as much as a frame.
  const look = () => {
    const leftMs = Math.max(0, endMs - performance.now());
    timer = leftMs < Infinity ? setTimeout(look, Math.min(leftMs, LOOK_MS)) : undefined;
    if (leftMs === 0) abort(failure ?? unavailable(`Nothing for ${budgetMs} ms`));
    else if (budgetMs - leftMs > LOOK_MS) onOverdue?.(budgetMs - leftMs);
  };
  /** Starts to wait, with the full time limit. */
  const wait = () => {
    endMs = performance.now() + budgetMs;
    pauseMs = PAUSE_MIN_MS;
    if (!timer) look();
  };
  /** Stops the time until the next `wait`. */
  const rest = () => {
    endMs = Infinity;
  };
  const end = () => {
    clearTimeout(timer);
    given?.removeEventListener("abort", abortAsGiven);
  };
  const abort = (reason?: unknown) => {
    end();
    aborter.abort(reason);
  };
  const abortAsGiven = () => abort(given?.reason);
  /**
   * Pauses before the next try. @param error the last failure, which is reported when the time is
   * over
   */
  const pause = (error: unknown) => {
    failure = error;
    // Partly random, so that clients that lost the same master do not retry together.
    const ms = pauseMs * (0.5 + Math.random());
    pauseMs = Math.min(pauseMs * 2, PAUSE_MAX_MS);
    return Promise.race([gone, new Promise<void>((resolve) => setTimeout(resolve, ms))]);
  };

  wait();
  given?.addEventListener("abort", abortAsGiven);
  if (given?.aborted) abortAsGiven();
  return { signal, gone, wait, rest, end, abort, pause };
}
