/**
 * Answers that all processes give on their web ports: the leader, metrics, configuration, logs, log
 * levels, and the files of the UI. The health check differs between them, so it is not here.
 * @module
 */
import { isRockpoolError, RockpoolError, type StatusName } from "../../base/common/errors.ts";
import { parseLevel } from "../../base/telemetry/logger.ts";
import type { Leader, NeedsLeader } from "./api_types.ts";
import { refusalOf } from "./guard.ts";
import { jsonText } from "./json_text.ts";
import { LOG_PAGE_BYTES_MAX } from "./log_files.ts";
import { json, plainText, redirect, type WebReply, type WebRequest } from "./server.ts";
import { logShape } from "./shapes.ts";
import type { CommonSource } from "./sources.ts";

/** Size of a page of a file or log, as in Alluxio. */
export const PREVIEW_BYTES = 5 * 1024;
const PAGE_ENTRIES = 20;
const PAGE_ENTRIES_MAX = 1000;
/**
 * Scripts from other origins may read who leads, because an open page uses that to find the next
 * leader.
 */
const READABLE_BY_ALL = { "access-control-allow-origin": "*" };

export const apiJson = (value: unknown, status = 200): WebReply => ({
  ...json(null, status),
  body: `${jsonText(value)}\n`,
});

/**
 * Reads a whole number from the query; `fallback` when it is missing. @throws RockpoolError
 * INVALID_ARGUMENT
 */
