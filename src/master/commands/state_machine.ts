/**
 * The replicated state of the masters: the journal changes it, all other parts read it.
 *
 * Pure. Every batch of entries is one transaction, which also stores the position in the log, so a
 * crash leaves either both or neither. Decoded inodes, and the rows that nearly every call needs
 * (tree_cache.ts), are cached for readers and for the next entries. Each commit updates the caches
 * in the same turn of the event loop, so that they always equal the rows. Standby masters keep no
 * other part of the rows in memory, so installing an image only needs to empty the caches.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { DecodeError } from "../../base/common/bytes.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { DEDUPE_ENTRIES_MAX } from "../../base/common/limits.ts";
import type { Path } from "../../base/common/path.ts";
import type { KeyValueReader, KeyValueStore, KeyValueTransaction } from "../../base/kv/kv.ts";
import type { CommittedEntry, StateMachine } from "../../consensus/journal/api/journal_system.ts";
import type { StatePosition } from "../../consensus/raft/messages.ts";
import { MIGRATION, type Migration } from "../migration/migration.ts";
import { type Command, decodeEntry } from "../model/command.ts";
import { type Inode, positionRow, STORE_SCHEMA_VERSION } from "../model/inode.ts";
import { type Changes, NamespaceEditor, type StoreChange } from "../model/inode_editor.ts";
import { NamespaceView, type Walk } from "../model/inode_tree.ts";
import { asksForCopies } from "../model/replication_index.ts";
import { POSITION_KEY } from "../model/row_keys.ts";
import { extendIndexes, indexProgress, putIndexProgress } from "../model/store_indexes.ts";
import { noting, TreeCache } from "../model/tree_cache.ts";
import {
  extendUsage,
  putUsageProgress,
  type UsageProgress,
  usageProgress,
} from "../model/usage_index.ts";
import { type ApplyResult, applyEntry } from "./apply.ts";

export type MasterStateOptions = {
  /** Results remembered for retries. The same on every master of a cluster. */
  readonly dedupeEntriesMax: number;
  /** Decoded inodes kept for readers; each takes about 600 B. */
  readonly inodeCacheEntriesMax: number;
  /** Inodes that are counted for quotas with each batch of entries, until all are. */
  readonly countedAtOnce: number;
};

export const MASTER_STATE_DEFAULTS: MasterStateOptions = {
  dedupeEntriesMax: DEDUPE_ENTRIES_MAX,
  inodeCacheEntriesMax: 50_000,
  countedAtOnce: 200, // a millisecond
};

export type MasterState = {
  readonly stateMachine: StateMachine<ApplyResult>;
  readonly store: KeyValueStore;
  /** Reads the last committed state; for use within one turn of the event loop. */
  readonly view: NamespaceView;
  /** Handles the data that earlier releases have left in this state. */
  readonly migration: Migration;
  /**
   * Continues to build this master's own indexes (store_indexes.ts), which are missing or outdated
   * after an upgrade.
   * @returns whether they are complete
   */
  extendIndexes(rowsMax: number): boolean;
  /** Whether there are quotas, and so sums of what is used (usage_index.ts). */
  hasQuotas(): boolean;
  /** False while the sums are incomplete. */
  isUsageCounted(): boolean;
  /** Continues to count what is used. @returns whether all is counted */
  extendUsage(rowsMax: number): boolean;
  /** Called after each commit, as are the next three. @returns removes the listener */
  onChanges(listener: (changes: Changes) => void): () => void;
  /** The commands that succeeded. */
  onCommands(listener: (commands: readonly Command[]) => void): void;
  /** The changed files that are complete and have a number of copies. */
  onCopiesWanted(listener: (fileIds: readonly InodeId[]) => void): void;
  onStoreChange(listener: (change: StoreChange) => void): () => void;
};

/** Evicts the oldest entry first; simple, since a miss costs only a decode. */
class InodeCache extends BoundedMap<InodeId, Inode> {
  loaded(inode: Inode): void {
    this.set(inode.id, inode);
  }

  changed(id: InodeId, inode: Inode | null): void {
    if (inode === null) this.delete(id);
    else this.loaded(inode);
  }
}

/** More than the calls that are under way between two commits. */
const WALKS_MAX = 256;

/** The view of readers. The steps of a call walk its path many times, and share one walk. */
class CommittedView extends NamespaceView {
  readonly #walks = new Map<Path, Walk>();

