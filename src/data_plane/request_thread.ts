/**
 * The thread that signs and sends a process's small requests to stores.
 *
 * A master has no data threads, but all calls of a cluster wait for its main thread. So it starts a
 * spare thread for these requests, when it first opens a bucket.
 * @module
 */
import { dataPlane } from "./current_plane.ts";
import type { DataThread, ThreadOptions } from "./data_thread.ts";
import { allowSpareThread, spareThread } from "./spare_thread.ts";

let isAllowed = false;
let own: DataThread | null = null;

/** For a daemon without data threads. If the thread cannot start, the main thread does its work. */
export function allowRequestThread(options: ThreadOptions): void {
  // Before its ports are open, a master may wait for nothing but an answer of this thread.
  allowSpareThread({ ...options, keepsAlive: true });
  isAllowed = true;
}

export async function startRequestThread(): Promise<void> {
  if (isAllowed) own = await spareThread();
}

/** Null: the main thread sends them. */
export function threadForRequests(): DataThread | null {
  return own ?? dataPlane().nextThread();
}
