/**
 * Refusals of under stores whose intents were removed. Pure.
 *
 * The row of a dropped intent is removed, like that of a successful one. This table tells them
 * apart, so that every leader fails a repeated call. Entries only write it, so it needs no rules; a
 * build that does not know it leaves it as it is.
 *
 * ```
 * fc intentId:8                → u8 version (1), varint: time of the removal, text: the refusal
 * ```
 * @module
 */
import { row, struct, text, uint } from "../../base/common/codec.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";
import { idKey } from "./row_keys.ts";

export const PAST_REFUSALS = 0xfc;
/** A refusal is kept for an hour, and at least until so many later intents were made. */
const KEPT = { ms: 3_600_000, intents: 10_000 };
/** Old rows that go with each new one; more than one, so that the table shrinks after a burst. */
const SWEPT_MAX = 4;

const refusalRow = row(struct({ timeMs: uint, refusal: text }));
const keyOf = (intentId: number) => idKey(PAST_REFUSALS, BigInt(intentId));

export function pastRefusal(rows: KeyValueReader, intentId: number): string | null {
  const value = rows.get(keyOf(intentId));
  return value === undefined ? null : refusalRow.decode(value).refusal;
}

export function keepRefusal(
  transaction: KeyValueTransaction,
  intentId: number,
  kept: { readonly timeMs: number; readonly refusal: string },
): void {
  transaction.put(keyOf(intentId), refusalRow.encode(kept));
  if (intentId <= KEPT.intents) return;
  const range = { start: keyOf(0), end: keyOf(intentId - KEPT.intents), limit: SWEPT_MAX };
  for (const { key, value } of [...transaction.range(range)])
    if (refusalRow.decode(value).timeMs < kept.timeMs - KEPT.ms) transaction.remove(key);
}
