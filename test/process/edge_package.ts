/**
 * The built edge package, for tests that run in Node. Its sources need the types of browsers.
 * @module
 */
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { EdgeEvent, EdgeStatus, ReadHead } from "../../src/front_ends/edge/words.ts";

export type EdgeClient = {
  readonly counts: { connects: number; retries: number };
  status(path: string): Promise<EdgeStatus>;
  read(path: string, options?: object): Promise<Uint8Array>;
  open(path: string, options?: object): Promise<ReadHead & { body: ReadableStream<Uint8Array> }>;
  readMany(ranges: readonly object[]): Promise<(Uint8Array | { status: string })[]>;
  list(path: string): AsyncGenerator<EdgeStatus>;
  call<T>(request: object): Promise<T>;
  close(): void;
};

export type EdgePackage = {
  connect(options: object): EdgeClient;
  respond(client: EdgeClient, request: Request, path: string, options?: object): Promise<Response>;
  writeFile(client: EdgeClient, path: string, body: unknown, options?: object): Promise<EdgeStatus>;
  rename(client: EdgeClient, path: string, to: string): Promise<void>;
  remove(client: EdgeClient, path: string, options?: object): Promise<void>;
  watch(client: EdgeClient, path: string, options?: object): AsyncGenerator<EdgeEvent>;
  signToken(options: object): Promise<string>;
  signUrl(base: string, path: string, options: object): Promise<string>;
  readDirect(client: EdgeClient, path: string): AsyncIterable<Uint8Array>;
  openFile(client: EdgeClient, path: string, options?: object): Promise<object>;
  zarrStore(client: EdgeClient, root: string): object;
};

/** @param root of a built checkout */
export function edgePackage(root = "."): Promise<EdgePackage> {
  return import(pathToFileURL(resolve(root, "workers-runtime/dist/index.js")).href);
}
