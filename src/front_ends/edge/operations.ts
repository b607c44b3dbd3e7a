/**
 * Carries out the requests of the edge protocol.
 * @module
 */
import { isRockpoolError, RockpoolError, STATUS_CODES } from "../../base/common/errors.ts";
import { unreachable } from "../../base/common/invariant.ts";
import { replacedWhileListed } from "../../base/common/listing_error.ts";
import { parsePath } from "../../base/common/path.ts";
import { copyBytes } from "../../base/kernels/copy_bytes.ts";
import { forEachLimited, Mutex } from "../../base/world/concurrency.ts";
import { onAbort } from "../../base/world/waiting.ts";
import type { ClientRate } from "./client_rate.ts";
import { badRequest, type EdgeCall, FLUSHED_BYTES } from "./edge_call.ts";
import { PAYLOAD_BYTES_MAX } from "./frame.ts";
import type { MemoryBudget } from "./memory_budget.ts";
import { admitDownload, type Downloader, endedEarly, openRead, requireSame } from "./open_read.ts";
import type { EdgeFile, EdgeFiles, EdgeLimits, EdgePage } from "./ports.ts";
import type { StallWatch } from "./stall_watch.ts";
import { STRETCH_BYTES } from "./stretches.ts";
import type { Watches } from "./watches.ts";
import type {
  EdgeEvent,
  EdgeListing,
  EdgeRequest,
  EdgeStatus,
  Range,
  ReadRequest,
} from "./words.ts";

/** Largest range of a readMany request. */
export const SMALL_RANGE_BYTES_MAX = 64 * 1024;
/** Index, status and length before each result of readMany. */
const ITEM_HEADER_BYTES = 12;
const RANGES_AT_ONCE = 8;
/** In MiB: the window 1, the stream's buffers 2, a chunk 1, and 4 kept for another worker. */
const UPLOAD_BYTES_MAX = 8 * 1024 * 1024;
/** An upload's streams, and the connections of its user's client. */
const UPLOAD_BYTES_MIN = 512 * 1024;
/**
 * Stands between the last name and the directory's id in the `next` of a listing. No name contains
 * it.
 */
const BEFORE_ID = "\0";

/** Data that all operations of one connection share. */
export type OperationDeps = {
  readonly files: EdgeFiles;
  readonly watches: Watches;
  readonly limits: EdgeLimits;
  readonly memory: MemoryBudget;
  readonly stalls: Pick<StallWatch, "whenCurrent">;
  readonly tenant: string;
  readonly user: string;
  readonly canWrite: boolean;
  /** The token's own limit. */
  readonly writeBytesMax: number | undefined;
  /** The end of the token, which no URL of a worker outlasts. */
  readonly expiresMs: number | undefined;
  /** Called when the request holds so much of the memory budget that it needs no other limit. */
  readonly onTransfer: () => void;
  /** Closes the connection, because others need its memory. */
  readonly disconnect: () => void;
};

/**
 * Serves a request up to its last frame. @throws RockpoolError, which the caller sends as that
 * frame
 */
export async function serveRequest(
  request: EdgeRequest,
  call: EdgeCall,
  deps: OperationDeps,
): Promise<void> {
  const { files, user } = deps;
  switch (request.op) {
    case "status":
      return call.reply(await files.status(user, request.path));
    case "list":
      return list(request, call, deps);
    case "read":
      return read(request, call, deps);
    case "readMany": {
      const bytes = request.ranges.reduce((sum, { length }) => sum + length, 0);
      const heldBytes = Math.min(bytes, call.frameBytes + RANGES_AT_ONCE * SMALL_RANGE_BYTES_MAX);
      const { rate, release } = await admitDownload(downloaderOf(call, deps), heldBytes);
      return readMany(request.ranges, call, deps, rate).finally(release);
    }
    case "locate":
      return call.reply((await files.open(user, request.path, request.id)).places(deps.expiresMs));
    case "watch":
      return watch(request, call, deps);
    case "write": {
      requireWriter(deps);
      requireAllowedLength(request.path, request.length ?? 0, deps);
      const { release } = await admitUpload(request.length, call, deps);
      return call.reply(await write(request, call, deps).finally(release));
    }
    case "delete": {
      requireWriter(deps);
      const { path, recursive: isRecursive = false, operation = null } = request;
      await requireAwaited(call, deps);
      await files.remove(user, path, { isRecursive, operation, signal: call.signal });
      return call.reply({});
    }
    case "rename": {
      requireWriter(deps);
      const { path, to, overwrite: isOverwrite = false, operation = null } = request;
      await requireAwaited(call, deps);
      await files.rename(user, path, to, { isOverwrite, operation, signal: call.signal });
      return call.reply({});
    }
    default:
      return unreachable(request);
  }
}

