/**
 * Answers HTTP requests with files, as a web server does: conditions, ranges, stored headers, CORS,
 * and index and error pages. The rules are in `src/front_ends/edge/http_rules.ts`. The master applies them, too,
 * so that the first request brings the right bytes.
 * @module
 */
import type { Span } from "../../src/base/common/byte_ranges.ts";
import {
  answerOf,
  type Described,
  EXPOSED_HEADERS,
  HTTP_STATUSES,
  headersOf,
  planOf,
  preflightHeaders,
  selectionOf,
} from "../../src/front_ends/edge/http_rules.ts";
import type { Selection } from "../../src/front_ends/edge/words.ts";
import type { RockpoolClient } from "./client.ts";
import { EdgeError } from "./edge_error.ts";
import { bodyStream, openSource, type Source } from "./response_body.ts";

export type RespondOptions = {
  /** The `Cache-Control` header for successful answers, instead of a stored one. */
  readonly cacheControl?: string;
  /** The same for files that have no stored one. */
  readonly defaultCacheControl?: string;
  /** Default: the stored type, or one by the extension of the file's name. */
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** False: types by extension alone. Cached files then need no request to their store. */
  readonly storedHeaders?: boolean;
  /** Origins whose pages may read the answer; "*" for all. */
  readonly origins?: readonly string[];
  /** The file that stands for a directory, such as "index.html". */
  readonly index?: string;
  /** Path of the page that is sent with 404. */
  readonly notFound?: string;
  /** Gets failures of the cluster. Visitors see only the status. */
  readonly onError?: (error: EdgeError) => void;
  /** Called once the answer needs the client no more, which may then be closed. */
  readonly onEnd?: () => void;
};

/** An answer whose body has yet to be sent. */
type Draft = {
  readonly code: number;
  readonly headers: Record<string, string>;
  readonly text?: string;
  readonly parts?: Parameters<typeof bodyStream>[0]["parts"];
  /** The one part that is open already. */
  readonly opened?: Source;
};

type Visit = {
  readonly client: RockpoolClient;
  readonly request: Request;
  readonly options: RespondOptions;
};

const POLICY = "content-security-policy";

const hasStatus = (error: unknown, ...statuses: string[]): error is EdgeError =>
  error instanceof EdgeError && statuses.includes(error.status);

const plain = (code: number, text: string, headers = {}): Draft => ({
  ...{ code, text: `${text}\n` },
  headers: { "content-type": "text/plain; charset=utf-8", ...headers },
});

function described(head: Described, options: RespondOptions) {
  const { contentType, cacheControl, defaultCacheControl } = options;
  const own = Object.fromEntries(new Headers(options.headers));
  const stored: Record<string, string> = headersOf(head, own["content-type"] ?? contentType);
  return {
    ...(defaultCacheControl && { "cache-control": defaultCacheControl }),
    ...stored,
    ...own,
    // Browsers enforce each policy of a list.
    ...(own[POLICY] !== undefined &&
      stored[POLICY] && { [POLICY]: `${own[POLICY]}, ${stored[POLICY]}` }),
    ...(cacheControl !== undefined && { "cache-control": cacheControl }),
    ...(head.lacksHeaders && { "cache-control": "no-store" }),
  };
}

/** Answers without a body need only the status, and so no permission to read. */
async function withoutBody({ client, request, options }: Visit, path: string, select: Selection) {
  const status = await client.status(path, request.signal);
  const isFile = !status.isDirectory && status.isCompleted;
  if (!isFile || planOf(select, status).spans.length > 0) return null;
  return answerOf(select, status, described({ status }, options));
}

async function fileDraft(visit: Visit, path: string, select: Selection): Promise<Draft> {
  const { client, request, options } = visit;
  const { signal } = request;
  const isWhole = select.method === "GET" && Object.keys(select).length === 1;
  let first: Source;
  try {
    first = await openSource(client, path, {
      headers: options.storedHeaders !== false,
      signal,
      ...(!isWhole && { select }),
    });
  } catch (error) {
    const mayDo = !isWhole && hasStatus(error, "PERMISSION_DENIED");
    const answer = mayDo ? await withoutBody(visit, path, select) : null;
    if (answer === null) throw error;
    return answer;
  }
  const { head } = first;
  const { status } = head;
  const open = (span: Span) => openSource(client, path, { ...span, etag: status.etag, signal });
  const { code, headers, body } = answerOf(select, status, described(head, options));
  const span = body.find((part) => typeof part !== "string");
  const fits = span?.offset === head.offset && span.length === head.length;
  if (!fits) first.cancel();
  if (span === undefined) return { code, headers };
  const opened = fits ? first : await open(span);
  const parts = body.map((part) =>
    typeof part === "string" ? part : async () => (part === span ? opened : open(part)),
  );
  return { code, headers, parts, opened };
}

