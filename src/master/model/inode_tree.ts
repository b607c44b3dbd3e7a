/**
 * Reads the tree of inodes over the key-value rows. Pure; inode_editor.ts changes it.
 * @module
 */

import { type BlockId, type InodeId, ROOT_INODE_ID } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { CONFIGURED_PATH_BYTES_MAX, LIST_BATCH } from "../../base/common/limits.ts";
import { byteLengthOf, childOf, namesOf, type Path, ROOT_PATH } from "../../base/common/path.ts";
import type { KeyValueReader } from "../../base/kv/kv.ts";
import { type IdsRow, idsRow, type RestoreRow, restoreRow } from "./cluster_rows.ts";
import {
  type Inode,
  inodeRow,
  lengthRow,
  mountRow,
  NO_PARENT,
  type PathConfigurationRow,
  type PersistRow,
  pathConfigurationRow,
  persistRow,
  type StateRow,
  stateRow,
} from "./inode.ts";
import { type IntentRow, intentRow } from "./intent.ts";
import { MountTable } from "./mount_table.ts";
import { type FileWithCopies, filesWithCopies } from "./replication_index.ts";
import { Reservations } from "./reservations.ts";
import {
  dentryKey,
  IDS_KEY,
  idKey,
  idOfDentryValue,
  idOfKey,
  nameOfDentryKey,
  pathConfigurationKey,
  pathOfConfigurationKey,
  RESTORE_KEY,
  STATE_KEY,
  TABLE,
} from "./row_keys.ts";
import { RULES_TABLE, rulesOf } from "./rules.ts";
import { suspensionOf } from "./suspension.ts";
import type { TreeCache } from "./tree_cache.ts";

export type ChildEntry = { readonly name: string; readonly id: InodeId };

/**
 * Result of looking up a path: the inodes that exist, from the root on, and the names that are
 * missing after them.
 */
export type Walk = {
  readonly path: Path;
  readonly names: readonly string[];
  /** Never empty: the root always exists. */
  readonly inodes: readonly Inode[];
  readonly missing: readonly string[];
};

/** Cache of decoded inodes, which may be newer than their rows; null for removed ones. */
export interface InodeOverlay {
  get(id: InodeId): Inode | null | undefined;
  /** An inode was read from its row. */
  loaded(inode: Inode): void;
}

export const EMPTY_STATE: StateRow = {
  lastTimeMs: 0,
  nextIntentId: 1,
  nextDedupeNumber: 1,
  refusedIntentCount: 0,
  clusterId: "",
};
const EMPTY_IDS: IdsRow = { nextContainerId: 1, frozenBelow: 0 };

export function lastOf(walk: Walk): Inode {
  const inode = walk.inodes[walk.inodes.length - 1];
  invariant(inode !== undefined, "a walk has at least the root");
  return inode;
}

/** The inode that a path names; null when it does not exist. */
export function targetOf(walk: Walk): Inode | null {
  return walk.missing.length === 0 ? lastOf(walk) : null;
}

export class NamespaceView {
  readonly rows: KeyValueReader;
  readonly #overlay: InodeOverlay | null;
  readonly #cache: TreeCache | null;

  constructor(
    rows: KeyValueReader,
    overlay: InodeOverlay | null = null,
    cache: TreeCache | null = null,
  ) {
    this.rows = rows;
    this.#overlay = overlay;
    this.#cache = cache;
  }

  /** A row whose key is an id. It stays decoded until it changes. */
  cachedRow<T>(table: number, id: bigint, codec: { decode(bytes: Uint8Array): T }): T | null {
    const cached = this.#cache?.rowsOf<T>(table);
    const known = cached?.get(id);
    if (known !== undefined) return known;
    const row = this.#row(idKey(table, id), codec);
    cached?.set(id, row);
    return row;
  }

