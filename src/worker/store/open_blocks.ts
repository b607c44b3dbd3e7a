/**
 * Open files of blocks, with their checksums. All readers of a block share one, and it stays open
 * for a while after the last reader, so that a series of small reads does not open the block each
 * time.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { BlockEntry } from "./block_entry.ts";
import type { OpenBlock } from "./block_reader.ts";
import type { PageWriter } from "./partial_files.ts";

/** Blocks kept open without a reader, with up to three of the usual 1024 descriptors each. */
export const IDLE_MAX = 128;

export type OpenHandle = {
  readonly entry: BlockEntry;
  readonly opening: Promise<OpenBlock>;
  users: number;
  /** That of a partial block, from its first write on. */
  writer?: PageWriter;
};

export class OpenBlocks {
  readonly #open: (entry: BlockEntry) => Promise<OpenBlock>;
  /** Open blocks, in use and idle. Among the idle ones, the first was used longest ago. */
  readonly #handles = new Map<BlockId, OpenHandle>();
  #idleCount = 0;

  constructor(open: (entry: BlockEntry) => Promise<OpenBlock>) {
    this.#open = open;
  }

  /**
   * Opens a block's files, or shares them if they are open. @returns a handle, which the caller
   * must release. @throws what opening throws; there is nothing to release then
   */
  async acquire(
    entry: BlockEntry,
  ): Promise<{ readonly handle: OpenHandle; readonly open: OpenBlock }> {
    const known = this.#handles.get(entry.id);
    invariant(known === undefined || known.entry === entry, "an open file is of a listed block");
    if (known?.users === 0) this.#idleCount--;
    const handle = known ?? { entry, opening: this.#open(entry), users: 0 };
    handle.users++;
    this.#handles.set(entry.id, handle);
    try {
      return { handle, open: await handle.opening };
    } catch (error) {
      if (this.#handles.get(entry.id) === handle) this.#handles.delete(entry.id);
      throw error;
    }
  }

  /** Takes over the open files of a block that was just made. */
  adopt(entry: BlockEntry, open: OpenBlock, writer: PageWriter): Promise<void> {
    invariant(!this.#handles.has(entry.id), "a new block has no open file");
    const handle = { entry, opening: Promise.resolve(open), users: 1, writer };
    this.#handles.set(entry.id, handle);
    return this.release(handle);
  }

  async release(handle: OpenHandle): Promise<void> {
    handle.users--;
    if (handle.users > 0) return;
    const { id } = handle.entry;
    if (this.#handles.get(id) !== handle) {
      await closeHandle(handle); // dropped while it was in use
      return;
    }
    this.#handles.delete(id);
    this.#handles.set(id, handle);
    this.#idleCount++;
    if (this.#idleCount > IDLE_MAX) await this.#closeOldest();
  }

  async #closeOldest(): Promise<void> {
    for (const handle of this.#handles.values()) {
      if (handle.users > 0) continue;
      await this.drop(handle.entry.id);
      return;
    }
  }

  /** Forgets a block: its file is closed now, or when its last reader releases it. */
  async drop(id: BlockId): Promise<void> {
    const handle = this.#handles.get(id);
    if (handle === undefined) return;
    this.#handles.delete(id);
    if (handle.users > 0) return;
    this.#idleCount--;
    await closeHandle(handle);
  }

  /** Closes idle files; the others are closed by their last readers. */
  async close(): Promise<void> {
    for (const id of [...this.#handles.keys()]) await this.drop(id);
  }
}

async function closeHandle(handle: OpenHandle): Promise<void> {
  const { file } = await handle.opening;
  await Promise.all([file.close(), handle.writer?.close()]);
}
