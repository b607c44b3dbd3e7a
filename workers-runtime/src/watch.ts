/**
 * Watches a file, a directory, or everything below one for changes.
 * @module
 */
import { FRAME, type Frame } from "../../src/front_ends/edge/frame.ts";
import type { EdgeEvent } from "../../src/front_ends/edge/words.ts";
import type { RockpoolClient } from "./client.ts";
import { documentOf } from "./session.ts";

/** Maximum number of waiting events. If there are more, all are replaced by one "missed". */
const EVENTS_MAX = 1000;

/**
 * Yields events until the signal fires or the client is closed. The first one, "missed", means that
 * the watch has begun: read the current state then. "missed" is repeated whenever events may have
 * been lost: after a change of leader, or when they are read too slowly.
 */
export async function* watch(
  client: RockpoolClient,
  path: string,
  options: { readonly recursive?: boolean; readonly signal?: AbortSignal } = {},
): AsyncGenerator<EdgeEvent, void, undefined> {
  const { recursive = false, signal } = options;
  const deadline = client.deadline(signal);
  const missed: EdgeEvent = { kind: "missed", path };
  try {
    for (;;) {
      // Finds a master within the time limit, with retries.
      deadline.wait();
      const [session, frames] = await client.retried(
        async (found) => {
          const those = found.frames({ op: "watch", path, recursive }, 0, deadline);
          await those.next();
          return [found, those] as const;
        },
        signal,
        deadline,
      );
      deadline.rest();
      const events = eventsOf(frames, missed);
      yield missed;
      const error = yield* events;
      if (error !== session.failure) throw error;
    }
  } finally {
    // Also ends the watch on the master.
    deadline.abort(undefined);
  }
}

/** Collects events from now on. The generator returns the reason for its end. */
function eventsOf(
  frames: AsyncIterable<Frame>,
  missed: EdgeEvent,
): AsyncGenerator<EdgeEvent, unknown, undefined> {
  const waiting: EdgeEvent[] = [];
  let end: { readonly error: unknown } | undefined;
  let wake: (() => void) | undefined;
  const take = async () => {
    try {
      for await (const frame of frames) {
        if (frame.type !== FRAME.event) continue;
        if (waiting.length < EVENTS_MAX) waiting.push(documentOf<EdgeEvent>(frame));
        else waiting.splice(0, EVENTS_MAX, missed);
        wake?.();
      }
      end = { error: undefined };
    } catch (error) {
      end = { error };
    }
    wake?.();
  };
  const give = async function* () {
    for (;;) {
      const event = waiting.shift();
      if (event !== undefined) yield event;
      else if (end !== undefined) return end.error;
      else
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
    }
  };
  void take();
  return give();
}
