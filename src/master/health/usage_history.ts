/**
 * The last hour of usage: the calls that this master has served, and the reads and writes of all
 * workers. It is kept in memory, in periods that are merged as they age.
 * @module
 */
import type { InodeId } from "../../base/common/ids.ts";
import { addUsage, OTHERS, Usage } from "../../base/telemetry/activity_report.ts";
import { type UsageEntry, UsageTable } from "../../base/telemetry/usage_table.ts";
import type { World } from "../../base/world/ports.ts";

export const HISTORY_MS = 3_600_000;
const UNMERGED_PERIODS = 12;
const MERGED_MS = 300_000;
const TABLE_SIZE = 512;
export const PATH_CHARS_MAX = 1024;
/** Committers make a directory for each task below these, and soon remove it. */
const STAGING = /\/(?:_temporary|__magic|\.spark-staging-|\.hive-staging)/;

export type Period = {
  readonly begunMs: number;
  readonly byDirectory: UsageTable<string>;
  readonly byWorker: Map<string, Usage>;
};

export function usageIn(sums: Map<string, Usage>, name: string): Usage {
  const usage = sums.get(name) ?? new Usage();
  sums.set(name, usage);
  return usage;
}

/** The directory under which another one is accounted. Failed calls may name any text. */
function accounted(directory: string | null): string {
  if (directory?.[0] !== "/" || directory.length > PATH_CHARS_MAX) return OTHERS;
  const stagingAt = directory.search(STAGING);
  return stagingAt < 0 ? directory : directory.slice(0, stagingAt) || "/";
}

/** Gets each row of a file once, with the file's directory. */
type OnResolved = (directory: string, operation: string, usage: Usage) => void;

export class UsageHistory {
  readonly #world: Pick<World, "clock" | "random">;
  readonly #directoryOf: (fileId: InodeId) => string | null;
  readonly #onResolved: OnResolved;
  /** Sampled before their directories are looked up, which bounds the lookups. */
  readonly #byFile: UsageTable<InodeId>;
  #current: Period;
  /** Oldest first. */
  readonly #past: Period[] = [];

  constructor(
    world: Pick<World, "clock" | "random">,
    directoryOf: (fileId: InodeId) => string | null,
    onResolved: OnResolved = () => {},
  ) {
    this.#onResolved = onResolved;
    this.#world = world;
    this.#directoryOf = directoryOf;
    this.#byFile = new UsageTable(TABLE_SIZE, world.random);
    this.#current = this.#newPeriod();
  }

  /** The row to add to, valid until the next call. @param subject a file's id, or a directory */
  at(client: string, operation: string, subject: InodeId | string | null): Usage {
    return typeof subject === "bigint"
      ? this.#byFile.at(client, operation, subject)
      : this.#current.byDirectory.at(client, operation, accounted(subject));
  }

  addOfWorker(worker: string, entries: readonly UsageEntry<InodeId>[]): void {
    for (const entry of entries) {
      this.#byFile.add(entry);
      addUsage(usageIn(this.#current.byWorker, worker), entry.usage);
    }
  }

  endPeriod(): void {
    this.#resolveFiles();
    this.#current.byDirectory.compact();
    this.#past.push(this.#current);
    this.#current = this.#newPeriod();
    this.#mergeAged();
    const oldestMs = this.#current.begunMs - HISTORY_MS;
    while ((this.#past[1]?.begunMs ?? Infinity) <= oldestMs) this.#past.shift();
  }

  /** The fewest periods that cover the last `wantedMs`. */
  last(wantedMs: number): { readonly periods: readonly Period[]; readonly durationMs: number } {
    this.#resolveFiles();
    const nowMs = this.#world.clock.monotonicMs();
    const all = [...this.#past, this.#current];
    const first = all.findLastIndex(({ begunMs }) => begunMs <= nowMs - wantedMs);
    const periods = all.slice(Math.max(0, first));
    return { periods, durationMs: nowMs - (periods[0] ?? this.#current).begunMs };
  }

  #resolveFiles(): void {
    for (const { client, operation, subject, usage } of this.#byFile.drain()) {
      const directory = this.#directoryOf(subject);
      addUsage(this.at(client, operation, directory), usage);
      if (directory !== null) this.#onResolved(directory, operation, usage);
    }
  }

  #mergeAged(): void {
    const at = this.#past.length - 1 - UNMERGED_PERIODS;
    const [older, aged] = [this.#past[at - 1], this.#past[at]];
    if (!older || !aged || aged.begunMs - older.begunMs >= MERGED_MS) return;
    for (const entry of aged.byDirectory.entries()) older.byDirectory.add(entry);
    for (const [name, usage] of aged.byWorker) addUsage(usageIn(older.byWorker, name), usage);
    older.byDirectory.compact();
    this.#past.splice(at, 1);
  }

  #newPeriod(): Period {
    const { clock, random } = this.#world;
    const byDirectory = new UsageTable<string>(TABLE_SIZE, random);
    return { begunMs: clock.monotonicMs(), byDirectory, byWorker: new Map() };
  }
}
