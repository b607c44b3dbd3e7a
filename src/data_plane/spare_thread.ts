/**
 * One thread for a daemon without data threads, for work that would hold up its main thread even on
 * a small host. It starts at its first use.
 * @module
 */
import { dataPlane } from "./current_plane.ts";
import { DataPlane } from "./data_plane.ts";
import type { DataThread, ThreadOptions } from "./data_thread.ts";

/** Its messages carry their bytes, so it needs no buffers to speak of. */
const PLANE = { flavour: "js", budgetBytes: 1024 * 1024, threadCount: 1 } as const;

let start: () => Promise<DataThread | null> = async () => null;
let started: Promise<DataThread | null> | null = null;

export function allowSpareThread(options: ThreadOptions): void {
  started = null;
  start = async () => {
    try {
      const plane = DataPlane.open(PLANE);
      await plane.startThreads(options);
      return plane.nextThread();
    } catch (error) {
      options.onCannotGrow?.(error);
      return null;
    }
  };
}

/** Null when it is not allowed or cannot start: the main thread then does its work. */
export function spareThread(): Promise<DataThread | null> {
  started ??= start();
  return started;
}

/** For work that may keep a thread busy for long: a data thread, or else the spare one. */
export function threadForLongWork(): Promise<DataThread | null> {
  return dataPlane().threadPool?.forConnection().thread ?? spareThread();
}
