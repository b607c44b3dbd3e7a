/**
 * `top`: who uses the cluster, and what they wait for.
 * @module
 */

import { type DirectoryCosts, REQUEST_KINDS } from "../../../base/common/directory_costs.ts";
import { visible } from "../../../base/common/visible.ts";
import {
  type ActivityReport,
  latencyMsOf,
  mainWaitOf,
  QUERY_OPTIONS,
  SORT_KEYS,
  TABLES,
  totalMsOf,
  type UsageRow,
} from "../../../base/telemetry/activity_report.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { Command } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import { drawFrame, durationOption, formatBytes, formatMs } from "../core/live_view.ts";
import { aligned } from "../core/table.ts";

const INTERVAL_MS = 2000;
/** Four tables have to fit on a screen. */
const LIVE_LIMIT = "5";
const HEADS = ["OPS", "WRITTEN", "LOCAL", "PEERS", "STORE", "LATENCY", "TIME", "WAITS FOR"];

function cellsOf(row: UsageRow): readonly string[] {
  return [
    row.name,
    String(row.operations),
    formatBytes(row.writtenBytes),
    (row.estimatedBytes > 0 ? "~" : "") + formatBytes(row.localBytes),
    formatBytes(row.peerBytes),
    formatBytes(row.storeBytes),
    formatMs(latencyMsOf(row)),
    formatMs(totalMsOf(row)),
    mainWaitOf(row),
  ];
}

function costLines(costs: readonly DirectoryCosts[]): readonly string[] {
  if (costs.length === 0) return [];
  const heads = ["QUOTA", "ID", "HITS", "MISSES", "FROM STORE", ...REQUEST_KINDS];
  const rows = costs.map((one) => [
    ...[one.path, one.id],
    ...[one.hitBytes, one.missBytes, one.storeBytes].map(formatBytes),
    ...REQUEST_KINDS.map((kind) => String(one[kind])),
  ]);
  const table = aligned([heads.map((head) => head.toUpperCase()), ...rows]);
  return ["", "Since the leader's start, with the requests to the store:", ...table];
}

/** @param scaleOut the remedy when no further thread helps */
function saturationLine(subject: string, threads: readonly string[], scaleOut: string): string {
  const remedy = threads.includes("main")
    ? `${scaleOut}, or set rockpool.data.threads if it has no data threads`
    : "Raise rockpool.data.threads if it has idle cores";
  return visible(`${subject} is limited by its threads: ${threads.join(", ")}. ${remedy}`);
}

export function linesOf(report: ActivityReport): readonly string[] {
  const { durationMs, onlyUser, stores, saturated = [], saturatedClients = [] } = report;
  const whose = onlyUser === null ? "" : `, clients of ${onlyUser} only`;
  const requests = stores.map(({ path, requests }) => `${requests} for ${path}`).join(", ");
  const rows = TABLES.filter(([table]) => report[table].length > 0).flatMap(([table, head]) => [
    [],
    [head.toUpperCase(), ...HEADS],
    ...report[table].map(cellsOf),
  ]);
  return [
    visible(
      `Last ${Math.round(durationMs / 1000)} s${whose}. Store requests: ${requests || "none"}`,
    ),
    ...saturated.map((one) => saturationLine(`Worker ${one.worker}`, one.threads, "Add workers")),
    ...saturatedClients.map((one) =>
      saturationLine(`Client ${one.client}`, one.threads, "Add mounts or gateways"),
    ),
    ...(rows.length === 0 ? ["No activity"] : aligned(rows)),
    ...costLines(report.costs ?? []),
  ];
}

export const top: Command = {
  usage: "[--once] [--json] [--last <time>] [--client <text>] [--sort <key>] [<path>]",
  summary: "Shows who uses the cache and what they wait for, by client, directory and worker.",
  flags: [
    { names: ["once"], help: "print one report; the default outside a terminal, and with --json" },
    { names: ["json"], help: "print each report as a line of JSON" },
    { names: ["interval"], value: "time", help: "repeat this often; the default is 2s" },
    { names: ["last"], value: "time", help: "sum over this time, up to 1h; the default is 1min" },
    { names: ["client"], value: "text", help: "only clients whose name contains this" },
    { names: ["depth"], value: "count", help: "group directories by this many leading names" },
    { names: ["sort"], value: Object.keys(SORT_KEYS).join("|"), help: "the default is time" },
    { names: ["limit"], value: "count", help: "rows of each table" },
  ],
  manual: {
    description: [
      "LOCAL, PEERS and STORE are bytes read from the cache on the client's host, from that on other hosts, and from under stores. A ~ marks an estimate. LATENCY is the mean of an operation, and TIME the sum.",
      "The last table has each directory with a quota: the bytes that clients read from the cache and from the store, all bytes fetched from the store, and the requests to it by kind.",
      "Users who are no administrators see their own clients. Workers and store requests are always those of the whole cluster.",
    ],
    examples: [
      ["top", "until Ctrl-C"],
      ["top --once --last 1h --sort store /datasets", "which datasets miss the cache"],
    ],
    seeAlso: ["fuse profile", "info report"],
  },
  argumentsMin: 0,
  argumentsMax: 1,
  async run(session, given) {
    const { console } = session;
    const intervalMs = durationOption(given, "interval");
    const isJson = given.has("json");
    const repeats = !given.has("once") && (intervalMs !== null || (console.isTerminal && !isJson));
    const { files, path } = await session.open(given.positional[0] ?? "/");
    const typed = QUERY_OPTIONS.filter((name) => name !== "path" && given.has(name));
    const query = {
      path,
      ...(repeats && console.isTerminal && { limit: LIVE_LIMIT }),
      ...Object.fromEntries(typed.map((name) => [name, given.value(name)])),
    };
    for (;;) {
      const report = await files.admin.activity(query);
      if (isJson) await say(console, JSON.stringify(report));
      else if (repeats) await drawFrame(console, linesOf(report));
      else await say(console, linesOf(report).join("\n"));
      if (!repeats) return EXIT_OK;
      await sleep(intervalMs ?? INTERVAL_MS, { signal: console.signal });
    }
  },
};
