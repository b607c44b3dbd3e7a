/**
 * Blocks for which the cache had no space, and which lie in hidden files of the under store until
 * their own file is persisted or removed.
 *
 * They belong to this worker, which has their checksums (overflow_notes.ts), serves them, and
 * reports them in the tier UFS. So masters and readers treat them as any other block.
 * @module
 */

import { randomBytes } from "node:crypto";
import { DecodeError } from "../../../base/common/bytes.ts";
import {
  isRockpoolError,
  messageOf,
  RockpoolError,
  withStatus,
} from "../../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock } from "../../../base/common/ids.ts";
import type { Timer } from "../../../base/world/ports.ts";
import { retry } from "../../../base/world/waiting.ts";
import type { BlockChange, HiddenFileReader, OverflowStores } from "../../api/worker_api.ts";
import { BlockReader } from "../block_reader.ts";
import type { BlockStoreDeps } from "../block_store_options.ts";
import type { StoragePlace } from "../directories.ts";
import { decodePageChecksums, encodePageChecksums, type PageChecksums } from "../page_checksums.ts";
import { OverflowFile, OverflowWriter } from "./overflow_file.ts";
import { type OverflowNote, OverflowNotes } from "./overflow_notes.ts";

export const OVERFLOW_PLACE: StoragePlace = { tierAlias: "UFS", mediumType: "UFS" };

const SWEEP_EVERY_MS = 1000;
/** A sweep asks the leader about each file, so many files make the pause after it longer. */
const SWEEP_MS_PER_FILE = 10;
/** A full disk has space for a note once other writers have moved their blocks off it. */
const NOTE_TRIES = 80;
const NOTE_PAUSE_MS = 250;
const NO_SIDE_FILE = new Uint8Array(0);

/** A hidden file. */
type Stored = {
  readonly key: string;
  readonly note: OverflowNote;
  /** Readers that have it open. */
  users: number;
  /** Whether it is removed as soon as nobody reads it. */
  isUnwanted: boolean;
  /** Whether a removal has failed. */
  hasFailed?: boolean;
};

type Listed = Stored & {
  readonly checksums: PageChecksums;
  readonly lengthBytes: number;
  /** How often it was opened. */
  uses: number;
};

export type OverflowDeps = BlockStoreDeps & { readonly onChange: (change: BlockChange) => void };

export class OverflowBlocks {
  readonly #deps: OverflowDeps;
  readonly #notes: OverflowNotes;
  /**
   * All files but those being written. Damaged ones are not listed, and stay while they are needed.
   */
  readonly #stored = new Map<string, Stored>();
  readonly #listed = new Map<BlockId, Listed>();
  /** Blocks whose files were not found. They are listed again when those are back. */
  readonly #missing = new Set<Listed>();
  #isSearching = false;
  /** Mounts in which files are being removed. A store that hangs holds up only its own. */
  readonly #clearing = new Set<bigint>();
  /** Mounts whose last removal failed. Only the first of such failures is reported. */
  readonly #failing = new Set<bigint>();
  #stores: OverflowStores | null = null;
  #timer: Timer | null = null;

  constructor(deps: OverflowDeps) {
    this.#deps = deps;
    this.#notes = new OverflowNotes(deps);
  }

  async recover(): Promise<void> {
    for (const [key, note] of await this.#notes.readAll()) {
      const stored = { key, note, users: 0, isUnwanted: false };
      try {
        this.#list(stored, decodePageChecksums(note.sideFile));
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        this.#stored.set(key, stored);
      }
    }
  }

  /** Begins to use the under stores, which are known later than the blocks. */
  start(stores: OverflowStores): void {
    this.#stores = stores;
    this.#sweepSoon();
  }

  close(): void {
    this.#stores = null;
    this.#timer?.cancel();
  }

  get count(): number {
    return this.#listed.size;
  }

  ids(): Iterable<BlockId> {
    return this.#listed.keys();
  }

  get(id: BlockId): Readonly<Pick<Listed, "lengthBytes" | "users" | "uses">> | undefined {
    return this.#listed.get(id);
  }

  #requireStores(): OverflowStores {
    if (this.#stores !== null) return this.#stores;
    throw new RockpoolError("UNAVAILABLE", "This worker is starting or stopping", "Try again");
  }