export function numberOf(query: URLSearchParams, name: string, fallback: number): number {
  const text = query.get(name);
  if (text === null || text === "") return fallback;
  const value = Number(text);
  if (/^-?\d{1,16}$/.test(text) && Number.isSafeInteger(value)) return value;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Error: ${name} is no whole number: ${text.slice(0, 100)}`,
    "Give a number of bytes or entries",
  );
}

/** The requested page of a listing. */
export function pageOf(query: URLSearchParams): {
  readonly offset: number;
  readonly limit: number;
} {
  const limit = numberOf(query, "limit", PAGE_ENTRIES);
  return {
    offset: Math.max(0, numberOf(query, "offset", 0)),
    limit: Math.min(Math.max(0, limit), PAGE_ENTRIES_MAX),
  };
}

/** The requested offset. With `end` it counts from the end of the file, as in Alluxio. */
export function offsetOf(query: URLSearchParams, sizeBytes: number): number {
  const relative = numberOf(query, "offset", 0);
  const end = query.get("end");
  const offset = end === null || end === "" ? relative : sizeBytes - relative;
  return Math.min(Math.max(0, offset), sizeBytes);
}

const HTTP_STATUS: Readonly<Partial<Record<StatusName, number>>> = {
  NOT_FOUND: 404,
  ALREADY_EXISTS: 409,
  ABORTED: 409,
  FAILED_PRECONDITION: 409,
  INVALID_ARGUMENT: 400,
  OUT_OF_RANGE: 400,
  PERMISSION_DENIED: 403,
  UNAVAILABLE: 503,
  RESOURCE_EXHAUSTED: 503,
  DEADLINE_EXCEEDED: 504,
  UNIMPLEMENTED: 501,
};

/** The answer for an error; null when it is a bug, whose details are not shown. */
export function errorReply(error: unknown, leader: Leader | null): WebReply | null {
  if (!isRockpoolError(error)) return null;
  const status = HTTP_STATUS[error.status] ?? 500;
  const { message, remedy } = error;
  return apiJson({ error: message, remedy, status: error.status, leader }, status);
}

/** The answer of a standby to a request for the leader. */
export function needsLeader(leader: Leader | null): WebReply {
  const error =
    leader === null
      ? "No master leads at this moment; the page asks again"
      : `This master is a standby; the leader is ${leader.rpc}`;
  const document: NeedsLeader = { error, leader };
  return apiJson(document, 503);
}

export function leaderReply(leader: Leader | null): WebReply {
  const body =
    leader === null ? { leader: null, web: null } : { leader: leader.rpc, web: leader.web };
  return { ...json(body, leader === null ? 503 : 200), headers: READABLE_BY_ALL };
}

export async function metricsReply(
  path: string,
  metrics: Pick<CommonSource["metrics"], "scrape" | "json">,
): Promise<WebReply | null> {
  switch (path) {
    case "/metrics/prometheus":
    case "/metrics/json":
      return redirect(`${path}/`);
    case "/metrics/prometheus/": {
      const { text, contentType } = await metrics.scrape();
      return { status: 200, contentType, body: text };
    }
    case "/metrics/json/":
      return apiJson(metrics.json());
    default:
      return null;
  }
}

function logLevel(request: WebRequest, { levels, guard, onAction }: CommonSource): WebReply {
  const logName = request.query.get("logName") ?? "";
  const text = request.query.get("level");
  const all = levels.levels();
  if (request.method === "GET") {
    if (logName === "") return apiJson({ levels: Object.fromEntries(all) });
    const level = all.get(logName);
    if (level === undefined) return unknownLog(logName, [...all.keys()]);
    return apiJson({ logName, level: level.toUpperCase(), message: "Effective level" });
  }
  const refusal = refusalOf(request, guard);
  if (refusal !== null) return refusal;
  const level = text === null ? null : parseLevel(text);
  if (level === null)
    return plainText(400, "level is TRACE, DEBUG, INFO, WARN, ERROR, FATAL or OFF");
  const name = logName === "" ? "root" : logName;
  try {
    levels.setLevel(name, level);
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return unknownLog(name, [...all.keys()]);
    throw error;
  }
  onAction("setLogLevel", request.peer, { logName: name, level });
  return apiJson({
    logName: name,
    level: level.toUpperCase(),
    message: `Set to ${level.toUpperCase()}`,
  });
}

function unknownLog(name: string, known: readonly string[]): WebReply {
  const error = `Nothing logs as "${name}"`;
  return apiJson({ error, remedy: `Use one of: ${known.join(", ")}` }, 404);
}

/**
 * Without `path`: the list of logs. Otherwise one page of a log, from `offset`, or from that far
 * before its `end`.
 */
async function logsReply({ query, signal }: WebRequest, source: CommonSource): Promise<WebReply> {
  if (!source.settings().hasFileInfo) return apiJson({});
  const common = { debug: source.isDebug, invalidPathError: "", fatalError: null };
  const name = query.get("path") ?? "";
  if (name === "") {
    const all = await source.logs.list();
    const { offset, limit } = pageOf(query);
    const fileInfos = all.slice(offset, offset + limit).map(logShape);
    const rest = { currentPath: "", viewingOffset: 0, fileData: null };
    return apiJson({ ...common, ...rest, fileInfos, ntotalFile: all.length });
  }
  const length = Math.min(numberOf(query, "length", PREVIEW_BYTES), LOG_PAGE_BYTES_MAX);
  const found = await source.logs.stat(name);
  const about = { ...common, currentPath: name, fileInfos: [], ntotalFile: 0 };
  const filter = query.get("filter") ?? "";
  if (filter !== "") {
    const { text: fileData, ...counts } = await source.logs.search(name, filter, signal);
    return apiJson({ ...about, ...counts, fileData, viewingOffset: 0, sizeBytes: found.sizeBytes });
  }
  const { text, offsetBytes, sizeBytes } = await source.logs.page(
    name,
    offsetOf(query, found.sizeBytes),
    length,
  );
  return apiJson({ ...about, viewingOffset: offsetBytes, fileData: text, sizeBytes });
}

/**
 * Headers for a download. Special characters of the name are percent-encoded in a second form of
 * it. Tags such as `<img>` ignore the disposition, so pages of other origins are refused, too.
 */
export function attachment(name: string): Readonly<Record<string, string>> {
  const plain = name.replace(/[^\w.-]/g, "_");
  const encoded = encodeURIComponent(name).replace(
    /['()*]/g,
    (c) => `%${c.charCodeAt(0).toString(16)}`,
  );
  return {
    "content-disposition": `attachment; filename="${plain}"; filename*=UTF-8''${encoded}`,
    "cross-origin-resource-policy": "same-origin",
  };
}

async function logDownload({ query }: WebRequest, source: CommonSource): Promise<WebReply> {
  if (!source.settings().hasFileInfo)
    return plainText(403, "Showing files is off (alluxio.web.file.info.enabled=false)");
  const name = query.get("path") ?? "";
  const offset = numberOf(query, "offset", 0);
  const length = numberOf(query, "length", Number.MAX_SAFE_INTEGER);
  const { body, lengthBytes } = await source.logs.stream(name, offset, length);
  return {
    status: 200,
    contentType: "application/octet-stream",
    body,
    lengthBytes,
    headers: attachment(name),
  };
}

function configuration(source: CommonSource): WebReply {
  return apiJson({
    whitelist: ["/"],
    configuration: source.configuration().map(({ key, value, source: from, origin }) => ({
      left: key,
      middle: value ?? "",
      right: from,
      // Not in Alluxio: the exact place of the setting.
      origin,
    })),
  });
}

export function rawConfiguration(source: CommonSource): Readonly<Record<string, string>> {
  return Object.fromEntries(source.configuration().map(({ key, value }) => [key, value ?? ""]));
}

function staticReply(request: WebRequest, source: CommonSource): WebReply | null {
  const { path } = request;
  const name = path === "/" ? "index.html" : path.startsWith("/assets/") ? path.slice(8) : null;
  if (name === null) return null;
  if (!source.isUiEnabled)
    return plainText(404, "The web UI is off (alluxio.web.ui.enabled=false)");
  if (source.statics.isEmpty && path === "/")
    return plainText(404, "The web UI was not built: run node build.mjs");
  return source.statics.reply(name, request, source.peers());
}

/** @param kind the part of the path for this kind of process */
export async function commonReply(
  request: WebRequest,
  source: CommonSource,
  kind: "master" | "worker",
): Promise<WebReply | null> {
  const { path } = request;
  const api = `/api/v1/${kind}/`;
  if (path === `${api}logLevel`) return logLevel(request, source);
  // All requests below only read.
  if (request.method !== "GET") return null;
  switch (path) {
    case `${api}webui_logs`:
      return logsReply(request, source);
    case `${api}log_download`:
      return logDownload(request, source);
    case `${api}webui_config`:
      return configuration(source);
    case `${api}raw_configuration`:
      return apiJson(rawConfiguration(source));
    default:
      return staticReply(request, source) ?? (await metricsReply(path, source.metrics));
  }
}
