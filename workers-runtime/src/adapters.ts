/**
 * Files and directories in the shapes that data libraries expect.
 * @module
 */
import type { EdgeStatus } from "../../src/front_ends/edge/words.ts";
import type { RockpoolClient } from "./client.ts";
import { EdgeError } from "./edge_error.ts";

/** One version of a file: an `AsyncBuffer` of hyparquet, and a `Source` of PMTiles. */
export type RandomAccessFile = {
  readonly status: EdgeStatus;
  readonly byteLength: number;
  /** As `ArrayBuffer.slice`. @throws EdgeError ABORTED when the file was replaced */
  slice(start?: number, end?: number): Promise<ArrayBuffer>;
  getBytes(offset: number, length: number, signal?: AbortSignal): Promise<{ data: ArrayBuffer }>;
  /** Names the version, so that caches may outlive it. */
  getKey(): string;
};

export type OpenFileOptions = {
  /** So many bytes at the end come with the status. A Parquet reader begins with 512 KiB there. */
  readonly tailBytes?: number;
  readonly signal?: AbortSignal;
};

export async function openFile(
  client: RockpoolClient,
  path: string,
  { tailBytes = 0, signal }: OpenFileOptions = {},
): Promise<RandomAccessFile> {
  const opened = await client.open(path, { suffix: tailBytes, signal });
  const tail = await new Response(opened.body).arrayBuffer();
  const { status, offset: tailOffset } = opened;
  const { etag, lengthBytes: byteLength } = status;
  const bytesAt = async (offset: number, length: number, given = signal) => {
    if (offset >= tailOffset) return tail.slice(offset - tailOffset, offset - tailOffset + length);
    return (await client.read(path, { offset, length, etag, signal: given })).buffer;
  };
  const within = (at: number) => Math.min(at < 0 ? Math.max(0, byteLength + at) : at, byteLength);
  return {
    ...{ status, byteLength },
    slice: (start = 0, end = byteLength) =>
      bytesAt(within(start), Math.max(0, within(end) - within(start))),
    getBytes: async (...range) => ({ data: await bytesAt(...range) }),
    getKey: () => `${path} ${etag}`,
  };
}

type StoreOptions = { readonly signal?: AbortSignal | null | undefined };
type StoreRange =
  { readonly offset: number; readonly length: number } | { readonly suffixLength: number };

/** An `AsyncReadable` of zarrita. A key that does not exist gives undefined. */
export type ZarrStore = {
  get(key: string, options?: StoreOptions): Promise<Uint8Array | undefined>;
  getRange(key: string, range: StoreRange, options?: StoreOptions): Promise<Uint8Array | undefined>;
};

/** @param root the directory of a group or an array */
export function zarrStore(client: RockpoolClient, root: string): ZarrStore {
  const read = async (key: string, range: object, options?: StoreOptions) => {
    try {
      return await client.read(`${root}/${key}`, {
        ...range,
        signal: options?.signal ?? undefined,
      });
    } catch (error) {
      if (error instanceof EdgeError && error.status === "NOT_FOUND") return undefined;
      throw error;
    }
  };
  return {
    get: (key, options) => read(key, {}, options),
    getRange: (key, range, options) =>
      read(key, "suffixLength" in range ? { suffix: range.suffixLength } : range, options),
  };
}
