/**
 * Writes the namespace as a backup of Alluxio 2.9, from which a new journal of Alluxio can begin
 * (`alluxio.master.journal.init.from.backup`).
 *
 * Directories come before their children, as Alluxio needs them. Alluxio's next ids begin above
 * those that Rockpool may give out while the backup is on its way.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import { type InodeId, ROOT_INODE_ID } from "../../../base/common/ids.ts";
import { childOf, type Path, ROOT_PATH } from "../../../base/common/path.ts";
import type { KeyValueReader, KeyValueStore } from "../../../base/kv/kv.ts";
import type { World } from "../../../base/world/ports.ts";
import { Turns } from "../../../base/world/turns.ts";
import { sleep } from "../../../base/world/waiting.ts";
import {
  AddMountPointEntry,
  BlockContainerIdGeneratorEntry,
  BlockInfoEntry,
  ClusterInfoEntry,
  InodeDirectoryEntry,
  InodeDirectoryIdGeneratorEntry,
  InodeFileEntry,
  PathPropertiesEntry,
} from "../../../network/proto/gen/alluxio_journal.ts";
import { withoutEdits } from "../../model/edits/revisions.ts";
import { blockIdsOf, lengthAt } from "../../model/file_blocks.ts";
import type { DirectoryInode, FileInode, Inode } from "../../model/inode.ts";
import { NamespaceView } from "../../model/inode_tree.ts";
import { type MountTable, propertiesOf } from "../../model/mount_table.ts";
import { type PersistWait, waitsThrough } from "../../model/persist_wait_index.ts";
import type { BackupSink } from "../backup_file.ts";
import { directoryEntryOf, fileEntryOf } from "./entry_from_inode.ts";
import { ENTRY } from "./entry_reader.ts";
import { EntryWriter } from "./entry_writer.ts";

/** Children that are read at once. */
const PAGE = 256;
/**
 * Container ids left out for files that are created after the backup. Alluxio takes the next one
 * for its directories, whose ids then lie above all plain container ids.
 */
const CONTAINER_ID_GAP = 2 ** 32;
/** How long changes may take to reach the under stores before the backup is refused. */
const SETTLE_MS_MAX = 30_000;
const ASK_AGAIN_MS = 100;
const INTENTS_PAGE = 1000;

export type ExportOptions = {
  readonly store: Pick<KeyValueStore, "snapshot">;
  readonly sink: BackupSink;
  /** "local", "hdfs", or the kind of a store of objects. */
  readonly storeTypeOf: (ufsUri: string) => string;
  /** Decrypts the options of a mount, since Alluxio cannot. Left out: none are encrypted. */
  readonly openOptions?: (options: ReadonlyMap<string, string>) => ReadonlyMap<string, string>;
  readonly world: Pick<World, "clock" | "timers">;
  /** Called with the number of files and directories written so far. */
  readonly onProgress: (entryCount: number) => void;
};

function allWaits(rows: KeyValueReader): PersistWait[] {
  const waits: PersistWait[] = [];
  for (let after: PersistWait | null = null; ;) {
    const batch: PersistWait[] = waitsThrough(rows, Number.MAX_SAFE_INTEGER - 1, after);
    waits.push(...batch);
    after = batch.at(-1) ?? null;
    if (after === null) return waits;
  }
}

/** A directory whose children are being written. */
type Open = { readonly directory: DirectoryInode; readonly path: Path; after: string | null };

/** The number of changes that under stores do not have yet. */
function pendingIntents(view: NamespaceView): number {
  let count = 0;
  for (let after = 0; ;) {
    const rows = view.intents(after, INTENTS_PAGE);
    count += rows.filter(({ row }) => row.refusal === null).length;
    const last = rows[INTENTS_PAGE - 1];
    if (last === undefined) return count;
    after = last.id;
  }
}

/**
 * A snapshot in which the under stores have every change: Alluxio cannot carry out the rest.
 * @throws RockpoolError FAILED_PRECONDITION when changes keep coming
 */
