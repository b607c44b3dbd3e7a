/**
 * Notes on a worker's disk of the blocks that it keeps in under stores (overflow_blocks.ts).
 *
 *     <directory>/overflow/<12 hex>      a note; the digits are those in the name of the block's file
 *     <directory>/overflow/<12 hex>.new  the same while it is written
 *
 * A note, with the codecs of common/codec.ts:
 *
 *     u8      version, 1
 *     u64     block id
 *     i64     id of the mount
 *     text    path of the block's file in the under store
 *     bytes   its side file (page_checksums.ts); empty while the block is being written
 * @module
 */
import { join } from "node:path";
import { DecodeError } from "../../common/bytes.ts";
import { branded, bytes, i64, row, struct, text, u64 } from "../../common/codec.ts";
import { isRockpoolError, messageOf } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import { filesIn } from "./adopted_files.ts";
import type { BlockStoreDeps } from "./block_store_options.ts";

const FOLDER = "overflow";
const KEY = /^[0-9a-f]{12}$/;

export const noteRow = row(
  struct({ blockId: branded<BlockId, bigint>(u64), mountId: i64, ufsPath: text, sideFile: bytes }),
);
export type OverflowNote = ReturnType<typeof noteRow.decode>;

export class OverflowNotes {
  readonly #deps: BlockStoreDeps;
  /** One for each directory of blocks, those of the highest tier first. */
  readonly #folders: readonly string[];

  constructor(deps: BlockStoreDeps) {
    this.#deps = deps;
    this.#folders = deps.options.tiers.flatMap(({ directories }) =>
      directories.map(({ path }) => join(path, FOLDER)),
    );
  }

  /** All notes that can be read, by their keys. */
  async readAll(): Promise<ReadonlyMap<string, OverflowNote>> {
    const { disk, onEvent } = this.#deps;
    const notes = new Map<string, OverflowNote>();
    const unreadable = (path: string) => (error: unknown) => {
      if (!isRockpoolError(error) && !(error instanceof DecodeError)) throw error;
      onEvent({ kind: "blockFileDropped", path, reason: messageOf(error) });
    };
    for (const folder of this.#folders)
      for (const key of (await filesIn(disk, folder).catch(unreadable(folder))) ?? []) {
        const path = join(folder, key);
        const read = async () => {
          if (!KEY.test(key)) return void (await disk.remove(path));
          const note = noteRow.decode(await disk.readAll(path));
          // A block's first note may lie in another directory than its last one.
          if (note.sideFile.length > 0 || !notes.has(key)) notes.set(key, note);
        };
        await read().catch(unreadable(path));
      }
    return notes;
  }

  /**
   * Writes a note into the lowest directory that takes it, since a RAM disk is empty after a
   * reboot.
   * @throws RockpoolError of the disk when none does
   */
  async write(key: string, note: OverflowNote): Promise<void> {
    const { disk, options } = this.#deps;
    let failure: unknown;
    for (const folder of [...this.#folders].reverse()) {
      const path = join(folder, key);
      try {
        await disk.makeDirectory(folder, 0o700);
        await disk.writeAll(`${path}.new`, noteRow.encode(note), options.isSynced);
        await disk.rename(`${path}.new`, path);
        if (options.isSynced) await disk.syncDirectory(folder);
        return;
      } catch (error) {
        if (!isRockpoolError(error)) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  /** A note that a failing disk keeps is removed after the next start. */
  async remove(key: string): Promise<void> {
    const { disk } = this.#deps;
    await Promise.allSettled(this.#folders.map((folder) => disk.remove(join(folder, key))));
  }
}
