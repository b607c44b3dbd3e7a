/**
 * Who uses the cluster, and what they wait for. The page's address holds its filters.
 * @module
 */

import { type DirectoryCosts, REQUEST_KINDS } from "../../../base/common/directory_costs.ts";
import {
  type ActivityQuery,
  type ActivityReport,
  latencyMsOf,
  mainWaitOf,
  OTHERS,
  SORT_KEYS,
  TABLES,
  totalMsOf,
  type UsageRow,
} from "../../../base/telemetry/activity_report.ts";
import { Card, type Column, Failure, Parts, Table } from "../components.tsx";
import { count, duration, milliseconds, size } from "../format.ts";
import { hrefOf } from "../router.ts";
import { useAnswer } from "../use_answer.ts";

type Props = { readonly query: URLSearchParams };
type Option = keyof ActivityQuery;

const PERIODS = ["10s", "1min", "15min", "1h"];
/** The option that a click on a row's name sets. */
const FILTERS: Readonly<Record<string, Option>> = { clients: "client", directories: "path" };

const bytes = (value: number) => (value === 0 ? "–" : size(value));
const time = (ms: number | null) => (ms ? milliseconds(ms) : "–");
const number = (head: string, cell: (row: UsageRow) => string) => ({ head, cell, isNumber: true });

const COLUMNS: readonly Column<UsageRow>[] = [
  number("Operations", (row) => count(row.operations)),
  number("Written", (row) => bytes(row.writtenBytes)),
  number("Read locally", (row) => (row.estimatedBytes > 0 ? "~" : "") + bytes(row.localBytes)),
  number("From peers", (row) => bytes(row.peerBytes)),
  number("From store", (row) => bytes(row.storeBytes)),
  number("Latency", (row) => time(latencyMsOf(row))),
  number("Time", (row) => time(totalMsOf(row))),
  number("Waits for", (row) => mainWaitOf(row) || "–"),
];

function hrefWith(query: URLSearchParams, option: Option, value: string | null): string {
  const others = Object.fromEntries([...query].filter(([name]) => name !== option));
  return hrefOf("activity", value === null ? others : { ...others, [option]: value });
}

function Choice(
  props: Props & {
    readonly label: string;
    readonly option: Option;
    readonly values: readonly string[];
    readonly initial: string;
  },
) {
  const { query, label, option, values, initial } = props;
  const chosen = query.get(option) ?? initial;
  return (
    <label>
      {label}{" "}
      <select
        value={chosen}
        onChange={({ currentTarget }) =>
          location.assign(hrefWith(query, option, currentTarget.value))
        }
      >
        {[...new Set([...values, chosen])].map((value) => (
          <option key={value}>{value}</option>
        ))}
      </select>
    </label>
  );
}

function Controls({ query }: Props) {
  return (
    <div class="activity-controls">
      <Choice query={query} label="Last" option="last" values={PERIODS} initial="1min" />
      <Choice
        query={query}
        label="Sort by"
        option="sort"
        values={Object.keys(SORT_KEYS)}
        initial="time"
      />
      {Object.values(FILTERS)
        .filter((option) => query.has(option))
        .map((option) => (
          <span key={option}>
            Only <code>{query.get(option)}</code>{" "}
            <a href={hrefWith(query, option, null)}>show all {option}s</a>
          </span>
        ))}
    </div>
  );
}

function Costs({ costs }: { readonly costs: readonly DirectoryCosts[] }) {
  const column = (head: string, cell: (row: DirectoryCosts) => string) => ({
    head,
    cell,
    isNumber: true,
  });
  return (
    <Card
      title="By quota"
      aside={<span class="quiet">all clients, since this master's start</span>}
    >
      <Table<DirectoryCosts>
        label="Reads and store requests of the directories with a quota"
        rows={costs}
        keyOf={({ id }) => id}
        columns={[
          { head: "Directory", isLong: true, cell: ({ path }) => <Parts text={path} /> },
          column("Hits", (row) => bytes(row.hitBytes)),
          column("Misses", (row) => bytes(row.missBytes)),
          column("From store", (row) => bytes(row.storeBytes)),
          ...REQUEST_KINDS.map((kind) => column(`Store ${kind}`, (row) => count(row[kind]))),
        ]}
      />
    </Card>
  );
}

function Report({ query, report }: Props & { readonly report: ActivityReport }) {
  const requests = report.stores.map(({ path, requests }) => `${count(requests)} for ${path}`);
  const nameCell = (option: Option | undefined, name: string) =>
    option === undefined || name === OTHERS ? (
      name
    ) : (
      <a href={hrefWith(query, option, name)}>
        <Parts text={name} />
      </a>
    );
  return (
    <>
      <p class="quiet">
        Sums of the last {duration(report.durationMs)}. Store requests:{" "}
        {requests.join(", ") || "none"}
      </p>
      {TABLES.map(([table, head]) => (
        <Card
          key={table}
          title={`By ${head.toLowerCase()}`}
          aside={table === "workers" && <span class="quiet">all clients and paths</span>}
        >
          <Table<UsageRow>
            label={`Activity of ${table}`}
            rows={report[table]}
            keyOf={({ name }) => name}
            empty="No activity."
            columns={[
              { head, isLong: true, cell: ({ name }) => nameCell(FILTERS[table], name) },
              ...COLUMNS,
            ]}
          />
        </Card>
      ))}
      {report.costs !== undefined && report.costs.length > 0 && <Costs costs={report.costs} />}
    </>
  );
}

export function ActivityPage({ query }: Props) {
  const { value, error } = useAnswer<ActivityReport>(`/api/v1/rockpool/activity?${query}`);
  return (
    <>
      <Controls query={query} />
      {error !== null && <Failure error={error} />}
      {value !== null && <Report query={query} report={value} />}
    </>
  );
}
