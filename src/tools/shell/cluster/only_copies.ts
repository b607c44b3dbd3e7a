/**
 * Waits until no file that is on its way to the under store has its only copy on a worker that is
 * taken out of service. Files wait in the queue of the masters, or for the next try after an error,
 * while the worker has nothing to do.
 *
 * Other files do not hold it up: a restart keeps them, and nobody promised more. The administrator
 * is warned of them.
 * @module
 */

import { sleep } from "../../../base/world/waiting.ts";
import type { NamedWorker } from "../../../client/admin/cluster_admin.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { GetOnlyCopiesResponse } from "../../../network/proto/gen/rockpool_internal.ts";
import { say } from "../core/console.ts";
import type { Session } from "../core/session.ts";

const POLL_MS = 1000;
/** Masters look at all blocks of the worker, so they rest this many times as long afterwards. */
const REST_RATIO = 4;

const filesText = (count: number) => (count === 1 ? "1 file" : `${count} files`);
const suchAs = (examples: readonly string[]) =>
  examples.length === 0 ? "" : `, such as ${examples.join(", ")}`;

export type RemovalCheck = {
  /** Why the worker must not be removed; null: the under store has all that it is to get. */
  readonly reason: string | null;
  /** Other files that would be lost with the worker's disks. */
  readonly warnings: readonly string[];
};

/** @throws RockpoolError NOT_FOUND or FAILED_PRECONDITION when the masters lost the worker */
export async function untilStored(
  { console }: Pick<Session, "console">,
  files: Pick<FileSystem, "admin" | "lostStorage">,
  worker: NamedWorker,
  untilMs: number,
): Promise<RemovalCheck> {
  const name = `${worker.host}:${worker.webPort}`;
  for (let toldCount = 0; ;) {
    const askedMs = performance.now();
    const found = await files.admin.onlyCopiesAt(worker);
    const { waitingCount } = found;
    const nowMs = performance.now();
    if (waitingCount === 0 || nowMs > untilMs) {
      const lost = (await files.lostStorage()).flatMap(({ host, webPort, paths }) =>
        host === worker.host && webPort === worker.webPort ? paths : [],
      );
      return removalCheckOf(name, found, lost);
    }
    if (waitingCount !== toldCount)
      await say(
        console,
        `Waiting for ${filesText(waitingCount)} of worker ${name} that ${waitingCount === 1 ? "is" : "are"} not in the under store yet`,
      );
    toldCount = waitingCount;
    const restMs = Math.max(POLL_MS, REST_RATIO * (nowMs - askedMs));
    await sleep(restMs, { signal: console.signal });
  }
}

/**
 * @param name of the worker
 * @param lost its directories that fail
 */
function removalCheckOf(
  name: string,
  found: GetOnlyCopiesResponse,
  lost: readonly string[],
): RemovalCheck {
  const { waitingCount, unpersistedCount, unfinishedCount = 0 } = found;
  const warnings: string[] = [];
  if (unpersistedCount > 0)
    warnings.push(
      `Warning: ${filesText(unpersistedCount)} would be lost with the disks of worker ${name}, since nobody persists them${suchAs(found.unpersistedExamples)}. A restart keeps what is in its folders. Before you remove them, run \`fs persist PATH\` for files that you need`,
    );
  if (unfinishedCount > 0)
    warnings.push(
      `Warning: ${filesText(unfinishedCount)} with blocks on worker ${name} ${unfinishedCount === 1 ? "is" : "are"} not complete${suchAs(found.unfinishedExamples)}. Let their clients end before you remove the worker. Where the client is gone, run \`fs rm PATH\``,
    );
  if (lost.length > 0)
    warnings.push(
      `Warning: worker ${name} does without ${lost.join(", ")}. Files that it cannot read there were not counted. Keep the disks until \`fs persist /\` succeeds`,
    );
  const reason =
    waitingCount === 0
      ? null
      : `Worker ${name} is NOT safe to remove. ${filesText(waitingCount)} on the way to the under store would be lost with it${suchAs(found.waitingExamples)}. Run this command again. If the number stays, \`fsadmin report changes\` says why`;
  return { reason, warnings };
}
