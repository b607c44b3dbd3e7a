/**
 * The pages that show the namespace: directories in pages, files with their content and blocks,
 * uploads and downloads.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import type { QuotaShape } from "../../web/api_types.ts";
import { LONG_TIMEOUT_MS, query } from "../api.ts";
import {
  Badge,
  Card,
  type Column,
  Facts,
  Failure,
  Notice,
  type Outcome,
  Pager,
  SearchField,
  Table,
  WebLink,
} from "../components.tsx";
import { count, percent, plural, size, time } from "../format.ts";
import { hrefOf, useParameter } from "../router.ts";
import { useAnswer, useSettled } from "../use_answer.ts";
import { FileActions, NewFolder, Refresh, type Tell } from "./file_actions.tsx";
import { UploadButton, type Uploads } from "./uploads.tsx";

const LIMIT = 50;
const BROWSE = "/api/v1/master/webui_browse";
const PREVIEW_BYTES = 5 * 1024;
/** Completes a character that begins on this page. */
const OVERLAP_BYTES = 3;

type Place = {
  readonly host: string;
  readonly data: string;
  readonly web: string;
  readonly tier: string;
};
type Block = {
  readonly idText: string;
  readonly blockLength: number;
  readonly places: readonly Place[];
};
export type FileShape = {
  readonly idText: string;
  readonly name: string;
  readonly absolutePath: string;
  readonly isDirectory: boolean;
  readonly lengthBytes: number;
  readonly blockBytes: number;
  readonly createdMs: number;
  readonly modifiedMs: number;
  readonly owner: string;
  readonly group: string;
  readonly mode: string;
  readonly acl: readonly string[];
  readonly persistenceState: string;
  readonly pinned: boolean;
  readonly isCompleted: boolean;
  readonly isMountPoint: boolean;
  readonly isUnlisted?: true;
  readonly inAlluxioPercentage: number;
  readonly ufsPath: string;
};
type Browse = {
  readonly currentDirectory?: FileShape;
  readonly invalidPathError?: string;
  readonly fileInfos: readonly FileShape[] | null;
  readonly ntotalFile: number;
  readonly quotas?: readonly QuotaShape[];
  readonly fileBlocks: readonly Block[] | null;
  readonly fileDataBase64?: string;
  readonly fileDataError?: string;
  readonly viewingOffset: number;
};

const FILE_COLUMNS: readonly Column<FileShape>[] = [
  {
    head: "Name",
    isLong: true,
    cell: ({ name, absolutePath, isDirectory, isMountPoint, isCompleted, pinned }) => (
      <>
        <a class={isDirectory ? "folder" : "file"} href={hrefOf("browse", { path: absolutePath })}>
          {name.trim() === "" ? `“${"␣".repeat(name.length)}”` : name}
          {isDirectory ? "/" : ""}
        </a>
        {isMountPoint ? <Badge mood="accent">mount</Badge> : null}
        {isCompleted ? null : <Badge mood="quiet">incomplete</Badge>}
        {pinned ? <Badge mood="quiet">pinned</Badge> : null}
      </>
    ),
  },
  {
    head: "Size",
    isNumber: true,
    cell: ({ isDirectory, isUnlisted, lengthBytes }) => {
      if (isUnlisted) return <span class="quiet">not listed yet</span>;
      return isDirectory ? plural(lengthBytes, "entry", "entries") : size(lengthBytes);
    },
  },
  {
    head: "Cached",
    isNumber: true,
    cell: ({ isDirectory, isCompleted, inAlluxioPercentage }) =>
      isDirectory || !isCompleted ? "" : `${inAlluxioPercentage} %`,
  },
  { head: "Mode", cell: ({ mode }) => <code>{mode}</code> },
  { head: "Owner", cell: ({ owner, group }) => `${owner}:${group}` },
  {
    head: "Persistence",
    cell: ({ persistenceState }) => persistenceState.toLowerCase().replaceAll("_", " "),
  },
  { head: "Modified", cell: ({ modifiedMs }) => time(modifiedMs) },
];

function Crumbs({ path }: { readonly path: string }) {
  const names = path.split("/").filter((name) => name !== "");
  return (
    <nav class="crumbs" aria-label="Current path">
      <a href={hrefOf("browse", { path: "/" })}>root</a>
      {names.map((name, at) => {
        const here = `/${names.slice(0, at + 1).join("/")}`;
        const isLast = at === names.length - 1;
        return (
          <span key={here}>
            <span class="quiet" aria-hidden="true">
              {" / "}
            </span>
            <a href={hrefOf("browse", { path: here })} aria-current={isLast ? "page" : undefined}>
              {name}
            </a>
          </span>
        );
      })}
    </nav>
  );
}

