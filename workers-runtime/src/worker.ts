/**
 * A Worker that serves a directory of a cluster as a site. Deploy it unchanged, or use it as an
 * example. Its variables are those of {@link Env}.
 *
 * The platform requires that each request has its own client, which ends with the answer. Whole
 * files of a few MB are stored in the platform's cache. The platform also answers range requests
 * from there, unless they ask for a certain version.
 * @module
 */
import { connect, type EdgeError, respond } from "@rockpool/edge";
import { allowOrigin } from "./response.ts";

export type Env = {
  /** Separated by commas. */
  readonly ROCKPOOL_MASTERS: string;
  /** A secret. */
  readonly ROCKPOOL_TOKEN?: string;
  /** The directory to serve. */
  readonly ROCKPOOL_ROOT?: string;
  /** Seconds for which files without a stored `Cache-Control` are cached; default: 60. */
  readonly ROCKPOOL_MAX_AGE?: string;
  /** The `Cache-Control` of all files, instead of the stored one. */
  readonly ROCKPOOL_CACHE_CONTROL?: string;
  /** "false": send no stored headers, and types by extension. */
  readonly ROCKPOOL_STORED_HEADERS?: string;
  /** "false": connect only to `ROCKPOOL_MASTERS`, as behind a proxy. */
  readonly ROCKPOOL_FOLLOW?: string;
  /** Origins whose pages may read the files, separated by commas; "*" for all. */
  readonly ROCKPOOL_ORIGINS?: string;
  /** The file that stands for a directory; default: index.html; "": none. */
  readonly ROCKPOOL_INDEX?: string;
  /** The page for 404, below the root; default: 404.html; "": none. */
  readonly ROCKPOOL_NOT_FOUND?: string;
};

type Context = { waitUntil(work: Promise<unknown>): void };
type DefaultCache = { readonly default?: Cache };

/**
 * Larger files are not cached: the cache reads as fast as possible, and data that the client has
 * not read yet stays in memory.
 */
const CACHED_BYTES_MAX = 4 * 1024 * 1024;
/** The cache ignores these conditions, so it would continue a download with another version. */
const UNKNOWN_TO_CACHE = ["if-range", "if-match", "if-unmodified-since"];

const listOf = (text = "") => text.split(/[\s,]+/).filter((item) => item !== "");

/** The path below the root, or the answer for a URL that has none. */
function pathOf(url: string): string | Response {
  try {
    const path = decodeURIComponent(new URL(url).pathname);
    const isOutside = path.split("/").includes("..") || path.includes("\0");
    return isOutside ? new Response("Not found\n", { status: 404 }) : path;
  } catch {
    return new Response("Bad request\n", { status: 400 }); // invalid percent-encoding
  }
}

/** Visitors see only a status. The operator finds the reason in the Worker's log. */
function log({ status, message, remedy }: EdgeError): void {
  if (status !== "NOT_FOUND") console.error(`${status}: ${message}. ${remedy}`);
}

function fromCluster(request: Request, path: string, env: Env): Promise<Response> {
  const { ROCKPOOL_INDEX: index = "index.html", ROCKPOOL_NOT_FOUND: page = "404.html" } = env;
  const { ROCKPOOL_MAX_AGE: maxAge = "60", ROCKPOOL_CACHE_CONTROL: cacheControl } = env;
  const root = (env.ROCKPOOL_ROOT ?? "").replace(/\/$/, "");
  const rockpool = connect({
    masters: listOf(env.ROCKPOOL_MASTERS),
    follow: env.ROCKPOOL_FOLLOW !== "false",
    ...(env.ROCKPOOL_TOKEN === undefined ? {} : { token: env.ROCKPOOL_TOKEN }),
  });
  return respond(rockpool, request, root + path, {
    defaultCacheControl: `public, max-age=${maxAge}`,
    ...(cacheControl && { cacheControl }),
    storedHeaders: env.ROCKPOOL_STORED_HEADERS !== "false",
    origins: listOf(env.ROCKPOOL_ORIGINS),
    index,
    notFound: page && `${root}/${page}`,
    onError: log,
    onEnd: () => rockpool.close(),
  });
}

/** The cache would encode a stored encoding once more. */
const isCacheable = ({ method }: Request, { status, headers }: Response) =>
  method === "GET" &&
  status === 200 &&
  !headers.has("content-encoding") &&
  Number(headers.get("content-length")) <= CACHED_BYTES_MAX;

/** Passes an answer on, and stores it once it is complete: a cache may keep one that breaks off. */
function kept(cache: Cache, request: Request, answer: Response, context: Context): Response {
  const copy = answer.clone();
  const headers = new Headers(answer.headers);
  // One entry serves all origins.
  for (const name of ["vary", "access-control-allow-origin"]) headers.delete(name);
  const store = (bytes: ArrayBuffer) => cache.put(request, new Response(bytes, { headers }));
  context.waitUntil(copy.arrayBuffer().then(store, () => {})); // the visitor gets the error
  return answer;
}

// biome-ignore lint/style/noDefaultExport: how the platform finds it
export default {
  async fetch(request: Request, env: Env, context: Context): Promise<Response> {
    const path = pathOf(request.url);
    if (path instanceof Response) return path;
    const { default: cache } = (globalThis.caches ?? {}) as DefaultCache;
    const isChecked = UNKNOWN_TO_CACHE.some((name) => request.headers.has(name));
    const cached = isChecked ? undefined : await cache?.match(request);
    if (cached !== undefined) {
      const answer = new Response(cached.body, cached);
      allowOrigin(answer.headers, request, listOf(env.ROCKPOOL_ORIGINS));
      return answer;
    }
    const answer = await fromCluster(request, path, env);
    return cache && isCacheable(request, answer) ? kept(cache, request, answer, context) : answer;
  },
};
