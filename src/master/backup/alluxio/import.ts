/**
 * Converts a backup of Alluxio 2.9 to one of Rockpool, which is then restored like any other.
 *
 * Files keep their ids, since blocks on workers are named by them. Equal backups give equal rows on
 * every master, so that another leader can continue an interrupted restore. Alluxio's entries come
 * in the order of its tree, and rows must be in order of their keys, so they are sorted in a
 * scratch folder. Memory is needed for directories alone, some 8 B for each.
 *
 * Alluxio's backups do not hold the mount of the root, which stands in its configuration, and so it
 * comes from Rockpool's.
 * @module
 */
import { DecodeError } from "../../../base/common/bytes.ts";
import {
  type BlockId,
  containerIdOf,
  fileIdOf,
  type InodeId,
  ROOT_INODE_ID,
  ROOT_MOUNT_ID,
} from "../../../base/common/ids.ts";
import {
  CONFIGURED_PATH_BYTES_MAX,
  NAME_BYTES_MAX,
  PATH_BYTES_MAX,
  PATH_DEPTH_MAX,
  XATTR_BYTES_MAX,
} from "../../../base/common/limits.ts";
import { byteLengthOf } from "../../../base/common/path.ts";
import type { KeyValue } from "../../../base/kv/kv.ts";
import type { World } from "../../../base/world/ports.ts";
import { Turns } from "../../../base/world/turns.ts";
import {
  AddMountPointEntry,
  BlockContainerIdGeneratorEntry,
  BlockInfoEntry,
  ClusterInfoEntry,
  InodeDirectoryEntry,
  InodeFileEntry,
  PathPropertiesEntry,
} from "../../../network/proto/gen/alluxio_journal.ts";
import {
  type Inode,
  inodeRow,
  isFileRow,
  lengthRow,
  type MountRow,
  mountRow,
  pathConfigurationRow,
  STORE_SCHEMA_VERSION,
  stateRow,
} from "../../model/inode.ts";
import { persistWaitKey } from "../../model/persist_wait_index.ts";
import {
  dentryKey,
  dentryValue,
  idKey,
  idOfKey,
  pathConfigurationKey,
  STATE_KEY,
  TABLE,
} from "../../model/row_keys.ts";
import { type BackupSink, type BackupSummary, BackupWriter } from "../backup_file.ts";
import { GAP } from "../first_new_id.ts";
import { type DirectoryPlace, DirectoryTable } from "./directory_table.ts";
import { type AlluxioEntries, damagedBackup, ENTRY } from "./entry_reader.ts";
import { directoryOf, fileOf } from "./inode_from_entry.ts";
import { LeftBehind, type LeftBehindKind } from "./left_behind.ts";
import { SortedRows } from "./sorted_rows.ts";

const NOTHING = new Uint8Array(0);

/** Entries of Alluxio's backups that have no counterpart, by their number. */
const UNKNOWN: ReadonlyMap<number, string> = new Map([
  [30, "modes of under stores that were set for maintenance: set them again"],
  [32, "paths that were synchronized actively: a metadata sync interval replaces that"],
  [34, "states of the active synchronization"],
  ...[43, 44, 45, 46, 47, 48, 49, 50, 51].map(
    (kind) => [kind, "entries of the catalog service, which Rockpool does not have"] as const,
  ),
  [53, "load jobs: submit them again"],
  [54, "copy jobs: submit them again"],
]);

export type ImportOptions = {
  readonly entries: AlluxioEntries;
  readonly sink: BackupSink;
  /** An empty folder for sorting, with room for some 500 B for each file and directory. */
  readonly scratchFolder: string;
  /** The mount of the root, from the configuration. */
  readonly root: Pick<MountRow, "ufsUri" | "isReadOnly" | "isShared">;
  /** Why the store of a mount cannot be used; null when it can. */
  readonly refusalOf: (mount: MountRow) => string | null;
  readonly world: Pick<World, "clock" | "timers">;
  /** Called every few thousand files and directories. */
  readonly onProgress: (progress: ImportProgress) => void;
};
export type ImportProgress = {
  readonly step: "read" | "sorted";
  readonly entryCount: number;
  /** Number of all files and directories; null while they are read. */
  readonly totalCount: number | null;
};
export type ImportResult = BackupSummary & { readonly leftBehind: readonly LeftBehindKind[] };

