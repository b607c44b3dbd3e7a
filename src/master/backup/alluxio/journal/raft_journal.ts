/**
 * Reads the journal of Alluxio with `alluxio.master.journal.type=EMBEDDED`, which Apache Ratis
 * writes.
 * ```
 * FOLDER/raft/ID/sm/snapshot.1_216/      the result of all entries up to 216 of term 1
 *   MOUNT_TABLE …                        checkpoints, packed by LZ4
 *   ROCKS_INODE_STORE/                   a RocksDB
 * FOLDER/raft/ID/current/log_217-300     entries
 * FOLDER/raft/ID/current/log_inprogress_301
 * ```
 * Builds before 2.9.4 write a snapshot as one file: a u64, and a checkpoint. A log is
 * ```
 * "RaftLog1"
 * for each entry: its length as a varint, the entry, u32 CRC-32C of both in big-endian
 * ```
 * and the one in progress ends with zeros, or within an entry that was being written.
 * @module
 */
import { posix } from "node:path";
import { DecodeError } from "../../../../base/common/bytes.ts";
import { crc32c } from "../../../../base/kernels/fallback.ts";
import { WireReader } from "../../../../network/proto/wire_reader.ts";
import { PieceReader, type Pieces } from "../pieces.ts";
import { readCheckpoint } from "./checkpoint.ts";
import { damagedJournal, type JournalFiles, readFileWith } from "./journal_files.ts";
import type { JournalSink } from "./journal_sink.ts";
import { unpackFrame } from "./lz4.ts";
import { readRocksInodes } from "./rocks_inodes.ts";

const SNAPSHOT = /^snapshot\.(\d+)_(\d+)$/;
const LOG = /^log_(?:inprogress_(\d+)|(\d+)-(\d+))$/;
const HEADER = "RaftLog1";
const ENTRY_BYTES_MAX = 64 * 1024 * 1024;
/** Fields of an entry: its place, and the change of Alluxio's masters, whose data is field 1. */
const INDEX = 2;
const CHANGE = 3;
const DATA = 1;
const BATCH = 256;

type RaftLog = { readonly path: string; readonly start: number; readonly isOpen: boolean };

/** The folder of the group; null when there is no such journal. */
async function groupFolder(files: JournalFiles, folder: string): Promise<string | null> {
  const raft = posix.join(folder, "raft");
  for (const { name, isDirectory } of (await files.list(raft)) ?? []) {
    const group = posix.join(raft, name);
    if (isDirectory && (await files.list(posix.join(group, "current"))) !== null) return group;
  }
  return null;
}

export async function isRaftJournal(files: JournalFiles, folder: string): Promise<boolean> {
  return (await groupFolder(files, folder)) !== null;
}

/** @returns the index of the last entry in the snapshot; -1 without one */
async function readSnapshot(
  files: JournalFiles,
  group: string,
  sink: JournalSink,
): Promise<number> {
  const folder = posix.join(group, "sm");
  const newest = ((await files.list(folder)) ?? [])
    .flatMap((file) => {
      const index = SNAPSHOT.exec(file.name)?.[2];
      return index === undefined ? [] : [{ ...file, index: Number(index) }];
    })
    .sort((one, other) => one.index - other.index)
    .at(-1);
  if (newest === undefined) return -1;
  const path = posix.join(folder, newest.name);
  if (!newest.isDirectory) {
    await readFileWith(files, path, async (pieces) => {
      const reader = new PieceReader(pieces);
      sink.startFrom((await reader.take(8)).readBigInt64BE() + 1n);
      await readCheckpoint(reader.rest, sink);
    });
    return newest.index;
  }
  for (const { name, isDirectory } of (await files.list(path)) ?? []) {
    const part = posix.join(path, name);
    if (isDirectory) await readRocksInodes(files, part, (values) => sink.addInodes(values));
    else if (!name.endsWith(".md5"))
      await readFileWith(files, part, (pieces) => readCheckpoint(unpackFrame(pieces), sink, name));
  }
  return newest.index;
}

