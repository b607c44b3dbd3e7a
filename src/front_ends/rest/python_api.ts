/**
 * The HTTP API that the Python package `alluxiofs` speaks to a worker, here served by the process
 * `proxy`.
 *
 *     GET  /v1/node /v1/files /v1/info /v1/load           where to ask, listings, status, load jobs
 *     GET  /v1/chunk/ID /v1/range/ID /v1/file/ID/page/N   bytes of ?ufsFullPath=
 *     GET  /v1/head/ID /v1/tail/ID                        first and last bytes
 *     POST /v1/chunk/ID /v1/touch/ID /v1/mkdir/ID /v1/mv/ID /v1/copy/ID /v1/rm/ID
 *     GET  /PATH with a Range header                      on the second port
 *
 * ID is a hash of the path (named_path.ts). Paths are locations in under stores.
 * @module
 */

import { modeText } from "../../base/common/acl.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { formatSize } from "../../base/common/units.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { STAYS } from "../../client/options.ts";
import { S3Error } from "../s3/errors.ts";
import { HIDDEN } from "../s3/names.ts";
import { json, plainText, type WebReply, type WebRequest } from "../web/server.ts";
import { copyTree } from "./copy_tree.ts";
import { namedPath, newName } from "./named_path.ts";
import { bytesReply } from "./paths_api.ts";
import { sliceOf } from "./python_range.ts";
import { fsspecName, type StorePaths } from "./store_paths.ts";
import { writeWhole } from "./write_whole.ts";

/** The package's default, which it cannot change. */
const PAGE_BYTES = 1024 * 1024;
const SHOWN_BYTES = 1024;
const READ = 4;

type Call = {
  readonly files: FileSystem;
  readonly request: WebRequest;
  /** The path that a parameter of the query names. */
  readonly path: (name: string) => Promise<string>;
};

type Action = (call: Call) => Promise<WebReply>;

const DONE = json(true);

const encodedPath = (path: string) => path.split("/").map(encodeURIComponent).join("/");

const infoOf = (status: FileStatus, path: string) => ({
  mType: status.isDirectory ? "directory" : "file",
  mName: status.name,
  mPath: path,
  mUfsPath: status.ufsPath,
  mLength: status.isDirectory ? 0 : status.lengthBytes,
  mHumanReadableFileSize: formatSize(status.isDirectory ? 0 : status.lengthBytes),
  mCompleted: status.isCompleted,
  mOwner: status.owner,
  mGroup: status.group,
  mMode: modeText(status.mode),
  mCreationTimeMs: status.createdMs,
  mLastModificationTimeMs: status.modifiedMs,
  mLastAccessTimeMs: status.accessedMs,
  mPersisted: status.isPersisted,
  mInAlluxioPercentage: status.inAlluxioPercentage,
  mContentHash: status.ufsFingerprint,
});

function numberIn({ query }: WebRequest, name: string, otherwise: number): number {
  const text = query.get(name);
  if (text === null) return otherwise;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new RockpoolError("INVALID_ARGUMENT", `${name}=${text} is no number`, "Send bytes");
}

/** Python writes True, False and None. */
function flagIn({ query }: WebRequest, ...names: readonly string[]): boolean {
  return names.some((name) => {
    const text = query.get(name) ?? "";
    if (/^(true|false|none|0|)$/i.test(text)) return text.toLowerCase() === "true";
    throw new RockpoolError("INVALID_ARGUMENT", `${name}=${text} is no flag`, "Send True or False");
  });
}

async function bytes(
  call: Call,
  from: number | "end",
  wantedBytes = Number.MAX_SAFE_INTEGER,
): Promise<WebReply> {
  const file = await call.files.openFile(await call.path("ufsFullPath"));
  const startBytes = from === "end" ? Math.max(0, file.lengthBytes - wantedBytes) : from;
  const start = Math.min(startBytes, file.lengthBytes);
  const lengthBytes = Math.min(wantedBytes, file.lengthBytes - start);
  const { signal } = call.request;
  const pieces = file.chunks({ startBytes: start, lengthBytes, signal });
  return bytesReply(pieces, { lengthBytes, isChunked: true });
}

