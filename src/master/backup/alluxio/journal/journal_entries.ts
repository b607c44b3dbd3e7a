/**
 * The entries that describe what a journal of Alluxio has led to.
 * @module
 */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import type { KeyValueStore } from "../../../../base/kv/kv.ts";
import type { AlluxioEntries } from "../entry_reader.ts";
import type { Pieces } from "../pieces.ts";
import { unpackArchive } from "./archive.ts";
import { damagedJournal, type JournalFiles } from "./journal_files.ts";
import { JournalSink, type JournalSinkOptions } from "./journal_sink.ts";
import { isRaftJournal, readRaftJournal } from "./raft_journal.ts";
import { JournalReplay } from "./replay.ts";
import { readRocksInodes } from "./rocks_inodes.ts";
import { isUfsJournal, readUfsJournal } from "./ufs_journal.ts";

export type ReplayOptions = Pick<JournalSinkOptions, "pause" | "onProgress"> & {
  readonly files: JournalFiles;
  readonly folder: string;
  /** A folder on this machine, and its files. */
  readonly scratchFolder: string;
  readonly scratchFiles: JournalFiles;
  /** An empty one, for the files and directories. */
  readonly store: KeyValueStore;
};

/** Whether a folder holds a journal of Alluxio's masters. */
export async function isAlluxioJournal(files: JournalFiles, folder: string): Promise<boolean> {
  return (await isUfsJournal(files, folder)) || (await isRaftJournal(files, folder));
}

async function readArchive(
  { scratchFolder, scratchFiles }: ReplayOptions,
  archive: Pieces,
  add: (inodes: readonly Buffer[]) => Promise<void>,
): Promise<void> {
  const folder = await mkdtemp(join(scratchFolder, "rocks-"));
  try {
    await unpackArchive(archive, folder);
    await readRocksInodes(scratchFiles, folder, add);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** @throws RockpoolError DATA_LOSS when the journal is damaged */
export async function replayJournal(options: ReplayOptions): Promise<AlluxioEntries> {
  const { files, folder, store, pause, onProgress } = options;
  const replay = new JournalReplay(store);
  const sink = new JournalSink({
    ...{ replay, pause, onProgress },
    readArchive: (archive, add) => readArchive(options, archive, add),
  });
  if (await isUfsJournal(files, folder)) await readUfsJournal(files, folder, sink);
  else if (await isRaftJournal(files, folder)) await readRaftJournal(files, folder, sink);
  else throw damagedJournal(folder, "it holds neither FileSystemMaster nor raft");
  return {
    read: (take, pause) => replay.entries(take, pause),
    readBlocks: (take, pause) => replay.blocks(take, pause),
  };
}