  /** A value that depends on one table. It stays cached until a row there changes. */
  #derived<T>(table: number, derive: () => T): T {
    const cached = this.#cache?.derived ?? [];
    if (cached[table] === undefined) cached[table] = derive();
    return cached[table] as T; // a table has one such value
  }

  #row<T>(key: Uint8Array, codec: { decode(bytes: Uint8Array): T }): T | null {
    const value = this.rows.get(key);
    return value === undefined ? null : codec.decode(value);
  }

  state(): StateRow {
    return this.#derived(TABLE.state, () => this.#row(STATE_KEY, stateRow) ?? EMPTY_STATE);
  }

  ids(): IdsRow {
    return this.#derived(TABLE.ids, () => this.#row(IDS_KEY, idsRow) ?? EMPTY_IDS);
  }

  /**
   * The backup that is being restored; null when there is none. Until it ends, the rows are no
   * complete namespace.
   */
  restoring(): RestoreRow | null {
    return this.#derived(TABLE.restore, () => this.#row(RESTORE_KEY, restoreRow));
  }

  /** Version of the rules that apply at this position in the log. */
  rules(): number {
    return this.#derived(RULES_TABLE, () => rulesOf(this.rows));
  }

  /** False until the first entry of a cluster's journal was applied. */
  isInitialized(): boolean {
    return this.inode(ROOT_INODE_ID) !== null;
  }

  inode(id: InodeId): Inode | null {
    const known = this.#overlay?.get(id);
    if (known !== undefined) return known;
    const inode = this.inodeInPassing(id);
    if (inode !== null) this.#overlay?.loaded(inode);
    return inode;
  }

  /** Like inode(), for a reader of very many: it does not change the cache. */
  inodeInPassing(id: InodeId): Inode | null {
    const known = this.#overlay?.get(id);
    if (known !== undefined) return known;
    return this.#row(idKey(TABLE.inode, id), inodeRow);
  }

  /** The current id of a file that was created with `id`. */
  currentId(id: InodeId): InodeId {
    const value = this.rows.get(idKey(TABLE.moved, id));
    return value === undefined ? id : idOfDentryValue(value);
  }

  childId(parentId: InodeId, name: string): InodeId | null {
    const known = this.#cache?.childId(parentId, name);
    if (known !== undefined) return known;
    const key = dentryKey(parentId, name);
    const value = this.rows.get(key);
    const id = value === undefined ? null : idOfDentryValue(value);
    // As in the row: half a surrogate pair becomes U+FFFD. The copy does not keep the whole path.
    this.#cache?.setChild(parentId, nameOfDentryKey(key), id);
    return id;
  }

  child(parentId: InodeId, name: string): Inode | null {
    const id = this.childId(parentId, name);
    return id === null ? null : this.existing(id);
  }

  /** Like inode(), but the inode must exist. */
  existing(id: InodeId): Inode {
    const inode = this.inode(id);
    invariant(inode !== null, "the inode of every directory entry exists");
    return inode;
  }

  /**
   * Up to `limit` children in byte order of their names, starting after a name (null: from the
   * first).
   */
  children(parentId: InodeId, afterName: string | null, limit: number): ChildEntry[] {
    const start = dentryKey(parentId, afterName === null ? "" : `${afterName}\0`);
    const end = dentryKey((parentId + 1n) as InodeId, "");
    const entries: ChildEntry[] = [];
    for (const { key, value } of this.rows.range({ start, end, limit }))
      entries.push({ name: nameOfDentryKey(key), id: idOfDentryValue(value) });
    return entries;
  }

  walk(path: Path): Walk {
    const names = this.#cache?.namesOf(path) ?? namesOf(path);
    const root = this.inode(ROOT_INODE_ID);
    invariant(root !== null, "a namespace in use has a root");
    const inodes: Inode[] = [root];
    let at: Inode = root;
    for (let depth = 0; depth < names.length; depth++) {
      const next = at.kind === "directory" ? this.child(at.id, names[depth] as string) : null;
      if (next === null) return { path, names, inodes, missing: names.slice(depth) };
      inodes.push(next);
      at = next;
    }
    return { path, names, inodes, missing: [] };
  }

  /** The path of an inode; null when it does not exist or is part of a removed tree. */
  pathOf(id: InodeId): Path | null {
    const inodes = this.chainOf(id);
    return inodes === null ? null : pathOfChain(inodes);
  }

  /**
   * The inodes from the root to this one; null when it does not exist or is part of a removed tree.
   */
  chainOf(id: InodeId): Inode[] | null {
    const chain: Inode[] = [];
    let at = this.inode(id);
    for (;;) {
      if (at === null) return null;
      chain.push(at);
      if (at.id === ROOT_INODE_ID) return chain.reverse();
      if (at.parentId === NO_PARENT) return null;
      at = this.inode(at.parentId);
    }
  }

  /** The length of a committed block of an incomplete file. */
  blockRow(id: BlockId): number | null {
    return this.#row(idKey(TABLE.block, id), lengthRow);
  }

  mounts(): MountTable {
    return this.#derived(TABLE.mount, () => {
      const rows = [...this.#range(TABLE.mount, null, Infinity)];
      const heldIds = suspensionOf(this.rows).held?.mountIds;
      return new MountTable(
        rows.map(({ value }) => mountRow.decode(value)),
        heldIds,
      );
    });
  }

  persistRow(fileId: InodeId): PersistRow | null {
    return this.#row(idKey(TABLE.persist, fileId), persistRow);
  }

  /** @param afterId null: from the first */
  persistRows(
    afterId: InodeId | null,
    limit: number,
  ): { readonly fileId: InodeId; readonly row: PersistRow }[] {
    return [...this.#range(TABLE.persist, afterId, limit)].map(({ key, value }) => ({
      fileId: idOfKey(key) as InodeId,
      row: persistRow.decode(value),
    }));
  }

  /** Files that are pinned, in order of their ids. */
  pinnedFiles(afterId: InodeId | null, limit: number): InodeId[] {
    const rows = this.#range(TABLE.pinned, afterId, limit);
    return [...rows].map(({ key }) => idOfKey(key) as InodeId);
  }

  /** Files with a minimum or maximum number of copies, in order of their ids. */
  filesWithCopies(afterId: InodeId | null, limit: number): FileWithCopies[] {
    return filesWithCopies(this.rows, afterId, limit);
  }

  /** Properties of exactly this path; null when there are none. */
  pathConfiguration(path: string): PathConfigurationRow | null {
    if (byteLengthOf(path) > CONFIGURED_PATH_BYTES_MAX) return null;
    return this.#row(pathConfigurationKey(path), pathConfigurationRow);
  }

  /** Properties that clients use as defaults, by path; in byte order of the paths. */
  pathConfigurations(): ReadonlyMap<string, PathConfigurationRow["properties"]> {
    return this.#derived(TABLE.pathConfiguration, () => {
      const byPath = new Map<string, PathConfigurationRow["properties"]>();
      for (const { key, value } of this.#range(TABLE.pathConfiguration, null, Infinity))
        byPath.set(pathOfConfigurationKey(key), pathConfigurationRow.decode(value).properties);
      return byPath;
    });
  }

  intent(id: number): IntentRow | null {
    return this.cachedRow(TABLE.intent, BigInt(id), intentRow);
  }

  intents(afterId: number, limit: number): { readonly id: number; readonly row: IntentRow }[] {
    return [...this.#range(TABLE.intent, BigInt(afterId), limit)].map(({ key, value }) => ({
      id: Number(idOfKey(key)),
      row: intentRow.decode(value),
    }));
  }

  /** All intents in log order, read in pages. */
  *allIntents(): Generator<{ readonly id: number; readonly row: IntentRow }> {
    for (let afterId: number | undefined = 0; afterId !== undefined;) {
      const page = this.intents(afterId, LIST_BATCH);
      yield* page;
      afterId = page[LIST_BATCH - 1]?.id;
    }
  }

  reservations(): Reservations {
    return this.#derived(TABLE.intent, () => {
      const reservations = new Reservations();
      for (const { id, row } of this.intents(0, Infinity)) reservations.set(id, row);
      return reservations;
    });
  }

  hasReclaimable(): boolean {
    return this.#derived(TABLE.reclaim, () => this.reclaimable(1).length > 0);
  }

  reclaimable(limit: number): InodeId[] {
    return [...this.#range(TABLE.reclaim, null, limit)].map(({ key }) => idOfKey(key) as InodeId);
  }

  #range(table: number, afterId: bigint | null, limit: number) {
    const start = afterId === null ? Uint8Array.of(table) : idKey(table, afterId + 1n);
    const end = Uint8Array.of(table + 1);
    return this.rows.range({ start, end, ...(limit === Infinity ? {} : { limit }) });
  }
}

function pathOfChain(inodes: readonly Inode[]): Path {
  return inodes.slice(1).reduce((path, { name }) => childOf(path, name), ROOT_PATH);
}