/**
 * The status by which the package opens a file. With a length of 0 it sends no further request.
 * @throws RockpoolError NOT_FOUND also for a file that is being written
 */
async function statusToOpen(files: FileSystem, path: string): Promise<FileStatus> {
  let status = await files.getStatus(path);
  if (status.isDirectory) return status;
  if (status.isPersisted && status.lengthBytes === 0)
    try {
      // The masters look whether an empty file has grown in its store when it is to be read.
      status = await files.getStatus(path, { accessBits: READ });
    } catch (error) {
      if (!isRockpoolError(error, "PERMISSION_DENIED")) throw error;
    }
  if (status.isCompleted) return status;
  throw new RockpoolError("NOT_FOUND", `Cannot read ${path}: it is being written`);
}

async function load(call: Call): Promise<WebReply> {
  const { loadJobs } = call.files;
  const path = await call.path("path");
  const operation = call.request.query.get("opType");
  if (operation === "submit") {
    await loadJobs.submit(path);
    return json({ success: true });
  }
  if (operation === "stop") return json({ success: await loadJobs.stop(path) });
  const isVerbose = flagIn(call.request, "verbose");
  const report = JSON.parse(await loadJobs.progress(path, { format: "JSON", isVerbose }));
  return json({ ...report, jobState: report.mJobState });
}

const READS: Readonly<Record<string, Action>> = {
  async files({ files, path, request }) {
    const listed = await path("path");
    const name = fsspecName(request.query.get("path") ?? "");
    const found = [];
    for await (const status of files.listStatus(listed))
      if (!status.name.startsWith(HIDDEN))
        found.push(infoOf(status, status.path === listed ? name : `${name}/${status.name}`));
    return json(found);
  },
  async info({ files, path }) {
    try {
      const status = await statusToOpen(files, await path("path"));
      // The package appends this path to an address when it reads the file.
      return json([infoOf(status, encodedPath(status.path))]);
    } catch (error) {
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      return plainText(500, error.message); // the package takes 500 for a missing file
    }
  },
  load,
  chunk: (call) => bytes(call, 0),
  range: (call) =>
    bytes(call, numberIn(call.request, "offset", 0), numberIn(call.request, "length", 0)),
  head: (call) => bytes(call, 0, numberIn(call.request, "numOfBytes", SHOWN_BYTES)),
  tail: (call) => bytes(call, "end", numberIn(call.request, "numOfBytes", SHOWN_BYTES)),
  async file(call) {
    const page = /\/page\/(\d{1,9})$/.exec(call.request.path)?.[1];
    if (page === undefined) return plainText(404, "Name a page: /v1/file/ID/page/0");
    const offset = Math.min(numberIn(call.request, "offset", 0), PAGE_BYTES);
    const length = Math.min(numberIn(call.request, "length", PAGE_BYTES), PAGE_BYTES - offset);
    return bytes(call, Number(page) * PAGE_BYTES + offset, length);
  },
};

const CHANGES: Readonly<Record<string, Action>> = {
  async chunk({ files, request, path }) {
    const { body, signal } = request;
    await writeWhole(files, await path("ufsFullPath"), body, { isOverwrite: true, signal });
    return DONE;
  },
  async touch({ files, path }) {
    await files.writeFile(await path("ufsFullPath"), "");
    return DONE;
  },
  async mkdir({ files, path }) {
    await files.createDirectory(await path("ufsFullPath"), STAYS);
    return DONE;
  },
  async mv({ files, path, request: { signal } }) {
    await files.rename(await path("srcPath"), await path("dstPath"), { signal });
    return DONE;
  },
  async copy({ files, path, request }) {
    const isRecursive = flagIn(request, "recursive", "recursiveAlias");
    const isOverwrite = flagIn(request, "forced");
    const { signal } = request;
    const options = { isRecursive, isOverwrite, signal };
    await copyTree(files, await path("srcPath"), await path("dstPath"), options);
    return DONE;
  },
  /**
   * The package's file system swaps flags, and its client does not: remove_alluxio_only with
   * sync_parent_next_time, and delete_mount_point with remove_unchecked_option. Of two readings,
   * the one counts that leaves more in the under store.
   */
  async rm({ files, path, request }) {
    const unmounts = flagIn(request, "delete_mount_point");
    await files.delete(await path("ufsFullPath"), {
      isRecursive: flagIn(request, "recursive", "recursiveAlias"),
      isAlluxioOnly: flagIn(request, "remove_alluxio_only", "sync_parent_next_time"),
      isUnchecked: flagIn(request, "remove_unchecked_option") && unmounts,
      unmounts,
      signal: request.signal,
    });
    return DONE;
  },
  file: () =>
    Promise.resolve(
      plainText(501, "Files are written whole: use write_chunked(), upload() or write_bytes()"),
    ),
};

