/**
 * Rockpool's client for edge runtimes. The same source works in workerd, Deno, Bun, browsers and
 * Node.
 *
 *     import { connect } from "@rockpool/edge";
 *     const rockpool = connect({ masters: "https://m1:19999", token });
 *     for await (const piece of await rockpool.stream("/reports/today.csv")) …
 * @module
 */
import { dial, frameBytes, windowBytes } from "#socket";
import { kernel } from "#wasm";
import { type ClientOptions, RockpoolClient, type Runtime } from "./client.ts";

// biome-ignore-start lint/performance/noBarrelFile: this file is the package's entry
export type {
  EdgeEvent,
  EdgeListing,
  EdgeStatus,
  Range,
} from "../../src/front_ends/edge/words.ts";
export {
  type OpenFileOptions,
  openFile,
  type RandomAccessFile,
  type ZarrStore,
  zarrStore,
} from "./adapters.ts";
export type { ClientOptions, Opened, RockpoolClient } from "./client.ts";
export { type DirectCounts, type DirectOptions, readDirect } from "./direct.ts";
export { EdgeError } from "./edge_error.ts";
export { PageCache, type PageCacheOptions } from "./page_cache.ts";
export { type RespondOptions, respond } from "./response.ts";
export type { ReadOptions } from "./resumable_read.ts";
export { type SignOptions, signToken, signUrl, type TokenOptions } from "./sign.ts";
export { watch } from "./watch.ts";
export { remove, rename, type WriteFileOptions, type WriteOptions, writeFile } from "./write.ts";

// biome-ignore-end lint/performance/noBarrelFile: as above

const runtime: Runtime = {
  dial,
  windowBytes,
  frameBytes,
  kernel,
  fetch: (url, init) => fetch(url, init),
  // Cloudflare's and Vercel's. In Node, a WebSocket would keep a program without `close` running.
  countsRequests: "WebSocketPair" in globalThis || "EdgeRuntime" in globalThis,
  clusters: new Map(),
};

/** Creates a client. It connects on the first request. */
export function connect(options: ClientOptions): RockpoolClient {
  return new RockpoolClient(options, runtime);
}
