/**
 * Rows about ids and restores. They belong to this cluster, not to the namespace, and are no part
 * of backups; see row_keys.ts.
 * @module
 */
import { bytes, row, struct, uint } from "../../base/common/codec.ts";

/** A restore in progress. */
export const restoreRow = row(
  struct({
    /** Digest in the trailer of the backup. */
    digest: bytes,
    rowCount: uint,
    entryCount: uint,
    /** Number of rows restored so far. */
    rowsDone: uint,
  }),
);
export type RestoreRow = ReturnType<typeof restoreRow.decode>;

export const idsRow = row(
  struct({
    nextContainerId: uint,
    /**
     * Container ids below this one were used before the last restore. Incomplete files with such an
     * id get no new blocks, since they may have got blocks after the backup was made that this
     * namespace does not know.
     */
    frozenBelow: uint,
  }),
);
export type IdsRow = ReturnType<typeof idsRow.decode>;
