/**
 * Index of files that are to be persisted later, sorted by time, so that the leader reads only
 * those that are due. Pure.
 */
import { ByteReader, ByteWriter } from "../../base/common/bytes.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { KeyValueReader } from "../../base/kv/kv.ts";

export const PERSIST_WAITS = 0x0e;

export type PersistWait = { readonly fromMs: number; readonly fileId: InodeId };

const scratch = new ByteWriter(32);
export function persistWaitKey({ fromMs, fileId }: PersistWait): Uint8Array {
  scratch.u8(PERSIST_WAITS);
  scratch.orderedU64(BigInt(fromMs));
  scratch.orderedU64(fileId);
  return scratch.take();
}

/** Maximum number of waits that one call returns. */
const BATCH = 128;

/**
 * Waits that end at or before `throughMs`, earliest first.
 * @param after continue after this one; null: from the first
 */
export function waitsThrough(
  rows: KeyValueReader,
  throughMs: number,
  after: PersistWait | null,
): PersistWait[] {
  const start =
    after === null ? Uint8Array.of(PERSIST_WAITS) : Uint8Array.of(...persistWaitKey(after), 0);
  const end = persistWaitKey({ fromMs: throughMs + 1, fileId: 0n as InodeId });
  return [...rows.range({ start, end, limit: BATCH })].map(({ key }) => {
    const reader = new ByteReader(key, 1);
    return { fromMs: Number(reader.orderedU64()), fileId: reader.orderedU64() as InodeId };
  });
}

/** Later than any delay ends. */
const END_OF_TIME_MS = Number.MAX_SAFE_INTEGER - 1;

export function hasPersistWaits(rows: KeyValueReader): boolean {
  return waitsThrough(rows, END_OF_TIME_MS, null).length > 0;
}

/** All waits, in pages between which the caller can let other work run. */
export function* waitPages(rows: KeyValueReader): Iterable<readonly PersistWait[]> {
  for (let after: PersistWait | null = null; ;) {
    const page: readonly PersistWait[] = waitsThrough(rows, END_OF_TIME_MS, after);
    after = page.at(-1) ?? null;
    if (after === null) return;
    yield page;
  }
}
