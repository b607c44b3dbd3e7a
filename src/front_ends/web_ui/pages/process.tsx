/**
 * The pages about a single process: its configuration, its logs, and a worker's blocks.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import type { LogLevels } from "../../web/api_types.ts";
import { LONG_TIMEOUT_MS, query, sendJson } from "../api.ts";
import {
  Badge,
  Card,
  Failure,
  messageOf,
  Notice,
  Pager,
  Parts,
  SearchField,
  Table,
  useOutcome,
} from "../components.tsx";
import { count, plural, size, time } from "../format.ts";
import { hrefOf, useParameter } from "../router.ts";
import { useAnswer, useSettled } from "../use_answer.ts";

export type Kind = "master" | "worker";
const api = (kind: Kind, name: string) => `/api/v1/${kind}/${name}`;

type Property = {
  readonly left: string;
  readonly middle: string;
  readonly right: string;
  readonly origin: string;
};

export function ConfigurationPage({ kind }: { readonly kind: Kind }) {
  const { value, error } = useAnswer<{ readonly configuration: readonly Property[] }>(
    api(kind, "webui_config"),
    false,
  );
  const [filter, setFilter] = useParameter("filter");
  const [isSetOnly, setSetOnly] = useState(false);
  const words = filter
    .toLowerCase()
    .split(/\s+/)
    .filter((word) => word !== "");
  const rows = (value?.configuration ?? []).filter(
    ({ left, middle, right }) =>
      (!isSetOnly || right !== "DEFAULT") &&
      words.every((word) => `${left}=${middle} ${right}`.toLowerCase().includes(word)),
  );
  return (
    <>
      {error === null ? null : <Failure error={error} />}
      <Card
        title={`Properties (${count(rows.length)} of ${count(value?.configuration.length ?? 0)})`}
      >
        <div class="row">
          <SearchField
            label="Filter"
            placeholder="Filter by name, value or source"
            value={filter}
            onValue={setFilter}
          />
          <label class="check">
            <input
              type="checkbox"
              checked={isSetOnly}
              onChange={({ currentTarget }) => setSetOnly(currentTarget.checked)}
            />
            only properties that were set
          </label>
        </div>
        <Table
          label="Configuration"
          rows={rows}
          keyOf={({ left }) => left}
          empty="No property matches."
          columns={[
            { head: "Property", isLong: true, cell: ({ left }) => <Parts text={left} /> },
            { head: "Value", isLong: true, cell: ({ middle }) => <Parts text={middle} /> },
            {
              head: "Source",
              isLong: true,
              cell: ({ right, origin }) =>
                right === "DEFAULT" ? (
                  <span class="quiet">default</span>
                ) : (
                  <>
                    <Badge mood="accent">{right.toLowerCase().replaceAll("_", " ")}</Badge>{" "}
                    <span class="quiet">{origin}</span>
                  </>
                ),
            },
          ]}
        />
      </Card>
    </>
  );
}

type LogShape = {
  readonly name: string;
  readonly lengthBytes: number;
  readonly modifiedMs: number;
};
type Logs = { readonly fileInfos?: readonly LogShape[]; readonly ntotalFile?: number };
type LogPage = {
  readonly fileData: string;
  readonly viewingOffset: number;
  readonly sizeBytes: number;
  /** Only for a search. */
  readonly matchCount?: number;
  readonly shownCount?: number;
};

const TAIL_BYTES = 64 * 1024;
const LEVELS = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];

function Levels({ kind, hasActions }: { readonly kind: Kind; readonly hasActions: boolean }) {
  const { value, error, again } = useAnswer<{ readonly levels: LogLevels }>(
    api(kind, "logLevel"),
    false,
  );
  const [outcome, setOutcome] = useOutcome();
  const set = async (logName: string, level: string) => {
    try {
      await sendJson(`${api(kind, "logLevel")}${query({ logName, level })}`, {});
      setOutcome({ mood: "good", text: `${logName} logs at ${level} until the process ends.` });
    } catch (failure) {
      setOutcome({ mood: "bad", text: messageOf(failure) });
    }
    again();
  };
  return (
    <Card title="Levels">
      {error === null ? null : <Failure error={error} />}
      {outcome === null ? null : <Notice mood={outcome.mood}>{outcome.text}</Notice>}
      <div class="levels">
        {Object.entries(value?.levels ?? {}).map(([name, level]) => (
          <label key={name}>
            <span>{name}</span>
            <select
              value={level.toUpperCase()}
              disabled={!hasActions}
              onChange={({ currentTarget }) => void set(name, currentTarget.value)}
            >
              {LEVELS.map((each) => (
                <option key={each} value={each}>
                  {each.toLowerCase()}
                </option>
              ))}
            </select>
          </label>
        ))}
      </div>
    </Card>
  );
}

