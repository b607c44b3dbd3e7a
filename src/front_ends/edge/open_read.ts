/**
 * Begins a `read` on the leader, for WebSockets and HTTP alike.
 * @module
 */

import type { Span } from "../../base/common/byte_ranges.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { ClientRate } from "./client_rate.ts";
import { planOf } from "./http_rules.ts";
import type { TransferRequest } from "./memory_budget.ts";
import { downloadBytes, type Pacing, paced } from "./pacing.ts";
import type { EdgeChunk, EdgeChunks, EdgeFile, EdgeFiles } from "./ports.ts";
import type { EdgeStatus, ReadHead, ReadRequest } from "./words.ts";

/** Workers are named for so many bytes. Then the client asks again, and is checked again. */
const PLACED_BYTES_MAX = 32 * 1024 * 1024;

export type OpenRead = {
  readonly head: ReadHead;
  /** All bytes of the head's range; none if it has `places`. */
  readonly chunks: AsyncIterable<EdgeChunk> | readonly EdgeChunk[];
  /** Must be called, also if nothing was read. */
  close(): Promise<void>;
};

/** The client of a download, as the memory budget sees it. */
export type Downloader = Omit<TransferRequest, "kind" | "bytes"> &
  Pick<Pacing, "memory" | "releaseWhenSent">;

export type ReadDeps = Downloader & {
  readonly files: EdgeFiles;
  readonly user: string;
  /** The end of the token, which no URL of a worker outlasts. */
  readonly expiresMs: number | undefined;
  readonly flushed?: () => Promise<void>;
};

const replaced = (path: string) =>
  new RockpoolError("ABORTED", `${path} was replaced`, "Read it from the beginning");

export function requireSame({ path, etag }: EdgeStatus, wanted: string | undefined): void {
  if (wanted !== undefined && wanted !== etag) throw replaced(path);
}

export function endedEarly(path: string, at: number, end: number): RockpoolError {
  const what = `${path} ended at byte ${at}, before ${end}`;
  return new RockpoolError("UNAVAILABLE", what, "Read on from there");
}

function spanOf({ select, suffix, offset = 0, length }: ReadRequest, status: EdgeStatus): Span {
  const size = status.lengthBytes;
  if (select !== undefined) return planOf(select, status).spans[0] ?? { offset: 0, length: 0 };
  const start = suffix === undefined ? Math.min(offset, size) : Math.max(0, size - suffix);
  return { offset: start, length: Math.min(suffix ?? length ?? size, size - start) };
}

async function openVersion({ path, id, version, etag }: ReadRequest, { files, user }: ReadDeps) {
  const file = await files.open(user, path, id);
  if (version === undefined) requireSame(file.status, etag);
  else if (version !== file.version) throw replaced(path);
  return file;
}

async function* exactChunks({ status, offset, length }: ReadHead, chunks: EdgeChunks): EdgeChunks {
  let at = offset;
  for await (const chunk of chunks) {
    at += chunk.bytes.length;
    yield chunk;
  }
  if (at !== offset + length) throw endedEarly(status.path, at, offset + length);
}

/** A generator whose first value was taken already. */
async function* resumed<T>(taken: T[], rest: AsyncIterable<T>) {
  for (let first = taken.pop(); first !== undefined; first = taken.pop()) yield first;
  yield* rest;
}

/** The time between a chunk and the request for the next one is the client's. */
export async function* metered(chunks: AsyncIterable<EdgeChunk>, rate: ClientRate): EdgeChunks {
  for await (const chunk of chunks) {
    const { length } = chunk.bytes;
    rate.wait();
    yield chunk;
    rate.moved(length);
  }
}

/** @throws Overloaded */
export async function admitDownload(downloader: Downloader, bytes: number) {
  const { memory, releaseWhenSent = (release) => release(), ...client } = downloader;
  const transfer = memory.forTransfer({ ...client, kind: "download", bytes });
  await transfer.admitted;
  const { rate } = transfer;
  const release = () => {
    rate.wait(); // a client that leaves the last frames unread is slow, too
    releaseWhenSent(transfer.release);
  };
  return { rate, release };
}

export const headOnly = (head: ReadHead): OpenRead => ({ head, chunks: [], close: async () => {} });

/** Admits a read, and takes its first chunk: HTTP can report a failure only before its body. */
export async function startDownload(
  head: ReadHead,
  chunks: EdgeChunks,
  client: Downloader,
): Promise<OpenRead> {
  const { rate, release } = await admitDownload(client, downloadBytes(head.length));
  const rest = exactChunks(head, chunks);
  const close = async () => void (await rest.return().finally(release));
  try {
    const first = await rest.next();
    rate.wait(); // a client may not even take the head
    return { head, chunks: metered(resumed(first.done ? [] : [first.value], rest), rate), close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function openSpan(request: ReadRequest, file: EdgeFile, deps: ReadDeps): Promise<OpenRead> {
  const { directAbove = Infinity, dataUpTo = Infinity } = request;
  const { offset, length } = spanOf(request, file.status);
  const head = { status: file.status, version: file.version, offset, length };
  if (length > directAbove) {
    const places = await file.placesOf(offset, Math.min(length, PLACED_BYTES_MAX), deps.expiresMs);
    if (places.length > 0) return headOnly({ ...head, places });
  }
  if (length > dataUpTo || length === 0) return headOnly(head);
  const read = (at: number, count: number) => file.chunks(at, count, deps.signal);
  return startDownload(head, paced({ ...deps, read }, offset, length), deps);
}

export async function openRead(request: ReadRequest, deps: ReadDeps): Promise<OpenRead> {
  const file = await openVersion(request, deps);
  const read = await openSpan(request, file, deps);
  if (!request.headers) return read;
  try {
    // Only now, since a worker that has fetched an object knows them without asking the store.
    const headers = await file.headers();
    return { ...read, head: { ...read.head, ...(headers ? { headers } : { lacksHeaders: true }) } };
  } catch (error) {
    await read.close();
    throw error;
  }
}
