/**
 * Where a block is cached, and how it reaches many readers. Pure.
 *
 * Each block has an owner, which alone fetches it from the under store. Owners are chosen by
 * rendezvous hashing: clients and workers agree without talking, and a new worker takes over only
 * its own share.
 *
 * Workers that copy a block at the same time form a distribution tree, in the order in which they
 * join. It consists of chains, where each link carries the block once. A chain ends in two more,
 * so the depth grows with the logarithm of the readers.
 *
 *                                      ┌─▶ 16 ─▶ … ─▶ 31 ─▶ …
 *     owner ─▶ 0 ─▶ 1 ─▶ … ─▶ 15 ──────┤
 *                                      └─▶ 32 ─▶ … ─▶ 47 ─▶ …
 * @module
 */

const STRIPE_BLOCKS = 8;
const CHAIN_LENGTH = 16;

/** Mixes the bits, so that neighbouring values differ widely (SplitMix64's finaliser). */
export function mixBits(value: bigint): bigint {
  let bits = BigInt.asUintN(64, value);
  bits = BigInt.asUintN(64, (bits ^ (bits >> 30n)) * 0xbf58476d1ce4e5b9n);
  bits = BigInt.asUintN(64, (bits ^ (bits >> 27n)) * 0x94d049bb133111ebn);
  return bits ^ (bits >> 31n);
}

export type Candidate = {
  readonly id: bigint;
  /** Stays with the worker's disk, while `id` follows its address. Default: `id`. */
  readonly placementId?: bigint | undefined;
  readonly capacityBytes: number;
};

export function placementIdOf({ id, placementId }: Omit<Candidate, "capacityBytes">): bigint {
  return placementId ?? id;
}

/**
 * A worker's uniform draw for a block. Over a stripe it draws once from each eighth of the
 * interval, which spreads a file more evenly than independent draws. The draw for the first block
 * is the hash itself. Any change here moves the owners of cached blocks.
 */
function drawOf(hash: bigint, index: number): number {
  const first = (Number(hash >> 12n) + 0.5) / 2 ** 52;
  if (index === 0) return first;
  // The other seven are permuted by an affine map, since seven is prime.
  const seed = Number(hash & 0xfffn);
  const eighths = 1 + ((index * (1 + (seed % 6)) + seed) % 7);
  return (first + eighths / STRIPE_BLOCKS) % 1;
}

/** The owner of a block, and then its substitutes. Shares are proportional to capacities. */
export function byOwnership<W extends Candidate>(blockId: bigint, workers: readonly W[]): W[] {
  if (workers.length < 2) return [...workers];
  const stripe = mixBits(blockId / BigInt(STRIPE_BLOCKS));
  const index = Number(blockId % BigInt(STRIPE_BLOCKS));
  const scored = workers.map((worker) => {
    const uniform = drawOf(mixBits(stripe ^ placementIdOf(worker)), index);
    return { worker, score: Math.max(1, worker.capacityBytes) / -Math.log(uniform) };
  });
  return scored.sort((a, b) => b.score - a.score).map(({ worker }) => worker);
}

/**
 * Two workers have the same placement id if a disk was cloned, or a new worker has the former
 * address of another. One that has moved keeps it.
 */
export function withDistinctPlacement<W extends Omit<Candidate, "capacityBytes">>(
  workers: readonly W[],
): W[] {
  const rankOf = (worker: W) => (placementIdOf(worker) === worker.id ? 0n : worker.id);
  const keepers = new Map<bigint, W>();
  for (const worker of workers) {
    const rival = keepers.get(placementIdOf(worker));
    if (rival === undefined || rankOf(worker) > rankOf(rival))
      keepers.set(placementIdOf(worker), worker);
  }
  return workers.map((worker) =>
    worker.placementId === undefined || keepers.get(worker.placementId) === worker
      ? worker
      : { ...worker, placementId: mixBits(worker.id) >> 1n },
  );
}

/** The position in a distribution tree from which another one reads; -1 is the owner. */
export function parentOf(position: number): number {
  if (position === 0 || position % CHAIN_LENGTH > 0) return position - 1;
  return Math.ceil(position / CHAIN_LENGTH / 2) * CHAIN_LENGTH - 1;
}