function downloaderOf(call: EdgeCall, { memory, tenant, disconnect }: OperationDeps): Downloader {
  return {
    ...{ memory, tenant, signal: call.signal },
    // Frames cannot be taken back from a socket.
    onEvict: (reason) => (call.hasUnsentData ? disconnect() : call.cutOff(reason)),
    releaseWhenSent: (release) => call.releaseWhenSent(release),
  };
}

/** @throws Overloaded */
async function admitUpload(lengthBytes: number | undefined, call: EdgeCall, deps: OperationDeps) {
  const { memory, tenant } = deps;
  // A short file is held as it came, and as a chunk.
  const bytes = Math.min(UPLOAD_BYTES_MIN + 2 * (lengthBytes ?? Infinity), UPLOAD_BYTES_MAX);
  const transfer = memory.forTransfer({
    ...{ kind: "upload", tenant, bytes, signal: call.signal },
    onEvict: (reason) => call.failUpload(reason),
  });
  deps.onTransfer();
  await call.acceptUpload(transfer);
  return transfer;
}

/** @throws RockpoolError CANCELLED when the client has given the request up */
async function requireAwaited({ signal }: EdgeCall, { stalls }: OperationDeps): Promise<void> {
  await stalls.whenCurrent();
  signal.throwIfAborted();
}

function requireWriter({ canWrite, user }: OperationDeps): void {
  if (!canWrite)
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `Connections of ${user} may only read`,
      "Connect with a token that may write (rockpool.edge.tokens.path)",
    );
}

async function list(
  { path, after = "", limit = 1000 }: Extract<EdgeRequest, { op: "list" }>,
  call: EdgeCall,
  { files, user }: OperationDeps,
): Promise<void> {
  const [name = "", listedId] = after.split(BEFORE_ID);
  const page = await files.list(user, path, name, limit);
  if (listedId !== undefined && listedId !== page.directoryId) {
    const { message, remedy } = replacedWhileListed(path);
    // After UNAVAILABLE, clients would ask for the same page again.
    throw new RockpoolError("ABORTED", message, remedy);
  }
  await call.reply(fitting(page));
}

/** Shortens a listing until it fits into one frame. */
function fitting({ entries, isTruncated, directoryId }: EdgePage): EdgeListing {
  const last = isTruncated ? entries.at(-1) : undefined;
  const next = last === undefined ? null : `${last.name}${BEFORE_ID}${directoryId}`;
  const listing = { entries, next };
  if (entries.length <= 1 || Buffer.byteLength(JSON.stringify(listing)) <= PAYLOAD_BYTES_MAX)
    return listing;
  const half = entries.slice(0, Math.ceil(entries.length / 2));
  return fitting({ entries: half, isTruncated: true, directoryId });
}

async function read(request: ReadRequest, call: EdgeCall, deps: OperationDeps): Promise<void> {
  const flushed = () => call.whenDrained(FLUSHED_BYTES);
  const { head, chunks, close } = await openRead(request, {
    ...deps,
    ...downloaderOf(call, deps),
    flushed,
  });
  try {
    if (head.places === undefined && head.length >= STRETCH_BYTES) deps.onTransfer();
    await call.reply(head, false);
    let at = head.offset;
    for await (const chunk of chunks) {
      await call.chunk(chunk, at);
      at += chunk.bytes.length;
      // The last bytes count as memory of this read, too.
      if (at === head.offset + head.length) await call.whenSent();
    }
    call.end();
  } finally {
    await close();
  }
}

type Item = { readonly index: number; readonly code: number; readonly bytes: Uint8Array };

/** Sends the results in the order in which they are ready, several per frame. */
async function readMany(
  ranges: readonly Range[],
  call: EdgeCall,
  deps: OperationDeps,
  rate: ClientRate,
): Promise<void> {
  for (const { length } of ranges)
    if (length > SMALL_RANGE_BYTES_MAX)
      throw badRequest(`has a range of ${length} bytes, more than ${SMALL_RANGE_BYTES_MAX}`);
  const opened = new Map<string, Promise<EdgeFile>>();
  const open = (path: string) => {
    const known = opened.get(path) ?? deps.files.open(deps.user, path);
    opened.set(path, known);
    known.catch(() => {}); // each range of the file reports the error
    return known;
  };
  let ready: Item[] = [];
  let readyBytes = 0;
  const flush = async () => {
    const items = ready;
    ready = [];
    readyBytes = 0;
    if (items.length === 0) return;
    const payload = packed(items);
    rate.wait();
    await call.data(payload, false);
    rate.moved(payload.length);
  };
  // Frames are sent one at a time, because only one caller may wait for credit.
  const sending = new Mutex();
  await forEachLimited(ranges.entries(), RANGES_AT_ONCE, async ([index, range]) => {
    const item = await readItem(index, range, open, call);
    const itemBytes = ITEM_HEADER_BYTES + item.bytes.length;
    // Other ranges may have filled the frame again meanwhile.
    while (ready.length > 0 && readyBytes + itemBytes > call.frameBytes) await sending.run(flush);
    ready.push(item);
    readyBytes += itemBytes;
  });
  await sending.run(flush);
  rate.wait();
  await call.whenSent();
  call.end();
}

