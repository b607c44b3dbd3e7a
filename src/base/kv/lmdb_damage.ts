/**
 * Recognizes damage in an LMDB file: by the errors of the binding, and by reading all rows.
 * @module
 */
import { messageOf } from "../common/errors.ts";
import type { KeyValueReader } from "./kv.ts";

/** Rows that are read and checked without a pause: two tenths of a millisecond. */
const CHECKED_ROWS = 500;
/** Greater than every key, since all are shorter. */
const KEYS_END = new Uint8Array(1978).fill(0xff);
/**
 * Range of LMDB's error codes for a damaged file: from MDB_PAGE_NOTFOUND to MDB_INVALID in lmdb.h.
 */
const LMDB_DAMAGE_MIN = -30_797;
const LMDB_DAMAGE_MAX = -30_793;
/**
 * LMDB's error codes for inconsistent pages: MDB_CURSOR_FULL, MDB_PAGE_FULL, MDB_INCOMPATIBLE,
 * MDB_BAD_TXN (a transaction that met such a page), MDB_PROBLEM. The operations used here cause
 * them only for damaged files.
 */
const LMDB_MISFITS: ReadonlySet<number> = new Set([-30_787, -30_786, -30_784, -30_782, -30_779]);

/** LMDB's message when the error means damage; null for every other error. */
export function damageOf(error: unknown): string | null {
  if (!(error instanceof Error)) return null;
  // This error of the binding has no code.
  if (error.message.startsWith("Invalid key size")) return error.message;
  const code = "code" in error ? error.code : null;
  if (typeof code !== "number") return null;
  const isDamage = code >= LMDB_DAMAGE_MIN && code <= LMDB_DAMAGE_MAX;
  return isDamage || LMDB_MISFITS.has(code) ? messageOf(error) : null;
}

/**
 * Reads all rows, which checks each of them, and counts them: a damaged page can hide rows, or end
 * a range, without an error.
 * @param rowCount as the file's header has it
 * @yields after each batch
 * @throws the error of `damaged`, or of the reader
 */
export function* checkRows(
  rows: KeyValueReader,
  rowCount: number,
  damaged: (what: string) => Error,
): Generator<void> {
  let foundCount = 0;
  // A damaged branch may lead back to rows that were read.
  for (let start = Uint8Array.of(0); foundCount <= rowCount; yield) {
    let last: Uint8Array | null = null;
    for (const { key } of rows.range({ start, end: KEYS_END, limit: CHECKED_ROWS })) {
      last = key;
      foundCount += 1;
    }
    if (last === null) break;
    start = Uint8Array.of(...last, 0);
  }
  if (foundCount !== rowCount) throw damaged(`it shows ${foundCount} of its ${rowCount} rows`);
}
