/**
 * A writer that never stops. It makes the workers evict every block that they think they may, so a
 * wrong decision loses data at once.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { ignoring } from "../../../src/base/common/errors.ts";
import type { WorkerNetAddress } from "../../../src/base/common/file_facts.ts";
import type { WorkerPort } from "../../../src/client/ports.ts";
import { BlockWorker, RequestType } from "../../../src/network/proto/gen/block_worker.ts";
import { machine } from "./machine/machine.ts";
import type { Setup } from "./scenario.ts";

export const PRESSURE_MS = 100;
/** Blocks of a file that is younger than all others. They are never committed. */
const FIRST_BLOCK = 2n ** 60n;

async function fillTier(
  workers: WorkerPort,
  address: WorkerNetAddress,
  tier: number,
  bytes: number,
  share: number,
) {
  const stream = await workers.bidi(address, BlockWorker.methods.WriteBlock, null);
  const id = FIRST_BLOCK + BigInt(machine().timing.below(2 ** 16));
  stream.send({ command: { type: RequestType.ALLUXIO_BLOCK, id, tier, spaceToReserve: 1 } });
  // A request that cannot be met evicts nothing, so they get ever smaller.
  for (let leftBytes = bytes; leftBytes > 0;) {
    const data = Buffer.alloc(Math.min(leftBytes, Math.max(256, Math.floor(share * leftBytes))));
    stream.send({ chunk: { data } });
    leftBytes -= data.length;
  }
  await sleep(PRESSURE_MS);
  stream.cancel();
}

/** @param share of the remaining bytes in each request. A smaller block may stay. */
export async function fillCaches(
  workers: WorkerPort,
  addresses: readonly WorkerNetAddress[],
  { cacheBytes, tiers }: Setup,
  share = 1 / 4,
): Promise<void> {
  const fills = addresses.flatMap((address) =>
    Array.from({ length: tiers }, (_, tier) =>
      fillTier(workers, address, tier, cacheBytes / tiers, share),
    ),
  );
  await Promise.all(fills).catch(ignoring("UNAVAILABLE"));
  await sleep(PRESSURE_MS / 2); // the space is free once the cancellations have arrived
}
