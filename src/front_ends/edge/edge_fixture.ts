/**
 * A gateway's session over an in-memory wire, with files in a Map, for tests.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { crc32c } from "../../base/kernels/fallback.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { decodeFrame, encodeFrame, FRAME, type Frame } from "./frame.ts";
import { MemoryBudget } from "./memory_budget.ts";
import {
  EDGE_LIMITS,
  type EdgeBody,
  type EdgeFile,
  type EdgeFiles,
  type EdgeGatewayEvent,
  type EdgeLimits,
  type EdgeWire,
  type EdgeWriteOptions,
  edgeCounters,
} from "./ports.ts";
import { EdgeSession } from "./session.ts";
import { STRETCH_BYTES, STRETCH_HEADER_BYTES, writeStretchHeader } from "./stretches.ts";
import { identify } from "./tokens.ts";
import { Watches } from "./watches.ts";
import type { EdgeStatus } from "./words.ts";

export function statusOf(path: string, lengthBytes: number): EdgeStatus {
  return {
    ...{ id: "1", path, name: path.slice(path.lastIndexOf("/") + 1), lengthBytes },
    ...{ isDirectory: false, isCompleted: true, blockSizeBytes: 1 << 26 },
    ...{ createdMs: 1, modifiedMs: 2, owner: "o", group: "g", mode: 0o644 },
    ...{ persistence: "PERSISTED", cachedPercent: 100, etag: `"${lengthBytes}"` },
  };
}

/** The body that a worker sends for part of a block, with checksums. */
export function bodyOf(bytes: Uint8Array, startBytes: number, endBytes: number): Buffer {
  const parts: Uint8Array[] = [];
  for (let at = startBytes; at < endBytes;) {
    const end = Math.min((Math.floor(at / STRETCH_BYTES) + 1) * STRETCH_BYTES, endBytes);
    const piece = bytes.subarray(at, end);
    const header = new Uint8Array(STRETCH_HEADER_BYTES);
    writeStretchHeader(header, 0, piece.length, crc32c(piece));
    parts.push(header, piece);
    at = end;
  }
  return Buffer.concat(parts);
}

/**
 * Files that everybody may read. The size of chunks can be set, and whether they have stored
 * checksums.
 */
export class MemoryFiles implements EdgeFiles {
  readonly files = new Map<string, Uint8Array>();
  readonly headers = new Map<string, Readonly<Record<string, string>> | null>();
  readonly storeLinks = { isLinkOutOf: async () => false, holdsLink: async () => false };
  readonly operations: string[] = [];
  /** The operation of each write. */
  readonly writes: (string | null)[] = [];
  chunkBytes = 1 << 20;
  hasSums = false;
  /** Cached checksums of chunks, by file and offset. A worker computes them only once, too. */
  readonly #sums = new Map<Uint8Array, Map<string, Uint32Array>>();
  /** If set, every call throws this. */
  failure: Error | null = null;

