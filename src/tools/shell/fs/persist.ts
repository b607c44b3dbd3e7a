/**
 * `fs persist`: copies files that only workers have to the under store, and waits for that.
 * @module
 */

import { dirname } from "node:path/posix";
import { ignoring, isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import { forEachLimited } from "../../../base/world/concurrency.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import { type Command, countOf, errorText, PartialFailure } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import { expandAll, statusOf, type Target } from "../core/paths.ts";
import type { Session } from "../core/session.ts";

/** Twenty minutes, the timeout of Alluxio's persist job. */
const PERSIST_TIMEOUT_MS = 20 * 60_000;
const PERSIST_POLL_MS = 100;
/** Maximum number of failures that are listed. */
const FAILURES_SHOWN_MAX = 100;

type Found = { readonly targets: Target[]; readonly refusals: string[] };

/** Adds the files that are not persisted, and the errors of directories that are closed. */
async function search(target: Target, found: Found): Promise<void> {
  const status = await statusOf(target);
  const entries = status.isDirectory
    ? target.files.listStatus(target.path, { isRecursive: true, isStrict: false })
    : [status];
  // This listing passes over such directories, and over names that only a store has.
  const unentered = new Set<string>();
  for await (const { path, type, isDirectory, isPersisted, lengthBytes } of entries) {
    unentered.delete(dirname(path));
    if (isDirectory && lengthBytes > 0) unentered.add(path);
    if (type === "symlink" || (type === "file" && !isPersisted))
      found.targets.push({ ...target, path });
  }
  for (const path of unentered)
    await search({ ...target, path }, found).catch((error: unknown) => {
      if (isRockpoolError(error, "PERMISSION_DENIED")) found.refusals.push(errorText(error));
      else if (!isRockpoolError(error, "NOT_FOUND")) throw error;
    });
}

/** Another file has the name now. Fails if the wanted one has lost it in a conflict. */
async function syncMoved({ files }: Target, wanted: FileStatus): Promise<void> {
  const path = await files.sessions.pathOf(wanted).catch(ignoring("NOT_FOUND"));
  if (path !== null) await files.getStatus(path, { awaitsPersist: true });
}

async function persistOne(session: Session, target: Target, timeoutMs: number): Promise<void> {
  const { signal } = session.console;
  const deadlineMs = performance.now() + timeoutMs;
  await target.files.persist(target.path, { signal });
  const wanted = await statusOf(target);
  if (wanted.type === "symlink") return; // it shows the state of its target
  for (let status = wanted; ; status = await statusOf(target)) {
    if (status.nodeId !== wanted.nodeId) await syncMoved(target, wanted);
    // A file that keeps growing is never PERSISTED.
    if (status.isPersisted || (status.storedRevision ?? -1) >= wanted.revision) return;
    if (performance.now() > deadlineMs)
      throw new RockpoolError(
        "DEADLINE_EXCEEDED",
        `${visible(target.path)} is still ${status.persistence} after ${timeoutMs} ms`,
        "It is persisted in the background; look again with `fs ls`",
      );
    await sleep(PERSIST_POLL_MS, { signal });
  }
}

/** Persists all files, even if some fail. After Ctrl-C it begins no further one. */
async function persistAll(
  session: Session,
  targets: readonly Target[],
  { parallel, timeoutMs }: { readonly parallel: number; readonly timeoutMs: number },
): Promise<{ readonly done: number; readonly failures: readonly string[] }> {
  const failures: string[] = [];
  const { signal } = session.console;
  let done = 0;
  await forEachLimited(targets, parallel, async (target) => {
    if (signal.aborted) return;
    try {
      await persistOne(session, target, timeoutMs);
      done += 1;
    } catch (error) {
      if (!signal.aborted) failures.push(errorText(error));
    }
  });
  return { done, failures };
}

export const persist: Command = {
  usage:
    "[-p|--parallelism <#>] [-t|--timeout <milliseconds>] [-w|--wait <milliseconds>] <path> [<path> ...]",
  summary: "Persists files or directories currently stored only in Alluxio to the UnderFileSystem.",
  flags: [
    { names: ["p", "parallelism"], value: "#", help: "files at a time (8)" },
    { names: ["t", "timeout"], value: "milliseconds", help: "for each file (1200000)" },
    { names: ["w", "wait"], value: "milliseconds", help: "accepted; files are persisted at once" },
  ],
  argumentsMin: 1,
  argumentsMax: Number.POSITIVE_INFINITY,
  async run(session, given) {
    const timeoutText = given.value("t");
    const timeoutMs = timeoutText === undefined ? PERSIST_TIMEOUT_MS : countOf(timeoutText, "-t");
    const parallel = Math.max(1, countOf(given.value("p") ?? "8", "-p"));
    const targets: Target[] = [];
    const refusals: string[] = [];
    for (const target of await expandAll(session, given.positional))
      await search(target, { targets, refusals });
    await say(session.console, `Found ${targets.length} files to persist.`);
    const { done, failures: ofFiles } = await persistAll(session, targets, { parallel, timeoutMs });
    const failures = [...refusals, ...ofFiles];
    await say(session.console, `Persisted ${done} file(s)`);
    session.console.signal.throwIfAborted();
    if (failures.length === 0) return EXIT_OK;
    const more = failures.length - FAILURES_SHOWN_MAX;
    const rest = more > 0 ? [`and ${more} more`] : [];
    throw new PartialFailure([...failures.slice(0, FAILURES_SHOWN_MAX), ...rest].join("\n"));
  },
};
