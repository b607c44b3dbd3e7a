/**
 * The log of a mount's rows (rows.ts). It need not outlive the kernel, so it is never synced.
 *
 *     0        4         8
 *     | "RPMS" | version | frame | frame | …            numbers are little-endian
 *
 *     frame:   | length, 4 bytes | [table, key, row or undefined][] in V8's serialization format |
 *
 * The first frames are a snapshot. A torn last frame is ignored, since nothing has relied on it.
 *
 * `fuse restart` is refused by a build that cannot read the log. So the version is that which the
 * next process needs: 2 while the row of a file has `needsLeases`, and else 1. Frames are the same.
 * That spares the mount a pause. Files may change until it has paused, so recovery.ts checks again.
 * @module
 */
import {
  closeSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { deserialize, serialize } from "node:v8";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { FileRow, Recorder, RowSource, SavedState, SavedTable, TableName } from "./rows.ts";

export const LOG_VERSION = 2;
const HEADER = Buffer.from("RPMS\x01\0\0\0", "latin1");
const LEASES_HEADER = Buffer.from("RPMS\x02\0\0\0", "latin1");
const LENGTH_BYTES = 4;
/** The log is compacted when it exceeds twice its snapshot by this much. */
export const SLACK_BYTES = 8 * 1024 * 1024;
/** After a failed write, a snapshot is tried again after so many flushes. */
const RETRY_FLUSHES = 1000;
/** Bounds the memory that a snapshot needs. */
const FRAME_ROWS = 2000;

type Change = readonly [table: TableName, key: number, row: unknown];
type Table = {
  readonly source: RowSource<unknown>;
  readonly touched: Set<number>;
  lastKey: number;
};

function frameOf(changes: readonly Change[]): Buffer {
  const body = serialize(changes);
  const frame = Buffer.allocUnsafe(LENGTH_BYTES + body.length);
  body.copy(frame, frame.writeUInt32LE(body.length));
  return frame;
}

function* framesOf(changes: Iterable<Change>): Generator<Buffer> {
  const batch: Change[] = [];
  for (const change of changes)
    if (batch.push(change) === FRAME_ROWS) yield frameOf(batch.splice(0));
  yield frameOf(batch);
}

/** Includes the last key, which is never given out again. */
function* allKeysOf({ source, lastKey }: Table): Generator<number> {
  yield* source.keys();
  if (source.rowOf(lastKey) === undefined) yield lastKey;
}

function* changesIn(log: Buffer): Generator<Change> {
  for (let at = HEADER.length; at + LENGTH_BYTES <= log.length; ) {
    const end = at + LENGTH_BYTES + log.readUInt32LE(at);
    if (end > log.length) return;
    // A copy, since byte arrays in rows keep what they are decoded from.
    yield* deserialize(Buffer.from(log.subarray(at + LENGTH_BYTES, end))) as Change[];
    at = end;
  }
}

/** @throws RockpoolError FAILED_PRECONDITION for another version of the format */
export function readStateLog(path: string): SavedState {
  const log = readFileSync(path);
  if (![HEADER, LEASES_HEADER].some((known) => known.equals(log.subarray(0, HEADER.length))))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${path} is no state of a mount that this version can read`,
      "Close the files that are being written and try again, or mount again",
    );
  const table = <Row>(): SavedTable<Row> => ({ rows: new Map(), lastKey: 0 });
  const state: SavedState = {
    mount: table(),
    session: table(),
    requests: table(),
    nodes: table(),
    files: table(),
    handles: table(),
    locks: table(),
    listings: table(),
  };
  for (const [name, key, row] of changesIn(log)) {
    const saved: SavedTable<unknown> = state[name];
    saved.lastKey = Math.max(saved.lastKey, key);
    if (row === undefined) saved.rows.delete(key);
    else saved.rows.set(key, row);
  }
  return state;
}

export class StateLog implements Recorder {
  readonly #path: string;
  readonly #onFailure: (error: unknown) => void;
  readonly #tables = new Map<TableName, Table>();
  readonly #filesWithLeases = new Set<number>();
  #header = HEADER;
  #descriptor: number | null = null;
  #isTouched = false;
  #remainingBytes = 0;
  #flushesUntilRetry = Number.POSITIVE_INFINITY;

  /**
   * Writes nothing before the first `snapshot`.
   * @param onFailure the log is deleted then, since no process may resume from an outdated one
   */
  constructor(path: string, onFailure: (error: unknown) => void) {
    this.#path = path;
    this.#onFailure = onFailure;
  }

  register(table: TableName, source: RowSource<unknown>): void {
    this.#tables.set(table, { source, touched: new Set(), lastKey: 0 });
  }

  touch(name: TableName, key: number): void {
    const table = this.#tables.get(name) as Table;
    table.lastKey = Math.max(table.lastKey, key);
    table.touched.add(key);
    this.#isTouched = true;
  }

  flush(): void {
    if (!this.#isTouched) return;
    const changes = [...this.#collect(({ touched }) => touched)];
    if (this.#descriptor === null) {
      if (--this.#flushesUntilRetry <= 0) this.snapshot();
      return;
    }
    try {
      const frame = frameOf(changes);
      writeFileSync(this.#descriptor, frame);
      this.#updateHeader(this.#descriptor);
      this.#remainingBytes -= frame.length;
      if (this.#remainingBytes < 0) this.snapshot();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Replaces the log by all current rows. @returns whether that has succeeded */
  snapshot(): boolean {
    try {
      this.close();
      this.#descriptor = openSync(`${this.#path}.new`, "w", 0o600);
      writeFileSync(this.#descriptor, this.#header);
      this.#remainingBytes = SLACK_BYTES;
      for (const frame of framesOf(this.#collect(allKeysOf))) {
        writeFileSync(this.#descriptor, frame);
        this.#remainingBytes += frame.length;
      }
      this.#updateHeader(this.#descriptor);
      renameSync(`${this.#path}.new`, this.#path);
      return true;
    } catch (error) {
      this.#fail(error);
      return false;
    }
  }

  #updateHeader(descriptor: number): void {
    const header = this.#filesWithLeases.size > 0 ? LEASES_HEADER : HEADER;
    if (header !== this.#header) writeSync(descriptor, header, 0, header.length, 0);
    this.#header = header;
  }

  #noteFile(key: number, row: FileRow | undefined): void {
    if (row?.needsLeases === true) this.#filesWithLeases.add(key);
    else this.#filesWithLeases.delete(key);
  }

  *#collect(keysOf: (table: Table) => Iterable<number>): Generator<Change> {
    for (const [name, table] of this.#tables) {
      for (const key of keysOf(table)) {
        const row = table.source.rowOf(key);
        if (name === "files") this.#noteFile(key, row as FileRow | undefined);
        yield [name, key, row];
      }
      if (table.touched.size > 0) table.touched.clear();
    }
    this.#isTouched = false;
  }

  #fail(error: unknown): void {
    this.close();
    for (const path of [this.#path, `${this.#path}.new`]) rmSync(path, { force: true });
    this.#flushesUntilRetry = RETRY_FLUSHES;
    this.#onFailure(error);
  }

  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
    this.#flushesUntilRetry = Number.POSITIVE_INFINITY;
  }
}