/** The change that an entry holds; null when it is about the masters themselves. */
function changeIn(entry: Buffer): { readonly index: number; readonly data: Buffer | null } {
  const reader = new WireReader(entry);
  let index = 0;
  let data: Buffer | null = null;
  while (reader.at < reader.end) {
    const tag = reader.uint32();
    const field = tag >>> 3;
    if (field === INDEX) index = Number(reader.int64());
    else if (field === CHANGE) {
      const change = new WireReader(reader.bytes());
      while (change.at < change.end) {
        const inner = change.uint32();
        if (inner >>> 3 === DATA) data = Buffer.from(change.bytes());
        else change.skip(inner);
      }
    } else reader.skip(tag);
  }
  return { index, data };
}

/** Whether only zeros follow, with which Ratis fills its logs ahead. */
async function isRestEmpty(reader: PieceReader): Promise<boolean> {
  for (let piece = await reader.rest(); piece !== null; piece = await reader.rest())
    if (piece.some((byte) => byte !== 0)) return false;
  return true;
}

/**
 * The next entry; null after the last one.
 * @param isOpen whether the last entry may be unfinished
 */
async function nextEntry(reader: PieceReader, isOpen: boolean): Promise<Buffer | null> {
  if (!(await reader.hasMore())) return null;
  const lengthBytes = await reader.varint();
  if (lengthBytes === 0) return null;
  const front = Buffer.alloc(5);
  let frontBytes = 0;
  for (let rest = lengthBytes; ; rest = Math.floor(rest / 128)) {
    front[frontBytes++] = (rest % 128) + (rest >= 128 ? 128 : 0);
    if (rest < 128) break;
  }
  try {
    if (lengthBytes > ENTRY_BYTES_MAX)
      throw new DecodeError(`An entry would have ${lengthBytes} B`);
    const entry = await reader.take(lengthBytes);
    const sum = (await reader.take(4)).readUInt32BE();
    if (crc32c(entry, crc32c(front.subarray(0, frontBytes))) === sum) return entry;
    throw new DecodeError("An entry does not match its checksum");
  } catch (error) {
    if (error instanceof DecodeError && isOpen && (await isRestEmpty(reader))) return null;
    throw error;
  }
}

/** @returns the index of the last entry */
async function readLog(
  pieces: Pieces,
  { isOpen }: RaftLog,
  after: number,
  add: (messages: readonly Buffer[]) => Promise<void>,
): Promise<number> {
  const reader = new PieceReader(pieces);
  if (!(await reader.hasMore())) return after;
  if ((await reader.take(HEADER.length)).toString() !== HEADER)
    throw new DecodeError("It is no log of Ratis");
  let last = after;
  let messages: Buffer[] = [];
  for (let entry = await nextEntry(reader, isOpen); entry !== null;) {
    const { index, data } = changeIn(entry);
    if (index > last) {
      last = index;
      if (data !== null) messages.push(data);
    }
    if (messages.length >= BATCH) {
      await add(messages);
      messages = [];
    }
    entry = await nextEntry(reader, isOpen);
  }
  await add(messages);
  return last;
}

/** @throws RockpoolError DATA_LOSS when it is damaged */
export async function readRaftJournal(
  files: JournalFiles,
  folder: string,
  sink: JournalSink,
): Promise<void> {
  const group = await groupFolder(files, folder);
  if (group === null) throw damagedJournal(folder, "it has no log");
  let last = await readSnapshot(files, group, sink);
  const current = posix.join(group, "current");
  const logs = ((await files.list(current)) ?? [])
    .flatMap(({ name }): RaftLog[] => {
      const [, open, start] = LOG.exec(name) ?? [];
      const first = open ?? start;
      if (first === undefined) return [];
      return [
        { path: posix.join(current, name), start: Number(first), isOpen: open !== undefined },
      ];
    })
    .sort((one, other) => one.start - other.start);
  for (const log of logs) {
    if (log.start > last + 1)
      throw damagedJournal(log.path, `the log before it, from ${last + 1}, is missing`);
    last = await readFileWith(files, log.path, (pieces) =>
      readLog(pieces, log, last, (messages) => sink.addLogged(messages)),
    );
  }
}