  override walk(path: Path): Walk {
    const known = this.#walks.get(path);
    if (known !== undefined) return known;
    if (this.#walks.size === WALKS_MAX) this.forgetWalks();
    const walk = super.walk(path);
    this.#walks.set(path, walk);
    return walk;
  }

  forgetWalks(): void {
    this.#walks.clear();
  }
}

const NOWHERE: StatePosition = { index: 0, term: 0, membership: null };

/**
 * The log position of the rows.
 * @throws RockpoolError FAILED_PRECONDITION when another version of the schema wrote them
 */
export function positionOf(rows: KeyValueReader): StatePosition {
  const value = rows.get(POSITION_KEY);
  if (value === undefined) return NOWHERE;
  const refused = (what: string, cause?: unknown) =>
    new RockpoolError(
      "FAILED_PRECONDITION",
      `The metadata is ${what}, and this program reads version ${STORE_SCHEMA_VERSION}`,
      "Start the build that wrote it, or let this master get its state from another one: format it and start it again",
      { cause },
    );
  try {
    const { schemaVersion, ...position } = positionRow.decode(value);
    if (schemaVersion !== STORE_SCHEMA_VERSION) throw refused(`of version ${schemaVersion}`);
    return position;
  } catch (error) {
    if (error instanceof DecodeError) throw refused("of an unknown version", error);
    throw error;
  }
}

function filesWanting(changed: ReadonlyMap<InodeId, Inode | null>): InodeId[] {
  const found: InodeId[] = [];
  for (const [id, inode] of changed)
    if (inode?.kind === "file" && inode.isCompleted && (inode.isPinned || asksForCopies(inode)))
      found.push(id);
  return found;
}

export function createMasterState({
  store,
  options = {},
  onBlocksRemoved,
}: {
  readonly store: KeyValueStore;
  readonly options?: Partial<MasterStateOptions>;
  /** Called on every master after a commit removed blocks, or freed their copies. */
  readonly onBlocksRemoved: (blockIds: readonly BlockId[]) => void;
}): MasterState {
  const { dedupeEntriesMax, inodeCacheEntriesMax, countedAtOnce } = {
    ...MASTER_STATE_DEFAULTS,
    ...options,
  };
  const { replay } = MIGRATION;
  const cache = new InodeCache(inodeCacheEntriesMax);
  const tree = new TreeCache();
  const view = new CommittedView(store, cache, tree);
  const listeners = new Set<(changes: Changes) => void>();
  const onChanges: MasterState["onChanges"] = (listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  let position = positionOf(store);
  let indexes = indexProgress(store, position.index);
  let usage = usageProgress(store, position.index);
  /** Restored inodes may lack their parents until the end. */
  const isCounted = () => usage.step === "none" || usage.step === "done";
  const isCounting = ({ step }: UsageProgress, rows: NamespaceView) =>
    (step === "clear" || step === "fill") && rows.restoring() === null;

  const transact = <T>(body: (transaction: KeyValueTransaction) => T): T => {
    try {
      return store.transact((transaction) => body(noting(transaction, tree)));
    } catch (error) {
      tree.clear();
      throw error;
    }
  };

  const apply = (entries: readonly CommittedEntry[], through: StatePosition): ApplyResult[] => {
    invariant(through.index >= position.index, "the applied index never goes back");
    const reached = { ...through, membership: through.membership ?? position.membership };
    const results: ApplyResult[] = [];
    const { changes, counted } = transact((transaction) => {
      const editor = new NamespaceEditor(transaction, usage, { tree, inodes: cache });
      // Several commands may share an entry.
      let last = position.index + 1;
      for (const { index, payload } of entries) {
        invariant(
          index >= last && index <= through.index,
          "entries are applied once, in log order",
        );
        last = index;
        results.push(applyEntry(editor, decodeEntry(payload), { dedupeEntriesMax, replay }));
      }
      const row = { schemaVersion: STORE_SCHEMA_VERSION, ...reached };
      transaction.put(POSITION_KEY, positionRow.encode(row));
      putIndexProgress(transaction, reached.index, indexes);
      const flushed = editor.flush();
      const counted = isCounting(flushed, editor.view)
        ? extendUsage(transaction, flushed, countedAtOnce)
        : flushed;
      putUsageProgress(transaction, reached.index, usage, counted);
      return { changes: editor.changes, counted };
    });
    position = reached;
    usage = counted;
    for (const [id, inode] of changes.inodes) cache.changed(id, inode);
    view.forgetWalks();
    for (const tell of listeners) tell(changes);
    if (changes.removedBlocks.length > 0) onBlocksRemoved(changes.removedBlocks);
    return results;
  };

  const writeImage = async (path: string): Promise<StatePosition> => {
    const written = position; // the state at the time of this call
    await store.writeImage(path);
    return written;
  };

  const installImage = async (path: string, imageBytes: number): Promise<StatePosition> => {
    // Called too when the install fails after the rows were replaced. Blocks that the skipped
    // entries removed are not announced to workers; these learn of it when they report the blocks.
    await store.installImage(path, imageBytes, positionOf, () => {
      cache.clear();
      view.forgetWalks();
      tree.clear();
      position = positionOf(store);
      indexes = indexProgress(store, position.index);
      usage = usageProgress(store, position.index);
    });
    return position;
  };

  return {
    stateMachine: { position: () => position, apply, writeImage, installImage },
    store,
    view,
    migration: MIGRATION,
    extendIndexes(rowsMax) {
      if (indexes.step === "done") return true;
      indexes = store.transact((transaction) => {
        const reached = extendIndexes(transaction, indexes, rowsMax);
        putIndexProgress(transaction, position.index, reached);
        return reached;
      });
      return indexes.step === "done";
    },
    hasQuotas: () => usage.step !== "none",
    isUsageCounted: isCounted,
    extendUsage(rowsMax) {
      if (!isCounting(usage, view)) return isCounted();
      const before = usage;
      usage = store.transact((transaction) => {
        const reached = extendUsage(transaction, before, rowsMax);
        putUsageProgress(transaction, position.index, before, reached);
        return reached;
      });
      return isCounted();
    },
    onChanges,
    onCommands: (tell) => onChanges(({ applied }) => applied.length > 0 && tell(applied)),
    onCopiesWanted: (tell) =>
      onChanges(({ inodes }) => {
        const fileIds = filesWanting(inodes);
        if (fileIds.length > 0) tell(fileIds);
      }),
    onStoreChange: (tell) => onChanges(({ storeChanges }) => storeChanges.forEach(tell)),
  };
}
