/**
 * Feeds a master's usage history from its calls and heartbeats, and reports it.
 * @module
 */
import { setImmediate } from "node:timers/promises";
import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { DirectoryCosts } from "../../base/common/directory_costs.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { InodeId, WorkerId } from "../../base/common/ids.ts";
import { parsePath } from "../../base/common/path.ts";
import {
  type ActivityQuery,
  OTHERS,
  REPORTED_READ,
  readBytesOf,
  type UsageRow,
} from "../../base/telemetry/activity_report.ts";
import { ClientNames } from "../../base/telemetry/client_names.ts";
import type { HotDirectory } from "../../base/telemetry/health_report.ts";
import type { World } from "../../base/world/ports.ts";
import { CostLedger } from "../../master/health/cost_ledger.ts";
import { SaturatedClients } from "../../master/health/saturated_clients.ts";
import { PATH_CHARS_MAX, UsageHistory } from "../../master/health/usage_history.ts";
import {
  ADMINISTRATOR,
  prepareViewer,
  queryUsage,
  type Viewer,
} from "../../master/health/usage_query.ts";
import { setsFolderQuota } from "../../master/leader/quotas/quota_directories.ts";
import type { Principal } from "../../master/model/api.ts";
import { targetOf } from "../../master/model/inode_tree.ts";
import { mayFind } from "../../master/model/permissions.ts";
import type { WatchedCall } from "../../master/services/call_watch.ts";
import type { FileUsage } from "../../network/proto/gen/file_usage.ts";
import { authorityOf } from "../../network/rpc/channel.ts";
import type { CallContext } from "../../network/rpc/service.ts";
import type { MasterParts } from "./parts.ts";

const HOT_DIRECTORIES_MAX = 10;
const HOT_CANDIDATES = 100;
const DIRECTORIES_MAX = 16_384;
/** Their path is the directory that they use. Other calls use its parent. */
const LISTINGS = new Set(["listStatus", "leaseDirectory"]);

/** Reads rows, which are away while a checkpoint replaces them. */
export function readOr<T>(fallback: T, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (isRockpoolError(error)) return fallback;
    throw error;
  }
}

function subjectOf({ command, source, fileId }: WatchedCall): InodeId | string | null {
  if (source === null) return fileId;
  if (source.length > PATH_CHARS_MAX) return null; // a slice would keep all of it in memory
  return LISTINGS.has(command) ? source : source.slice(0, source.lastIndexOf("/") || 1);
}

export class MasterUsage {
  readonly history: UsageHistory;
  readonly saturated: SaturatedClients;
  readonly #parts: MasterParts;
  readonly #ledger: CostLedger;
  readonly #names = new ClientNames();
  /** By the paths under which they were used. */
  readonly #directoryIds = new BoundedMap<string, InodeId>(DIRECTORIES_MAX);
  /** Both are computed on demand, once in a period. */
  #hottest: readonly UsageRow[] | null = null;
  readonly #workerNames = new Map<WorkerId, string>();

  constructor(world: World, parts: MasterParts) {
    this.#parts = parts;
    parts.state.onCommands((commands) => {
      if (commands.some(setsFolderQuota)) this.followQuotas();
    });
    this.saturated = new SaturatedClients(world.clock);
    this.#ledger = new CostLedger(parts.namespace.shares.directories);
    this.history = new UsageHistory(
      world,
      (id) => readOr(null, () => this.#directoryOf(id)),
      (...row) => readOr(undefined, () => this.#ledger.addReads(...row)),
    );
  }

  /** Lets the ledger and this master's requests follow the quotas. */
  followQuotas(): void {
    const { storeMeters, namespace } = this.#parts;
    readOr(undefined, () => {
      this.#ledger.refresh();
      storeMeters.costs.setTrees(namespace.shares.directories.storeTrees());
    });
  }

  noteCost(tags: ReadonlyMap<string, string>, increase: number): void {
    readOr(undefined, () => this.#ledger.addRequests(tags, increase));
  }

  costs(): readonly DirectoryCosts[] {
    this.history.last(0); // looks up the directories of the latest reads
    return this.#ledger.list();
  }

  noteCall(call: WatchedCall): void {
    const { name } = this.#names.of(call.peer, call.user, call.via);
    const usage = this.history.at(name, call.command, subjectOf(call));
    usage.operations++;
    usage.storeMs += call.storeMs;
    usage.leaderMs += call.tookMs - call.storeMs;
  }

  noteWorker(workerId: WorkerId, rows: readonly FileUsage[]): void {
    if (rows.length === 0) return;
    if (!this.#workerNames.has(workerId))
      for (const { id, address } of this.#parts.blocks.workers())
        this.#workerNames.set(id, authorityOf({ host: address.host, port: address.rpcPort }));
    // An id that is no file's is not found.
    const entries = rows as readonly (FileUsage & { readonly subject: InodeId })[];
    this.history.addOfWorker(this.#workerNames.get(workerId) ?? OTHERS, entries);
  }

  noteShortCircuit({ peer, caller }: CallContext, bytes: number): void {
    const { name } = this.#names.of(peer, caller?.user, caller?.via);
    if (bytes > 0) this.history.at(name, REPORTED_READ, null).localBytes += bytes;
  }

  noteSaturated({ peer, caller }: CallContext, threadNames: string): void {
    this.saturated.note(this.#names.of(peer, caller?.user, caller?.via).name, threadNames);
  }

  endPeriod(): void {
    this.history.endPeriod();
    this.followQuotas();
    this.#hottest = null;
    this.#workerNames.clear();
  }

  async viewerOf(principal: Principal, query: ActivityQuery): Promise<Viewer> {
    if (principal.isSuperuser) return ADMINISTRATOR;
    const { state } = this.#parts;
    const maySee = (path: string) =>
      readOr(false, () => mayFind(principal, state.view.walk(parsePath(path))));
    return prepareViewer(this.history, query, { user: principal.user, maySee }, setImmediate);
  }

  /** Counts ended periods only. Directories have their present names; removed ones are omitted. */
  hotDirectories(): readonly HotDirectory[] {
    const query = { last: "1h", sort: "read", limit: String(HOT_CANDIDATES) };
    const last = (wantedMs: number) => {
      const { periods, durationMs } = this.history.last(wantedMs);
      return { periods: periods.slice(0, -1), durationMs };
    };
    this.#hottest ??= queryUsage({ last }, query, ADMINISTRATOR).directories;
    const sums = new Map<string, number>();
    for (const row of this.#hottest) {
      const bytes = readBytesOf(row);
      const path = bytes > 0 ? readOr(null, () => this.#presentPathOf(row.name)) : null;
      if (path !== null) sums.set(path, (sums.get(path) ?? 0) + bytes);
    }
    return Array.from(sums, ([path, bytes]) => ({ path, readBytes: Math.round(bytes) }))
      .sort((one, other) => other.readBytes - one.readBytes)
      .slice(0, HOT_DIRECTORIES_MAX);
  }

  #presentPathOf(directory: string): string | null {
    if (directory === OTHERS) return null;
    const { view } = this.#parts.state;
    const id = this.#directoryIds.get(directory) ?? targetOf(view.walk(parsePath(directory)))?.id;
    return id === undefined ? null : view.pathOf(id);
  }

  #directoryOf(fileId: InodeId): string | null {
    const { view } = this.#parts.state;
    const id = view.inode(view.currentId(fileId))?.parentId ?? null;
    if (id === null) return null;
    const path = view.pathOf(id);
    if (path !== null) this.#directoryIds.set(path, id);
    return path;
  }
}
