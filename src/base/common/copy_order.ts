/**
 * Decides which copies of a block stay when there are too many, by an order of its workers that
 * everybody computes alike.
 *
 * An order of a former leader may still be on its way to a worker while the next leader gives other
 * orders. If each leader chose freely, both of two copies could be dropped. With this order a copy
 * is dropped only in favour of one that comes before it, so the first remaining copy always stays.
 * The order depends on the block, so that no worker keeps more than its share.
 * @module
 */
import type { BlockId } from "./ids.ts";

/** A worker's address. */
export type Place = {
  readonly host: string;
  readonly containerHost: string;
  readonly dataPort: number;
};

/** FNV-1a over the character codes. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  // Mixes all bits. Without this, neighbouring ports would differ only in the last ones.
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  return (hash ^ (hash >>> 13)) >>> 0;
}

function rankOf(blockId: BlockId, { host, containerHost, dataPort }: Place) {
  const name = `${blockId} ${host} ${containerHost} ${dataPort}`;
  return { hash: hashOf(name), name };
}

/** Below 0: the first place is preferred to the second. 0 only for equal places. */
export function comparePlaces(blockId: BlockId, one: Place, other: Place): number {
  const [a, b] = [rankOf(blockId, one), rankOf(blockId, other)];
  if (a.hash !== b.hash) return a.hash - b.hash;
  return a.name < b.name ? -1 : a.name > b.name ? 1 : 0;
}
