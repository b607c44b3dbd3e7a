/**
 * The pages that show the namespace: directories in pages, files with their content and blocks,
 * uploads and downloads.
 * @module
 */
import { useState } from "preact/hooks";
import type { QuotaShape } from "../../web/api_types.ts";
import { query } from "../api.ts";
import {
  Badge,
  Card,
  type Column,
  Facts,
  Failure,
  Notice,
  Pager,
  Table,
  useOutcome,
  WebLink,
} from "../components.tsx";
import { count, percent, plural, size, time } from "../format.ts";
import { hrefOf } from "../router.ts";
import { useAnswer } from "../use_answer.ts";
import { FileActions, NewFolder, type Tell } from "./file_actions.tsx";
import { UploadButton, type Uploads } from "./uploads.tsx";

const LIMIT = 50;
const PREVIEW_BYTES = 5 * 1024;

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
  readonly viewingOffset: number;
};

const FILE_COLUMNS: readonly Column<FileShape>[] = [
  {
    head: "Name",
    isLong: true,
    cell: ({ name, absolutePath, isDirectory, isMountPoint, isCompleted, pinned }) => (
      <>
        <a class={isDirectory ? "folder" : "file"} href={hrefOf("browse", { path: absolutePath })}>
          {name}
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
    cell: ({ isDirectory, lengthBytes }) =>
      isDirectory ? plural(lengthBytes, "entry", "entries") : size(lengthBytes),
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

function FileView(props: {
  readonly file: FileShape;
  readonly answer: Browse;
  /** Reports the result of an action; null when the web UI may not change files. */
  readonly tell: Tell | null;
}) {
  const { file, answer, tell } = props;
  const bytes = bytesOf(answer.fileDataBase64 ?? "");
  const [choice, setChoice] = useState<"text" | "hex" | null>(null);
  const view = choice ?? (looksBinary(bytes) ? "hex" : "text");
  const { absolutePath: path } = file;
  const text =
    view === "hex" ? hexOf(bytes, answer.viewingOffset) : new TextDecoder().decode(bytes);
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
        {file.isCompleted ? (
          // biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reached by keyboard
          <pre class="content" tabIndex={0}>
            {text}
          </pre>
        ) : (
          <p class="quiet">
            The file is incomplete: it is being written, or its writer has stopped.
          </p>
        )}
        <Pager
          offset={answer.viewingOffset}
          limit={PREVIEW_BYTES}
          total={file.lengthBytes}
          hrefAt={(offset) => hrefOf("browse", { path, offset })}
        />
      </Card>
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

export function BrowsePage(props: {
  readonly query: URLSearchParams;
  readonly hasActions: boolean;
  readonly uploads: Uploads;
}) {
  const path = props.query.get("path") || "/";
  const offset = Number(props.query.get("offset") ?? 0) || 0;
  const { value, error, again } = useAnswer<Browse>(
    `/api/v1/master/webui_browse${query({ path, offset, limit: LIMIT })}`,
  );
  const [typed, setTyped] = useState<string | null>(null);
  const [outcome, setOutcome] = useOutcome();
  const current = value?.currentDirectory;
  const tell: Tell | null = props.hasActions
    ? (told) => {
        setOutcome(told);
        if (current?.isDirectory === false && told?.path !== undefined)
          location.hash = hrefOf("browse", { path: told.path });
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
          location.hash = hrefOf("browse", { path: typed ?? path });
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
        {current?.isDirectory === true && tell !== null ? (
          <>
            <NewFolder directory={current.absolutePath} tell={tell} />
            <UploadButton uploads={props.uploads} directory={current.absolutePath} onDone={again} />
          </>
        ) : null}
      </form>
      {outcome === null ? null : <Notice mood={outcome.mood}>{outcome.text}</Notice>}
      {error === null ? null : <Failure error={error} />}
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
          <Table
            label={`Entries of ${current.absolutePath}`}
            rows={value.fileInfos ?? []}
            columns={columns}
            keyOf={({ absolutePath }) => absolutePath}
            empty="The directory is empty."
          />
          <Pager
            offset={offset}
            limit={LIMIT}
            total={value.ntotalFile}
            hrefAt={(at) => hrefOf("browse", { path, offset: at })}
          />
        </Card>
      ) : null}
      {value !== null && current?.isDirectory === false ? (
        <FileView key={current.absolutePath} file={current} answer={value} tell={tell} />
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
