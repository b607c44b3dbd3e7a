/**
 * One directory of a tier on disk: its files, which of them are trusted at start-up, and in which
 * steps a block is added and removed.
 *
 *     <directory>/           e.g. /mnt/ramdisk/alluxioworker
 *       <block id>          the block's bytes exactly as written: client processes read this file themselves
 *       checksums/<id>      its side file (page_checksums.ts)
 *       partial/<id>        some pages of a block; its side file is a page table (partial_files.ts)
 *       packs/              small blocks, many in a file (packs/pack_index.ts)
 *       temp/               blocks and side files being written; emptied at start-up
 *       spare/              files of freed blocks, to be written over: their pages are warm; emptied at start-up
 *       adopted/            marks of Alluxio's blocks without checksums (adopted_files.ts)
 *       quarantine/         damaged blocks, kept for whoever looks into it; the oldest go first
 *
 * Steps to add a block: write all data in temp (synced if configured), rename the side file into
 * place, rename the data into place. So after kill -9 a data file always has its side file. After a
 * power cut or damage to the disk the side file may be missing, or the data may have another
 * length: the masters decide what becomes of such a block, which may be the only copy
 * (found_blocks.ts). Steps to remove a block: remove the data, then the side file.
 *
 * An append links a block's file to a new id and extends it. So a file may be longer than its
 * block, whose length is that in the side file.
 * @module
 */
import { basename, dirname, join } from "node:path";
import { DecodeError } from "../../base/common/bytes.ts";
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, isPartialId } from "../../base/common/ids.ts";
import { AdoptedFiles } from "./adopted_files.ts";
import { sortedIds } from "./block_names.ts";
import { type Disk, type DiskFile, unlessOfDisk } from "./disk.ts";
import type { Pack } from "./packs/pack.ts";
import { Packs } from "./packs/packs.ts";
import type { PageChecksums } from "./page_checksums.ts";
import {
  decodePageChecksums,
  encodePageChecksums,
  sideFileBytes,
  unknownChecksums,
} from "./page_checksums.ts";
import { PartialFiles } from "./partial_files.ts";
import { ReservedSpace } from "./reserved_space.ts";

/** Spare files kept for reuse: about as many as there are writers at a time. */
const SPARES_MAX = 16;
/** Damaged blocks kept to study a fault. They take disk space outside the quota. */
const QUARANTINED_MAX = 4;

/** Why a block has no checksums. */
export type NoChecksums =
  | { readonly kind: "alluxio" }
  /**
   * They are lost. `isCut`: probably by a power cut, after which the data may be incomplete, too.
   */
  | { readonly kind: "lost"; readonly isCut: boolean; readonly reason: string };

export type RecoveredBlock = {
  readonly id: BlockId;
  readonly lengthBytes: number;
  /** Null: it has checksums. */
  readonly without: NoChecksums | null;
  readonly isGrowing?: boolean;
};
export type DroppedFile = { readonly path: string; readonly reason: string };

/**
 * A file in temp. `staleBytes` is its length when it still holds bytes of an earlier block, which
 * are cut off at commit.
 */
export type TempFile = {
  readonly path: string;
  readonly file: DiskFile;
  readonly staleBytes: number;
};

type Spare = { readonly path: string; readonly lengthBytes: number };

export class BlockDirectory {
  readonly root: string;
  readonly promised: ReservedSpace;
  readonly packs: Packs;
  readonly #prefix: string;
  readonly #disk: Disk;
  readonly #isSynced: boolean;
  readonly #spares: Spare[] = [];
  #spareBytes = 0;
  #nextName = 0;
  readonly #quarantined: string[] = [];
  readonly #adopted: AdoptedFiles;

  constructor(options: {
    readonly path: string;
    readonly disk: Disk;
    /**
     * Whether `publish` waits until the block is on the device, instead of leaving it in the
     * system's cache.
     */
    readonly isSynced: boolean;
  }) {
    this.root = options.path;
    this.#prefix = join(options.path, "/");
    this.promised = new ReservedSpace(options.disk);
    this.packs = new Packs(join(options.path, "packs"), options);
    this.#disk = options.disk;
    this.#isSynced = options.isSynced;
    this.#adopted = new AdoptedFiles(options.path, options.disk);
  }

