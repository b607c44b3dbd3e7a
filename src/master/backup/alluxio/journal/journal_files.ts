/**
 * What the readers of Alluxio's journals share: their view of its folder, and their errors.
 * @module
 */
import { DecodeError } from "../../../../base/common/bytes.ts";
import { RockpoolError } from "../../../../base/common/errors.ts";
import type { BackupSource } from "../../backup_file.ts";
import { type Pieces, piecesOf } from "../pieces.ts";

export type JournalFileStatus = {
  readonly name: string;
  readonly isDirectory: boolean;
  readonly lengthBytes: number;
};
export type JournalFile = BackupSource & { close(): Promise<void> };

/** The folder of a journal, on a disk or in an under store. Paths are absolute. */
export interface JournalFiles {
  /** What a folder contains; null when there is none. */
  list(folder: string): Promise<readonly JournalFileStatus[] | null>;
  open(path: string): Promise<JournalFile>;
}

export function damagedJournal(path: string, what: string, cause?: unknown): RockpoolError {
  return new RockpoolError(
    "DATA_LOSS",
    `Alluxio's journal is damaged: ${path}: ${what}`,
    "Take the journal of another master, or a backup that `alluxio fsadmin backup` made",
    { cause },
  );
}

/**
 * Reads a file, and closes it.
 * @throws RockpoolError DATA_LOSS when `read` throws a DecodeError
 */
export async function readFileWith<Result>(
  files: JournalFiles,
  path: string,
  read: (pieces: Pieces) => Promise<Result>,
): Promise<Result> {
  const file = await files.open(path);
  try {
    return await read(piecesOf(file));
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw damagedJournal(path, error.message, error);
  } finally {
    await file.close();
  }
}
