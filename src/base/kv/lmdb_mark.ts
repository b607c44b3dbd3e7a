/**
 * The mark beside an LMDB file that tells whether its rows are valid: `opened.json` {bootId,
 * mounting, isClean, schemaVersion, sizeBytes, damage}.
 *
 * The store does not sync, so rows survive a crash of the process, but not of the machine. So a
 * file is invalid when it was not closed before the last reboot, or before its disk was mounted
 * again, which must be assumed where the system does not tell. It is also invalid when it is
 * shorter than when it was closed, has rows of another version, or was found to be damaged.
 *
 * `opened.trial` contains the word `used` or `checked`. It exists while a damaged store could crash
 * the process (see `openLmdb`): for some time after the start, and while rows are read for an
 * image. `checked` means that all rows are being read, because the previous process died. The file
 * is not synced, since after a crash of the machine the store is invalid anyway.
 * @module
 */
import {
  closeSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { codeOf } from "../common/errors.ts";
import { namingFullDisk } from "../world/full_disk.ts";
import { headerFlaw } from "./lmdb_header.ts";

const MARK = "opened.json";
const TRIAL = "opened.trial";

export type Mark = {
  /** Empty on systems without one; then only a cleanly closed store is valid. */
  readonly bootId: string;
  /** See world/mounting.ts; empty where it is unknown, and in the marks of older builds. */
  readonly mounting: string;
  readonly isClean: boolean;
  /** Version of the rows, defined by the store's owner; NaN when the mark does not contain it. */
  readonly schemaVersion: number;
  /** Size of the file when it was closed; 0 while it is open. */
  readonly sizeBytes: number;
  /** Damage that was found while the store was open; null for none. */
  readonly damage: string | null;
};

function textOf(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    throw error;
  }
}

/** Null when there is no mark, or it is unreadable. */
export function readMark(folder: string): Mark | null {
  const text = textOf(join(folder, MARK));
  if (text === null) return null;
  try {
    // The fields are checked one by one below.
    const mark = JSON.parse(text) as { [name in keyof Mark]?: unknown };
    const { bootId, mounting, isClean, schemaVersion, sizeBytes, damage } = mark;
    return {
      bootId: String(bootId ?? ""),
      mounting: String(mounting ?? ""),
      isClean: isClean === true,
      schemaVersion: typeof schemaVersion === "number" ? schemaVersion : Number.NaN,
      sizeBytes: typeof sizeBytes === "number" ? sizeBytes : 0,
      damage: typeof damage === "string" ? damage : null,
    };
  } catch (error) {
    if (error instanceof SyntaxError) return null; // torn by a crash
    throw error;
  }
}

export function writeMark(folder: string, mark: Mark): void {
  const next = join(folder, `${MARK}.new`);
  namingFullDisk(next, () => writeFileSync(next, JSON.stringify(mark), { flush: true }));
  renameSync(next, join(folder, MARK));
  // Without this sync, the mark of a clean shutdown could reappear after a reboot, beside rows that
  // were written later.
  const descriptor = openSync(folder, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Reason for a store that is only suspected to be damaged. */
export const DIED_OF =
  "two processes in a row ended while they used it, the second one while it checked all rows";

export type Trial = "used" | "checked";

/** Null when the last process that had the store open did not die because of it. */
export function readTrial(folder: string): Trial | null {
  const text = textOf(join(folder, TRIAL));
  return text === "checked" ? text : text === null ? null : "used";
}

export function writeTrial(folder: string, trial: Trial | null): void {
  const path = join(folder, TRIAL);
  if (trial === null) rmSync(path, { force: true });
  else namingFullDisk(path, () => writeFileSync(path, trial));
}

type Expected = {
  readonly bootId: string;
  readonly mounting: string;
  readonly schemaVersion: number;
  /** Path of LMDB's file, which may be missing. */
  readonly path: string;
};

/** The reason why the store in a folder cannot be used; null when it can. */
export function flawOf(folder: string, expected: Expected): string | null {
  const mark = readMark(folder);
  const sizeBytes = statSync(expected.path, { throwIfNoEntry: false })?.size;
  if (sizeBytes === undefined) return "its file is missing";
  const flaw = markFlaw(mark, sizeBytes, expected);
  if (flaw !== null) return flaw;
  const damage = headerFlaw(expected.path);
  if (damage !== null) return `LMDB cannot open it: ${damage}`;
  const hasDied = mark?.isClean !== true && readTrial(folder) === "checked";
  return hasDied ? DIED_OF : null;
}

function markFlaw(mark: Mark | null, sizeBytes: number, expected: Expected): string | null {
  if (mark === null) return "nothing says how it was closed";
  if (mark.damage !== null) return mark.damage;
  if (Number.isNaN(mark.schemaVersion)) return "it does not say of which version its rows are";
  if (mark.schemaVersion !== expected.schemaVersion)
    return `its rows are of version ${mark.schemaVersion}, and this program uses version ${expected.schemaVersion}`;
  if (mark.isClean) {
    if (sizeBytes >= mark.sizeBytes) return null;
    return `its file has ${sizeBytes} B, and had ${mark.sizeBytes} when it was closed`;
  }
  if (expected.bootId === "" || mark.bootId !== expected.bootId)
    return "the machine ended without closing it";
  if (mark.mounting === "" || expected.mounting === "")
    return "it was not closed, and the system does not tell whether its disk was mounted again since";
  return mark.mounting === expected.mounting
    ? null
    : "its disk was mounted again without closing it";
}