function bytesOf(base64: string): Uint8Array {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}

function hexOf(bytes: Uint8Array, offset: number): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = [...bytes.subarray(at, at + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const text = row
      .map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : "·"))
      .join("");
    lines.push(`${(offset + at).toString(16).padStart(8, "0")}  ${hex.padEnd(47)}  ${text}`);
  }
  return lines.join("\n");
}

/** Whether there are control characters that do not occur in text. */
function looksBinary(bytes: Uint8Array): boolean {
  return bytes.some((byte) => byte === 0 || (byte < 32 && ![9, 10, 12, 13, 27].includes(byte)));
}

/** The characters that begin within a page. */
function textOf(bytes: Uint8Array, isFirstPage: boolean): string {
  const startOf = (at: number) => {
    let start = at;
    while (start < at + OVERLAP_BYTES && ((bytes[start] ?? 0) & 0xc0) === 0x80) start++;
    return start;
  };
  return new TextDecoder().decode(
    bytes.subarray(isFirstPage ? 0 : startOf(0), startOf(PREVIEW_BYTES)),
  );
}

/** Reads each page once, since every read counts in the hit rate and may cost a request. */
function Content({ file, offset }: { readonly file: FileShape; readonly offset: number }) {
  const { absolutePath: path } = file;
  const { value, error, isCurrent } = useAnswer<Browse>(
    `${BROWSE}${query({ path, offset, length: PREVIEW_BYTES + OVERLAP_BYTES })}`,
    false,
    LONG_TIMEOUT_MS,
  );
  const failure = error?.message ?? (isCurrent ? value?.fileDataError : undefined);
  const bytes = bytesOf(value?.fileDataBase64 ?? "");
  const [choice, setChoice] = useState<"text" | "hex" | null>(null);
  const view = choice ?? (looksBinary(bytes) ? "hex" : "text");
  const text =
    view === "hex"
      ? hexOf(bytes.subarray(0, PREVIEW_BYTES), value?.viewingOffset ?? 0)
      : textOf(bytes, offset === 0);
  return (
    <Card
      title="Content"
      aside={
        <fieldset class="choice">
          <legend class="visually-hidden">Display as</legend>
          {(["text", "hex"] as const).map((each) => (
            <label key={each}>
              <input
                type="radio"
                name="view"
                checked={view === each}
                onChange={() => setChoice(each)}
              />
              {each}
            </label>
          ))}
        </fieldset>
      }
    >
      {failure !== undefined ? (
        <Notice mood="bad">The content cannot be read. {failure}</Notice>
      ) : file.isCompleted && (value === null || !isCurrent) ? (
        <p class="quiet">Reading…</p>
      ) : file.isCompleted ? (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reached by keyboard
        <pre class="content" tabIndex={0}>
          {text}
        </pre>
      ) : (
        <p class="quiet">The file is incomplete: it is being written, or its writer has stopped.</p>
      )}
      <Pager
        offset={offset}
        limit={PREVIEW_BYTES}
        total={file.lengthBytes}
        hrefAt={(at) => hrefOf("browse", { path, offset: at })}
      />
    </Card>
  );
}