async function settledSnapshot({ store, world }: Pick<ExportOptions, "store" | "world">) {
  const deadlineMs = world.clock.monotonicMs() + SETTLE_MS_MAX;
  for (;;) {
    const snapshot = store.snapshot();
    const count = pendingIntents(new NamespaceView(snapshot));
    if (count === 0) return snapshot;
    snapshot.close();
    if (world.clock.monotonicMs() > deadlineMs)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${count} changes are on their way to the under stores, and Alluxio could not carry them out`,
        "Stop all clients, see that the under stores answer, and make the backup again",
      );
    await sleep(ASK_AGAIN_MS, world);
  }
}

class Export {
  readonly #options: ExportOptions;
  readonly #view: NamespaceView;
  readonly #mounts: MountTable;
  readonly #writer: EntryWriter;
  /** When files that wait for it are to be persisted. */
  readonly #persistFromMs: ReadonlyMap<InodeId, number>;
  #entryCount = 0;

  constructor(options: ExportOptions, rows: KeyValueReader) {
    this.#options = options;
    this.#view = new NamespaceView(rows);
    this.#mounts = this.#view.mounts();
    this.#persistFromMs = new Map(
      allWaits(rows).map(({ fileId, fromMs }) => [this.#view.currentId(fileId), fromMs]),
    );
    this.#writer = new EntryWriter(options.sink);
  }

  async run(): Promise<number> {
    try {
      this.#addGenerators();
      await this.#addTree();
      this.#addRest();
      await this.#writer.end();
      return this.#entryCount;
    } finally {
      this.#writer.abort();
    }
  }

  #addGenerators(): void {
    const containerId = this.#view.ids().nextContainerId + CONTAINER_ID_GAP;
    const next = BlockContainerIdGeneratorEntry.encode({ nextContainerId: containerId + 1 });
    this.#writer.add(ENTRY.blockContainerIdGenerator, next);
    this.#writer.add(
      ENTRY.inodeDirectoryIdGenerator,
      InodeDirectoryIdGeneratorEntry.encode({
        containerId: BigInt(containerId),
        sequenceNumber: 0n,
      }),
    );
  }

  async #addTree(): Promise<void> {
    const turns = new Turns(this.#options.world);
    const root = this.#view.existing(ROOT_INODE_ID);
    const open: Open[] = [];
    const add = (inode: Inode, path: Path) => {
      if (inode.kind === "file") this.#addFile(asPlainFile(inode), path);
      else {
        const isMountPoint = inode.id !== ROOT_INODE_ID && this.#mounts.isMountPoint(path);
        const entry = InodeDirectoryEntry.encode(directoryEntryOf(inode, isMountPoint));
        this.#writer.add(ENTRY.inodeDirectory, entry);
        if (inode.childCount > 0) open.push({ directory: inode, path, after: null });
      }
      this.#entryCount += 1;
    };
    add(root, ROOT_PATH);
    // The last directory is continued first, so only one branch of the tree is open at a time.
    for (let at = open.at(-1); at !== undefined; at = open.at(-1)) {
      const { directory, path } = at;
      const children = this.#view.children(directory.id, at.after, PAGE);
      const last = children[PAGE - 1];
      if (last === undefined) open.splice(open.indexOf(at), 1);
      else at.after = last.name;
      for (const { id, name } of children) add(this.#view.existing(id), childOf(path, name));
      if (this.#writer.isFull) await this.#writer.flush();
      this.#options.onProgress(this.#entryCount);
      await turns.pause();
    }
  }

  #addFile(edited: FileInode, path: Path): void {
    const file = withoutEdits(edited); // Alluxio's workers derive offsets from block ids
    const { mount } = this.#mounts.resolve(path);
    const entry = fileEntryOf(file, this.#options.storeTypeOf(mount.ufsUri));
    const fromMs = this.#persistFromMs.get(file.id);
    const isWaiting = fromMs !== undefined && file.persistence === "NOT_PERSISTED";
    const state = isWaiting
      ? { persistenceState: "TO_BE_PERSISTED", shouldPersistTime: fromMs }
      : {};
    this.#writer.add(ENTRY.inodeFile, InodeFileEntry.encode({ ...entry, ...state }));
    for (const [index, blockId] of blockIdsOf(file).entries()) {
      const length = file.isCompleted ? lengthAt(file, index) : this.#view.blockRow(blockId);
      if (length !== null)
        this.#writer.add(ENTRY.blockInfo, BlockInfoEntry.encode({ blockId, length }));
    }
  }

  #addRest(): void {
    for (const row of this.#mounts.rows) {
      const { path, ufsUri, isReadOnly, isShared } = row;
      if (path === "/") continue; // Alluxio takes it from its configuration
      const kept = propertiesOf(row) ?? new Map<string, string>();
      const properties = this.#options.openOptions?.(kept) ?? kept;
      const mount = AddMountPointEntry.encode({
        alluxioPath: path,
        ufsPath: ufsUri,
        readOnly: isReadOnly,
        shared: isShared,
        properties: [...properties].map(([key, value]) => ({ key, value })),
        mountId: BigInt(row.mountId),
      });
      this.#writer.add(ENTRY.addMountPoint, mount);
    }
    for (const [path, properties] of this.#view.pathConfigurations()) {
      const values = new Map(properties.map(({ name, value }) => [name, value]));
      this.#writer.add(
        ENTRY.pathProperties,
        PathPropertiesEntry.encode({ path, properties: values }),
      );
    }
    const { clusterId } = this.#view.state();
    this.#writer.add(ENTRY.clusterInfo, ClusterInfoEntry.encode({ clusterId }));
  }
}

/**
 * @returns the number of files and directories
 * @throws RockpoolError FAILED_PRECONDITION while changes are on their way to under stores; errors
 * of the sink
 */
export async function exportToAlluxio(options: ExportOptions): Promise<number> {
  const snapshot = await settledSnapshot(options);
  try {
    await snapshot.check(new Turns(options.world).pause);
    return await new Export(options, snapshot).run();
  } finally {
    snapshot.close();
  }
}

/** Alluxio knows no links, so it gets the files that the store has for them. */
function asPlainFile(file: FileInode): FileInode {
  if ((file.extras?.linkOf ?? file.extras?.special) === undefined) return file;
  return { ...file, blockCount: Math.ceil(file.lengthBytes / file.blockSizeBytes) };
}
