/**
 * Blocks without checksums that were found at start-up, until the master has said what they are.
 *
 * Alluxio left them, or their side files are lost. They take space, but are not listed: a master
 * that does not know them would have them removed, another cluster may use Alluxio's ids for other
 * bytes, and a power cut may have left them incomplete.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import type { NoChecksums } from "./block_meta.ts";
import type { Directories } from "./directories.ts";
import type { FileRemovals } from "./file_removals.ts";
import type { StorageTiers } from "./storage_tiers.ts";

export type FoundBlock = {
  readonly id: BlockId;
  readonly directory: number;
  readonly lengthBytes: number;
  readonly without: NoChecksums;
};

export type FoundBlocksParts = {
  readonly tiers: StorageTiers;
  readonly directories: Directories;
  readonly removals: FileRemovals;
  readonly onListed: (id: BlockId) => void;
  readonly onEvent: (event: BlockStoreEvent) => void;
};

export class FoundBlocks {
  readonly #parts: FoundBlocksParts;
  readonly #blocks = new Map<BlockId, FoundBlock>();

  constructor(parts: FoundBlocksParts) {
    this.#parts = parts;
  }

  add(block: FoundBlock): void {
    this.#parts.tiers.quotas.charge(block.directory, block.lengthBytes);
    if (block.without.kind === "lost")
      this.#parts.directories.at(block.directory).noteLostChecksums(block.id);
    this.#blocks.set(block.id, block);
  }

  has(id: BlockId): boolean {
    return this.#blocks.has(id);
  }

  /** Whether some are of this worker itself. */
  hasOwn(): boolean {
    return this.all().some(({ without }) => without.kind === "lost");
  }

  all(): readonly FoundBlock[] {
    return [...this.#blocks.values()];
  }

  #take(id: BlockId): FoundBlock | null {
    const block = this.#blocks.get(id);
    if (block === undefined) return null;
    this.#blocks.delete(id);
    this.#parts.tiers.quotas.release(block.directory, block.lengthBytes);
    return block;
  }

  /** Removes a block that nobody needs. */
  async drop(id: BlockId, reason: string): Promise<void> {
    const block = this.#take(id);
    if (block === null) return;
    const { directories, removals, onEvent } = this.#parts;
    const files = directories.at(block.directory);
    onEvent({ kind: "blockFileDropped", path: files.dataPath(id), reason });
    await removals.run([block], () => files.retire(id, block.lengthBytes, false));
  }

  /** Lists a block that belongs to a file of this cluster. It can be read at once. */
  accept(id: BlockId): void {
    const block = this.#take(id);
    if (block === null) return;
    this.#parts.tiers.adopt(block);
    this.#parts.onListed(id);
  }

  /** Moves the file of a block out of the way that is not what this cluster has under its id. */
  async setAside(id: BlockId, reason: string): Promise<void> {
    const block = this.#take(id);
    if (block === null) return;
    const { directories, removals, onEvent } = this.#parts;
    const files = directories.at(block.directory);
    await removals.run([{ id }], async () => {
      const path = files.dataPath(id);
      try {
        onEvent({ kind: "foundBlockSetAside", path, reason, newPath: await files.setAside(id) });
      } catch (error) {
        if (!isRockpoolError(error)) throw error;
        onEvent({ kind: "foundBlockStays", path, reason: `${reason}; ${error.message}` });
      }
    });
  }
}
