/**
 * Replays Alluxio's journal, whose entries change earlier ones, and tells what is left as the
 * entries of a backup would.
 *
 * Files and directories are kept in a key-value store, so that memory does not grow with them:
 * ```
 * 1, id             the inode: 1 for a file or 2 for a directory, and the entry that creates it
 * 2, parent, id     nothing: each directory's children
 * 3, id of a block  its entry, while its file is being written
 * ```
 * @module
 */
import { DecodeError } from "../../../../base/common/bytes.ts";
import type { KeyValueReader, KeyValueStore, KeyValueTransaction } from "../../../../base/kv/kv.ts";
import {
  AddMountPointEntry,
  AddSyncPointEntry,
  BlockInfoEntry,
  DeleteBlockEntry,
  DeleteFileEntry,
  DeleteMountPointEntry,
  InodeDirectoryEntry,
  InodeFileEntry,
  NewBlockEntry,
  PathPropertiesEntry,
  RemovePathPropertiesEntry,
  RenameEntry,
  SetAclEntry,
  UpdateInodeDirectoryEntry,
  UpdateInodeEntry,
  UpdateInodeFileEntry,
} from "../../../../network/proto/gen/alluxio_journal.ts";
import { ENTRY, type TakeEntry } from "../entry_reader.ts";
import {
  type JournalInode,
  touched,
  updated,
  updatedDirectory,
  updatedFile,
  withAcl,
  withCopiesOfPin,
  withShared,
} from "./change_inode.ts";

/** Numbers of the fields of JournalEntry that change what earlier entries made. */
const CHANGE = {
  deleteFile: 6,
  deleteMountPoint: 8,
  rename: 19,
  deleteBlock: 29,
  setAcl: 31,
  addSyncPoint: 32,
  removeSyncPoint: 33,
  updateInode: 35,
  updateInodeDirectory: 36,
  updateInodeFile: 37,
  newBlock: 38,
  removePathProperties: 41,
} as const;

const INODE = 1;
const CHILD = 2;
const BLOCK = 3;
const FILE = 1;
const DIRECTORY = 2;
const ID_BYTES = 8;
/** Children that are read at once. */
const PAGE = 256;
const NOTHING = new Uint8Array(0);
const ROOT_ID = 0n;
/** The ids of a file's blocks have these bits of the file's id, and a number in the others. */
const CONTAINER_MASK = ~0xff_ffffn;

function keyOf(table: number, ...ids: readonly bigint[]): Buffer {
  const key = Buffer.alloc(1 + ID_BYTES * ids.length);
  key[0] = table;
  for (const [at, id] of ids.entries())
    key.writeBigUInt64BE(BigInt.asUintN(64, id), 1 + ID_BYTES * at);
  return key;
}

function read(rows: KeyValueReader, id: bigint): JournalInode | null {
  const row = rows.get(keyOf(INODE, id));
  if (row === undefined) return null;
  const entry = row.subarray(1);
  return row[0] === FILE
    ? { kind: "file", entry: InodeFileEntry.decode(entry) }
    : { kind: "directory", entry: InodeDirectoryEntry.decode(entry) };
}

function write(rows: KeyValueTransaction, inode: JournalInode): void {
  const [kind, entry] =
    inode.kind === "file"
      ? [FILE, InodeFileEntry.encode(inode.entry)]
      : [DIRECTORY, InodeDirectoryEntry.encode(inode.entry)];
  const row = new Uint8Array(1 + entry.length);
  row[0] = kind;
  row.set(entry, 1);
  rows.put(keyOf(INODE, inode.entry.id ?? 0n), row);
}

export class JournalReplay {
  readonly #store: KeyValueStore;
  readonly #mounts = new Map<string, Uint8Array>();
  readonly #pathProperties = new Map<string, Uint8Array>();
  readonly #syncPoints = new Map<string, Uint8Array>();
  /** The last entry of each other kind. */
  readonly #others = new Map<number, Uint8Array>();

  /** Files that are being written. */
  readonly #incomplete = new Set<bigint>();

  /** @param store an empty one */
  constructor(store: KeyValueStore) {
    this.#store = store;
  }

  /** Applies entries in one transaction. */
  transact(body: (rows: KeyValueTransaction) => void): void {
    this.#store.transact(body);
  }

  /** Adds an inode as it is, or replaces it. */
  put(rows: KeyValueTransaction, inode: JournalInode): void {
    const { id = 0n, parentId = 0n } = inode.entry;
    this.#write(rows, inode);
    if (id !== ROOT_ID) rows.put(keyOf(CHILD, parentId, id), NOTHING);
  }

