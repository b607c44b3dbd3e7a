/**
 * Merges the tables of a RocksDB: each file and directory in its newest form.
 * @module
 */

import { posix } from "node:path";
import TinyQueue from "tinyqueue";
import { DecodeError } from "../../../../base/common/bytes.ts";
import { damagedJournal, type JournalFile, type JournalFiles } from "./journal_files.ts";
import { RocksTable } from "./rocks_table.ts";

const FAMILY = "inodes";
const IS_TABLE = /\.sst$/;
const BATCH = 1024;

/** By key, and the newest change of a key first. */
function compareTables({ row: one }: RocksTable, { row: other }: RocksTable): number {
  if (one === null || other === null) return one === null ? 1 : -1;
  return Buffer.compare(one.key, other.key) || (one.change > other.change ? -1 : 1);
}

async function merge(
  tables: readonly RocksTable[],
  add: (values: readonly Buffer[]) => Promise<void>,
): Promise<void> {
  const heap = new TinyQueue([], compareTables);
  for (const table of tables) if (await table.load()) heap.push(table);
  let last: Buffer | null = null;
  let values: Buffer[] = [];
  for (let table = heap.pop(); table !== undefined; table = heap.pop()) {
    const { row } = table;
    if (row !== null && (last === null || !last.equals(row.key))) {
      last = row.key;
      if (row.value !== null) values.push(row.value);
    }
    if (values.length >= BATCH) {
      await add(values);
      values = [];
    }
    if (table.next() || (await table.load())) heap.push(table);
  }
  await add(values);
}

/**
 * Reads the files and directories from a folder of tables; others are left out.
 * @throws RockpoolError DATA_LOSS
 */
export async function readRocksInodes(
  files: JournalFiles,
  folder: string,
  add: (values: readonly Buffer[]) => Promise<void>,
): Promise<void> {
  const opened: JournalFile[] = [];
  let place = folder;
  try {
    const tables: RocksTable[] = [];
    for (const { name, lengthBytes } of (await files.list(folder)) ?? []) {
      if (!IS_TABLE.test(name)) continue;
      place = posix.join(folder, name);
      const file = await files.open(place);
      opened.push(file);
      const table = await RocksTable.open(file, lengthBytes);
      if (table.family === FAMILY) tables.push(table);
    }
    place = folder;
    await merge(tables, add);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw damagedJournal(place, error.message, error);
  } finally {
    for (const file of opened) await file.close();
  }
}
