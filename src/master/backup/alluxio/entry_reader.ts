/**
 * Reads the backups of Alluxio 2.9 (`alluxio-backup-….gz`) entry by entry.
 *
 * A backup is the gzip of messages `alluxio.proto.journal.JournalEntry`. Each follows its length as
 * a varint, and holds one field with a message that says what it describes. The number of that
 * field is the kind of the entry ({@link ENTRY}).
 * @module
 */
import { DecodeError } from "../../../base/common/bytes.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import { WireReader } from "../../../network/proto/wire_reader.ts";
import type { BackupSource } from "../backup_file.ts";
import { gunzip, isOfZlib } from "./gunzip.ts";
import { MessageReader } from "./message_reader.ts";
import { piecesOf } from "./pieces.ts";

/** Numbers of the fields of JournalEntry that backups contain and Rockpool knows. */
export const ENTRY = {
  addMountPoint: 2,
  blockContainerIdGenerator: 3,
  blockInfo: 4,
  inodeDirectory: 9,
  inodeDirectoryIdGenerator: 10,
  inodeFile: 11,
  pathProperties: 40,
  clusterInfo: 42,
} as const;

/** Fields that describe the entry itself: its place in the journal, and the call that made it. */
const SEQUENCE_NUMBER = 1;
const OPERATION_ID = 52;
/** A field with further entries. */
const JOURNAL_ENTRIES = 39;

const GZIP_MAGIC = [0x1f, 0x8b];

/** @param entry the message in the field `kind`, as a view that is valid during the call */
export type TakeEntry = (kind: number, entry: Uint8Array) => void;

/** The entries of a backup, or of a journal that was replayed. */
export interface AlluxioEntries {
  /** Tells them, directories before their children. @param pause awaited now and then */
  read(take: TakeEntry, pause: () => Promise<void>): Promise<void>;
  /** Tells at least the blocks of files that were being written. */
  readBlocks(take: TakeEntry, pause: () => Promise<void>): Promise<void>;
}

export function entriesOf(source: BackupSource): AlluxioEntries {
  const read: AlluxioEntries["read"] = async (take, pause) => {
    await readEntries(source, take, pause);
  };
  return { read, readBlocks: read };
}

export function damagedBackup(what: string, cause?: unknown): RockpoolError {
  return new RockpoolError(
    "DATA_LOSS",
    `Alluxio's backup is damaged: ${what}`,
    "Take another copy of it, or make a new one with `alluxio fsadmin backup`",
    { cause },
  );
}

function foreign(cause: unknown): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    "The file is compressed by gzip, and is no backup of Alluxio 2.9",
    "Give a file that `fsadmin backup` of Alluxio or Rockpool wrote",
    { cause },
  );
}

/** Whether a file is compressed by gzip, as Alluxio's backups are and Rockpool's are not. */
export async function isGzip(source: BackupSource): Promise<boolean> {
  const front = new Uint8Array(GZIP_MAGIC.length);
  const count = await source.read(front, 0);
  return count === front.length && GZIP_MAGIC.every((byte, at) => front[at] === byte);
}

/**
 * Takes a JournalEntry apart.
 * @returns the number of entries in it
 * @throws DecodeError when the bytes are no entry
 */
export function takeFields(message: Uint8Array, take: TakeEntry): number {
  const reader = new WireReader(message);
  let count = 0;
  while (reader.at < reader.end) {
    const tag = reader.uint32();
    const kind = tag >>> 3;
    if (kind === SEQUENCE_NUMBER || kind === OPERATION_ID) reader.skip(tag);
    else if ((tag & 7) !== 2) throw new DecodeError(`Field ${kind} of an entry is no message`);
    else if (kind === JOURNAL_ENTRIES) count += takeFields(reader.bytes(), take);
    else {
      take(kind, reader.bytes());
      count += 1;
    }
  }
  return count;
}

/**
 * Reads all entries in their order.
 * @param pause awaited every few hundred entries
 * @returns their number
 * @throws RockpoolError INVALID_ARGUMENT when the file is no backup of Alluxio; DATA_LOSS when it
 * is damaged or cut; errors of the source, and of `take`
 */
export async function readEntries(
  source: BackupSource,
  take: TakeEntry,
  pause: () => Promise<void> = () => Promise.resolve(),
): Promise<number> {
  const plain = gunzip(piecesOf(source));
  const reader = new MessageReader(plain.next);
  let count = 0;
  try {
    for (let some = await reader.next(); some !== null; some = await reader.next())
      for (const message of some) {
        count += takeFields(message, take);
        if (count % 256 === 0) await pause();
      }
  } catch (error) {
    if (error instanceof RockpoolError) throw error;
    const isUnread = error instanceof DecodeError;
    if (!isUnread && !isOfZlib(error)) throw error;
    if (isUnread && count === 0) throw foreign(error);
    throw damagedBackup(`${error.message}, after ${count} entries`, error);
  } finally {
    plain.close();
  }
  if (count === 0) throw foreign(null);
  if (reader.restBytes > 0) throw damagedBackup(`it ends within an entry, after ${count} others`);
  return count;
}
