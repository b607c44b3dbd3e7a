/**
 * The optional field `edits` of a file's inode: the fields below in their order, by common/codec.
 * common/revisions.ts explains serials and revisions. Pure.
 * @module
 */
import { bool, list, nullable, struct, uint, type ValueOf } from "../../../base/common/codec.ts";

/** `count` blocks from `index` on, with consecutive serials. */
const run = struct({ index: uint, serial: uint, count: uint });
export type Run = ValueOf<typeof run>;

/** Runs are sorted by index. Blocks outside them are the file's original ones. */
const revised = { revision: uint, runs: list(run) };
export const layout = struct({ ...revised, lengthBytes: uint });
export type Layout = ValueOf<typeof layout>;

export const editState = struct({
  ...revised,
  /** Aborted edits use up serials, too. */
  lastSerial: uint,
  /** The last revision that was no append, and the serial of its last block if that was short. */
  lastPatch: struct({ revision: uint, tailSerial: nullable(uint), tailIndex: uint }),
  /** The edit whose blocks are being written. */
  pending: nullable(struct({ layout, isAppend: bool })),
  /** The revision that is being persisted, if that is not the current one. */
  queued: nullable(layout),
  /** The revision in the under store, while the file is not PERSISTED. */
  storedRevision: nullable(uint),
  /** The time of the file's row in persist_wait_index.ts. */
  persistFromMs: nullable(uint),
});
export type EditState = ValueOf<typeof editState>;
