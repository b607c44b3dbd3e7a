/**
 * Waits for conditions in virtual time. main.ts fails a case whose condition never holds.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { FileSystem } from "../../../src/client/file_system.ts";

const POLL_MS = 200;

export async function until(holds: () => Promise<boolean>): Promise<void> {
  while (!(await holds())) await sleep(POLL_MS);
}

export function untilUncached(files: FileSystem, path: string): Promise<void> {
  return until(async () =>
    (await files.getStatus(path)).blocks.every(({ locations }) => locations.length === 0),
  );
}
