/**
 * The thread that signs and sends a process's small requests to stores.
 *
 * A master has no data threads, but all calls of a cluster wait for its main thread. So it starts a
 * thread for these requests alone, when it first opens a bucket.
 * @module
 */
import { dataPlane } from "./current_plane.ts";
import { buildOf, DataPlane } from "./data_plane.ts";
import type { DataThread, ThreadOptions } from "./data_thread.ts";

/** Its messages carry their bytes, so it needs no buffers to speak of. */
const PLANE = { flavour: "js", budgetBytes: 1024 * 1024, threadCount: 1 } as const;

let start: () => Promise<DataPlane | null> = async () => null;
let started: Promise<void> | null = null;
let own: DataPlane | null = null;

/** For a daemon without data threads. If the thread cannot start, the main thread does its work. */
export async function allowRequestThread(options: ThreadOptions): Promise<void> {
  const build = await buildOf(options.script);
  start = async () => {
    try {
      const plane = DataPlane.open(PLANE);
      // Before its ports are open, a master may wait for nothing but an answer of this thread.
      await plane.startThreads({ ...options, keepsAlive: true }, { build });
      return plane;
    } catch (error) {
      options.onCannotGrow?.(error);
      return null;
    }
  };
}

export function startRequestThread(): Promise<void> {
  started ??= start().then((plane) => {
    own = plane;
  });
  return started;
}

/** Null: the main thread sends them. */
export function threadForRequests(): DataThread | null {
  return (own ?? dataPlane()).nextThread();
}