/** Looks once more at a file that was replaced since the masters, or this call, have seen it. */
function currentDraft(visit: Visit, path: string, select: Selection): Promise<Draft> {
  return fileDraft(visit, path, select).catch((error: unknown) => {
    if (hasStatus(error, "ABORTED")) return fileDraft(visit, path, select);
    throw error;
  });
}

async function pageDraft(visit: Visit, path: string): Promise<Draft> {
  const { client, request, options } = visit;
  const select = selectionOf(request.method, (name) => request.headers.get(name));
  const { index } = options;
  const { pathname, search } = new URL(request.url);
  if (index && pathname.endsWith("/"))
    return currentDraft(visit, `${path.replace(/\/$/, "")}/${index}`, select);
  try {
    return await currentDraft(visit, path, select);
  } catch (error) {
    const mayBeDirectory = index && hasStatus(error, "FAILED_PRECONDITION");
    if (!mayBeDirectory || !(await client.status(path, request.signal)).isDirectory) throw error;
    // Relative, so that no path can name another host.
    const location = `./${pathname.slice(pathname.lastIndexOf("/") + 1)}/${search}`;
    return plain(301, "Moved permanently", { location });
  }
}

async function errorDraft(visit: Visit, error: EdgeError): Promise<Draft> {
  const { notFound, onError, headers = {}, storedHeaders = true } = visit.options;
  const [code, text] = HTTP_STATUSES[error.status] ?? [502, "Bad gateway"];
  onError?.(error);
  if (code === 404 && notFound)
    try {
      const { method } = visit.request;
      const options = { headers, storedHeaders };
      const page = await currentDraft({ ...visit, options }, notFound, { method });
      for (const name of ["etag", "last-modified", "accept-ranges", "cache-control", "expires"])
        delete page.headers[name];
      return { ...page, code };
    } catch (failure) {
      if (!(failure instanceof EdgeError)) throw failure;
    }
  return plain(code, text, code === 503 ? { "retry-after": "1" } : {});
}

async function draftOf(visit: Visit, path: string): Promise<Draft> {
  const { method, headers } = visit.request;
  const allow = visit.options.origins?.length ? "GET, HEAD, OPTIONS" : "GET, HEAD";
  if (method === "OPTIONS" && allow.includes(method)) {
    const allowed = preflightHeaders(headers.get("access-control-request-headers"));
    return { code: 204, headers: { allow, ...allowed } };
  }
  if (method !== "GET" && method !== "HEAD") return plain(405, "Only GET and HEAD", { allow });
  try {
    return await pageDraft(visit, path);
  } catch (error) {
    if (error instanceof EdgeError) return errorDraft(visit, error);
    throw error;
  }
}

/** Lets pages of these origins read a response, also one from a cache. */
export function allowOrigin(headers: Headers, request: Request, origins: readonly string[] = []) {
  if (origins.length === 0) return;
  const origin = origins.includes("*") ? "*" : request.headers.get("origin");
  if (origin !== "*") headers.append("vary", "Origin");
  if (origin === null || !origins.includes(origin)) return;
  headers.set("access-control-allow-origin", origin);
  headers.set("access-control-expose-headers", EXPOSED_HEADERS);
}

/**
 * Answers a GET or HEAD request with a file. Errors of the cluster become HTTP statuses. If the
 * body breaks off later, its stream fails.
 */
export async function respond(
  client: RockpoolClient,
  request: Request,
  path: string,
  options: RespondOptions = {},
): Promise<Response> {
  const onEnd = (error?: unknown) => {
    if (error instanceof EdgeError) options.onError?.(error);
    options.onEnd?.();
  };
  let stream: ReadableStream<Uint8Array> | undefined;
  try {
    const { code, text, parts, opened, ...draft } = await draftOf(
      { client, request, options },
      path,
    );
    const headers = new Headers(draft.headers);
    allowOrigin(headers, request, options.origins);
    const lengthBytes = Number(headers.get("content-length"));
    const ended = (error?: unknown) => {
      opened?.cancel(); // the reader may have left before its turn
      onEnd(error);
    };
    stream = parts && bodyStream({ parts, lengthBytes, onEnd: ended });
    // Otherwise workerd would compress stored gzip once more.
    const init = { status: code, headers, encodeBody: "manual" };
    return new Response(request.method === "HEAD" ? null : (stream ?? text), init);
  } finally {
    if (!stream) onEnd();
  }
}
