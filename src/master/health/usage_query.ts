/**
 * Filters, groups and ranks the usage history for a viewer.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { isWithin, type Path, parsePath } from "../../base/common/path.ts";
import { parseDurationMs } from "../../base/common/units.ts";
import {
  type ActivityQuery,
  type ActivityReport,
  addUsage,
  OTHERS,
  READ_FOR_PEER,
  REPORTED_READ,
  SORT_KEYS,
  type Usage,
  type UsageRow,
} from "../../base/telemetry/activity_report.ts";
import { userOfClient } from "../../base/telemetry/client_names.ts";
import type { UsageEntry } from "../../base/telemetry/usage_table.ts";
import { withRelayedMisses } from "./relayed_misses.ts";
import { HISTORY_MS, type Period, type UsageHistory, usageIn } from "./usage_history.ts";

const COUNT_MAX = 1000;
const CHECKS_PER_SLICE = 256;

export type Viewer = {
  /** Null for one who sees the clients of all users. */
  readonly user: string | null;
  readonly maySee: (directory: string) => boolean;
};

export const ADMINISTRATOR: Viewer = { user: null, maySee: () => true };

function invalid(option: string, text: string, remedy: string): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", `Option ${option} is "${text}". ${remedy}`);
}

function countOf(option: string, text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= COUNT_MAX) return Number(text);
  throw invalid(option, text, `Give a number from 1 to ${COUNT_MAX}`);
}

function parse({
  last = "1min",
  path = "/",
  client = "",
  depth,
  sort = "time",
  limit = "10",
}: ActivityQuery) {
  const lastMs = parseDurationMs(last) ?? 0;
  if (lastMs < 1000 || lastMs > HISTORY_MS)
    throw invalid("last", last, "Give a time from 1s to 1h");
  const keyOf = new Map(Object.entries(SORT_KEYS)).get(sort);
  if (!keyOf) throw invalid("sort", sort, `Give one of ${Object.keys(SORT_KEYS).join(", ")}`);
  return {
    lastMs,
    client,
    keyOf,
    path: parsePath(path),
    depth: depth === undefined ? null : countOf("depth", depth),
    limit: countOf("limit", limit),
  };
}

type Query = ReturnType<typeof parse>;

/** The name of a directory's row; null when the query leaves it out. */
function rowNameOf(directory: string, { path, depth }: Query, viewer: Viewer): string | null {
  // Before the filter, which would tell where a hidden directory is.
  if (directory === OTHERS || !viewer.maySee(directory)) return path === "/" ? OTHERS : null;
  if (!isWithin(path, directory as Path)) return null; // compares texts
  return depth === null ? directory : directory.split("/", depth + 1).join("/");
}

function* select(
  periods: readonly Period[],
  query: Query,
  viewer: Viewer,
): Generator<UsageEntry<string>> {
  const names = new Map<string, string | null>();
  const entries = periods.flatMap(({ byDirectory }) => byDirectory.entries());
  for (const { client, operation, subject, usage } of withRelayedMisses(entries)) {
    if (viewer.user !== null && userOfClient(client) !== viewer.user) continue;
    if (!client.includes(query.client)) continue;
    if (!names.has(subject)) names.set(subject, rowNameOf(subject, query, viewer));
    const name = names.get(subject);
    if (name) yield { client, operation, subject: name, usage };
  }
}

/** The same viewer with its permissions looked up, in slices that let other calls through. */
export async function prepareViewer(
  history: Pick<UsageHistory, "last">,
  asked: ActivityQuery,
  { user, maySee }: Viewer,
  pause: () => Promise<unknown>,
): Promise<Viewer> {
  const known = new Map<string, boolean>();
  for (const { byDirectory } of history.last(parse(asked).lastMs).periods)
    for (const { client, subject } of byDirectory.entries()) {
      if (known.has(subject) || userOfClient(client) !== user) continue;
      known.set(subject, maySee(subject));
      if (known.size % CHECKS_PER_SLICE === 0) await pause();
    }
  return { user, maySee: (directory) => known.get(directory) ?? maySee(directory) };
}

function ranked(sums: ReadonlyMap<string, Usage>, { keyOf, limit }: Query): UsageRow[] {
  return [...sums]
    .sort(([, one], [, other]) => keyOf(other) - keyOf(one))
    .slice(0, limit)
    .map(([name, usage]) => ({ name, ...usage }));
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function queryUsage(
  history: Pick<UsageHistory, "last">,
  asked: ActivityQuery,
  viewer: Viewer,
): Omit<ActivityReport, "atMs" | "stores"> {
  const query = parse(asked);
  const { periods, durationMs } = history.last(query.lastMs);
  const sums = () => new Map<string, Usage>();
  const [clients, directories, operations, workers] = [sums(), sums(), sums(), sums()];
  for (const { client, operation, subject, usage } of select(periods, query, viewer)) {
    addUsage(usageIn(operations, operation), usage);
    if (operation !== READ_FOR_PEER && operation !== REPORTED_READ) {
      addUsage(usageIn(clients, client), usage);
      addUsage(usageIn(directories, subject), usage);
    }
  }
  for (const { byWorker } of periods)
    for (const [name, usage] of byWorker) addUsage(usageIn(workers, name), usage);
  return {
    durationMs,
    onlyUser: viewer.user,
    clients: ranked(clients, query),
    directories: ranked(directories, query),
    operations: ranked(operations, query),
    workers: ranked(workers, query),
  };
}