function FileView(props: {
  readonly file: FileShape;
  readonly answer: Browse;
  readonly offset: number;
  /** Reports the result of an action; null when the web UI may not change files. */
  readonly tell: Tell | null;
}) {
  const { file, answer, offset, tell } = props;
  const { absolutePath: path } = file;
  return (
    <>
      <Card
        title={file.name}
        aside={
          <span class="actions">
            {tell === null ? null : <FileActions file={file} tell={tell} />}
            <a
              class="button primary"
              href={`/api/v1/master/download${query({ path })}`}
              download={file.name}
            >
              Download
            </a>
          </span>
        }
      >
        <Facts
          pairs={[
            ["Size", `${size(file.lengthBytes)} (${count(file.lengthBytes)} bytes)`],
            ["Block size", size(file.blockBytes)],
            ["Cached", file.isCompleted ? `${file.inAlluxioPercentage} %` : "incomplete"],
            ["Persistence", file.persistenceState.toLowerCase().replaceAll("_", " ")],
            ["Mode", <code key="mode">{file.mode}</code>],
            ...(file.acl.length === 0
              ? []
              : [["Access", <code key="acl">{file.acl.join(", ")}</code>] as const]),
            ["Owner", `${file.owner}:${file.group}`],
            ["Created", time(file.createdMs)],
            ["Modified", time(file.modifiedMs)],
            ["Under store", <code key="ufs">{file.ufsPath}</code>],
          ]}
        />
      </Card>
      <Content
        key={`${file.idText} ${file.lengthBytes} ${file.modifiedMs} ${file.isCompleted}`}
        file={file}
        offset={offset}
      />
      <Card title={`Blocks (${answer.fileBlocks?.length ?? 0})`}>
        <Table
          label="Blocks"
          rows={answer.fileBlocks ?? []}
          keyOf={({ idText }) => idText}
          empty="The file has no blocks."
          columns={[
            { head: "Block", cell: ({ idText }) => <code>{idText}</code> },
            { head: "Size", isNumber: true, cell: ({ blockLength }) => size(blockLength) },
            {
              head: "Share",
              isNumber: true,
              cell: ({ blockLength }) => `${percent(blockLength, file.lengthBytes).toFixed(0)} %`,
            },
            {
              head: "On workers",
              cell: ({ places }) =>
                places.length === 0 ? (
                  <span class="quiet">none</span>
                ) : (
                  places.map(({ web, data, tier }) => (
                    <span key={data} class="place">
                      <WebLink web={web}>{data}</WebLink> <Badge mood="quiet">{tier}</Badge>
                    </span>
                  ))
                ),
            },
          ]}
        />
      </Card>
    </>
  );
}

/** What is used of each quota that binds changes in the folder. */
function QuotaFacts({ quotas }: { readonly quotas: readonly QuotaShape[] }) {
  if (quotas.length === 0) return null;
  const of = (used: string, limit: string | null) =>
    limit === null ? used : `${used} of ${limit}`;
  return (
    <Facts
      pairs={quotas.map(({ path, bytes, bytesMax, files, filesMax, cacheBytes }) => [
        `Quota of ${path}`,
        `${of(size(bytes), bytesMax === null ? null : size(bytesMax))}; ${of(
          count(files),
          filesMax === null ? null : count(filesMax),
        )} files and directories${cacheBytes === undefined ? "" : `; ${size(cacheBytes)} of the cache`}`,
      ])}
    />
  );
}

function emptyText(filter: string, total: number): string {
  if (total > 0) return "This page is past the end.";
  return filter === "" ? "The directory is empty." : "No name contains that.";
}

type BrowseProps = {
  readonly query: URLSearchParams;
  readonly hasActions: boolean;
  readonly uploads: Uploads;
};

export function BrowsePage(props: BrowseProps) {
  const path = props.query.get("path") || "/";
  // A notice belongs to one path: where its action began, or where that has led.
  const [told, setTold] = useState<{ readonly outcome: Outcome; readonly at: string } | null>(null);
  useEffect(() => setTold((last) => (last?.at === path ? last : null)), [path]);
  // With the key, nothing of the previous path is shown or acted on while this one loads.
  return (
    <PathView
      key={path}
      {...props}
      path={path}
      outcome={told?.at === path ? told.outcome : null}
      onOutcome={(outcome, at) => setTold({ outcome, at })}
    />
  );
}