/** HTTP status for an error of the cluster; others are 500. */
const STATUS: Partial<Record<string, number>> = {
  NOT_FOUND: 404,
  ALREADY_EXISTS: 409,
  FAILED_PRECONDITION: 409,
  INVALID_ARGUMENT: 400,
  OUT_OF_RANGE: 416,
  PERMISSION_DENIED: 403,
  RESOURCE_EXHAUSTED: 507,
  UNAVAILABLE: 503,
  DEADLINE_EXCEEDED: 503,
  UNIMPLEMENTED: 501,
};

/** @throws what is no refusal */
function refusalOf(error: unknown): WebReply {
  if (error instanceof S3Error) return plainText(error.status, error.message);
  if (!isRockpoolError(error)) throw error;
  const text = error.remedy === "" ? error.message : `${error.message} (${error.remedy})`;
  return plainText(STATUS[error.status] ?? 500, text);
}

export class PythonApi {
  readonly #files: () => Promise<FileSystem>;
  readonly #paths: StorePaths;

  constructor(files: () => Promise<FileSystem>, paths: StorePaths) {
    this.#files = files;
    this.#paths = paths;
  }

  async handle(request: WebRequest): Promise<WebReply | null> {
    const [, version, name = "", id = ""] = request.path.split("/");
    if (version !== "v1") return null;
    if (name === "node") return this.#node(request);
    const actions = request.method === "POST" ? CHANGES : READS;
    const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
    if (action === undefined) return null;
    try {
      // The package encodes `path` as forms do, and sends the others as they are.
      const textOf = (parameter: string) => {
        if (parameter === "path") return request.query.get(parameter) ?? "";
        if (parameter === "dstPath") return newName(request.search);
        return namedPath(request.search, parameter, id);
      };
      const path = (parameter: string) => this.#paths.pathOf(textOf(parameter));
      return await action({ files: await this.#files(), request, path });
    } catch (error) {
      return refusalOf(error);
    }
  }

  /** The package asks for the worker of each path. Any process answers for all. */
  #node({ headers }: WebRequest): WebReply {
    const { hostname, port } = new URL(`http://${headers.host ?? "localhost"}`);
    return json({ Host: hostname, HttpServerPort: Number(port === "" ? "80" : port) });
  }

  /** Bytes of a path, on the port that the package reads ranges from. */
  async handleRange(request: WebRequest): Promise<WebReply | null> {
    if (request.method !== "GET") return plainText(405, "This port is for reading");
    try {
      const file = await (await this.#files()).openFile(request.path);
      const slice = sliceOf(request.headers.range ?? "", file.lengthBytes);
      const { startBytes = 0, endBytes = file.lengthBytes } = slice ?? {};
      if (startBytes > 0 && startBytes >= file.lengthBytes)
        return plainText(416, `${request.path} has ${file.lengthBytes} bytes`);
      const lengthBytes = endBytes - startBytes;
      const { signal } = request;
      const headers = {
        "content-range": `bytes ${startBytes}-${endBytes - 1}/${file.lengthBytes}`,
      };
      return bytesReply(file.chunks({ startBytes, lengthBytes, signal }), {
        lengthBytes,
        ...(slice === null ? {} : { status: 206, headers }),
      });
    } catch (error) {
      return refusalOf(error);
    }
  }
}
