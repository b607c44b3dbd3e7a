/**
 * A Worker that serves files of a cluster. Deploy it unchanged, or use it as an example. Variables:
 * `ROCKPOOL_MASTERS` (separated by commas), `ROCKPOOL_ROOT` (the directory to serve),
 * `ROCKPOOL_MAX_AGE` (seconds), and `ROCKPOOL_FOLLOW` ("false": connect only to `ROCKPOOL_MASTERS`,
 * as behind a proxy). Secret: `ROCKPOOL_TOKEN`.
 *
 * The platform requires that each request makes its own connection, which ends with the answer.
 * Whole files of a few MB are stored in the platform's cache for `ROCKPOOL_MAX_AGE`. The platform
 * also answers range requests from there, unless they ask for a certain version.
 * @module
 */
import { connect, type RockpoolClient, respond } from "@rockpool/edge";
import { sizedStream, withLength } from "./sized_stream.ts";

export type Env = {
  readonly ROCKPOOL_MASTERS: string;
  readonly ROCKPOOL_TOKEN?: string;
  readonly ROCKPOOL_ROOT?: string;
  readonly ROCKPOOL_MAX_AGE?: string;
  readonly ROCKPOOL_FOLLOW?: string;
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

/**
 * The file's path; null when it is outside of the root. @throws URIError for invalid
 * percent-encoding
 */
function pathOf(url: string, root: string): string | null {
  const path = decodeURIComponent(new URL(url).pathname);
  if (path.split("/").includes("..") || path.includes("\0")) return null;
  return `${root.replace(/\/$/, "")}${path}`;
}

function clientOf(env: Env): RockpoolClient {
  return connect({
    masters: env.ROCKPOOL_MASTERS.split(",")
      .map((master) => master.trim())
      .filter((master) => master !== ""),
    follow: env.ROCKPOOL_FOLLOW !== "false",
    ...(env.ROCKPOOL_TOKEN === undefined ? {} : { token: env.ROCKPOOL_TOKEN }),
  });
}

/** Closes the client after the answer was sent, or when its reader is gone. */
function closing(response: Response, client: RockpoolClient, context: Context): Response {
  // An error has a complete text of its own.
  if (response.body === null || !response.ok) {
    client.close();
    return response;
  }
  const { readable, writable } = sizedStream(Number(response.headers.get("content-length")));
  const sent = response.body
    .pipeTo(writable)
    .catch(() => {}) // the reader gets the error, or is gone
    .finally(() => client.close());
  context.waitUntil(sent);
  return new Response(readable, response);
}

/** Stores an answer once it is complete: a cache may keep the start of one that breaks off. */
async function keepWhole(cache: Cache, request: Request, answer: Response): Promise<void> {
  const bytes = await answer.arrayBuffer().catch(() => null); // the client gets the error
  if (bytes !== null) await cache.put(request, new Response(bytes, answer));
}

// biome-ignore lint/style/noDefaultExport: how the platform finds it
export default {
  async fetch(request: Request, env: Env, context: Context): Promise<Response> {
    let path: string | null;
    try {
      path = pathOf(request.url, env.ROCKPOOL_ROOT ?? "/");
    } catch {
      return new Response("Bad request\n", { status: 400 }); // invalid percent-encoding
    }
    if (path === null) return new Response("Not found\n", { status: 404 });
    const { default: cache } = (globalThis.caches ?? {}) as DefaultCache;
    const isChecked = UNKNOWN_TO_CACHE.some((name) => request.headers.has(name));
    const kept = isChecked ? undefined : await cache?.match(request);
    if (kept !== undefined) return kept;
    const rockpool = clientOf(env);
    let response: Response;
    try {
      const cacheControl = `public, max-age=${env.ROCKPOOL_MAX_AGE ?? 60}`;
      response = await respond(rockpool, request, path, { cacheControl });
    } catch (error) {
      rockpool.close();
      throw error;
    }
    const answer = closing(response, rockpool, context);
    const lengthBytes = Number(answer.headers.get("content-length"));
    const isKept =
      request.method === "GET" && answer.status === 200 && lengthBytes <= CACHED_BYTES_MAX;
    if (cache === undefined || !isKept) return answer;
    context.waitUntil(keepWhole(cache, request, answer.clone()));
    // Cloning drops the length.
    return new Response(answer.body && withLength(answer.body, lengthBytes), answer);
  },
};
