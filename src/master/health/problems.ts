/**
 * Decides which states of a cluster need an operator.
 * @module
 */

import { formatSize } from "../../base/common/units.ts";
import type { DegradedWorker } from "../../base/common/worker_faults.ts";
import type { Backlog, Problem, StoreHealth } from "../../base/telemetry/health_report.ts";
import type { Held } from "../model/suspension.ts";
import type { SkewedMaster } from "./cluster_clock.ts";

/** The same as in conf/alerts.yml. */
const BACKLOG_AGE_MAX_MS = 600_000;
const FILES_SHOWN_MAX = 5;
const SEE_CHANGES = "`fsadmin report changes` lists them, with the reasons";
const SEE_LOGS = "See their logs, and start them again";
const WORKER_REMEDIES = {
  link: "Check that host's link speed, packet loss and CPU",
  store: "Check that host's route, firewall and credentials",
  disk: "Free, remount or replace that disk",
};

type MasterCondition = {
  readonly rpc: string;
  readonly isAvailable: boolean;
  readonly trouble?: string;
};

export type ClusterCondition = {
  readonly stores: readonly StoreHealth[];
  readonly backlog: Backlog;
  readonly hasFailedPersists: boolean;
  readonly conflicts?: readonly string[];
  /** Paths of unpersisted files on silent workers. */
  readonly blockersOfDeletes?: readonly string[];
  readonly failedChangeCount: number;
  readonly lostFileCount: number;
  readonly liveWorkerCount: number;
  readonly degradedWorkers?: readonly DegradedWorker[];
  /** Addresses. */
  readonly lostWorkers: readonly string[];
  readonly masters: readonly MasterCondition[];
  /** Why this master cannot use a shared journal. */
  readonly journalFailure?: { readonly message: string; readonly remedy: string } | null;
  readonly journalWarnings: readonly string[];
  readonly held?: Held | null;
  readonly skewedMasters?: readonly SkewedMaster[];
};

const error = (text: string, remedy: string): Problem => ({ severity: "error", text, remedy });
const warning = (text: string, remedy: string): Problem => ({ severity: "warning", text, remedy });
const filesAre = (count: number) => (count === 1 ? "1 file is" : `${count} files are`);

function* storeProblems({ path, ufsUri, state, failure, backlogFileCount }: StoreHealth) {
  const store = `The under store of ${path} (${ufsUri})`;
  const reason = failure === null ? "" : `: ${failure}`;
  const remedy = "Check the store, its credentials, and the network from masters and workers";
  if (state === "degraded") yield warning(`${store} failed in the last minute${reason}`, remedy);
  if (state !== "down") return;
  yield error(`${store} is down${reason}`, remedy);
  if (backlogFileCount > 0)
    yield error(
      `${filesAre(backlogFileCount)} only in the cache until the under store of ${path} is back`,
      "Keep the workers running until then",
    );
}

function* dataProblems({
  backlog,
  hasFailedPersists,
  conflicts = [],
  blockersOfDeletes = [],
  failedChangeCount,
  lostFileCount,
}: ClusterCondition) {
  const { fileCount, bytes, oldestAgeMs } = backlog;
  if (lostFileCount > 0)
    yield error(
      `${filesAre(lostFileCount)} missing blocks that neither a live worker nor an under store has`,
      "Start the workers that had them",
    );
  for (const path of blockersOfDeletes.slice(-FILES_SHOWN_MAX))
    yield error(
      `Deletes of older files fail, since ${path} is not persisted, and a worker with its only copy is silent`,
      "Start that worker, or remove that file, or delete with `rockpool fs rm -U`",
    );
  for (const text of conflicts.slice(-FILES_SHOWN_MAX))
    yield warning(text, "Compare both, and rename or remove the second");
  if (hasFailedPersists)
    yield warning("Some files could not be persisted, and are retried", SEE_CHANGES);
  if (oldestAgeMs > BACKLOG_AGE_MAX_MS)
    yield warning(
      `${filesAre(fileCount)} not persisted (${formatSize(bytes)}), the oldest for ${Math.floor(oldestAgeMs / 60_000)} min`,
      "Check that the under stores keep up with the writers",
    );
  if (failedChangeCount > 0)
    yield warning(`Changes that under stores have not made: ${failedChangeCount}`, SEE_CHANGES);
}

function* masterProblems({ masters, journalWarnings, journalFailure = null }: ClusterCondition) {
  for (const text of journalWarnings) yield error(text, "Check the disk of this master");
  if (journalFailure !== null)
    yield error(
      `This master cannot use the journal: ${journalFailure.message}`,
      journalFailure.remedy || "Check the journal's store",
    );
  for (const { rpc, trouble } of masters) {
    if (trouble === "cutOff")
      yield warning(
        `Master ${rpc} cannot read the journal, so it cannot take over`,
        "Its log says why; check its route and credentials to the journal's store",
      );
    if (trouble === "readOnly")
      yield warning(
        `Master ${rpc} could not write the journal, so its takeover failed`,
        "Its log says why; check its permissions and the space in the journal's store",
      );
    if (trouble === "behind")
      yield warning(
        `Master ${rpc} is behind the journal, so it cannot take over yet`,
        "If `fsadmin report raft` shows no progress, check its link to the journal's store",
      );
  }
  const lost = masters.filter(({ isAvailable, trouble }) => !isAvailable && trouble !== "cutOff");
  if (lost.length > 0)
    yield warning(`Lost masters: ${lost.map(({ rpc }) => rpc).join(", ")}`, SEE_LOGS);
}

function* heldProblems({ mountPaths, expiredPath }: Held) {
  const resume = "then run `rockpool fsadmin resume`";
  if (mountPaths.length > 0)
    yield warning(
      `Mounts of the restored backup are read-only: ${mountPaths.slice(0, FILES_SHOWN_MAX).join(", ")}`,
      `Check that this cluster may change their stores, ${resume}`,
    );
  if (expiredPath !== null)
    yield warning(
      `TTLs from before a restore or a repair of the journal have ended, and remove nothing, such as that of ${expiredPath}`,
      `Remove those that no longer apply with \`fs unsetTtl\`, ${resume}`,
    );
}

function* workerProblems({ liveWorkerCount, lostWorkers }: ClusterCondition) {
  if (liveWorkerCount === 0)
    yield error("No worker is live", "Start one: reads and writes need it");
  if (lostWorkers.length > 0) yield warning(`Lost workers: ${lostWorkers.join(", ")}`, SEE_LOGS);
}

function workerProblem({ worker, cause, text, isEjected }: DegradedWorker): Problem {
  const state = isEjected ? "ejected" : "degraded";
  return warning(`Worker ${worker} is ${state}: ${text}`, WORKER_REMEDIES[cause]);
}

function clockProblem({ master, aheadMs }: SkewedMaster): Problem {
  const skew = `${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? "ahead of" : "behind"}`;
  return warning(
    `The clock of master ${master} is ${skew} the cluster's time`,
    "Synchronize that host's clock with NTP",
  );
}

/** Errors first. */
export function problemsOf(condition: ClusterCondition): readonly Problem[] {
  return [
    ...(condition.degradedWorkers ?? []).map(workerProblem),
    ...condition.stores.flatMap((store) => [...storeProblems(store)]),
    ...dataProblems(condition),
    ...(condition.held ? heldProblems(condition.held) : []),
    ...workerProblems(condition),
    ...masterProblems(condition),
    ...(condition.skewedMasters ?? []).map(clockProblem),
  ].sort((one, other) => Number(other.severity === "error") - Number(one.severity === "error"));
}