  #get(path: string): Uint8Array {
    if (this.failure !== null) throw this.failure;
    const bytes = this.files.get(path);
    if (bytes === undefined) throw new RockpoolError("NOT_FOUND", `${path} does not exist`, "Look");
    return bytes;
  }

  #sumsOf(file: Uint8Array, piece: Uint8Array, at: number): Uint32Array {
    const known = this.#sums.get(file) ?? new Map<string, Uint32Array>();
    this.#sums.set(file, known);
    const sums = known.get(`${at} ${piece.length}`) ?? dataPlane().kernel.pageCrcs(piece);
    known.set(`${at} ${piece.length}`, sums);
    return sums;
  }

  async status(_user: string, path: string) {
    return statusOf(path, this.#get(path).length);
  }

  async watchable(_user: string, path: string) {
    if (path === "/secret") throw new RockpoolError("PERMISSION_DENIED", "no");
    return (below: string) => !below.startsWith("/secret/");
  }

  async list(_user: string, _path: string, after: string, limit: number) {
    const names = [...this.files.keys()].sort().filter((name) => name.slice(1) > after);
    const entries = names.slice(0, limit).map((name) => statusOf(name, 0));
    return { entries, isTruncated: names.length > limit, directoryId: "0" };
  }

  async open(_user: string, path: string): Promise<EdgeFile> {
    const bytes = this.#get(path);
    const status = statusOf(path, bytes.length);
    const { chunkBytes, hasSums } = this;
    const sumsOf = (piece: Uint8Array, at: number) => this.#sumsOf(bytes, piece, at);
    return {
      status,
      version: status.etag,
      headers: async () => (this.headers.has(path) ? (this.headers.get(path) ?? null) : {}),
      places: () => ({ status, blocks: [] }),
      placesOf: async () => [],
      async *chunks(offset, length, signal) {
        for (let at = offset; at < offset + length; at += chunkBytes) {
          signal.throwIfAborted();
          const piece = bytes.subarray(at, Math.min(at + chunkBytes, offset + length));
          yield { bytes: piece, crcs: hasSums ? sumsOf(piece, at) : null };
        }
      },
    };
  }

  async create(_user: string, path: string, body: EdgeBody, { operation }: EdgeWriteOptions) {
    this.writes.push(operation);
    const pieces: Uint8Array[] = [];
    for await (const piece of body.chunks) pieces.push(piece);
    this.files.set(path, Buffer.concat(pieces));
    return statusOf(path, this.#get(path).length);
  }

  async remove(user: string, path: string) {
    this.operations.push(`${user} removes ${path}`);
  }

  async rename(user: string, path: string, to: string) {
    this.operations.push(`${user} renames ${path} to ${to}`);
  }
}

/** The client's side of a session. */
export class TestClient {
  readonly frames: Frame[] = [];
  readonly events: EdgeGatewayEvent[] = [];
  readonly session: EdgeSession;
  readonly counters = edgeCounters();
  readonly watches = new Watches();
  readonly memory: MemoryBudget;
  closed: { readonly code: number; readonly reason: string } | null = null;
  serves = true;
  nowMs = 0;
  tokenLastsMs: number | null = null;
  isTokenValid = true;
  /** The number of buffered bytes that the wire reports. */
  bufferedBytes = 0;
  sentCount = 0;
  roundTrip = () => Promise.resolve(true);
  readonly #waiting: (() => void)[] = [];
  readonly #drains: (() => void)[] = [];

  constructor(
    files: EdgeFiles,
    limits: Partial<EdgeLimits> = {},
    token: string | null = null,
    memory = new MemoryBudget(1 << 29),
  ) {
    this.memory = memory;
    const wire: EdgeWire = {
      peer: "test:1",
      bufferedBytes: () => this.bufferedBytes,
      queuedCount: () => this.frames.length,
      sentCount: () => this.sentCount,
      send: (bytes, payload = new Uint8Array(0)) => {
        const frame = decodeFrame(Buffer.concat([bytes, payload]), crc32c);
        if (typeof frame === "string") throw new Error(`A frame of the gateway is ${frame}`);
        this.frames.push(frame);
        this.#wake();
      },
      close: (code, reason) => {
        this.closed = { code, reason };
        this.#wake();
      },
      roundTrip: () => this.roundTrip(),
      drained: () => new Promise((resolve) => this.#drains.push(resolve)),
    };
    const rules = { tokens: new Map(), secret: null, anonymousUser: "nobody" };
    this.session = new EdgeSession(wire, token, {
      files,
      leadership: {
        serves: () => this.serves,
        term: () => 7,
        leader: () => "m2:19999",
        masters: () => ["m1:19999", "m2:19999"],
      },
      watches: this.watches,
      limits: { ...EDGE_LIMITS, ...limits },
      admit: (given) =>
        given === "writer"
          ? { user: "writer", canWrite: true, lastsMs: null }
          : { ...identify(given, rules, this.nowMs), lastsMs: this.tokenLastsMs },
      isValid: () => this.isTokenValid,
      memory: this.memory,
      nowMs: () => this.nowMs,
      onEvent: (event) => this.events.push(event),
      crc: crc32c,
      counters: this.counters,
    });
  }

  send(type: number, id: number, argument: number, payload: unknown, isLast = false): void {
    const bytes =
      payload instanceof Uint8Array ? payload : new TextEncoder().encode(JSON.stringify(payload));
    this.session.receive(encodeFrame({ type, id, argument, isLast }, bytes, crc32c));
  }

  hello(token?: string): void {
    this.send(FRAME.hello, 0, 0, { version: 1, ...(token === undefined ? {} : { token }) });
  }

  request(id: number, request: object, credit = 1 << 20): void {
    this.send(FRAME.request, id, credit, request);
  }

  /** Empties the wire's buffer, and wakes those who wait for room. */
  drain(): void {
    this.bufferedBytes = 0;
    for (const resolve of this.#drains.splice(0)) resolve();
  }

  /** Waits for the last frame of a request, and returns all of its frames. */
  async answer(id: number): Promise<readonly Frame[]> {
    await this.until(() => this.frames.some((frame) => frame.id === id && frame.isLast));
    return this.frames.filter((frame) => frame.id === id);
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

export function documentOf(frame: Frame | undefined): Record<string, unknown> {
  return JSON.parse(new TextDecoder().decode(frame?.payload)) as Record<string, unknown>; // our own
}

export function bytesOf(frames: readonly Frame[]): Buffer {
  return Buffer.concat(
    frames.filter(({ type }) => type === FRAME.data).map(({ payload }) => payload),
  );
}
