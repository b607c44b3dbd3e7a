/**
 * Decoded rows that nearly every call needs: names in directories, mounts, settings of paths.
 *
 * Pure. The cache equals the rows of the last commit, or of the running transaction. All changes go
 * through {@link noting}, which forgets what they replace. After a transaction that failed, and
 * after the rows were replaced, the cache must be cleared.
 * @module
 */

import { BoundedMap } from "../../common/bounded_map.ts";
import type { InodeId } from "../../common/ids.ts";
import type { KeyValueTransaction } from "../../kv/kv.ts";
import { type IdsRow, idsRow, type RestoreRow } from "./cluster_rows.ts";
import { type StateRow, stateRow } from "./inode.ts";
import { intentRow } from "./intent.ts";
import type { MountTable } from "./mount_table.ts";
import type { Reservations } from "./reservations.ts";
import { idOfKey, nameOfDentryKey, TABLE } from "./row_keys.ts";
import { RULES_TABLE } from "./rules.ts";

/** About 100 B each. When there are more, all are forgotten; a miss costs only a read of a row. */
const NAMES_MAX = 200_000;
/** Applies to each table that is read through {@link TreeCache.rowsOf}. */
const ROWS_MAX = 4096;

type Properties = readonly { readonly name: string; readonly value: string }[];

export class TreeCache {
  state: StateRow | null = null;
  ids: IdsRow | null = null;
  mounts: MountTable | null = null;
  /** Undefined: not known. */
  restoring: RestoreRow | null | undefined;
  rules: number | null = null;
  reservations: Reservations | null = null;
  pathConfigurations: ReadonlyMap<string, Properties> | null = null;
  /** Ids by directory and name; null for names that do not exist. */
  readonly #children = new Map<InodeId, Map<string, InodeId | null>>();
  #nameCount = 0;
  readonly #rows = new Map<number | undefined, BoundedMap<bigint, unknown>>();

  /** The decoded rows of a table whose keys are ids; null for a row that does not exist. */
  rowsOf<T>(table: number): BoundedMap<bigint, T | null> {
    if (!this.#rows.has(table)) this.#rows.set(table, new BoundedMap(ROWS_MAX));
    return this.#rows.get(table) as BoundedMap<bigint, T | null>; // a table has one type of row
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
    switch (key[0]) {
      case TABLE.state:
        this.state = value && stateRow.decode(value);
        break;
      case TABLE.ids:
        this.ids = value && idsRow.decode(value);
        break;
      case TABLE.dentry:
        this.#forgetName(key);
        break;
      case TABLE.intent:
        this.reservations?.set(Number(idOfKey(key)), value && intentRow.decode(value));
        break;
      case TABLE.mount:
        this.mounts = null;
        break;
      case TABLE.pathConfiguration:
        this.pathConfigurations = null;
        break;
      case TABLE.restore:
        this.restoring = undefined;
        break;
      case RULES_TABLE:
        this.rules = null;
        break;
    }
  }

  #forgetName(key: Uint8Array): void {
    const parentId = idOfKey(key) as InodeId;
    const names = this.#children.get(parentId);
    if (names?.delete(nameOfDentryKey(key)) !== true) return;
    this.#nameCount -= 1;
    if (names.size === 0) this.#children.delete(parentId);
  }

  clear(): void {
    this.state = null;
    this.ids = null;
    this.#rows.clear();
    this.reservations = null;
    this.mounts = null;
    this.restoring = undefined;
    this.rules = null;
    this.pathConfigurations = null;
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
