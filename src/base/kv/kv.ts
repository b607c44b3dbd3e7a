/**
 * An ordered key-value store with transactions, which stores the metadata.
 *
 * Two implementations have the same contract, checked by one test: LMDB for the product
 * (`lmdb_kv.ts`) and an ordered map for the simulator and tests (`memory_kv.ts`). Keys are sorted
 * as unsigned bytes, and 1 to 1978 B long. Everything except images is synchronous: a transaction
 * runs in one turn of the event loop, so no other change can interfere.
 * @module
 */

export type KeyValue = { readonly key: Uint8Array; readonly value: Uint8Array };

export type RangeOptions = {
  /** First key, included. */
  readonly start: Uint8Array;
  /** End of the keys, excluded. */
  readonly end: Uint8Array;
  readonly limit?: number;
  readonly reverse?: boolean;
};

export interface KeyValueReader {
  /** The value, owned by the caller; undefined when there is none. */
  get(key: Uint8Array): Uint8Array | undefined;
  /**
   * Rows in order of their keys. They are consistent only while the caller does not await: read a
   * limited batch, then continue after its last key.
   */
  range(options: RangeOptions): Iterable<KeyValue>;
}

/**
 * A consistent view of the store at the time of the snapshot, which later commits do not change.
 */
export interface KeyValueSnapshot extends KeyValueReader {
  /**
   * Makes sure that no row is damaged or missing.
   * @param pause called between batches of rows
   * @throws RockpoolError DATA_LOSS
   */
  check(pause: () => Promise<void>): Promise<void>;
  /**
   * Must be called soon: until then the store cannot reuse the space of removed and overwritten
   * rows.
   */
  close(): void;
}

export interface KeyValueTransaction extends KeyValueReader {
  put(key: Uint8Array, value: Uint8Array): void;
  remove(key: Uint8Array): void;
}

export interface KeyValueStore extends KeyValueReader {
  /**
   * Runs `body` in one write transaction. Its reads see its own writes. When `body` throws, all its
   * changes are undone and the error is rethrown. After it returns, all reads see the changes. A
   * crash may lose the latest transactions, each as a whole: only the journal is durable.
   */
  transact<T>(body: (transaction: KeyValueTransaction) => T): T;
  /** Must not be called in a transaction. A snapshot ends when the store is closed or replaced. */
  snapshot(): KeyValueSnapshot;
  /**
   * Writes an image of the whole store at the time of the call to a new file, while transactions
   * continue. The file may not be durable yet when this resolves.
   * @throws errors of the file system (ENOSPC, EIO), or RockpoolError UNAVAILABLE when the store is
   * closed meanwhile, DATA_LOSS when rows are damaged; then no file is left
   */
  writeImage(path: string): Promise<void>;
  /**
   * Replaces all rows by the image in the first `imageBytes` of a file. After a crash there are the
   * old rows, the new ones, or none. There must be no writes meanwhile; reads may fail with
   * UNAVAILABLE.
   * @param accept checks the rows of the image before anything is replaced; if it throws, nothing
   * changes and the error is rethrown
   * @param onReplaced called just before reads return the new rows, in the same turn
   * @throws RockpoolError FAILED_PRECONDITION when the file is not a valid image; nothing changes
   * then. Errors of the file system, after which the rows are the old ones or the new ones
   */
  installImage(
    path: string,
    imageBytes: number,
    accept: (rows: KeyValueReader) => void,
    onReplaced?: () => void,
  ): Promise<void>;
  close(): Promise<void>;
}