  /** @throws RockpoolError of the under store; NOT_FOUND when the block's file is gone */
  async createWriter(blockId: BlockId): Promise<OverflowWriter> {
    const stores = this.#requireStores();
    const key = randomBytes(6).toString("hex");
    const note = { ...(await stores.placeFor(blockId, key)), blockId, sideFile: NO_SIDE_FILE };
    const stored = { key, note, users: 0, isUnwanted: false };
    const discard = () => {
      this.#stored.set(key, { ...stored, isUnwanted: true });
      this.#sweepSoon();
    };
    const file = await stores.create(note);
    // Without this note the file only stays behind when the worker is killed.
    await this.#notes.write(key, note).catch(unlessExpected);
    const publish = async (checksums: PageChecksums) => {
      const sideFile = encodePageChecksums(checksums);
      await this.#writeNote(key, { ...note, sideFile });
      this.#list(stored, checksums);
      this.#deps.onChange({ kind: "added", blockId });
      this.#deps.onEvent({ kind: "blockOverflowed", blockId, path: note.ufsPath });
    };
    return new OverflowWriter({ ...this.#deps, blockId, file, publish, discard });
  }

  #writeNote(key: string, note: OverflowNote): Promise<void> {
    const retryIf = withStatus("RESOURCE_EXHAUSTED");
    const retries = { attemptsMax: NOTE_TRIES, retryIf, delayMs: () => NOTE_PAUSE_MS };
    return retry({ ...retries, timers: this.#deps.timers }, () => this.#notes.write(key, note));
  }

  #list(stored: Stored, checksums: PageChecksums): void {
    const listed = { ...stored, checksums, lengthBytes: checksums.lengthBytes, uses: 0 };
    this.#stored.set(stored.key, listed);
    this.#listed.set(stored.note.blockId, listed);
    this.#sweepSoon();
  }

  #unlist(stored: Stored): void {
    const { blockId } = stored.note;
    if (this.#listed.get(blockId) !== stored) return;
    this.#listed.delete(blockId);
    this.#deps.onChange({ kind: "removed", blockId });
  }

  /** Null when the block is not here. */
  openReader(blockId: BlockId): BlockReader | null {
    const listed = this.#listed.get(blockId);
    if (listed === undefined) return null;
    const stores = this.#requireStores();
    const file = new OverflowFile(() => this.#open(stores, listed));
    listed.users++;
    listed.uses++;
    return new BlockReader({
      blockId,
      open: { file, checksums: listed.checksums },
      host: {
        damaged: async (reason) => {
          this.#unlist(listed);
          const { ufsPath: path } = listed.note;
          this.#deps.onEvent({ kind: "blockQuarantined", blockId, path, reason });
        },
        closed: async () => {
          listed.users--;
          await file.close();
        },
      },
    });
  }

  async #open(stores: OverflowStores, listed: Listed): Promise<HiddenFileReader> {
    try {
      return await stores.open(listed.note);
    } catch (error) {
      const { blockId, ufsPath: path } = listed.note;
      if (isRockpoolError(error, "NOT_FOUND") && this.#listed.get(blockId) === listed) {
        this.#unlist(listed);
        this.#missing.add(listed);
        this.#deps.onEvent({ kind: "blockQuarantined", blockId, path, reason: error.message });
      }
      throw error;
    }
  }

  /** Lists the blocks again whose files are back, as after a disk was mounted again. */
  async #searchMissing(): Promise<void> {
    this.#isSearching = true;
    for (const listed of this.#missing) {
      const { blockId } = listed.note;
      try {
        if (!listed.isUnwanted) await (await this.#requireStores().open(listed.note)).close();
      } catch (error) {
        unlessExpected(error);
        continue;
      }
      this.#missing.delete(listed);
      if (listed.isUnwanted || this.#listed.has(blockId) || this.#stores === null) continue;
      this.#listed.set(blockId, listed);
      this.#deps.onChange({ kind: "added", blockId });
    }
    this.#isSearching = false;
  }

  /** Readers that have the block open can finish. @returns false when it was not here */
  remove(blockId: BlockId): boolean {
    const listed = this.#listed.get(blockId);
    if (listed === undefined) return false;
    listed.isUnwanted = true;
    this.#unlist(listed);
    return true;
  }

  #sweepSoon(): void {
    if (this.#timer !== null || this.#stores === null || this.#stored.size === 0) return;
    const files = new Set(
      [...this.#stored.values()].map(({ note }) => fileIdOfBlock(note.blockId)),
    );
    const pauseMs = Math.max(SWEEP_EVERY_MS, files.size * SWEEP_MS_PER_FILE);
    this.#timer = this.#deps.timers.after(pauseMs, () => {
      void this.#sweep().then(() => {
        this.#timer = null;
        this.#sweepSoon();
      });
    });
  }

  /** Removes the blocks of files that are persisted or gone. */
  async #sweep(): Promise<void> {
    const wanted = [...this.#stored.values()].filter(({ isUnwanted }) => !isUnwanted);
    const states = await this.#deps.files.ask(wanted.map(({ note }) => note.blockId));
    for (const [at, stored] of wanted.entries()) {
      if (states[at] !== "safe") continue;
      stored.isUnwanted = true;
      this.#unlist(stored);
    }
    if (!this.#isSearching) void this.#searchMissing();
    for (const { isUnwanted, note } of this.#stored.values())
      if (isUnwanted && !this.#clearing.has(note.mountId)) void this.#clear(note.mountId);
  }

  async #clear(mountId: bigint): Promise<void> {
    this.#clearing.add(mountId);
    for (const stored of this.#stored.values()) {
      const { key, note, users, isUnwanted } = stored;
      if (note.mountId !== mountId || !isUnwanted || users > 0) continue;
      try {
        await this.#requireStores().remove(note);
        this.#failing.delete(mountId);
      } catch (error) {
        unlessExpected(error);
        const message = `${note.ufsPath}: ${messageOf(error)}`;
        if (this.#stores !== null && !stored.hasFailed && !this.#failing.has(mountId))
          this.#deps.onEvent({ kind: "blockCleanupFailed", blockId: note.blockId, message });
        stored.hasFailed = true;
        this.#failing.add(mountId);
        // Later sweeps try it again after all others, unless its store is unknown.
        if (!isRockpoolError(error, "NOT_FOUND")) {
          this.#stored.delete(key);
          this.#stored.set(key, stored);
          break;
        }
      }
      this.#stored.delete(key);
      await this.#notes.remove(key);
    }
    this.#clearing.delete(mountId);
  }
}

function unlessExpected(error: unknown): void {
  if (!isRockpoolError(error)) throw error;
}
