/**
 * `fsadmin drain`: has the under stores take all that waits for them, before a cluster is removed.
 * Unlike `fs persist /`, it lists no store, and leaves cache-only files alone.
 * @module
 */

import { setMaxListeners } from "node:events";
import { ignoring, isRockpoolError } from "../../../base/common/errors.ts";
import { parseDurationMs } from "../../../base/common/units.ts";
import { visible } from "../../../base/common/visible.ts";
import { Semaphore } from "../../../base/world/concurrency.ts";
import { sleep, withTimeLimit } from "../../../base/world/waiting.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import { AS_KNOWN } from "../../../client/options.ts";
import { UsageError } from "../core/arguments.ts";
import { type Command, errorText, PartialFailure } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";

const FILES_AT_ONCE = 64;
const SHOWN_MAX = 20;
const POLL_MS = 500;
const TIMEOUT = "20min";

/** Adds the closed files below a directory that their stores lack. */
async function findUnstored(files: FileSystem, directory: string, found: string[]): Promise<void> {
  for await (const page of files.listPages(directory, {
    ...AS_KNOWN,
    hasBlocks: false,
    isStrict: false,
  }))
    for (const { path, isDirectory, isCompleted, isPersisted, lengthBytes } of page)
      if (!isDirectory && isCompleted && !isPersisted) found.push(path);
      else if (isDirectory && lengthBytes > 0)
        await findUnstored(files, path, found).catch(ignoring("NOT_FOUND"));
}

/** Only the leader can tell a delayed file from a cache-only one, and waits for the former. */
async function persistAll(files: FileSystem, signal: AbortSignal) {
  const paths: string[] = [];
  await findUnstored(files, "/", paths);
  const limit = new Semaphore(FILES_AT_ONCE);
  const failures: string[] = [];
  let waitedCount = 0;
  const persist = async (path: string) => {
    try {
      signal.throwIfAborted();
      const now = await files.getStatus(path, { ...AS_KNOWN, awaitsPersist: true, signal });
      if (now.isPersisted || now.persistence === "TO_BE_PERSISTED") waitedCount++;
    } catch (error) {
      // The next search finds a renamed one.
      if (isRockpoolError(error, "NOT_FOUND")) waitedCount++;
      else
        failures.push(signal.aborted ? `Not stored in time: ${visible(path)}` : errorText(error));
    }
  };
  await Promise.all(paths.map((path) => limit.run(() => persist(path))));
  return { failures, waitedCount };
}

/** @returns what is left */
async function drainStores(files: FileSystem, signal: AbortSignal): Promise<readonly string[]> {
  setMaxListeners(0, signal);
  for (; ; await sleep(POLL_MS)) {
    const { failures, waitedCount } = await persistAll(files, signal);
    if (failures.length > 0) return failures;
    const { pendingCount = 0 } = await files.admin.unfinishedInStores();
    if (waitedCount + pendingCount === 0) return [];
    if (signal.aborted && pendingCount > 0) return [`Changes under way: ${pendingCount}`];
  }
}

export const drain: Command = {
  usage: "[--timeout <time>]",
  summary:
    "Waits until the under stores have all closed files and changes that are bound for them.",
  flags: [{ names: ["timeout"], value: "time", help: `fails after this time (${TIMEOUT})` }],
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session, given) {
    const timeoutMs = parseDurationMs(given.value("timeout") ?? TIMEOUT) ?? 0;
    if (timeoutMs <= 0 || timeoutMs >= 2 ** 31)
      throw new UsageError("--timeout takes a time such as 5min, of at most 24 days");
    const drain = async (signal: AbortSignal) => drainStores(await session.files(), signal);
    const left = await withTimeLimit(drain, timeoutMs, { signal: session.console.signal });
    session.console.signal.throwIfAborted();
    if (left.length === 0) {
      await say(session.console, "Nothing waits for an under store.");
      return EXIT_OK;
    }
    const more = left.length > SHOWN_MAX ? [`and ${left.length - SHOWN_MAX} more`] : [];
    const remedy = "Not all is stored. Stop the writers, and see `fsadmin report changes`";
    throw new PartialFailure([...left.slice(0, SHOWN_MAX), ...more, remedy].join("\n"));
  },
};
