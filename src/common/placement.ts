/**
 * Chooses the worker that fetches a block from its under store, by rendezvous hashing: clients and
 * workers agree without talking, and a new worker takes over only its own share.
 *
 * Pure. Consecutive blocks form a stripe with one owner, whose read-ahead crosses their boundaries.
 * @module
 */
import type { BlockId } from "./ids.ts";

/** 512 MiB at the default block size. */
const STRIPE_BLOCKS = 8n;

/** Mixes the bits, so that neighbouring values differ widely (SplitMix64's finaliser). */
export function mixBits(value: bigint): bigint {
  let bits = BigInt.asUintN(64, value);
  bits = BigInt.asUintN(64, (bits ^ (bits >> 30n)) * 0xbf58476d1ce4e5b9n);
  bits = BigInt.asUintN(64, (bits ^ (bits >> 27n)) * 0x94d049bb133111ebn);
  return bits ^ (bits >> 31n);
}

export function isSameStripe(a: BlockId, b: BlockId): boolean {
  return a / STRIPE_BLOCKS === b / STRIPE_BLOCKS;
}

type Candidate = { readonly id: bigint; readonly capacityBytes: number };

/** The owner of a block, and then its substitutes. Shares are proportional to capacities. */
export function byOwnership<W extends Candidate>(blockId: bigint, workers: readonly W[]): W[] {
  const stripe = mixBits(blockId / STRIPE_BLOCKS);
  const scored = workers.map((worker) => {
    const uniform = (Number(mixBits(stripe ^ worker.id) >> 12n) + 0.5) / 2 ** 52;
    return { worker, score: Math.max(1, worker.capacityBytes) / -Math.log(uniform) };
  });
  return scored.sort((a, b) => b.score - a.score).map(({ worker }) => worker);
}
