/**
 * One pack: the blocks of one cell size in one directory (pack_index.ts).
 *
 * A record is written after its block's bytes, and cleared before its cell is reused. So kill -9
 * leaves no record without its bytes; after a power cut, the check of each read finds such a one.
 * Compaction moves the last blocks into holes and truncates the files, so it needs no free space.
 * It excludes other writes, but never readers, which keep their cell.
 *
 * A *written* pack has got only copies of clients' blocks. Its mark is made before the first of
 * them, and removed with the pack.
 * @module
 */
import { basename, dirname } from "node:path";
import type { BlockId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import type { Payload } from "../../../data_plane/payload.ts";
import type { OpenBlock } from "../block_reader.ts";
import { type Disk, type DiskFile, type OpenMode, unlessOfDisk } from "../disk.ts";
import { Cells } from "./cells.ts";
import { PACK_MAGIC, PackIndex } from "./pack_index.ts";

export type PackDeps = {
  readonly disk: Disk;
  readonly isSynced: boolean;
};

/** Takes over the blocks that are found at start-up. */
export interface PackAdopter {
  /** @returns false for a block that is to be dropped */
  adopt(id: BlockId, lengthBytes: number, isExpendable: boolean): boolean;
  /** Lets other work run. */
  pause(): Promise<void>;
}

/** About 10 ms. */
const RECOVERED_PER_TURN = 4096;

/** Moves in a written pack share a sync. */
const MOVES_PER_SYNC = 64;

type Move = { readonly from: number; readonly to: number };
type Files = { readonly data: DiskFile; readonly index: DiskFile };

export class Pack {
  readonly path: string;
  readonly #cellBytes: number;
  readonly #deps: PackDeps;
  readonly #index: PackIndex;
  readonly #cells = new Cells();
  readonly #cellOf = new Map<BlockId, number>();
  /** Null while the pack has no cells. */
  #files: Files | null = null;
  #isWritten = false;
  readonly #writes = new Set<Promise<void>>();
  /** Never rejects. */
  #exclusive: Promise<unknown> | null = null;

  constructor(path: string, cellBytes: number, deps: PackDeps) {
    this.path = path;
    this.#cellBytes = cellBytes;
    this.#deps = deps;
    this.#index = new PackIndex(cellBytes);
  }

  get sizeBytes(): number {
    return this.#cells.count * this.#cellBytes;
  }

  get holeBytes(): number {
    return this.#cells.holeCount * this.#cellBytes;
  }

  get isWritten(): boolean {
    return this.#isWritten;
  }

  /**
   * To be called before its folder is listed.
   * @returns tells from that listing whether the written pack of now has lost a file
   */
  watch(): (names: ReadonlySet<string>) => boolean {
    const files = this.#files;
    const own = [this.path, this.#indexPath, this.#markPath].map((path) => basename(path));
    return (names) => this.#files === files && !own.every((name) => names.has(name));
  }

  has(id: BlockId): boolean {
    return this.#cellOf.has(id);
  }

  /** The block stays readable until its file is closed. Null when it is not here. */
  open(id: BlockId): OpenBlock | null {
    const cell = this.#cellOf.get(id);
    if (cell === undefined) return null;
    this.#cells.retain(cell);
    return {
      file: sharing(this.#opened.data, async () => this.#cells.release(cell)),
      checksums: this.#index.checksumsOf(cell, id),
      offsetBytes: cell * this.#cellBytes,
    };
  }

  /** Not compared with their checksums. */
  async bytesOf(id: BlockId): Promise<Uint8Array> {
    const open = this.open(id);
    const bytes = Buffer.alloc(open?.checksums.lengthBytes ?? 0);
    await open?.file.read(bytes, open.offsetBytes ?? 0).finally(open.file.close);
    return bytes;
  }

  async add(id: BlockId, payload: Payload, isOnlyCopy = false): Promise<void> {
    const crcs = await dataPlane().crcsOf(payload);
    invariant(!this.has(id), "a pack has a block once");
    while (this.#exclusive !== null || this.#files === null || (isOnlyCopy && !this.#isWritten))
      await (this.#exclusive ?? this.#exclusively(() => this.#prepare(isOnlyCopy)));
    const cell = this.#cells.allocate();
    this.#index.set(cell, id, payload.length, crcs);
    try {
      await this.#tracked(this.#fill(cell, id, payload.bytes));
    } catch (error) {
      // On a full disk, the new cell must not count as a hole whose space could be freed.
      await this.compact(() => false).catch(unlessOfDisk);
      throw error;
    }
  }

  async remove(id: BlockId): Promise<void> {
    while (this.#exclusive !== null) await this.#exclusive;
    const cell = this.#cellOf.get(id);
    if (cell === undefined) return;
    this.#cellOf.delete(id);
    await this.#tracked(this.#vacate(cell));
  }

  /** Gives the space of holes back to the file system, for as long as that is wanted. */
  compact(isWanted: () => boolean): Promise<void> {
    return this.#exclusively(async () => {
      if (this.#files === null) return;
      const { count } = this.#cells;
      const moves: Move[] = [];
      const goesOn = () => (this.#isWritten && moves.length % MOVES_PER_SYNC > 0) || isWanted();
      try {
        do this.#cells.shrink();
        while (this.holeBytes > 0 && goesOn() && (await this.#moveLast(moves)));
      } finally {
        if (moves.length > 0) await this.#record(moves);
        for (const { from } of moves) if (from < this.#cells.count) await this.#clear(from);
        if (this.#cells.count < count) await this.#truncate();
      }
    });
  }

  /**
   * Opens the files of an earlier process, or removes them if they are of no use.
   * @param isFailed its directory is: only a written pack is opened, and nothing is changed
   */
  recover(adopter: PackAdopter, isFailed: boolean): Promise<void> {
    return this.#exclusively(async () => {
      const { disk } = this.#deps;
      const isWritten = (await disk.lengthOf(this.#markPath)) !== null;
      if (isFailed && !isWritten) return;
      const hasIndex = (await disk.lengthOf(this.#indexPath)) !== null;
      const count = Math.min(
        hasIndex ? this.#index.load(await disk.readAll(this.#indexPath)) : 0,
        Math.ceil(((await disk.lengthOf(this.path)) ?? 0) / this.#cellBytes),
      );
      if (count > 0) await this.#openFiles(isFailed ? "read" : "reuse");
      this.#isWritten = isWritten;
      while (this.#cells.count < count) {
        const cell = this.#cells.append();
        const id = this.#index.idOf(cell);
        if (!this.#index.isValid(cell)) this.#cells.release(cell);
        else if (adopter.adopt(id, this.#index.lengthOf(cell), !isWritten))
          this.#cellOf.set(id, cell);
        else if (isFailed) this.#cells.release(cell);
        else await this.#vacate(cell);
        if (this.#cells.count % RECOVERED_PER_TURN === 0) await adopter.pause();
      }
      this.#cells.shrink();
      if (!isFailed) await this.#truncate();
    });
  }

  /** Leaves the files open if a reader remains, which only a process that is ending does. */
  close(): Promise<void> {
    return this.#exclusively(async () => {
      if (this.#cells.referenceCount === this.#cellOf.size) await this.#closeFiles();
    });
  }

  get #indexPath(): string {
    return `${this.path}.index`;
  }

  get #markPath(): string {
    return `${this.path}.written`;
  }

  get #opened(): Files {
    invariant(this.#files !== null, "a pack with cells has open files");
    return this.#files;
  }

  /** Writes an allocated cell, and then its record. */
  async #fill(cell: number, id: BlockId, bytes: Uint8Array): Promise<void> {
    const { data, index } = this.#opened;
    try {
      await data.write(bytes, cell * this.#cellBytes);
      await index.write(this.#index.recordOf(cell), this.#index.positionOf(cell));
      if (this.#deps.isSynced) for (const file of [data, index]) await file.sync();
    } catch (error) {
      await this.#vacate(cell).catch(unlessOfDisk);
      throw error;
    }
    this.#cellOf.set(id, cell);
  }

  #clear(cell: number): Promise<void> {
    const cleared = this.#index.recordOf(cell).fill(0);
    return this.#opened.index.write(cleared, this.#index.positionOf(cell));
  }

  async #vacate(cell: number): Promise<void> {
    try {
      await this.#clear(cell);
    } finally {
      this.#cells.release(cell);
    }
  }

  /**
   * A power cut must not take an only copy that has long been on the device. So its new bytes are
   * synced before its new record is written, and that before its old cell goes.
   */
  async #record(moves: readonly Move[]): Promise<void> {
    const { data, index } = this.#opened;
    const isSynced = this.#isWritten || this.#deps.isSynced;
    try {
      if (isSynced) await data.sync();
    } finally {
      for (const { to } of moves)
        await index.write(this.#index.recordOf(to), this.#index.positionOf(to));
    }
    if (isSynced) await index.sync();
  }

  /**
   * The checksums move unchanged.
   * @param moves gets this one, of which neither record is written yet
   * @returns false when only readers keep the last cell
   */
  async #moveLast(moves: Move[]): Promise<boolean> {
    const last = this.#cells.count - 1;
    const id = this.#index.idOf(last);
    if (this.#cellOf.get(id) !== last) return false;
    const bytes = Buffer.alloc(this.#index.lengthOf(last));
    await this.#opened.data.read(bytes, last * this.#cellBytes);
    const hole = this.#cells.allocate();
    try {
      await this.#opened.data.write(bytes, hole * this.#cellBytes);
    } catch (error) {
      this.#cells.release(hole);
      throw error;
    }
    this.#index.recordOf(hole).set(this.#index.recordOf(last));
    this.#cellOf.set(id, hole);
    this.#cells.release(last);
    moves.push({ from: last, to: hole });
    return true;
  }

  async #truncate(): Promise<void> {
    if (this.#cells.count > 0) {
      await this.#opened.index.truncate(this.#index.positionOf(this.#cells.count));
      return this.#opened.data.truncate(this.sizeBytes);
    }
    const paths = [this.#indexPath, this.path, ...(this.#isWritten ? [this.#markPath] : [])];
    this.#isWritten = false;
    await this.#closeFiles();
    for (const path of paths) await this.#deps.disk.remove(path);
  }

  async #prepare(isWritten: boolean): Promise<void> {
    const { disk, isSynced } = this.#deps;
    if (this.#files === null) await this.#openFiles("create");
    if (!isWritten || this.#isWritten) return;
    await disk.writeAll(this.#markPath, new Uint8Array(), isSynced);
    if (isSynced) await disk.syncDirectory(dirname(this.path));
    this.#isWritten = true;
  }

  async #openFiles(mode: OpenMode): Promise<void> {
    const index = await this.#deps.disk.open(this.#indexPath, mode);
    try {
      if (mode === "create") await index.write(PACK_MAGIC, 0);
      this.#files = { index, data: await this.#deps.disk.open(this.path, mode) };
    } catch (error) {
      await index.close();
      throw error;
    }
  }

  async #closeFiles(): Promise<void> {
    const files = this.#files;
    this.#files = null;
    await Promise.all([files?.data.close(), files?.index.close()]);
  }

  async #tracked(write: Promise<void>): Promise<void> {
    this.#writes.add(write);
    try {
      await write;
    } finally {
      this.#writes.delete(write);
    }
  }

  async #exclusively(work: () => Promise<void>): Promise<void> {
    while (this.#exclusive !== null) await this.#exclusive;
    const running = Promise.allSettled(this.#writes)
      .then(work)
      .finally(() => {
        this.#exclusive = null;
      });
    this.#exclusive = Promise.allSettled([running]);
    return running;
  }
}

function sharing(file: DiskFile, close: () => Promise<void>): OpenBlock["file"] {
  const read = file.read.bind(file);
  const { readNow, readCached } = file;
  return {
    read,
    close,
    ...(readNow && { readNow: readNow.bind(file) }),
    ...(readCached && { readCached: readCached.bind(file) }),
  };
}