function PathView(
  props: BrowseProps & {
    readonly path: string;
    readonly outcome: Outcome;
    readonly onOutcome: (outcome: Outcome, at: string) => void;
  },
) {
  const { path, outcome } = props;
  const [sought, setSought] = useParameter("filter");
  const filter = useSettled(sought);
  const isNewSearch = filter !== (props.query.get("filter") ?? "");
  const offset = isNewSearch ? 0 : Number(props.query.get("offset") ?? 0) || 0;
  // With a length of 0, no content is read. A search reads all entries, and is not repeated.
  const { value, error, again } = useAnswer<Browse>(
    `${BROWSE}${query({ path, offset, limit: LIMIT, length: 0, filter })}`,
    filter === "",
    LONG_TIMEOUT_MS,
  );
  const [typed, setTyped] = useState<string | null>(null);
  const current = value?.currentDirectory;
  const directory = value === null ? path : current?.isDirectory ? current.absolutePath : null;
  const tell: Tell | null = props.hasActions
    ? (told) => {
        const next = (current?.isDirectory === false ? told?.path : undefined) ?? path;
        props.onOutcome(told, next);
        if (next !== path) location.hash = hrefOf("browse", { path: next });
        again();
      }
    : null;
  const columns: readonly Column<FileShape>[] =
    tell === null
      ? FILE_COLUMNS
      : [
          ...FILE_COLUMNS,
          { head: "Change", cell: (file) => <FileActions isBrief file={file} tell={tell} /> },
        ];
  return (
    <>
      <Crumbs path={path} />
      <form
        class="row"
        onSubmit={(event) => {
          event.preventDefault();
          const isName =
            typed !== null && typed !== "" && !typed.startsWith("/") && directory !== null;
          location.hash = hrefOf(
            "browse",
            isName ? { path, filter: typed } : { path: typed ?? path },
          );
          setTyped(null);
        }}
      >
        <label class="grow">
          <span class="visually-hidden">Path</span>
          <input
            type="text"
            value={typed ?? path}
            spellcheck={false}
            onInput={({ currentTarget }) => setTyped(currentTarget.value)}
          />
        </label>
        <button type="submit">Go</button>
        {directory !== null && tell !== null ? (
          <>
            <Refresh directory={directory} tell={tell} />
            <NewFolder directory={directory} tell={tell} />
            <UploadButton uploads={props.uploads} directory={directory} onDone={again} />
          </>
        ) : null}
      </form>
      {outcome === null ? null : <Notice mood={outcome.mood}>{outcome.text}</Notice>}
      {error === null ? null : <Failure error={error} />}
      {value === null && error === null ? <p class="quiet">Loading…</p> : null}
      {value?.invalidPathError ? <Notice mood="bad">{value.invalidPathError}</Notice> : null}
      {value !== null && value.currentDirectory === undefined && !value.invalidPathError ? (
        <Notice mood="warn">Showing files is off (alluxio.web.file.info.enabled=false).</Notice>
      ) : null}
      {value !== null && current?.isDirectory === true ? (
        <Card
          title={current.absolutePath}
          aside={<span class="quiet">{plural(value.ntotalFile, "entry", "entries")}</span>}
        >
          <QuotaFacts quotas={value.quotas ?? []} />
          <div class="row">
            <SearchField
              label="Search by name"
              placeholder="Search this folder by name"
              value={sought}
              onValue={setSought}
            />
          </div>
          <Table
            label={`Entries of ${current.absolutePath}`}
            rows={value.fileInfos ?? []}
            columns={columns}
            keyOf={({ absolutePath }) => absolutePath}
            empty={emptyText(filter, value.ntotalFile)}
          />
          <Pager
            offset={offset}
            limit={LIMIT}
            total={value.ntotalFile}
            hrefAt={(at) => hrefOf("browse", { path, offset: at, ...(filter && { filter }) })}
          />
        </Card>
      ) : null}
      {value !== null && current?.isDirectory === false ? (
        <FileView file={current} answer={value} offset={offset} tell={tell} />
      ) : null}
    </>
  );
}

type Data = {
  readonly inAlluxioFileNum?: number;
  readonly fileInfos?: readonly FileShape[];
  readonly atMs?: number | null;
};

export function DataPage(props: { readonly query: URLSearchParams }) {
  const offset = Number(props.query.get("offset") ?? 0) || 0;
  const { value, error } = useAnswer<Data>(
    `/api/v1/master/webui_data${query({ offset, limit: LIMIT })}`,
  );
  const total = value?.inAlluxioFileNum ?? 0;
  if (value === null && error !== null) return <Failure error={error} />;
  return (
    <>
      {error === null ? null : <Failure error={error} />}
      <Card
        title={`Completely cached files (${count(total)})`}
        aside={
          <span class="quiet">
            {value?.atMs === undefined || value.atMs === null
              ? ""
              : `counted at ${time(value.atMs)}`}
          </span>
        }
      >
        <Table
          label="Files in Alluxio"
          rows={(value?.fileInfos ?? []).map((file) => ({ ...file, name: file.absolutePath }))}
          columns={FILE_COLUMNS}
          keyOf={({ absolutePath }) => absolutePath}
          empty={value === null ? "Counting…" : "No file is cached completely."}
        />
        <Pager
          offset={offset}
          limit={LIMIT}
          total={total}
          hrefAt={(at) => hrefOf("data", { offset: at })}
        />
      </Card>
    </>
  );
}
