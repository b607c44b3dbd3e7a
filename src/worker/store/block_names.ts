/**
 * Block ids as names of files.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";

/** Another spelling of the same number, such as 007, would be a second file for the block. */
const BLOCK_NAME = /^(0|[1-9][0-9]{0,18})$/;
const BLOCK_ID_MAX = 2n ** 63n - 1n;

export function blockIdNamed(name: string): BlockId | null {
  if (!BLOCK_NAME.test(name)) return null;
  const id = BigInt(name);
  return id <= BLOCK_ID_MAX ? (id as BlockId) : null;
}

/** The ids among some names. Ascending ids are close to the order of their files on the disk. */
export function sortedIds(
  names: readonly string[],
  isWanted: (id: BlockId) => boolean,
): Iterable<BlockId> {
  const ids = new BigInt64Array(names.length);
  let count = 0;
  for (const name of names) {
    const id = blockIdNamed(name);
    if (id !== null && isWanted(id)) ids[count++] = id;
  }
  return ids.subarray(0, count).sort() as Iterable<bigint> as Iterable<BlockId>;
}