  /** Blocks that have no checksums yet. */
  adoptedIds(): readonly BlockId[] {
    return this.#adopted.ids();
  }

  noteLostChecksums(id: BlockId): void {
    this.#adopted.addUnmarked(id);
  }

  /** Bytes that spare files and holes in packs take on disk. They belong to no block. */
  get spareBytes(): number {
    return this.#spareBytes + this.packs.holeBytes;
  }

  dataPath(id: BlockId): string {
    return `${this.#prefix}${isPartialId(id) ? "partial/" : ""}${id}`;
  }

  #sidePath(id: BlockId): string {
    return `${this.#prefix}checksums/${id}`;
  }

  #newPath(folder: string, id: BlockId): string {
    return join(this.root, folder, `${id}-${this.#nextName++}`);
  }

  /** Makes the folders, and drops files that a crash left unfinished. */
  async prepare(): Promise<void> {
    const disk = this.#disk;
    // Client processes of any user open blocks by path; only the worker's user may change the
    // folders.
    await disk.makeDirectory(this.root, 0o755);
    // The second folder tells a directory of Rockpool's whose checksums somebody removed.
    const isOfAlluxio =
      (await disk.modifiedMsOf(join(this.root, "checksums"))) === null &&
      (await disk.modifiedMsOf(join(this.root, "temp"))) === null;
    if (isOfAlluxio) await this.#adopted.begin([...(await this.wholeIds())]);
    await this.#adopted.load();
    await this.#makeFolders();
    await this.#empty(["temp", "spare"]);
    const quarantined = await disk.files(join(this.root, "quarantine"));
    this.#quarantined.push(
      ...quarantined.toSorted().map((name) => join(this.root, "quarantine", name)),
    );
  }

  async #makeFolders(): Promise<void> {
    for (const folder of ["checksums", "packs", "partial", "temp", "spare", "quarantine"])
      await this.#disk.makeDirectory(join(this.root, folder), folder === "temp" ? 0o755 : 0o700);
  }

  async #empty(folders: readonly string[]): Promise<void> {
    for (const folder of folders)
      for (const name of await this.#disk.files(join(this.root, folder)))
        await this.#disk.remove(join(this.root, folder, name));
  }

  async hasFolders(): Promise<boolean> {
    return (await this.#disk.modifiedMsOf(join(this.root, "checksums"))) !== null;
  }

  /** Makes the missing folders. @throws RockpoolError while they cannot be written */
  async requireWritable(): Promise<void> {
    await this.#disk.makeDirectory(this.root, 0o755);
    await this.#makeFolders();
    const probe = join(this.root, "temp", "probe");
    await (await this.#disk.open(probe, "create")).close();
    await this.#disk.remove(probe);
  }

  /** Prepares a directory that has failed. Its packed and partial blocks must be off the list. */
  async restore(): Promise<void> {
    await this.packs.close();
    [this.#spares.length, this.#spareBytes] = [0, 0];
    await this.#empty(["packs", "partial", "spare"]);
  }

  /** Ids of the files of whole blocks, the smallest first. */
  async wholeIds(): Promise<Iterable<BlockId>> {
    return sortedIds(await this.#disk.files(this.root), (id) => !isPartialId(id));
  }

  async partialIds(): Promise<Iterable<BlockId>> {
    return sortedIds(await this.#disk.files(join(this.root, "partial")), isPartialId);
  }

  async sideFileIds(): Promise<Iterable<BlockId>> {
    return sortedIds(await this.#disk.files(join(this.root, "checksums")), () => true);
  }

  /** Removes a side file that a crash has left without its block. */
  async dropOrphan(id: BlockId): Promise<void> {
    if ((await this.lengthOf(id)) === null) await this.#disk.remove(this.#sidePath(id));
  }

  /** Length of a block's file; null when it cannot be had, or the block is one of Alluxio's. */
  ownLengthNow(id: BlockId): number | null {
    try {
      return this.#adopted.has(id) ? null : this.#disk.lengthNow(this.dataPath(id));
    } catch (error) {
      return unlessOfDisk(error);
    }
  }

  /** The files of a partial block. */
  partial(id: BlockId): PartialFiles {
    const paths = { data: this.dataPath(id), table: this.#sidePath(id) };
    return new PartialFiles(id, paths, this.#disk);
  }

  /** Length of a block whose file and side file agree; null when they do not, or the disk fails. */
  async wholeLengthOf(id: BlockId): Promise<number | null> {
    try {
      const { lengthBytes } = await this.readChecksums(id);
      return ((await this.lengthOf(id)) ?? -1) >= lengthBytes ? lengthBytes : null;
    } catch (error) {
      return unlessOfDisk(error);
    }
  }

  /**
   * Compares a block's file with its side file.
   * @returns null when there is no file, or one without any bytes, which is removed
   */
  async inspect(
    id: BlockId,
    onDropped: (dropped: DroppedFile) => void,
  ): Promise<RecoveredBlock | null> {
    const path = this.dataPath(id);
    const actual = await this.#disk.lengthOf(path);
    if (actual === null) return null;
    let reason: string;
    let isCut = true;
    try {
      const { lengthBytes } = await this.readChecksums(id);
      if (actual >= lengthBytes) {
        await this.#adopted.forget(id);
        return { id, lengthBytes, without: null, isGrowing: actual > lengthBytes };
      }
      reason = `it has ${actual} B, its checksums say ${lengthBytes} B`;
    } catch (error) {
      if (!isRockpoolError(error, "DATA_LOSS") && !isRockpoolError(error, "NOT_FOUND")) throw error;
      reason = messageOf(error);
      const sideBytes = await this.#disk.lengthOf(this.#sidePath(id));
      isCut = sideBytes !== null && sideBytes < sideFileBytes(actual);
    }
    if (this.#adopted.has(id)) return { id, lengthBytes: actual, without: { kind: "alluxio" } };
    if (actual > 0) return { id, lengthBytes: actual, without: { kind: "lost", isCut, reason } };
    onDropped({ path, reason });
    await this.#disk.remove(path);
    await this.#disk.remove(this.#sidePath(id));
    return null;
  }

  /**
   * Checksums of a block that is opened. Those of an adopted block are still to be computed.
   * @throws what `readChecksums` throws
   */
  async checksumsOf(id: BlockId, lengthBytes: number): Promise<PageChecksums> {
    return this.#adopted.has(id) ? unknownChecksums(id, lengthBytes) : this.readChecksums(id);
  }

  /** Writes the checksums of an adopted block, which is one like all others from now on. */
  async addChecksums(checksums: PageChecksums): Promise<void> {
    const id = checksums.blockId as BlockId; // that of the block whose pages were read
    const path = this.#newPath("temp", id);
    try {
      await this.#disk.writeAll(path, encodePageChecksums(checksums), true);
      await this.#disk.rename(path, this.#sidePath(id));
    } catch (error) {
      await this.#quietly(this.#disk.remove(path));
      throw error;
    }
    await this.#disk.syncDirectory(join(this.root, "checksums"));
    await this.#adopted.forget(id);
  }

  /**
   * Moves a file that cannot be served as a block of this cluster to a folder beside this one,
   * which neither Rockpool nor Alluxio ever empties. @returns its new path
   */
  async setAside(id: BlockId): Promise<string> {
    const path = await this.#asidePath(id);
    await this.#disk.rename(this.dataPath(id), path);
    await this.#disk.remove(this.#sidePath(id));
    await this.#adopted.forget(id);
    return path;
  }

  /** The same for a block in a pack, which it leaves even if its bytes cannot be read. */
  async setPackedAside(id: BlockId, pack: Pack): Promise<string> {
    try {
      const [bytes, path] = [await pack.bytesOf(id), await this.#asidePath(id)];
      await this.#disk.writeAll(path, bytes, true);
      return path;
    } finally {
      await pack.remove(id);
    }
  }

  async #asidePath(id: BlockId): Promise<string> {
    const folder = join(dirname(this.root), `${basename(this.root)}.set-aside`);
    await this.#disk.makeDirectory(folder, 0o700);
    let path = join(folder, id.toString());
    for (let n = 1; (await this.#disk.lengthOf(path)) !== null; n++)
      path = join(folder, `${id}-${n}`);
    return path;
  }

  /** @throws RockpoolError DATA_LOSS when the side file is damaged, NOT_FOUND when there is none */
  async readChecksums(id: BlockId): Promise<PageChecksums> {
    const path = this.#sidePath(id);
    const bytes = await this.#disk.readAll(path);
    try {
      const checksums = decodePageChecksums(bytes);
      if (checksums.blockId !== id) throw new DecodeError(`It is of block ${checksums.blockId}`);
      return checksums;
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      const text = `Checksums of block ${id} in ${path} are damaged: ${error.message}`;
      throw new RockpoolError("DATA_LOSS", text, "The block is read from another copy", {
        cause: error,
      });
    }
  }

  /** Length of the block's file; null when there is none. */
  lengthOf(id: BlockId): Promise<number | null> {
    return this.#disk.lengthOf(this.dataPath(id));
  }

  /** The file that has a block's bytes: its pack, or its own. */
  pathOf(block: Pick<RecoveredBlock, "id" | "lengthBytes">): string {
    return this.packs.find(block)?.path ?? this.dataPath(block.id);
  }

  async hasFileOf(block: Pick<RecoveredBlock, "id" | "lengthBytes">): Promise<boolean> {
    const path = this.pathOf(block);
    return (await this.#disk.lengthOf(path)) !== null || path !== this.pathOf(block);
  }

  /** When the block's file was written; null when there is none. */
  writtenMsOf(id: BlockId): Promise<number | null> {
    return this.#disk.modifiedMsOf(this.dataPath(id));
  }

  openData(id: BlockId): Promise<DiskFile> {
    return this.#disk.open(this.dataPath(id), "read");
  }

  /**
   * Opens a file to write a block into. Reuses a spare file if there is one, cut to the reserved
   * length, so that it takes no more disk space than was charged for it.
   */
  async createTemp(id: BlockId, reservedBytes: number): Promise<TempFile> {
    const path = this.#newPath("temp", id);
    // Without a reservation a spare file would be cut to length 0, and save nothing.
    const spare = reservedBytes === 0 ? undefined : this.#spares.pop();
    const reused = spare === undefined ? null : await this.#reuse(spare, path, reservedBytes);
    if (reused !== null) return reused;
    return { path, file: await this.#disk.open(path, "create"), staleBytes: 0 };
  }

  /** Makes a spare file of at least this length the data file of a partial block, and opens it. */
  async reuseAsPartial(id: BlockId, blockBytes: number): Promise<DiskFile | undefined> {
    const at = this.#spares.findLastIndex(({ lengthBytes }) => lengthBytes >= blockBytes);
    const [spare] = at < 0 ? [] : this.#spares.splice(at, 1);
    return spare && (await this.#reuse(spare, this.dataPath(id), blockBytes))?.file;
  }

  /** Opens a second name of a block's file, to write a longer block into. */
  async linkTemp(id: BlockId, baseId: BlockId): Promise<TempFile> {
    const path = this.#newPath("temp", id);
    await this.#disk.link(this.dataPath(baseId), path);
    try {
      return { path, file: await this.reopenTemp(path), staleBytes: 0 };
    } catch (error) {
      await this.#quietly(this.dropTemp(path));
      throw error;
    }
  }

  /**
   * Null when the spare file cannot be used. The caller then makes a new file, which only takes
   * longer.
   */
  async #reuse(spare: Spare, path: string, reservedBytes: number): Promise<TempFile | null> {
    this.#spareBytes -= spare.lengthBytes;
    const staleBytes = Math.min(spare.lengthBytes, reservedBytes);
    try {
      await this.#disk.rename(spare.path, path);
      const file = await this.#openSpare(path, staleBytes < spare.lengthBytes ? staleBytes : null);
      return { path, file, staleBytes };
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      // The file is no longer listed as spare, so nothing else would delete it.
      for (const left of [spare.path, path]) await this.#quietly(this.#disk.remove(left));
      return null;
    }
  }

  /** @param lengthBytes length to cut the file to; null to leave it as it is */
  async #openSpare(path: string, lengthBytes: number | null): Promise<DiskFile> {
    const file = await this.#disk.open(path, "reuse");
    try {
      if (lengthBytes !== null) await file.truncate(lengthBytes);
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /**
   * Makes an empty file that a client process of any user may write. Never a spare file: it holds
   * bytes of another block.
   */
  async createTempForClient(id: BlockId): Promise<string> {
    const path = this.#newPath("temp", id);
    await (await this.#disk.open(path, "create")).close();
    await this.#disk.setMode(path, 0o777);
    return path;
  }

  /**
   * @param path the temp file that needs the space
   * @throws RockpoolError RESOURCE_EXHAUSTED when the disk has less than that free beside the space
   * promised to others, even if the quota allows it
   */
  async requireFree(lengthBytes: number, path: string): Promise<void> {
    const freeBytes = await this.promised.leftFor(path, lengthBytes, this.root);
    if (freeBytes >= lengthBytes) return;
    throw new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `Cannot write ${lengthBytes} bytes below ${this.root}: its file system has ${freeBytes} left`,
      "Free space on that file system, or lower the quota of the worker's directory",
    );
  }

  openTemp(path: string): Promise<DiskFile> {
    return this.#disk.open(path, "read");
  }

  /** Opens a file to write behind what is in it. */
  reopenTemp(path: string): Promise<DiskFile> {
    return this.#disk.open(path, "reuse");
  }

  sealTemp(path: string): Promise<void> {
    return this.#disk.setMode(path, 0o644);
  }

  /**
   * Turns a complete temp file into the block. The file must be closed, and synced if configured.
   * On failure only the temp file is left.
   * @param isSynced whether to wait until the block is on the device
   */
  async publish(
    id: BlockId,
    tempPath: string,
    checksums: PageChecksums,
    isSynced = this.#isSynced,
  ): Promise<void> {
    const bytes = encodePageChecksums(checksums);
    let isMoved = false;
    try {
      // Without its block the next start removes it, however much of it is there.
      await this.#disk.writeAll(this.#sidePath(id), bytes, isSynced);
      if (isSynced) await this.#disk.syncDirectory(join(this.root, "checksums"));
      await this.#disk.rename(tempPath, this.dataPath(id));
      isMoved = true;
      if (isSynced) await this.#disk.syncDirectory(this.root);
    } catch (error) {
      if (isMoved) await this.#quietly(this.#disk.rename(this.dataPath(id), tempPath));
      for (const path of [this.dataPath(id), this.#sidePath(id)])
        await this.#quietly(this.#disk.remove(path));
      throw error;
    }
  }

  /**
   * Cleans up after a failure, and ignores errors of the disk: the first error is the one to
   * report, and the next start deletes the files that are left.
   */
  async #quietly(work: Promise<unknown>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
    }
  }

  dropTemp(path: string): Promise<boolean> {
    return this.#disk.remove(path);
  }

  /**
   * Removes a block from its pack, or removes its files. The data file may become a spare one.
   * @param isReusable whether nobody has the data file open or mapped, or will open it
   */
  async retire(id: BlockId, lengthBytes: number, isReusable: boolean): Promise<void> {
    const pack = this.packs.find({ id, lengthBytes });
    if (pack !== null) return pack.remove(id);
    await this.#adopted.forget(id);
    if (isReusable && this.#spares.length < SPARES_MAX && lengthBytes > 0) {
      const path = this.#newPath("spare", id);
      await this.#disk.rename(this.dataPath(id), path);
      this.#spares.push({ path, lengthBytes });
      this.#spareBytes += lengthBytes;
    } else await this.#disk.remove(this.dataPath(id));
    await this.#disk.remove(this.#sidePath(id));
  }

  /** Deletes spare files and compacts packs, until `spareBytes` is at most that much. */
  async trimSpares(allowedBytes: number): Promise<void> {
    while (this.spareBytes > allowedBytes) {
      const spare = this.#spares.shift();
      if (spare === undefined) break;
      this.#spareBytes -= spare.lengthBytes;
      await this.#disk.remove(spare.path);
    }
    await this.packs.trim(allowedBytes);
  }

  /** Moves a damaged block's data to the folder `quarantine`. @returns the new path */
  async quarantine(id: BlockId): Promise<string> {
    const path = this.#newPath("quarantine", id);
    await this.#adopted.forget(id);
    await this.#disk.rename(this.dataPath(id), path);
    await this.#disk.remove(this.#sidePath(id));
    this.#quarantined.push(path);
    while (this.#quarantined.length > QUARANTINED_MAX) {
      const oldest = this.#quarantined.shift();
      if (oldest !== undefined) await this.#disk.remove(oldest);
    }
    return path;
  }
}
