/**
 * The data and actions that a web port needs from its process. They are called anew for every
 * request.
 * @module
 */

import type { Readable } from "node:stream";
import type { ConfigurationEntry } from "../../base/conf/configuration.ts";
import type { ActivityQuery, ActivityReport } from "../../base/telemetry/activity_report.ts";
import type { HealthWithHistory } from "../../base/telemetry/health_report.ts";
import type { LevelControl } from "../../base/telemetry/logger.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type {
  CachedFile,
  FileEntry,
  Leader,
  MasterStatus,
  PageSettings,
  QuotaShape,
  WorkerStatus,
} from "./api_types.ts";
import type { ActionGuard } from "./guard.ts";
import type { LogFiles } from "./log_files.ts";
import type { StaticFiles } from "./static_files.ts";

export type Page<T> = { readonly entries: readonly T[]; readonly total: number };

/**
 * The namespace, with the permissions of the user who runs the masters. @throws RockpoolError
 * UNAVAILABLE unless this master leads
 */
export interface FileBrowser {
  status(path: string): Promise<FileEntry>;
  list(path: string, offset: number, limit: number): Promise<Page<FileEntry>>;
  /** The entries whose names contain a text, in either case. */
  search(
    path: string,
    text: string,
    page: { readonly offset: number; readonly limit: number },
    signal: AbortSignal,
  ): Promise<Page<FileEntry>>;
  /** Compares a directory with its under store, and takes over what is there. */
  refresh(path: string, isRecursive: boolean, signal: AbortSignal): Promise<void>;
  /** Quotas of the folder and of those above it. */
  quotas(path: string): Promise<readonly QuotaShape[]>;
  /** Files whose blocks are all cached; `atMs` is the time of that count. */
  cached(
    offset: number,
    limit: number,
  ): Promise<Page<FileEntry> & { readonly atMs: number | null }>;
  /** Reads part of a file without caching it. */
  read(path: string, offset: number, lengthBytes: number): Promise<Uint8Array>;
  open(
    path: string,
    offset: number,
    lengthBytes: number | null,
    signal: AbortSignal,
  ): Promise<{ readonly body: Readable; readonly lengthBytes: number }>;
  /**
   * Creates a file. If the body ends early, no file remains. @throws RockpoolError ALREADY_EXISTS
   */
  create(
    path: string,
    body: Readable,
    signal: AbortSignal,
  ): Promise<Pick<FileEntry, "path" | "lengthBytes">>;
  /** Creates missing parents, too. @throws RockpoolError ALREADY_EXISTS */
  createDirectory(path: string): Promise<void>;
  /**
   * Deletes a path, also in the under store. @throws RockpoolError FAILED_PRECONDITION for a
   * directory, unless `isRecursive`
   * @throws RockpoolError ABORTED when the path has another id than the given one
   */
  remove(path: string, isRecursive: boolean, signal: AbortSignal, id: bigint | null): Promise<void>;
  /** @throws RockpoolError ALREADY_EXISTS */
  rename(from: string, to: string, signal: AbortSignal): Promise<void>;
}

export type CommonSource = {
  readonly settings: () => PageSettings;
  readonly isUiEnabled: boolean;
  readonly metrics: Pick<Metrics, "scrape" | "json">;
  readonly configuration: () => readonly ConfigurationEntry[];
  readonly levels: LevelControl;
  readonly logs: LogFiles;
  readonly statics: StaticFiles;
  readonly guard: ActionGuard;
  /** Web addresses of all masters. */
  readonly peers: () => readonly string[];
  /** Called after each change made over the web port. */
  readonly onAction: (
    action: string,
    peer: string,
    facts: Readonly<Record<string, unknown>>,
  ) => void;
  readonly isDebug: boolean;
};

export type MasterSource = CommonSource & {
  readonly status: () => MasterStatus;
  readonly health: () => Promise<HealthWithHistory>;
  readonly activity: (query: ActivityQuery, showsPaths: boolean) => ActivityReport;
  readonly files: FileBrowser;
  /** Transfers the leadership to the member with that journal address. */
  readonly elect: (address: string) => Promise<void>;
  /** Alluxio's report on differences between the configurations of all processes. */
  readonly configCheck: () => Readonly<Record<string, unknown>>;
};

export type WorkerSource = CommonSource & {
  readonly status: () => WorkerStatus;
  readonly leader: () => Promise<Leader | null>;
  /** Files with blocks on this worker, sorted by id. */
  readonly cached: (offset: number, limit: number) => Promise<Page<CachedFile>>;
};
