/**
 * The cluster's problems, and whether the cache helps. The overview names no file, since it needs
 * no login; the Health page does.
 * @module
 */
import {
  type HealthReport,
  type HealthWithHistory,
  type HistoryPoint,
  hitRateOf,
  type Problem,
  type StoreHealth,
  type StoreState,
} from "../../../base/telemetry/health_report.ts";
import { Chart, type Line, readingOf } from "../chart.tsx";
import { Badge, Card, Failure, type Mood, Notice, Parts, Table, Tile } from "../components.tsx";
import { count, duration, milliseconds, plural, rate, size } from "../format.ts";
import { hrefOf } from "../router.ts";
import type { Sample } from "../store.ts";
import { type Answer, useAnswer } from "../use_answer.ts";

const MOODS: Readonly<Record<StoreState, Mood>> = {
  up: "good",
  degraded: "warn",
  down: "bad",
  unknown: "quiet",
};
/** As many as the theme has colours for lines. */
const CHARTED_STORES_MAX = 4;

const line = (label: string, name: string, plot: number): Line => ({
  label,
  colour: `--plot-${plot}`,
  valueOf: readingOf(name),
});
const READS = [line("cache", "hit", 1), line("under stores", "miss", 3)];
const BACKLOG = [line("files", "backlog", 2)];

export const useHealth = () => useAnswer<HealthWithHistory>("/api/v1/rockpool/health");

export function StoreBadge({ state }: { readonly state: StoreState }) {
  return <Badge mood={MOODS[state]}>{state}</Badge>;
}

/** Messages put commands between backticks. */
function withCode(text: string) {
  return text
    .split(/`([^`]*)`/)
    .map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>));
}

function Named({ details, paths }: Pick<Problem, "details" | "paths">) {
  if (details === undefined && paths === undefined) return null;
  if ((details?.length ?? 0) + (paths?.length ?? 0) === 0)
    return <a href={hrefOf("health")}>{paths === undefined ? "Show details" : "Show the files"}</a>;
  return (
    <ul>
      {details?.map((text) => (
        <li key={text} class="wrap">
          {text}
        </li>
      ))}
      {paths?.map((path) => (
        <li key={path}>
          <a href={hrefOf("browse", { path })}>
            <Parts text={path} />
          </a>
        </li>
      ))}
    </ul>
  );
}

export function Problems({ problems }: Pick<HealthReport, "problems">) {
  return (
    <>
      {problems.map(({ severity, text, remedy, ...named }) => (
        <Notice key={text} mood={severity === "error" ? "bad" : "warn"}>
          <strong>{withCode(text)}.</strong> {withCode(remedy)}. <Named {...named} />
        </Notice>
      ))}
    </>
  );
}

/** The problems, or that there are none. */
export function Verdict({ value, error }: Answer<HealthReport>) {
  if (error !== null) return <Failure error={error} />;
  if (value === null) return <p class="quiet">Checking…</p>;
  if (value.problems.length > 0) return <Problems {...value} />;
  if (value.isPartial) return <Notice mood="quiet">Only the leader knows all problems.</Notice>;
  return <Notice mood="good">No problems found.</Notice>;
}

function Benefit({ cache, addedRequests = 0, backlog }: HealthReport) {
  const hitRate = hitRateOf(cache);
  return (
    <div class="tiles">
      <Tile
        name="Hit rate"
        value={hitRate === null ? "no reads" : `${(100 * hitRate).toFixed(1)} %`}
        note={`of ${size(cache.hitBytes + cache.missBytes)} in the last hour`}
      />
      <Tile name="Bytes saved" value={size(cache.hitBytes)} note="read from the cache" />
      <Tile
        name="Requests saved"
        value={count(cache.savedRequests - addedRequests)}
        note={`${count(cache.savedRequests)} hits, less ${count(addedRequests)} listings, lookups and prefetches`}
      />
      <Tile
        name="Persist backlog"
        value={plural(backlog.fileCount, "file", "files")}
        note={
          backlog.fileCount === 0
            ? "nothing waits for a store"
            : `${size(backlog.bytes)}, oldest ${duration(backlog.oldestAgeMs)}`
        }
      />
    </div>
  );
}

function sampleOf(point: HistoryPoint): Sample {
  const seconds = point.durationMs / 1000;
  const values = {
    ...point.latencyMs,
    hit: point.hitBytes / seconds,
    miss: point.missBytes / seconds,
    backlog: point.backlogFileCount,
  };
  return { atMs: point.atMs, values };
}

function History({ history, stores }: HealthWithHistory) {
  const samples = history.map(sampleOf);
  const busiest = [...stores]
    .sort((one, other) => other.requests - one.requests)
    .slice(0, CHARTED_STORES_MAX);
  const latencies = stores
    .filter((store) => busiest.includes(store))
    .map(({ path, ufsUri }, at) => line(path, ufsUri, at + 1));
  return (
    <Card title="The last hour">
      <div class="charts compact">
        <Chart title="Read from" history={samples} lines={READS} format={rate} />
        <Chart
          title="Waiting to be persisted"
          history={samples}
          lines={BACKLOG}
          format={(files) => (Number.isInteger(files) ? count(files) : "")}
        />
        <Chart
          key={latencies.map(({ label }) => label).join()}
          title="Store latency"
          history={samples}
          lines={latencies}
          format={milliseconds}
        />
      </div>
    </Card>
  );
}

function Stores({ stores }: HealthReport) {
  return (
    <Card title="Under stores" aside={<a href={hrefOf("mounts")}>details</a>}>
      <Table<StoreHealth>
        label="Health of the under stores"
        rows={stores}
        keyOf={({ path }) => path}
        columns={[
          { head: "Mount", isLong: true, cell: ({ path }) => <Parts text={path} /> },
          { head: "State", cell: ({ state }) => <StoreBadge state={state} /> },
          {
            head: "Latency",
            isNumber: true,
            cell: ({ latencyMs }) => (latencyMs === null ? "–" : milliseconds(latencyMs)),
          },
          { head: "Requests", isNumber: true, cell: ({ requests }) => count(requests) },
          { head: "Errors", isNumber: true, cell: ({ errors }) => count(errors) },
        ]}
      />
    </Card>
  );
}

function HotDirectories({ hotDirectories }: HealthReport) {
  return (
    <Card title="Hottest directories" aside={<a href={hrefOf("activity")}>all activity</a>}>
      <Table
        label="Directories by the bytes read in the last hour"
        rows={hotDirectories}
        keyOf={({ path }) => path}
        columns={[
          {
            head: "Directory",
            isLong: true,
            cell: ({ path }) => (
              <a href={hrefOf("browse", { path })}>
                <Parts text={path} />
              </a>
            ),
          },
          { head: "Read", isNumber: true, cell: ({ readBytes }) => size(readBytes) },
        ]}
      />
    </Card>
  );
}

export function Health(report: HealthWithHistory) {
  return (
    <>
      <Benefit {...report} />
      <History {...report} />
      <Stores {...report} />
    </>
  );
}

export function HealthPage() {
  const answer = useAnswer<HealthReport>("/api/v1/rockpool/problems");
  return (
    <>
      <Verdict {...answer} />
      {answer.value === null ? null : <HotDirectories {...answer.value} />}
    </>
  );
}