async function readItem(
  index: number,
  range: Range,
  open: (path: string) => Promise<EdgeFile>,
  call: EdgeCall,
): Promise<Item> {
  const { signal } = call;
  try {
    const file = await open(range.path);
    requireSame(file.status, range.etag);
    const start = Math.min(range.offset, file.status.lengthBytes);
    const length = Math.min(range.length, file.status.lengthBytes - start);
    const bytes = Buffer.alloc(length);
    let at = 0;
    if (length > 0)
      for await (const chunk of file.chunks(start, length, signal)) {
        copyBytes(chunk.bytes, bytes, at);
        at += chunk.bytes.length;
      }
    if (at !== length) throw endedEarly(range.path, start + at, start + length);
    return { index, code: 0, bytes };
  } catch (error) {
    if (!isRockpoolError(error) || signal.aborted) throw error;
    const { status, message, remedy } = error;
    const text = JSON.stringify({ status, message, remedy });
    return { index, code: STATUS_CODES[status], bytes: new TextEncoder().encode(text) };
  }
}

/**
 * Encodes results one after the other: u32 index, u32 status code (0: success), u32 length, then
 * the bytes.
 */
function packed(items: readonly Item[]): Uint8Array {
  const total = items.reduce((sum, { bytes }) => sum + ITEM_HEADER_BYTES + bytes.length, 0);
  const into = new Uint8Array(total);
  const view = new DataView(into.buffer);
  let at = 0;
  for (const { index, code, bytes } of items) {
    view.setUint32(at, index, true);
    view.setUint32(at + 4, code, true);
    view.setUint32(at + 8, bytes.length, true);
    into.set(bytes, at + ITEM_HEADER_BYTES);
    at += ITEM_HEADER_BYTES + bytes.length;
  }
  return into;
}

async function write(
  request: Extract<EdgeRequest, { op: "write" }>,
  call: EdgeCall,
  deps: OperationDeps,
): Promise<EdgeStatus> {
  const { path, length, ifMatch, headers, operation = null } = request;
  const isOverwrite = request.overwrite === true || ifMatch !== undefined;
  async function* chunks() {
    let received = 0;
    for await (const bytes of call.upload()) {
      received += bytes.length;
      if (received > (length ?? Infinity)) break;
      requireAllowedLength(path, received, deps);
      yield bytes;
    }
    if (received !== (length ?? received))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `The body of ${path} is not the ${length} bytes that were announced`,
        "Send as many bytes as the request says",
      );
    if (isOverwrite) await requireAwaited(call, deps);
  }
  const options = { isOverwrite, operation, ifMatch, headers, signal: call.signal };
  return deps.files.create(deps.user, path, { chunks: chunks() }, options);
}

function requireAllowedLength(path: string, lengthBytes: number, deps: OperationDeps): void {
  const { writeBytesMax: bytesMax } = deps.limits;
  if (lengthBytes > (deps.writeBytesMax ?? Infinity))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `${path} is to have ${lengthBytes} bytes, more than the ${deps.writeBytesMax} that the token allows`,
      "Upload a shorter file, or use another token",
    );
  if (lengthBytes <= bytesMax) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${path} is to have ${lengthBytes} bytes, more than the ${bytesMax} that the edge takes`,
    "Write large files with a client of the cluster, or raise rockpool.edge.write.max",
  );
}

/** Runs until it is cancelled. Events that do not fit are replaced by one "missed". */
async function watch(
  request: Extract<EdgeRequest, { op: "watch" }>,
  call: EdgeCall,
  { files, user, watches }: OperationDeps,
): Promise<void> {
  const path = parsePath(request.path);
  const mayKnow = await files.watchable(user, path);
  let hasMissed = false;
  const tell = (event: EdgeEvent) => {
    const known = knownPart(event, mayKnow);
    if (known === null || hasMissed || call.event(known)) return;
    hasMissed = true;
    void tellMissed();
  };
  const tellMissed = async () => {
    try {
      while (hasMissed) {
        await call.whenDrained();
        hasMissed = !call.event({ kind: "missed", path });
      }
    } catch (error) {
      if (!isRockpoolError(error, "CANCELLED")) throw error; // the watch has ended
    }
  };
  const end = watches.add({ path, isRecursive: request.recursive ?? false, tell });
  try {
    await call.reply({ path }, false);
    await new Promise<void>((resolve) => onAbort(call.signal, resolve));
  } finally {
    end();
  }
}

/** The part of an event that a user may see. For a rename this may be only one of the two paths. */
function knownPart(event: EdgeEvent, mayKnow: (path: string) => boolean): EdgeEvent | null {
  const { path, to } = event;
  if (to === undefined) return mayKnow(path) ? event : null;
  if (mayKnow(path)) return mayKnow(to) ? event : { kind: "deleted", path };
  return mayKnow(to) ? { kind: "created", path: to } : null;
}
