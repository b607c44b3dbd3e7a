/**
 * The log of a mount's rows (rows.ts). It need not outlive the kernel, so it is never synced.
 *
 *     0        4         8
 *     | "RPMS" | version | frame | frame | …            numbers are little-endian
 *
 *     frame:   | length, 4 bytes | [table, key, row or undefined][] in V8's serialization format |
 *
 * The first frames are a snapshot. A torn last frame is ignored, since nothing has relied on it.
 * Version 1 has the same frames. It is read if each row of a file has the field `needsLeases`: the
 * drafts of other logs can have forms that this build would misread.
 * @module
 */
import { closeSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { deserialize, serialize } from "node:v8";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Recorder, RowSource, SavedState, SavedTable, TableName } from "./rows.ts";

export const LOG_VERSION = 2;
const HEADER_BYTES = 8;
const headerOf = (version: number) => Buffer.from([...Buffer.from("RPMS"), version, 0, 0, 0]);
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
  for (let at = HEADER_BYTES; at + LENGTH_BYTES <= log.length;) {
    const end = at + LENGTH_BYTES + log.readUInt32LE(at);
    if (end > log.length) return;
    // A copy, since byte arrays in rows keep what they are decoded from.
    yield* deserialize(Buffer.from(log.subarray(at + LENGTH_BYTES, end))) as Change[];
    at = end;
  }
}

/** @param path of the state folder or its log */
export function stateTooOld(path: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${path} is the state of a mount that is too old for this version to take over`,
    "Close its files, unmount it and mount again. On Kubernetes, restart the pods that use it",
  );
}

/** @throws RockpoolError FAILED_PRECONDITION for another version of the format */
export function readStateLog(path: string): SavedState {
  const log = readFileSync(path);
  const hasVersion = (version: number) => headerOf(version).equals(log.subarray(0, HEADER_BYTES));
  if (!hasVersion(LOG_VERSION) && !hasVersion(1))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${path} is no state of a mount that this version can read`,
      "Use the version that runs the mount, or unmount it and mount again",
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
  if (hasVersion(1) && [...state.files.rows.values()].some((row) => !("needsLeases" in row)))
    throw stateTooOld(path);
  return state;
}

export class StateLog implements Recorder {
  readonly #path: string;
  readonly #onFailure: (error: unknown) => void;
  readonly #tables = new Map<TableName, Table>();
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
      writeFileSync(this.#descriptor, headerOf(LOG_VERSION));
      this.#remainingBytes = SLACK_BYTES;
      for (const frame of framesOf(this.#collect(allKeysOf))) {
        writeFileSync(this.#descriptor, frame);
        this.#remainingBytes += frame.length;
      }
      renameSync(`${this.#path}.new`, this.#path);
      return true;
    } catch (error) {
      this.#fail(error);
      return false;
    }
  }

  *#collect(keysOf: (table: Table) => Iterable<number>): Generator<Change> {
    for (const [name, table] of this.#tables) {
      for (const key of keysOf(table)) yield [name, key, table.source.rowOf(key)];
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
