/**
 * Computes the digest of a namespace. It is equal on all masters that have applied the same
 * entries, and in a backup of them.
 *
 * Reads a snapshot in slices, with pauses for other work.
 * @module
 */
import type { KeyValue, KeyValueReader } from "../../base/kv/kv.ts";
import type { World } from "../../base/world/ports.ts";
import { Turns } from "../../base/world/turns.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { NAMESPACE_KEYS } from "../model/row_keys.ts";
import { type BackupTrailer, RowDigest } from "./backup_file.ts";

/** Rows that are read and hashed in a millisecond or two. */
const SLICE_ROWS = 200;
/** Rows of the namespace after a key (null: from the first), for one slice. */
export function namespaceSlice(
  rows: KeyValueReader,
  after: Uint8Array | null,
  limit: number,
): Iterable<KeyValue> {
  // The smallest key after the last one is that key with a zero byte appended.
  const start = after === null ? NAMESPACE_KEYS.start : Uint8Array.of(...after, 0);
  return rows.range({ ...NAMESPACE_KEYS, start, limit });
}

export type StateDigest = BackupTrailer & {
  /** The last journal entry that the digest includes. */
  readonly index: number;
};

/**
 * The digest of the state at the time of the call.
 * @param asCounted changes rows before they are added to the digest
 */
export async function stateDigest(
  { store, stateMachine }: Pick<MasterState, "store" | "stateMachine">,
  world: Pick<World, "clock" | "timers">,
  asCounted: (row: KeyValue) => KeyValue = (row) => row,
): Promise<StateDigest> {
  const { index } = stateMachine.position();
  const snapshot = store.snapshot();
  const turns = new Turns(world);
  try {
    const digest = new RowDigest();
    let after: Uint8Array | null = null;
    for (;;) {
      const rows: KeyValue[] = [...namespaceSlice(snapshot, after, SLICE_ROWS)];
      digest.add(rows.map(asCounted));
      const last = rows.at(-1);
      if (last === undefined) return { ...digest.trailer(), index };
      after = last.key;
      await turns.pause();
    }
  } finally {
    snapshot.close();
  }
}
