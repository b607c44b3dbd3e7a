/**
 * The client of the scale bench, on a thread of its own so that the simulated workers do not delay
 * it. It makes directories and looks up blocks, and posts how long each call took.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import type { MessagePort } from "node:worker_threads";
import { blockIdOf } from "../../src/base/common/ids.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { BlockMasterClientService } from "../../src/network/proto/gen/block_master.ts";
import { MasterChannel } from "../../src/network/rpc/master_channel.ts";

export const FILE_BLOCKS = 1000;
const PAUSE_MS = 50;

export type ProbeData = {
  readonly ports: readonly number[];
  readonly user: string;
  readonly firstContainer: bigint;
  readonly blockCount: number;
};
export type Sample = {
  readonly changeMs: number;
  readonly lookupMs: number;
  readonly isLocated: boolean;
};

export function nthBlock(firstContainer: bigint, at: number): bigint {
  return blockIdOf(firstContainer + BigInt(Math.floor(at / FILE_BLOCKS)), at % FILE_BLOCKS);
}

export async function probe(
  { ports, user, firstContainer, blockCount }: ProbeData,
  out: MessagePort,
): Promise<never> {
  const files = await FileSystem.connect({ masters: ports.map((port) => `127.0.0.1:${port}`) });
  const addresses = ports.map((port) => ({ host: "127.0.0.1", port }));
  const masters = new MasterChannel({ addresses, auth: { kind: "simple", user } });
  for (let turn = 0; ; turn++) {
    const blockId = nthBlock(firstContainer, Math.floor(Math.random() * blockCount));
    const begunMs = performance.now();
    await files.createDirectory(`/probe-${turn}`, { writeType: "MUST_CACHE" });
    const changeMs = performance.now() - begunMs;
    const { blockInfo } = await masters.unary(BlockMasterClientService.methods.GetBlockInfo, {
      blockId,
    });
    const lookupMs = performance.now() - begunMs - changeMs;
    const isLocated = blockInfo?.locations.length === 1;
    out.postMessage({ changeMs, lookupMs, isLocated } satisfies Sample);
    await delay(PAUSE_MS);
  }
}