function LogView({
  kind,
  name,
  offset,
}: {
  readonly kind: Kind;
  readonly name: string;
  readonly offset: number | null;
}) {
  const range = offset === null ? { offset: TAIL_BYTES, end: "1" } : { offset };
  const [typed, setTyped] = useParameter("filter");
  const filter = useSettled(typed);
  const { value, error } = useAnswer<LogPage>(
    `${api(kind, "webui_logs")}${query({ path: name, length: TAIL_BYTES, filter, ...range })}`,
    offset === null && filter === "",
    LONG_TIMEOUT_MS,
  );
  const end = useRef<HTMLPreElement>(null);
  const wasShown = useRef(false);
  const { fileData: text = "", matchCount, shownCount } = value ?? {};
  useEffect(() => {
    const element = end.current;
    if (offset !== null || element === null || text === "") return;
    const isAtEnd = element.scrollHeight - element.scrollTop - element.clientHeight < 400;
    // Follows the end of the log, unless the user has scrolled up.
    if (isAtEnd || !wasShown.current) element.scrollTop = element.scrollHeight;
    wasShown.current = true;
  }, [text, offset]);
  const at = value?.viewingOffset ?? 0;
  const length = Math.min(TAIL_BYTES, (value?.sizeBytes ?? 0) - at);
  return (
    <Card
      title={name}
      aside={
        <span class="actions">
          <a
            class="button"
            href={`${api(kind, "log_download")}${query({ path: name, offset: at, length })}`}
            download={name}
          >
            Download this part
          </a>
          <a
            class="button"
            href={`${api(kind, "log_download")}${query({ path: name })}`}
            download={name}
          >
            Download all
          </a>
        </span>
      }
    >
      {error === null ? null : <Failure error={error} />}
      <div class="row">
        <SearchField
          label="Filter lines"
          placeholder="Search the whole log…"
          value={typed}
          onValue={setTyped}
        />
        {matchCount !== undefined ? (
          <span class="quiet">
            {plural(matchCount, "line", "lines")}
            {shownCount === matchCount ? "" : `, the last ${count(shownCount ?? 0)} shown`}
          </span>
        ) : offset === null ? (
          <Badge mood="good">follows the end</Badge>
        ) : (
          <a href={hrefOf("logs", { path: name })}>follow the end</a>
        )}
      </div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reached by keyboard */}
      <pre ref={end} class="content log" tabIndex={0}>
        {text}
      </pre>
      <Pager
        offset={at}
        limit={TAIL_BYTES}
        total={matchCount === undefined ? (value?.sizeBytes ?? 0) : 0}
        hrefAt={(to) => hrefOf("logs", { path: name, offset: to })}
      />
    </Card>
  );
}

export function LogsPage(props: {
  readonly kind: Kind;
  readonly query: URLSearchParams;
  readonly hasActions: boolean;
}) {
  const { kind, hasActions } = props;
  const name = props.query.get("path");
  const offset = props.query.get("offset");
  const { value, error } = useAnswer<Logs>(`${api(kind, "webui_logs")}${query({ limit: 1000 })}`);
  return (
    <>
      {error === null ? null : <Failure error={error} />}
      {value !== null && value.fileInfos === undefined ? (
        <Notice mood="warn">Showing logs is off (alluxio.web.file.info.enabled=false).</Notice>
      ) : null}
      <Card title="Files">
        <Table
          label="Log files"
          rows={value?.fileInfos ?? []}
          keyOf={(log) => log.name}
          empty="The folder for logs is empty: the process writes to its standard output."
          columns={[
            {
              head: "Name",
              cell: (log) => (
                <a
                  href={hrefOf("logs", { path: log.name })}
                  aria-current={log.name === name ? "true" : undefined}
                >
                  {log.name}
                </a>
              ),
            },
            { head: "Size", isNumber: true, cell: (log) => size(log.lengthBytes) },
            { head: "Modified", cell: (log) => time(log.modifiedMs) },
          ]}
        />
      </Card>
      {name === null ? null : (
        <LogView
          key={name}
          kind={kind}
          name={name}
          offset={offset === null ? null : Number(offset) || 0}
        />
      )}
      <Levels kind={kind} hasActions={hasActions} />
    </>
  );
}

type BlockInfo = {
  readonly ntotalFile?: number;
  readonly fileInfos?: readonly {
    readonly idText: string;
    readonly absolutePath: string;
    readonly lengthBytes: number;
    readonly blockIdTexts: readonly string[];
  }[];
};
const LIMIT = 50;

export function BlocksPage(props: { readonly query: URLSearchParams }) {
  const offset = Number(props.query.get("offset") ?? 0) || 0;
  const { value, error } = useAnswer<BlockInfo>(
    `/api/v1/worker/webui_blockinfo${query({ offset, limit: LIMIT })}`,
  );
  const total = value?.ntotalFile ?? 0;
  return (
    <>
      {error === null ? null : <Failure error={error} />}
      <Card title={`Files with blocks here (${count(total)})`}>
        <Table
          label="Files with blocks on this worker"
          rows={value?.fileInfos ?? []}
          keyOf={({ idText }) => idText}
          empty="No blocks are cached on this worker."
          columns={[
            {
              head: "File",
              isLong: true,
              cell: ({ absolutePath, idText }) =>
                absolutePath || <span class="quiet">file {idText}</span>,
            },
            { head: "Bytes here", isNumber: true, cell: ({ lengthBytes }) => size(lengthBytes) },
            {
              head: "Blocks",
              isNumber: true,
              cell: ({ blockIdTexts }) => count(blockIdTexts.length),
            },
            {
              head: "Block ids",
              isLong: true,
              cell: ({ blockIdTexts }) => (
                <code>
                  {blockIdTexts.slice(0, 8).join(", ")}
                  {blockIdTexts.length > 8 ? "…" : ""}
                </code>
              ),
            },
          ]}
        />
        <Pager
          offset={offset}
          limit={LIMIT}
          total={total}
          hrefAt={(at) => hrefOf("blocks", { offset: at })}
        />
      </Card>
    </>
  );
}