const PROGRESS_EVERY = 4096;
/** Directories whose names are kept for messages; they take some 30 MB. */
const NAMES_MAX = 200_000;

class Import {
  readonly #options: ImportOptions;
  readonly #rows: SortedRows;
  readonly #directories = new DirectoryTable();
  readonly #leftBehind = new LeftBehind();
  /** Names of the first directories, for paths in messages. */
  readonly #names = new Map<InodeId, Pick<Inode, "name" | "parentId">>();
  /** Directories that are left behind, with all below them. */
  readonly #leftBehindIds = new Set<InodeId>();
  readonly #mounts: Omit<MountRow, "mountId">[] = [];
  /** Containers of files that were being written. */
  readonly #incomplete = new Set<bigint>();
  #nextContainerId = 0;
  /** Files with new ids, which lie behind those that Alluxio may have used since the backup. */
  #renumberedCount = 0;
  #clusterId = "";
  #entryCount = 0;

  constructor(options: ImportOptions) {
    this.#options = options;
    this.#rows = new SortedRows(options);
  }

  async run(): Promise<ImportResult> {
    const { entries, world } = this.#options;
    const turns = new Turns(world);
    try {
      await entries.read((kind, entry) => this.#take(kind, entry), turns.pause);
      this.#requireWhole();
      if (this.#incomplete.size > 0)
        await entries.readBlocks((kind, entry) => this.#takeBlock(kind, entry), turns.pause);
      this.#addMounts();
      this.#addState();
      return { ...(await this.#write(turns)), leftBehind: this.#leftBehind.list() };
    } finally {
      this.#rows.close();
    }
  }

  #requireWhole(): void {
    if (this.#directories.place(ROOT_INODE_ID) === null) throw damagedBackup("it has no root");
    if (this.#nextContainerId === 0) throw damagedBackup("it does not say which ids are used");
  }

  #take(kind: number, entry: Uint8Array): void {
    switch (kind) {
      case ENTRY.inodeFile:
        this.#takeFile(InodeFileEntry.decode(entry));
        break;
      case ENTRY.inodeDirectory:
        this.#takeDirectory(InodeDirectoryEntry.decode(entry));
        break;
      case ENTRY.blockInfo: // see #takeBlock
      case ENTRY.inodeDirectoryIdGenerator: // ids of new directories are container ids
        break;
      case ENTRY.blockContainerIdGenerator: {
        const { nextContainerId = 0 } = BlockContainerIdGeneratorEntry.decode(entry);
        this.#nextContainerId = Math.max(this.#nextContainerId, nextContainerId);
        break;
      }
      case ENTRY.addMountPoint:
        this.#takeMount(AddMountPointEntry.decode(entry));
        break;
      case ENTRY.pathProperties:
        this.#takePathProperties(PathPropertiesEntry.decode(entry));
        break;
      case ENTRY.clusterInfo:
        this.#clusterId = ClusterInfoEntry.decode(entry).clusterId ?? "";
        break;
      default: {
        const what = UNKNOWN.get(kind);
        if (what === undefined) throw new DecodeError(`Backups have no entries of kind ${kind}`);
        this.#leftBehind.note(what, "");
      }
    }
  }

  #takeDirectory(entry: InodeDirectoryEntry): void {
    const directory = directoryOf(entry);
    const isRoot = directory.id === ROOT_INODE_ID;
    const place = isRoot ? { depth: 0, pathBytes: 1 } : this.#placeOf(directory);
    if (place === null) return;
    if (this.#directories.place(directory.id) !== null)
      throw damagedBackup(`it has two directories with the id ${directory.id}`);
    this.#directories.add(directory.id, place);
    if (this.#names.size < NAMES_MAX) {
      const { name, parentId } = directory;
      this.#names.set(directory.id, { name, parentId });
    }
    this.#addInode(directory);
  }

  #takeFile(entry: InodeFileEntry): void {
    const file = fileOf(entry);
    if (this.#placeOf(file) === null) return;
    if (!file.isCompleted) {
      this.#incomplete.add(containerIdOf(file.id));
      this.#leftBehind.note(
        "files that were being written: they came along, and cannot be continued. Remove them",
        this.#pathOf(file),
      );
    }
    if (file.persistence === "TO_BE_PERSISTED") {
      // The leader schedules it as soon as it leads, or at the time that its client chose.
      const fromMs = Math.max(0, entry.shouldPersistTime ?? 0);
      this.#rows.add({ key: persistWaitKey({ fromMs, fileId: file.id }), value: NOTHING });
      this.#addInode({ ...file, persistence: "NOT_PERSISTED" });
    } else if (file.isInUfs && file.lostSequences.length > 0) {
      // Clients compute offsets in the store from the ids of blocks, so none may be missing.
      const id = fileIdOf(BigInt(this.#nextContainerId + GAP + this.#renumberedCount++));
      this.#addInode({ ...file, id, lostSequences: [] });
    } else this.#addInode(file);
  }

  /** Null for an inode that is left behind, which is noted. */
  #placeOf(inode: Inode): DirectoryPlace | null {
    const { name, parentId, id } = inode;
    const parent = this.#directories.place(parentId);
    if (parent === null) {
      if (this.#leftBehindIds.has(parentId)) return this.#leave(inode);
      throw damagedBackup(`inode ${id} "${name}" comes without its directory ${parentId}`);
    }
    if (name === "" || name.includes("/"))
      throw damagedBackup(`inode ${id} has the name "${name}"`);
    const nameBytes = byteLengthOf(name);
    const depth = parent.depth + 1;
    const pathBytes = parent.pathBytes + (parent.depth === 0 ? 0 : 1) + nameBytes;
    const isTooLong =
      nameBytes > NAME_BYTES_MAX || pathBytes > PATH_BYTES_MAX || depth > PATH_DEPTH_MAX;
    return isTooLong ? this.#leave(inode) : { depth, pathBytes };
  }

  #leave(inode: Inode): null {
    if (inode.kind === "directory") this.#leftBehindIds.add(inode.id);
    this.#leftBehind.note(
      `files and directories left out: names have at most ${NAME_BYTES_MAX} B, paths ${PATH_BYTES_MAX} B and ${PATH_DEPTH_MAX} levels`,
      this.#pathOf(inode),
    );
    return null;
  }

  /** The path for messages, beginning with "…" when it is not known completely. */
  #pathOf({ name, parentId }: Pick<Inode, "name" | "parentId">): string {
    const names = [name];
    for (let at = parentId; at !== ROOT_INODE_ID;) {
      const directory = this.#names.get(at);
      names.push(directory?.name ?? "…");
      if (directory === undefined) return names.reverse().join("/");
      at = directory.parentId;
    }
    return `/${names.reverse().join("/")}`;
  }

  #addInode(inode: Inode): void {
    const { id, parentId, name, isPinned, xattr } = inode;
    const xattrBytes = Object.entries(xattr).reduce(
      (sum, [key, value]) => sum + byteLengthOf(key) + value.length,
      0,
    );
    const isTooLarge = xattrBytes > XATTR_BYTES_MAX;
    if (isTooLarge)
      this.#leftBehind.note(
        `extended attributes of more than ${XATTR_BYTES_MAX} B`,
        this.#pathOf(inode),
      );
    const kept = isTooLarge ? { ...inode, xattr: {} } : inode;
    this.#rows.add({ key: idKey(TABLE.inode, id), value: inodeRow.encode(kept) });
    if (isPinned && inode.kind === "file")
      this.#rows.add({ key: idKey(TABLE.pinned, id), value: NOTHING });
    if (id !== ROOT_INODE_ID) {
      this.#directories.countChild(parentId);
      this.#rows.add({ key: dentryKey(parentId, name), value: dentryValue(id) });
    }
    this.#entryCount += 1;
    if (this.#entryCount % PROGRESS_EVERY === 0)
      this.#options.onProgress({ step: "read", entryCount: this.#entryCount, totalCount: null });
  }

  /** Lengths of blocks are only needed for files that were being written. */
  #takeBlock(kind: number, entry: Uint8Array): void {
    if (kind !== ENTRY.blockInfo) return;
    const { blockId = 0n, length = 0 } = BlockInfoEntry.decode(entry);
    if (length > 0 && this.#incomplete.has(containerIdOf(blockId as BlockId)))
      this.#rows.add({ key: idKey(TABLE.block, blockId), value: lengthRow.encode(length) });
  }

  #takeMount(entry: AddMountPointEntry): void {
    const { alluxioPath: path = "", ufsPath: ufsUri = "", readOnly, shared, properties } = entry;
    if (path === "/") {
      this.#leftBehind.note("changed options of the root's mount: set them in the site file", path);
      return;
    }
    this.#mounts.push({
      ...{ path, ufsUri, isReadOnly: readOnly ?? false, isShared: shared ?? false },
      properties: properties.map(({ key = "", value = "" }) => ({ name: key, value })),
    });
  }

  #takePathProperties({ path = "", properties }: PathPropertiesEntry): void {
    if (properties.size === 0) return;
    if (byteLengthOf(path) > CONFIGURED_PATH_BYTES_MAX) {
      this.#leftBehind.note("properties of paths that are too long", path);
      return;
    }
    const sorted = [...properties]
      .map(([name, value]) => ({ name, value }))
      .sort((one, other) => (one.name < other.name ? -1 : 1));
    const value = pathConfigurationRow.encode({ properties: sorted });
    this.#rows.add({ key: pathConfigurationKey(path), value });
  }

  #addMounts(): void {
    const { root, refusalOf } = this.#options;
    let mountId = Number(ROOT_MOUNT_ID);
    const nested = this.#mounts.sort((one, other) => (one.path < other.path ? -1 : 1));
    for (const mount of [{ path: "/", ...root, properties: [] }, ...nested]) {
      const row = { ...mount, mountId: mountId++ };
      const refusal = mount.path === "/" ? null : refusalOf(row);
      if (refusal !== null)
        this.#leftBehind.note(
          "mounts that cannot be used: their files are listed, and cannot be read from the store",
          `${row.path} (${refusal})`,
        );
      this.#rows.add({
        key: idKey(TABLE.mount, BigInt(row.mountId)),
        value: mountRow.encode(row),
      });
    }
  }

  #addState(): void {
    const value = stateRow.encode({
      lastTimeMs: 0,
      nextIntentId: 1,
      nextDedupeNumber: 1,
      refusedIntentCount: 0,
      clusterId: this.#clusterId,
    });
    this.#rows.add({ key: STATE_KEY, value });
  }

  async #write(turns: Turns): Promise<BackupSummary> {
    const { sink, world, onProgress } = this.#options;
    const writer = new BackupWriter(sink);
    const renumbered = this.#renumberedCount;
    const header = {
      madeAtMs: world.clock.wallMs(),
      host: "Alluxio",
      clusterId: this.#clusterId,
      index: 0,
      term: 0,
      schemaVersion: STORE_SCHEMA_VERSION,
      nextContainerId: this.#nextContainerId + (renumbered === 0 ? 0 : GAP + renumbered),
    };
    await writer.begin(header);
    const rows = this.#finished();
    // An iterator that is not closed by the end of each block's loop.
    const oneBlock = { [Symbol.iterator]: () => ({ next: () => rows.next() }) };
    for (;;) {
      turns.begin();
      const last = await writer.writeBlock(oneBlock, () => turns.isOver());
      if (last === null) return { header, ...(await writer.end()) };
      onProgress({
        step: "sorted",
        entryCount: writer.entryCount,
        totalCount: this.#entryCount,
      });
      await turns.pause();
    }
  }

  /** All rows in order, with what is only known at the end. */
  *#finished(): Generator<KeyValue> {
    let last: Uint8Array = NOTHING;
    for (const { key, value } of this.#rows.sorted()) {
      if (Buffer.compare(last, key) === 0)
        throw damagedBackup(
          key[0] === TABLE.dentry
            ? `a directory has two children named "${Buffer.from(key.subarray(9)).toString()}"`
            : `the id ${idOfKey(key)} occurs twice`,
        );
      last = key;
      yield { key, value: this.#withChildCount(key, value) };
    }
  }

  #withChildCount(key: Uint8Array, value: Uint8Array): Uint8Array {
    if (key[0] !== TABLE.inode || isFileRow(value)) return value;
    const childCount = this.#directories.childCount(idOfKey(key));
    if (childCount === 0) return value;
    const inode = inodeRow.decode(value);
    return inodeRow.encode(inode.kind === "directory" ? { ...inode, childCount } : inode);
  }
}

/**
 * @throws RockpoolError INVALID_ARGUMENT when the source is no backup of Alluxio; DATA_LOSS when it
 * is damaged; RESOURCE_EXHAUSTED when the scratch folder is full
 */
export function importAlluxioBackup(options: ImportOptions): Promise<ImportResult> {
  return new Import(options).run();
}
