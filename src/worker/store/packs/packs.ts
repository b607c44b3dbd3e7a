/**
 * The packs of one directory: a slab allocator on disk, for small blocks. A block's length selects
 * its pack.
 * @module
 */
import { join } from "node:path";
import { ignoring } from "../../../base/common/errors.ts";
import { SMALL_FILE_BYTES } from "../../../base/common/limits.ts";
import type { BlockFacts } from "../block_entry.ts";
import { Pack, type PackAdopter, type PackDeps } from "./pack.ts";
import { cellBytesOf } from "./pack_index.ts";

const FILE_NAME = /^([1-9]\d{2,6})(?:\.index|\.written)?$/;

export function isPackable(lengthBytes: number): boolean {
  return lengthBytes > 0 && lengthBytes < SMALL_FILE_BYTES;
}

export class Packs {
  readonly #folder: string;
  readonly #deps: PackDeps;
  readonly #bySize = new Map<number, Pack>();

  constructor(folder: string, deps: PackDeps) {
    this.#folder = folder;
    this.#deps = deps;
  }

  get holeBytes(): number {
    let bytes = 0;
    for (const pack of this.#bySize.values()) bytes += pack.holeBytes;
    return bytes;
  }

  /** The pack for new blocks of this length. */
  forLength(lengthBytes: number): Pack {
    const cellBytes = cellBytesOf(lengthBytes);
    let pack = this.#bySize.get(cellBytes);
    if (pack === undefined) {
      pack = new Pack(join(this.#folder, `${cellBytes}`), cellBytes, this.#deps);
      this.#bySize.set(cellBytes, pack);
    }
    return pack;
  }

  /** The pack that has a block. */
  find({ id, lengthBytes }: Omit<BlockFacts, "directory">): Pack | null {
    const pack = this.#bySize.get(cellBytesOf(lengthBytes));
    return pack?.has(id) ? pack : null;
  }

  async recover(adopter: PackAdopter, isFailed: boolean): Promise<void> {
    const names = await this.#deps.disk.files(this.#folder);
    for (const size of new Set(names.toSorted().map((name) => Number(FILE_NAME.exec(name)?.[1]))))
      if (cellBytesOf(size) === size) await this.forLength(size).recover(adopter, isFailed);
  }

  /** Whether others have deleted a file of a pack that takes only copies. Writes do not notice. */
  async areDeleted(): Promise<boolean> {
    const watches = [...this.#bySize.values()].flatMap((pack) =>
      pack.isWritten ? pack.watch() : [],
    );
    if (watches.length === 0) return false;
    const names = new Set(await this.#deps.disk.files(this.#folder).catch(ignoring("NOT_FOUND")));
    return watches.some((hasLost) => hasLost(names));
  }

  /** Compacts until holes take at most so many bytes, and at most half of any pack. */
  async trim(allowedBytes: number): Promise<void> {
    let isOver = this.holeBytes > allowedBytes;
    for (const pack of this.#bySize.values()) {
      if (pack.holeBytes === 0 || !(isOver || isSparse(pack))) continue;
      await pack.compact(() => isSparse(pack) || this.holeBytes > allowedBytes);
      isOver = this.holeBytes > allowedBytes;
    }
  }

  async close(): Promise<void> {
    const packs = [...this.#bySize.values()];
    this.#bySize.clear();
    await Promise.all(packs.map((pack) => pack.close()));
  }
}

const isSparse = ({ holeBytes, sizeBytes }: Pack) => 2 * holeBytes > sizeBytes;
