/**
 * Lets consecutive transactions of the store share one transaction of LMDB.
 *
 * Each commit of LMDB copies and writes every page that it touches, and the next read must begin a
 * read transaction. So LMDB's transaction stays open until `commit`, and serves all reads.
 *
 * LMDB can only abort it as a whole. A redo log in memory then restores the rows of the earlier
 * transactions, so readers never see an older state:
 *
 *     (key, nullable value) …       as byte strings of common/bytes.ts
 * @module
 */
import { ABORT, type RootDatabase } from "lmdb";
import { ByteReader, ByteWriter } from "../common/bytes.ts";
import type { RowCodec } from "./lmdb_row.ts";

/** Also limits the dirty pages, which LMDB keeps in memory. */
const REDO_BYTES_MAX = 128 * 1024;

export type Database = RootDatabase<Uint8Array, Uint8Array>;

/** Complete transactions are lost, so the store is older than its readers have seen it. */
export class RedoError extends Error {}

export class LmdbWrites {
  readonly #database: Database;
  readonly #codec: RowCodec;
  #redo = new ByteWriter();
  /** The length of the redo log at the end of the last complete transaction. */
  #completeBytes = 0;
  /** Ends LMDB's transaction; null while there is none. */
  #end: ((result?: typeof ABORT) => void) | null = null;

  constructor(database: Database, codec: RowCodec) {
    this.#database = database;
    this.#codec = codec;
  }

  get isFull(): boolean {
    return this.#redo.lengthBytes >= REDO_BYTES_MAX;
  }

  /**
   * Runs one transaction of the store, whose `body` calls `write`.
   * @param commits asked after `body`: whether to commit at once
   */
  transact<T>(body: () => T, commits: () => boolean): T {
    try {
      this.#begin();
      const result = body();
      if (commits()) this.#commit();
      this.#completeBytes = this.#redo.lengthBytes;
      return result;
    } catch (error) {
      this.#rollBack();
      throw error;
    }
  }

  /** @param value null removes the row */
  write(key: Uint8Array, value: Uint8Array | null): void {
    // In a transaction these calls are synchronous, and the promises that they return are settled.
    if (value === null) void this.#database.remove(key);
    else {
      this.#codec.prepare(key, value);
      void this.#database.put(key, value);
    }
    this.#redo.bytes(key);
    this.#redo.bool(value !== null);
    if (value !== null) this.#redo.bytes(value);
  }

  /** Commits the complete transactions. If that fails, they remain pending. */
  commit(): void {
    if (this.#end === null) return;
    this.transact(
      () => {},
      () => true,
    );
  }

  /** Drops what is not committed. */
  abort(): void {
    this.#finish(ABORT);
    this.#redo = new ByteWriter();
    this.#completeBytes = 0;
  }

  #begin(): void {
    if (this.#end !== null) return;
    // The binding ends its transaction when the result resolves. A promise would do so a turn late.
    const result = {
      // biome-ignore lint/suspicious/noThenProperty: see above
      then: (end: (result?: typeof ABORT) => void) => {
        this.#end = end;
      },
    };
    this.#database.transactionSync(() => result);
  }

  #commit(): void {
    this.#finish();
    if (this.#redo.lengthBytes > 2 * REDO_BYTES_MAX) this.#redo = new ByteWriter();
    else this.#redo.reset();
  }

  #finish(result?: typeof ABORT): void {
    const end = this.#end;
    this.#end = null;
    end?.(result);
    // Otherwise a read transaction that began earlier would still show the old state.
    this.#database.resetReadTxn();
  }

  #rollBack(): void {
    const complete = new ByteReader(this.#redo.view(), 0, this.#completeBytes);
    this.abort();
    try {
      if (complete.remainingBytes > 0) this.#begin();
      while (complete.remainingBytes > 0)
        this.write(complete.bytes(), complete.bool() ? complete.bytes() : null);
    } catch (cause) {
      this.abort(); // a part of a transaction must never be committed
      throw new RedoError("the latest transactions could not be restored", { cause });
    }
    this.#completeBytes = this.#redo.lengthBytes;
  }
}
