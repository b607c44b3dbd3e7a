/**
 * Warns before all workers are stopped while files are on their way to the under store: a restart
 * keeps them, and a RAM disk loses them when its host is switched off.
 *
 * The warning never holds up the stop. It is left out where no master answers at once.
 * @module
 */
import type { ClusterAdmin } from "../../../client/admin/cluster_admin.ts";
import type { Session } from "../core/session.ts";

const ANSWER_WITHIN_MS = 1500;

/** Whether workers write files to the under store, or could not write some. */
export async function isStoreBehind(
  admin: Pick<ClusterAdmin, "metrics" | "unfinishedInStores">,
): Promise<boolean> {
  const [metrics, unfinished] = await Promise.all([admin.metrics(), admin.unfinishedInStores()]);
  const running = Number(metrics.get("Master.AsyncPersistsRunning")?.value ?? 0);
  return running > 0 || unfinished.files.length > 0;
}

export async function warnOfUnstored(session: Session): Promise<void> {
  try {
    session.limitTimeout(ANSWER_WITHIN_MS);
    const { admin } = await session.files();
    if (!(await isStoreBehind(admin))) return;
  } catch {
    return; // a cluster that is down, or refuses to tell, can be stopped all the same
  }
  session.console.err(
    "Warning: files are still on their way to the under store. A restart keeps them, but a RAM disk loses them when its host is switched off. Before you do that, start the workers again and run `fs persist /`\n",
  );
}
