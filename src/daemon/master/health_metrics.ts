/**
 * The health report as metrics.
 * @module
 */

import type { DegradedWorker } from "../../base/common/worker_faults.ts";
import type { Family, Reading } from "../../base/telemetry/metrics.ts";
import type { MasterHealth } from "./health.ts";

const COST_FAMILIES = [
  ["hitBytes", "Rockpool.DirectoryHitBytes", "Bytes that clients read from the cache"],
  ["missBytes", "Rockpool.DirectoryMissBytes", "Bytes for which clients needed the store"],
  ["storeBytes", "Rockpool.DirectoryStoreBytes", "Bytes fetched from the store"],
  ["reads", "Rockpool.DirectoryStoreReads", "Ranges read from the store"],
  ["writes", "Rockpool.DirectoryStoreWrites", "Files written to the store"],
  ["listings", "Rockpool.DirectoryStoreListings", "Pages listed in the store"],
  ["lookups", "Rockpool.DirectoryStoreLookups", "Names looked up in the store"],
  ["changes", "Rockpool.DirectoryStoreChanges", "Renames, deletes and other changes of the store"],
] as const;

export function healthReadings(health: MasterHealth): readonly Reading[] {
  const gauge = (name: string, help: string, read: () => number): Reading => ({
    name,
    help,
    kind: "gauge",
    read,
  });
  const down = () =>
    health.mounts().filter(({ ufsUri }) => health.activity.stateOf(ufsUri).state === "down");
  return [
    gauge(
      "Master.FilesToBePersisted",
      "Files that wait to be persisted",
      () => health.backlog().fileCount,
    ),
    gauge(
      "Rockpool.PersistBacklogBytes",
      "Bytes that wait to be persisted",
      () => health.backlog().bytes,
    ),
    gauge(
      "Rockpool.PersistBacklogAgeSeconds",
      "Age of the oldest file that waits to be persisted",
      () => health.backlog().oldestAgeMs / 1000,
    ),
    gauge("Rockpool.StoresDown", "Under stores whose latest request failed", () => down().length),
  ];
}

export function healthFamilies(health: MasterHealth): readonly Family[] {
  const { activity } = health;
  const byMount = (
    kind: Family["kind"],
    name: string,
    help: string,
    read: (uri: string) => number,
  ): Family => ({
    name,
    help,
    kind,
    label: "mount",
    read: () => health.mounts().map(({ path, ufsUri }) => [path, read(ufsUri)]),
  });
  const byWorker = (
    name: string,
    help: string,
    isMeant: (one: DegradedWorker) => boolean,
  ): Family => ({
    name,
    help,
    kind: "gauge",
    label: "worker",
    read: () => [
      ...new Map(
        health
          .degradedWorkers()
          .filter(isMeant)
          .map(({ worker }) => [worker, 1]),
      ),
    ],
  });
  const byDirectory = ([cost, name, help]: (typeof COST_FAMILIES)[number]): Family => ({
    ...{ name, help: `${help}, for each directory with a quota` },
    kind: "counter",
    label: "directory",
    // Metrics need no login, so they name no path.
    read: () => health.costs().map((one) => [one.id, one[cost]]),
  });
  return [
    ...COST_FAMILIES.map(byDirectory),
    byWorker(
      "Rockpool.WorkerLinkFault",
      "1 for a worker that is much slower than the others",
      ({ cause }) => cause === "link",
    ),
    byWorker(
      "Rockpool.WorkerStoreFault",
      "1 for a worker that cannot reach a store that others can",
      ({ cause }) => cause === "store",
    ),
    byWorker(
      "Rockpool.WorkerDiskFault",
      "1 for a worker with a full or failed cache disk",
      ({ cause }) => cause === "disk",
    ),
    byWorker(
      "Rockpool.WorkerEjected",
      "1 for a worker that is ejected",
      ({ isEjected }) => isEjected,
    ),
    byMount(
      "gauge",
      "Rockpool.StoreUp",
      "0 while the latest request to the store has failed",
      (uri) => Number(activity.stateOf(uri).state !== "down"),
    ),
    byMount(
      "counter",
      "Rockpool.StoreRequests",
      "Requests of this master and all workers",
      (uri) => activity.totalsOf(uri).requests,
    ),
    byMount(
      "counter",
      "Rockpool.StoreCalls",
      "Calls of the store's driver, each with any number of requests",
      (uri) => activity.totalsOf(uri).calls,
    ),
    byMount(
      "counter",
      "Rockpool.StoreErrors",
      "Calls that failed or stalled",
      (uri) => activity.totalsOf(uri).errors,
    ),
    byMount(
      "counter",
      "Rockpool.StoreTimedRequests",
      "Look-ups and first reads that were answered",
      (uri) => activity.totalsOf(uri).timedRequests,
    ),
    byMount(
      "counter",
      "Rockpool.StoreTimedSeconds",
      "Time that look-ups and first reads took",
      (uri) => activity.totalsOf(uri).timedMs / 1000,
    ),
  ];
}
