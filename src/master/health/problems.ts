/**
 * Decides which states of a cluster need an operator.
 * @module
 */

import { formatSize } from "../../base/common/units.ts";
import { type DegradedWorker, openTextOf } from "../../base/common/worker_faults.ts";
import type { Backlog, Problem, StoreHealth } from "../../base/telemetry/health_report.ts";
import type { RoomUse } from "../model/room_use.ts";
import type { Held } from "../model/suspension.ts";
import type { SkewedMaster } from "./cluster_clock.ts";

/** The same as in conf/alerts.yml. */
const BACKLOG_AGE_MAX_MS = 600_000;
const MOUNTS_SHOWN_MAX = 5;
/** Paths or details of one problem. */
export const NAMED_MAX = 100;
/** Shorter than a report of the command line waits for its probes. */
const STORE_SILENCE_MS = 1500;
const PINS_FULL_SHARE = 0.95;
const SEE_CHANGES = "`rockpool fsadmin report changes` lists them, with the reasons";
const SEE_RAFT = "`rockpool fsadmin report raft`";
const START_MASTERS = "See their logs, and run `rockpool process start masters`";
const START_WORKERS = "See their logs, and run `rockpool process start workers`";
const CHECK_STORE =
  "Check the store, its credentials and the network: run `rockpool init validate` on masters and workers";
const WORKER_REMEDIES = {
  link: "Check that host's link speed, packet loss and CPU. `rockpool top` shows who waits for it",
  store: "Check that host's route, firewall and credentials: run `rockpool init validate` there",
  disk: "Free, remount or replace that disk. `rockpool fsadmin doctor` names it",
};

/** A number of files, with the paths of some. */
export type Files = {
  readonly count: number;
  readonly paths: readonly string[];
  /** Whether there may be more than were counted. */
  readonly isLowerBound?: boolean;
};

export type StoreCondition = StoreHealth & {
  /** How long a probe has waited for its answer. */
  readonly silentMs?: number;
};

type MasterCondition = {
  readonly rpc: string;
  readonly isAvailable: boolean;
  readonly isVoter?: boolean;
  readonly trouble?: string;
};

export type ClusterCondition = {
  readonly stores: readonly StoreCondition[];
  readonly backlog: Backlog;
  readonly hasFailedPersists: boolean;
  readonly conflicts?: readonly string[];
  /** Paths of unpersisted files on silent workers. */
  readonly blockersOfDeletes?: readonly string[];
  readonly failedChangeCount: number;
  readonly lostFiles?: Files;
  /** Complete files that are not about to be persisted. */
  readonly cacheOnlyFiles?: Files;
  /** With the paths of some pinned files. */
  readonly room?: (RoomUse & Pick<Files, "paths">) | null;
  readonly liveWorkerCount: number;
  readonly degradedWorkers?: readonly DegradedWorker[];
  /** Addresses. */
  readonly lostWorkers: readonly string[];
  readonly silentWorkers?: readonly string[];
  /** As the leader sees them; empty on other masters. */
  readonly masters: readonly MasterCondition[];
  /** Set while this master knows no leader: the masters as it sees them. */
  readonly leaderless?: { readonly masters: readonly MasterCondition[]; readonly votes: boolean };
  /** Why this master cannot use a shared journal. */
  readonly journalFailure?: { readonly message: string; readonly remedy: string } | null;
  readonly journalWarnings: readonly string[];
  readonly held?: Held | null;
  readonly skewedMasters?: readonly SkewedMaster[];
};

type Names = Pick<Problem, "details" | "paths">;

const problem =
  (severity: Problem["severity"]) =>
  (text: string, remedy: string, { details, paths }: Names = {}): Problem => ({
    ...{ severity, text, remedy },
    ...(details && { details: details.slice(-NAMED_MAX) }),
    ...(paths && { paths: paths.slice(-NAMED_MAX) }),
  });
const [error, warning] = [problem("error"), problem("warning")];
const filesAre = (count: number) => (count === 1 ? "1 file is" : `${count} files are`);
const addressesOf = (masters: readonly MasterCondition[]) =>
  masters.map(({ rpc }) => rpc).join(", ");

