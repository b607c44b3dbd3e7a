/**
 * Decoded rows that nearly every call needs: names in directories, mounts, settings of paths.
 *
 * Pure. The cache equals the rows of the last commit, or of the running transaction. All changes go
 * through {@link noting}, which forgets what they replace. After a transaction that failed, and
 * after the rows were replaced, the cache must be cleared.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { namesOf, type Path } from "../../base/common/path.ts";
import type { KeyValueTransaction } from "../../base/kv/kv.ts";
import { idsRow } from "./cluster_rows.ts";
import { stateRow } from "./inode.ts";
import { intentRow } from "./intent.ts";
import type { Reservations } from "./reservations.ts";
import { idOfKey, nameOfDentryKey, TABLE } from "./row_keys.ts";

/** About 100 B each. When there are more, all are forgotten; a miss costs only a read of a row. */
const NAMES_MAX = 200_000;
/** Applies to each table that is read through {@link TreeCache.rowsOf}. */
const ROWS_MAX = 4096;
/** More than the calls that are under way. */
const PATHS_MAX = 256;

/** Rows that nearly every commit writes, and the next one reads. */
const COUNTERS = new Map<number, { decode(bytes: Uint8Array): unknown }>([
  [TABLE.state, stateRow],
  [TABLE.ids, idsRow],
]);

export class TreeCache {
  /** By table: what is derived from all its rows. Undefined: not known. */
  readonly derived = new Array<unknown>(256).fill(undefined);
  /** Ids by directory and name; null for names that do not exist. */
  readonly #children = new Map<InodeId, Map<string, InodeId | null>>();
  #nameCount = 0;
  readonly #names = new BoundedMap<Path, readonly string[]>(PATHS_MAX);
  readonly #rows = new Map<number | undefined, BoundedMap<bigint, unknown>>();

  /** The decoded rows of a table whose keys are ids; null for a row that does not exist. */
  rowsOf<T>(table: number): BoundedMap<bigint, T | null> {
    if (!this.#rows.has(table)) this.#rows.set(table, new BoundedMap(ROWS_MAX));
    return this.#rows.get(table) as BoundedMap<bigint, T | null>; // a table has one type of row
  }

  /** A path is walked many times. Its names are split off and hashed only once. */
  namesOf(path: Path): readonly string[] {
    const known = this.#names.get(path);
    if (known !== undefined) return known;
    const names = namesOf(path);
    this.#names.set(path, names);
    return names;
  }

  /** Undefined: not known. */
  childId(parentId: InodeId, name: string): InodeId | null | undefined {
    return this.#children.get(parentId)?.get(name);
  }

  setChild(parentId: InodeId, name: string, id: InodeId | null): void {
    if (this.#nameCount >= NAMES_MAX) this.#forgetNames();
    let names = this.#children.get(parentId);
    if (names === undefined) {
      names = new Map();
      this.#children.set(parentId, names);
    }
    const countBefore = names.size;
    names.set(name, id);
    this.#nameCount += names.size - countBefore;
  }

  #forgetNames(): void {
    this.#children.clear();
    this.#nameCount = 0;
  }

  /** @param value null when the row is removed */
  changed(key: Uint8Array, value: Uint8Array | null): void {
    const rows = this.#rows.get(key[0]);
    if (value === null) rows?.set(idOfKey(key), null);
    else rows?.delete(idOfKey(key));
    const table = key[0] ?? 0;
    if (table === TABLE.dentry) this.#forgetName(key);
    else if (table === TABLE.intent) {
      const reservations = this.derived[table] as Reservations | undefined;
      if (reservations === undefined) return;
      const [id, row] = [idOfKey(key), value && intentRow.decode(value)];
      rows?.set(id, row);
      reservations.set(Number(id), row);
    } else this.derived[table] = value === null ? undefined : COUNTERS.get(table)?.decode(value);
  }

  #forgetName(key: Uint8Array): void {
    const parentId = idOfKey(key) as InodeId;
    const names = this.#children.get(parentId);
    if (names?.delete(nameOfDentryKey(key)) !== true) return;
    this.#nameCount -= 1;
    if (names.size === 0) this.#children.delete(parentId);
  }

  clear(): void {
    this.derived.fill(undefined);
    this.#rows.clear();
    this.#forgetNames();
  }
}

/** The same transaction, which tells the cache of every row that it changes. */
export function noting(transaction: KeyValueTransaction, cache: TreeCache): KeyValueTransaction {
  return {
    get: (key) => transaction.get(key),
    range: (options) => transaction.range(options),
    put(key, value) {
      cache.changed(key, value);
      transaction.put(key, value);
    },
    remove(key) {
      cache.changed(key, null);
      transaction.remove(key);
    },
  };
}
