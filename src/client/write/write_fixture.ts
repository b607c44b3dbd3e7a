/**
 * Workers without a network, for tests of the client's writes.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { MemoryShare } from "../../data_plane/memory_shares.ts";
import { WorkerLiveness } from "../../network/rpc/worker_liveness.ts";
import type { ClientContext } from "../context.ts";
import { addressKey } from "../workers/block_policy.ts";
import { Chunk } from "./chunk_memory.ts";

/** A stream to a worker that takes everything, or is lost when it gets its first bytes. */
export function streamTo(isLost: boolean) {
  let end = () => {};
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const drained = async () => {
    if (isLost) throw new RockpoolError("UNAVAILABLE", "The worker is lost");
  };
  async function* responses() {
    await ended;
    yield {};
  }
  return { send: () => false, drained, end, cancel: end, responses: responses() };
}

/**
 * A client whose streams are opened by `bidi`.
 * @param hosts of its workers, whose ports are their positions here
 */
export function contextWith(
  bidi: (address: WorkerNetAddress) => Promise<ReturnType<typeof streamTo>>,
  hosts: readonly string[] = ["worker", "worker"],
): ClientContext {
  const workers = hosts.map((host, dataPort) => ({
    ...{ isLive: true, capacityBytes: CHUNK_BYTES },
    address: { host, containerHost: "", dataPort, tiers: [] },
  }));
  return {
    ...{
      replayMemory: new MemoryShare(256 * CHUNK_BYTES),
      here: new Set(),
      random: { uint32: () => 0 },
    },
    timeouts: {
      streamStallMs: 5000,
      commitMs: 5000,
      workerSearchMs: 5000,
      writeRetryMs: 5000,
      workerAbsenceMs: 5000,
    },
    workers: { list: async () => workers, expect: () => {}, invalidate: () => {} },
    liveness: new WorkerLiveness(addressKey, async () => {}),
    workerPort: { bidi },
  } as unknown as ClientContext;
}

/** Writes a chunk of the pool. Only what the writer keeps of it stays allocated. */
export async function writeChunkTo(write: { write(chunk: Chunk): Promise<void> }): Promise<void> {
  using payload = dataPlane().pool.allocate(CHUNK_BYTES);
  await write.write(new Chunk(payload));
}