function* storeProblems(condition: StoreCondition) {
  const { path, ufsUri, state, failure, backlogFileCount, silentMs = 0 } = condition;
  const store = `The under store of ${path} (${ufsUri})`;
  const reason = failure === null ? {} : { details: [failure] };
  if (state === "down") yield error(`${store} is down`, CHECK_STORE, reason);
  else if (silentMs >= STORE_SILENCE_MS) yield warning(`${store} does not answer`, CHECK_STORE);
  else if (state === "degraded")
    yield warning(`${store} failed in the last minute`, CHECK_STORE, reason);
  if (state === "down" && backlogFileCount > 0)
    yield error(
      `${filesAre(backlogFileCount)} only in the cache until the under store of ${path} is back`,
      `Keep the workers running until then. ${SEE_CHANGES}`,
    );
}

function* fileProblems(condition: ClusterCondition) {
  const { lostFiles, cacheOnlyFiles, conflicts = [], blockersOfDeletes = [] } = condition;
  if (lostFiles !== undefined && lostFiles.count > 0)
    yield error(
      `${filesAre(lostFiles.count)} missing blocks that neither a live worker nor an under store has`,
      "Start the workers that had them with `rockpool process start workers`, or remove the files",
      lostFiles,
    );
  if (cacheOnlyFiles !== undefined && cacheOnlyFiles.count > 0)
    yield warning(
      `${cacheOnlyFiles.isLowerBound ? "At least " : ""}${filesAre(cacheOnlyFiles.count)} only in the cache, and would be lost with a worker`,
      "Store what must last with `rockpool fs persist PATH`",
      cacheOnlyFiles,
    );
  if (blockersOfDeletes.length > 0)
    yield error(
      "Deletes of older files fail, since a worker with the only copy of a newer one is silent",
      "Start that worker, or remove the newer file, or delete with `rockpool fs rm -U`",
      { paths: blockersOfDeletes },
    );
  if (conflicts.length > 0)
    yield warning(
      `${filesAre(conflicts.length)} in conflict with what others have written to the under store`,
      "Compare both versions, and rename the second with `rockpool fs mv`, or remove it",
      { details: conflicts },
    );
}

function* backlogProblems({ backlog, hasFailedPersists, failedChangeCount }: ClusterCondition) {
  const { fileCount, bytes, oldestAgeMs } = backlog;
  if (hasFailedPersists)
    yield warning("Some files could not be persisted, and are retried", SEE_CHANGES);
  if (oldestAgeMs > BACKLOG_AGE_MAX_MS)
    yield warning(
      `${filesAre(fileCount)} not persisted (${formatSize(bytes)}), the oldest for ${Math.floor(oldestAgeMs / 60_000)} min`,
      "Check that the under stores keep up with the writers: `rockpool top --sort written`",
    );
  if (failedChangeCount > 0)
    yield warning(`Changes that under stores have not made: ${failedChangeCount}`, SEE_CHANGES);
}

function* cacheProblems({ room = null }: ClusterCondition) {
  if (room === null) return;
  const { pins, paths, sharesBytes, reservableBytes } = room;
  const full = pins.filter((one) => one.pinnedBytes > PINS_FULL_SHARE * one.limitBytes);
  const figuresOf = ({ pinnedBytes, limitBytes }: RoomUse["pins"][number]) =>
    `they need ${formatSize(pinnedBytes)}, and workers keep at most ${formatSize(limitBytes)} for them`;
  const unpin = "`rockpool fs ls -R -p /` lists them. Run `rockpool fs unpin PATH`";
  const common = full.find(({ path }) => path === null);
  if (common !== undefined)
    yield warning(
      `The cache is full of pins: ${figuresOf(common)}`,
      `${unpin}, or add cache space`,
      { paths },
    );
  // A team may pin all of its share.
  const beyond = full.filter((one) => one.path !== null && one.pinnedBytes > one.limitBytes);
  if (beyond.length > 0)
    yield warning(
      "Pins exceed their directory's share of the cache",
      `${unpin}, or raise the share`,
      {
        details: beyond.map((one) => `${one.path}: ${figuresOf(one)}`),
      },
    );
  if (sharesBytes > reservableBytes)
    yield warning(
      `The shares of the cache add up to ${formatSize(sharesBytes)}, and the workers keep at most ${formatSize(reservableBytes)} for them`,
      "Add workers, or lower shares. `rockpool fs quota show` lists them",
    );
}

function leadershipProblem({ masters, votes }: NonNullable<ClusterCondition["leaderless"]>) {
  if (!votes)
    return error(
      "No master leads",
      `Check ZooKeeper and the journal's store. ${SEE_RAFT} shows the state of each master`,
    );
  const voters = masters.filter(({ isVoter }) => isVoter !== false);
  const missing = voters.filter(({ isAvailable }) => !isAvailable);
  if (2 * missing.length < voters.length)
    return error("No master leads: an election is running", `If it lasts, run ${SEE_RAFT}`);
  return error(
    `The quorum is lost: ${missing.length} of ${voters.length} masters cannot be reached (${addressesOf(missing)}), so no request is served`,
    START_MASTERS,
  );
}