  #write(rows: KeyValueTransaction, inode: JournalInode): void {
    write(rows, inode);
    if (inode.kind === "directory") return;
    const { id = 0n, completed = false } = inode.entry;
    if (!completed) this.#incomplete.add(id);
    else this.#forgetBlocks(rows, id);
  }

  #forgetBlocks(rows: KeyValueTransaction, fileId: bigint): void {
    if (!this.#incomplete.delete(fileId)) return;
    const range = { start: keyOf(BLOCK, fileId & CONTAINER_MASK), end: keyOf(BLOCK, fileId) };
    for (const { key } of [...rows.range(range)]) rows.remove(key);
  }

  /** @throws DecodeError when the entry does not fit those before */
  apply(rows: KeyValueTransaction, kind: number, entry: Uint8Array): void {
    switch (kind) {
      case ENTRY.inodeFile:
        this.#create(rows, { kind: "file", entry: InodeFileEntry.decode(entry) });
        break;
      case ENTRY.inodeDirectory:
        this.#create(rows, { kind: "directory", entry: InodeDirectoryEntry.decode(entry) });
        break;
      case CHANGE.deleteFile:
        this.#delete(rows, DeleteFileEntry.decode(entry));
        break;
      case CHANGE.rename:
        this.#rename(rows, RenameEntry.decode(entry));
        break;
      case CHANGE.updateInode:
        this.#update(rows, UpdateInodeEntry.decode(entry));
        break;
      case CHANGE.updateInodeDirectory: {
        const change = UpdateInodeDirectoryEntry.decode(entry);
        const inode = this.#get(rows, change.id);
        if (inode.kind === "directory")
          this.#write(rows, { ...inode, entry: updatedDirectory(inode.entry, change) });
        break;
      }
      case CHANGE.updateInodeFile: {
        const change = UpdateInodeFileEntry.decode(entry);
        const inode = this.#get(rows, change.id);
        if (inode.kind === "file")
          this.#write(rows, { ...inode, entry: updatedFile(inode.entry, change) });
        break;
      }
      case CHANGE.newBlock:
        this.#addBlock(rows, NewBlockEntry.decode(entry));
        break;
      case CHANGE.setAcl: {
        const change = SetAclEntry.decode(entry);
        this.#write(rows, withAcl(this.#get(rows, change.id), change));
        break;
      }
      case ENTRY.blockInfo: {
        const { blockId = 0n } = BlockInfoEntry.decode(entry);
        if (this.#incomplete.has(blockId | ~CONTAINER_MASK)) rows.put(keyOf(BLOCK, blockId), entry);
        break;
      }
      case CHANGE.deleteBlock:
        rows.remove(keyOf(BLOCK, DeleteBlockEntry.decode(entry).blockId ?? 0n));
        break;
      default:
        this.#applyOther(kind, entry);
    }
  }

  #applyOther(kind: number, entry: Uint8Array): void {
    switch (kind) {
      case ENTRY.addMountPoint:
        this.#mounts.set(AddMountPointEntry.decode(entry).alluxioPath ?? "", Buffer.from(entry));
        break;
      case CHANGE.deleteMountPoint:
        this.#mounts.delete(DeleteMountPointEntry.decode(entry).alluxioPath ?? "");
        break;
      case ENTRY.pathProperties:
        this.#pathProperties.set(PathPropertiesEntry.decode(entry).path ?? "", Buffer.from(entry));
        break;
      case CHANGE.removePathProperties:
        this.#pathProperties.delete(RemovePathPropertiesEntry.decode(entry).path ?? "");
        break;
      case CHANGE.addSyncPoint:
        this.#syncPoints.set(
          AddSyncPointEntry.decode(entry).syncpointPath ?? "",
          Buffer.from(entry),
        );
        break;
      case CHANGE.removeSyncPoint:
        this.#syncPoints.delete(AddSyncPointEntry.decode(entry).syncpointPath ?? "");
        break;
      default:
        this.#others.set(kind, Buffer.from(entry));
    }
  }

  #get(rows: KeyValueReader, id: bigint | undefined): JournalInode {
    const inode = read(rows, id ?? 0n);
    if (inode === null) throw new DecodeError(`Inode ${id} is changed, and does not exist`);
    return inode;
  }

  #create(rows: KeyValueTransaction, inode: JournalInode): void {
    const { pinned = false, id = 0n, parentId = 0n } = inode.entry;
    const copiesMin = inode.kind === "file" ? (inode.entry.replicationMin ?? 0) : 0;
    this.put(rows, withCopiesOfPin(inode, pinned || copiesMin > 0));
    if (id !== ROOT_ID && read(rows, parentId) === null)
      throw new DecodeError(`Inode ${id} is made in ${parentId}, which does not exist`);
  }

  #delete(rows: KeyValueTransaction, { id = 0n, opTimeMs = 0 }: DeleteFileEntry): void {
    const { parentId = 0n } = this.#get(rows, id).entry;
    this.#forgetBlocks(rows, id);
    rows.remove(keyOf(INODE, id));
    rows.remove(keyOf(CHILD, parentId, id));
    this.#touch(rows, parentId, opTimeMs);
  }

  #rename(rows: KeyValueTransaction, change: RenameEntry): void {
    const { id = 0n, newParentId: parentId, newName: name, opTimeMs = 0 } = change;
    if (parentId === undefined || name === undefined)
      throw new DecodeError(`The rename of inode ${id} is one of Alluxio 1`);
    const inode = this.#get(rows, id);
    const { parentId: oldParentId = 0n } = inode.entry;
    rows.remove(keyOf(CHILD, oldParentId, id));
    this.put(rows, withShared(inode, { parentId, name }));
    this.#touch(rows, oldParentId, opTimeMs);
    if (oldParentId !== parentId) this.#touch(rows, parentId, opTimeMs);
  }

  #touch(rows: KeyValueTransaction, id: bigint, timeMs: number): void {
    if (timeMs > 0) this.#write(rows, touched(this.#get(rows, id), timeMs));
  }

  #update(rows: KeyValueTransaction, change: UpdateInodeEntry): void {
    const inode = read(rows, change.id ?? 0n);
    // Access times are written later, perhaps after the end of the file.
    if (inode === null && change.lastAccessTimeMs !== undefined) return;
    this.#write(rows, updated(inode ?? this.#get(rows, change.id), change));
  }

  #addBlock(rows: KeyValueTransaction, { id = 0n }: NewBlockEntry): void {
    const inode = this.#get(rows, id);
    if (inode.kind === "directory") throw new DecodeError(`Directory ${id} gets a block`);
    const { blocks } = inode.entry;
    const next = (id & CONTAINER_MASK) | BigInt(blocks.length);
    this.#write(rows, { kind: "file", entry: { ...inode.entry, blocks: [...blocks, next] } });
  }

  /** Tells all that is left, directories before their children. */
  async entries(take: TakeEntry, pause: () => Promise<void>): Promise<void> {
    for (const [kind, entry] of this.#others) take(kind, entry);
    if (this.#tell(ROOT_ID, take) === "directory") await this.#tellChildren(take, pause);
    for (const entry of this.#mounts.values()) take(ENTRY.addMountPoint, entry);
    for (const entry of this.#pathProperties.values()) take(ENTRY.pathProperties, entry);
    for (const entry of this.#syncPoints.values()) take(CHANGE.addSyncPoint, entry);
  }

  /** Tells the blocks of files that were being written. */
  async blocks(take: TakeEntry, pause: () => Promise<void>): Promise<void> {
    for (const fileId of this.#incomplete) {
      const range = { start: keyOf(BLOCK, fileId & CONTAINER_MASK), end: keyOf(BLOCK, fileId) };
      for (const { value } of this.#store.range(range)) take(ENTRY.blockInfo, value);
      await pause();
    }
  }

  #tell(id: bigint, take: TakeEntry): JournalInode["kind"] | null {
    const row = this.#store.get(keyOf(INODE, id));
    if (row === undefined) return null;
    const isFile = row[0] === FILE;
    take(isFile ? ENTRY.inodeFile : ENTRY.inodeDirectory, row.subarray(1));
    return isFile ? "file" : "directory";
  }

  async #tellChildren(take: TakeEntry, pause: () => Promise<void>): Promise<void> {
    // The directories on the path to the current one, each with its next child.
    const open = [{ id: ROOT_ID, next: 0n }];
    for (let at = open.at(-1); at !== undefined; at = open.at(-1)) {
      const { id } = at;
      const start = keyOf(CHILD, id, at.next);
      let below: bigint | null = null;
      let count = 0;
      for (const { key } of this.#store.range({ start, end: keyOf(CHILD, id + 1n), limit: PAGE })) {
        const child = Buffer.from(key).readBigUInt64BE(1 + ID_BYTES);
        at.next = child + 1n;
        count += 1;
        if (this.#tell(child, take) !== "directory") continue;
        below = child;
        break;
      }
      if (below !== null) open.push({ id: below, next: 0n });
      else if (count === 0) open.pop();
      await pause();
    }
  }
}
