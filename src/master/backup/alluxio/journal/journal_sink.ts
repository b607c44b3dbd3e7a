/**
 * Takes what a journal of Alluxio contains, and replays it.
 * @module
 */
import { DecodeError } from "../../../../base/common/bytes.ts";
import type { KeyValueTransaction } from "../../../../base/kv/kv.ts";
import { WireReader } from "../../../../network/proto/wire_reader.ts";
import { takeFields } from "../entry_reader.ts";
import type { Pieces } from "../pieces.ts";
import { inodeFromMetastore } from "./inode_from_metastore.ts";
import type { JournalReplay } from "./replay.ts";

/** Fields of JournalEntry. */
const SEQUENCE_NUMBER = 1;
const JOURNAL_ENTRIES = 39;
/** Entries that are applied in one transaction, within some milliseconds. */
const BATCH = 256;

/** A single entry. Its number is 0 in checkpoints. */
type NumberedEntry = {
  readonly number: bigint;
  readonly message: Uint8Array;
  readonly isEmpty: boolean;
};

/** Takes a message apart, which may contain many entries. */
function entriesIn(message: Uint8Array): NumberedEntry[] {
  const reader = new WireReader(message);
  const within: NumberedEntry[] = [];
  let number = 0n;
  let isEmpty = true;
  while (reader.at < reader.end) {
    const tag = reader.uint32();
    const field = tag >>> 3;
    if (field === SEQUENCE_NUMBER) {
      number = reader.int64();
      continue;
    }
    isEmpty = false;
    if (field === JOURNAL_ENTRIES) within.push(...entriesIn(reader.bytes()));
    else reader.skip(tag);
  }
  return within.length > 0 ? within : [{ number, message, isEmpty }];
}

export type JournalSinkOptions = {
  readonly replay: JournalReplay;
  /** Awaited every few hundred entries. */
  readonly pause: () => Promise<void>;
  /** Called every few hundred entries, with their number so far. */
  readonly onProgress: (entryCount: number) => void;
  /** Reads the files and directories of a RocksDB, given as tar.gz. */
  readonly readArchive: (
    archive: Pieces,
    add: (inodes: readonly Buffer[]) => Promise<void>,
  ) => Promise<void>;
};

export class JournalSink {
  readonly #options: JournalSinkOptions;
  /** The number of the next entry in the logs; null when any may come. */
  #next: bigint | null = null;
  #entryCount = 0;

  constructor(options: JournalSinkOptions) {
    this.#options = options;
  }

  get next(): bigint | null {
    return this.#next;
  }

  /** Begins with other logs. */
  startFrom(next: bigint | null): void {
    this.#next = next;
  }

  async #inBatches<Item>(
    items: readonly Item[],
    add: (item: Item, rows: KeyValueTransaction) => void,
  ): Promise<void> {
    const { replay, pause, onProgress } = this.#options;
    for (let at = 0; at < items.length; at += BATCH) {
      replay.transact((rows) => {
        for (const item of items.slice(at, at + BATCH)) add(item, rows);
      });
      this.#entryCount += Math.min(BATCH, items.length - at);
      onProgress(this.#entryCount);
      await pause();
    }
  }

  #apply({ message }: NumberedEntry, rows: KeyValueTransaction): void {
    takeFields(message, (kind, fields) => this.#options.replay.apply(rows, kind, fields));
  }

  /** Adds entries of a checkpoint. An empty one has the number of the last entry that it covers. */
  addEntries(messages: readonly Buffer[]): Promise<void> {
    return this.#inBatches(messages.flatMap(entriesIn), (entry, rows) => {
      if (entry.isEmpty) this.#next = entry.number + 1n;
      else this.#apply(entry, rows);
    });
  }

  /**
   * Adds entries of a log. Some may be repeated, after a write that was tried again.
   * @throws DecodeError when some are missing
   */
  addLogged(messages: readonly Buffer[]): Promise<void> {
    return this.#inBatches(messages.flatMap(entriesIn), (entry, rows) => {
      // Negative numbers and empty entries are notes of Alluxio's masters to each other.
      if (entry.isEmpty || entry.number < 0n) return;
      const next = this.#next ?? entry.number;
      if (entry.number < next) return;
      if (entry.number > next) throw new DecodeError(`Entry ${next} is missing`);
      this.#next = next + 1n;
      this.#apply(entry, rows);
    });
  }

  /** Adds files and directories of a checkpoint. */
  addInodes(messages: readonly Buffer[]): Promise<void> {
    return this.#inBatches(messages, (message, rows) => {
      this.#options.replay.put(rows, inodeFromMetastore(message));
    });
  }

  addArchive(archive: Pieces): Promise<void> {
    return this.#options.readArchive(archive, (inodes) => this.addInodes(inodes));
  }
}