function* masterProblems({ masters, journalWarnings, journalFailure = null }: ClusterCondition) {
  for (const text of journalWarnings)
    yield error(text, "Check the disk of this master: run `rockpool init validate` there");
  if (journalFailure !== null)
    yield error(
      `This master cannot use the journal: ${journalFailure.message}`,
      `${journalFailure.remedy || "Check the journal's store"}. ${SEE_RAFT} shows whether others can`,
    );
  for (const { rpc, trouble } of masters) {
    if (trouble === "cutOff")
      yield warning(
        `Master ${rpc} cannot read the journal, so it cannot take over`,
        "Its log says why. Check its route and credentials: run `rockpool init validate` there",
      );
    if (trouble === "readOnly")
      yield warning(
        `Master ${rpc} could not write the journal, so its takeover failed`,
        "Its log says why. Check the store's space and permissions: run `rockpool init validate` there",
      );
    if (trouble === "behind")
      yield warning(
        `Master ${rpc} is behind the journal, so it cannot take over yet`,
        `If ${SEE_RAFT} shows no progress, check its link to the journal's store`,
      );
  }
  const lost = masters.filter(({ isAvailable, trouble }) => !isAvailable && trouble !== "cutOff");
  if (lost.length > 0) yield warning(`Lost masters: ${addressesOf(lost)}`, START_MASTERS);
}

function* heldProblems({ mountPaths, expiredPath }: Held) {
  const resume = "then run `rockpool fsadmin resume`";
  if (mountPaths.length > 0)
    yield warning(
      `Mounts of the restored backup are read-only: ${mountPaths.slice(0, MOUNTS_SHOWN_MAX).join(", ")}`,
      `Check that this cluster may change their stores, ${resume}`,
    );
  if (expiredPath !== null)
    yield warning(
      "TTLs from before a restore or a repair of the journal have ended, and remove nothing",
      `Remove those that no longer apply with \`fs unsetTtl\`, ${resume}`,
      { paths: [expiredPath] },
    );
}

function* workerProblems({ liveWorkerCount, lostWorkers, silentWorkers = [] }: ClusterCondition) {
  if (liveWorkerCount === 0)
    yield error(
      "No worker is live",
      "Reads and writes need one: run `rockpool process start workers`",
    );
  if (lostWorkers.length > 0)
    yield warning(`Lost workers: ${lostWorkers.join(", ")}`, START_WORKERS);
  if (silentWorkers.length > 0) {
    const ofSeverity = silentWorkers.length === liveWorkerCount ? error : warning;
    yield ofSeverity(
      `Silent workers, whose heartbeats are missing: ${silentWorkers.join(", ")}`,
      START_WORKERS,
    );
  }
}

function workerProblem(degraded: DegradedWorker): Problem {
  const { worker, cause, text, isEjected } = degraded;
  const state = isEjected ? "ejected" : "degraded";
  const names = cause === "store" ? { details: [text] } : {};
  return warning(
    `Worker ${worker} is ${state}: ${openTextOf(degraded)}`,
    WORKER_REMEDIES[cause],
    names,
  );
}

function clockProblem({ master, aheadMs }: SkewedMaster): Problem {
  const skew = `${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? "ahead of" : "behind"}`;
  return warning(
    `The clock of master ${master} is ${skew} the cluster's time`,
    "Synchronize that host's clock with NTP: `timedatectl set-ntp true`",
  );
}

/** Errors first. */
export function problemsOf(condition: ClusterCondition): readonly Problem[] {
  return [
    ...(condition.leaderless ? [leadershipProblem(condition.leaderless)] : []),
    ...(condition.degradedWorkers ?? []).map(workerProblem),
    ...condition.stores.flatMap((store) => [...storeProblems(store)]),
    ...fileProblems(condition),
    ...backlogProblems(condition),
    ...cacheProblems(condition),
    ...(condition.held ? heldProblems(condition.held) : []),
    ...workerProblems(condition),
    ...masterProblems(condition),
    ...(condition.skewedMasters ?? []).map(clockProblem),
  ].sort((one, other) => Number(other.severity === "error") - Number(one.severity === "error"));
}
