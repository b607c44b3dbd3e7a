/**
 * Notes on a worker's disk of the blocks that it keeps in under stores (overflow_blocks.ts).
 *
 *     <directory>/overflow/<12 hex>      a note; the digits are those in the name of the block's file
 *     <directory>/overflow/<12 hex>.new  the same while it is written
 *     <directory>/overflow/<12 hex>.…    the same on a full disk (bytes_in_names.ts)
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
import { DecodeError } from "../../../base/common/bytes.ts";
import { branded, bytes, i64, row, struct, text, u64 } from "../../../base/common/codec.ts";
import { isRockpoolError, messageOf } from "../../../base/common/errors.ts";
import type { BlockId } from "../../../base/common/ids.ts";
import { filesIn } from "../adopted_files.ts";
import type { BlockStoreDeps } from "../block_store_options.ts";
import { namesFor, spelledBy } from "./bytes_in_names.ts";

const FOLDER = "overflow";
const KEY = /^[0-9a-f]{12}$/;
const NO_BYTES = new Uint8Array(0);

export const noteRow = row(
  struct({ blockId: branded<BlockId, bigint>(u64), mountId: i64, ufsPath: text, sideFile: bytes }),
);
export type OverflowNote = ReturnType<typeof noteRow.decode>;

type Deps = Pick<BlockStoreDeps, "disk" | "onEvent" | "options">;

export class OverflowNotes {
  readonly #deps: Deps;
  /** One for each directory of blocks, those of the highest tier first. */
  readonly #folders: readonly string[];
  /** Paths of the empty files whose names hold notes, by key. */
  readonly #empties = new Map<string, readonly string[]>();

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#folders = deps.options.tiers.flatMap(({ directories }) =>
      directories.map(({ path }) => join(path, FOLDER)),
    );
  }

  /** All notes that can be read, by their keys. Removes those that were half written. */
  async readAll(): Promise<ReadonlyMap<string, OverflowNote>> {
    const { disk, onEvent } = this.#deps;
    const notes = new Map<string, OverflowNote>();
    const unreadable = (path: string) => (error: unknown) => {
      if (!isRockpoolError(error) && !(error instanceof DecodeError)) throw error;
      onEvent({ kind: "blockFileDropped", path, reason: messageOf(error) });
    };
    const take = async (key: string, encoded: Uint8Array | Promise<Uint8Array>) => {
      const note = noteRow.decode(await encoded);
      // A block's first note may lie in another place than its last one.
      if (note.sideFile.length > 0 || !notes.has(key)) notes.set(key, note);
    };
    for (const folder of this.#folders) {
      const rest = new Set((await filesIn(disk, folder).catch(unreadable(folder))) ?? []);
      for (const { key, bytes: encoded, names } of spelledBy([...rest])) {
        for (const name of names) rest.delete(name);
        this.#noteEmpties(key, folder, names);
        await take(key, encoded).catch(unreadable(join(folder, key)));
      }
      for (const name of rest) {
        const path = join(folder, name);
        const taken = KEY.test(name) ? take(name, disk.readAll(path)) : disk.remove(path);
        await taken.catch(unreadable(path));
      }
    }
    return notes;
  }

  #noteEmpties(key: string, folder: string, names: readonly string[]): void {
    const paths = names.map((name) => join(folder, name));
    this.#empties.set(key, [...new Set([...(this.#empties.get(key) ?? []), ...paths])]);
  }

  /**
   * Writes a note into the lowest directory that takes it, since a RAM disk is empty after a
   * reboot.
   * @throws RockpoolError of the disk when none does
   */
  async write(key: string, note: OverflowNote): Promise<void> {
    const { disk, options } = this.#deps;
    let failure: unknown;
    for (const folder of [...this.#folders].reverse())
      try {
        await disk.makeDirectory(folder, 0o700);
        await this.#writeInto(folder, key, noteRow.encode(note));
        if (options.isSynced) await disk.syncDirectory(folder);
        return;
      } catch (error) {
        if (!isRockpoolError(error)) throw error;
        failure = error;
      }
    throw failure;
  }

  async #writeInto(folder: string, key: string, encoded: Uint8Array): Promise<void> {
    const { disk, options } = this.#deps;
    const path = join(folder, key);
    try {
      await disk.writeAll(`${path}.new`, encoded, options.isSynced);
      await disk.rename(`${path}.new`, path);
    } catch (error) {
      await disk.remove(`${path}.new`);
      if (!isRockpoolError(error, "RESOURCE_EXHAUSTED")) throw error;
      const names = namesFor(key, encoded);
      this.#noteEmpties(key, folder, names);
      for (const name of names) await disk.writeAll(join(folder, name), NO_BYTES, false);
    }
  }

  /** A note that a failing disk keeps is removed after the next start. */
  async remove(key: string): Promise<void> {
    const { disk } = this.#deps;
    const empties = this.#empties.get(key) ?? [];
    this.#empties.delete(key);
    const paths = [...this.#folders.map((folder) => join(folder, key)), ...empties];
    await Promise.allSettled(paths.map((path) => disk.remove(path)));
  }
}
