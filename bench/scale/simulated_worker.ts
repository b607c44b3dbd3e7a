/**
 * A worker without a store. It has a connection to each master, and makes the calls of a real one:
 * registration in batches, heartbeats with metrics, and the poll for pinned files. Messages are
 * encoded once, so that a thousand of them leave CPU for the masters.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { isRockpoolError } from "../../src/base/common/errors.ts";
import { addressFromWire } from "../../src/master/services/wire_codec.ts";
import { workerIdOf } from "../../src/master/workers/worker_registry.ts";
import { BlockMasterWorkerService } from "../../src/network/proto/gen/block_master.ts";
import { CommandType } from "../../src/network/proto/gen/common.ts";
import { FileSystemMasterWorkerService } from "../../src/network/proto/gen/file_system_master.ts";
import { openChannel, type RpcChannel } from "../../src/network/rpc/channel.ts";
import { ENCODED } from "../../src/network/rpc/service.ts";
import { WorkerCounters } from "../../src/worker/api/worker_api.ts";
import { workerMetrics } from "../../src/worker/masters/worker_metrics.ts";

const { GetWorkerId, RegisterWorkerStream, BlockHeartbeat } = BlockMasterWorkerService.methods;
const { GetPinnedFileIds } = FileSystemMasterWorkerService.methods;
const REGISTER = { ...RegisterWorkerStream, request: ENCODED };
const HEARTBEAT = { ...BlockHeartbeat, request: ENCODED };
const BATCH_BLOCKS = 10_000;
/** Evicted and cached again between two heartbeats. */
const CHANGED_BLOCKS = 10;
const TIER = { tierAlias: "SSD", mediumType: "SSD" };
const BYTES = new Map([["SSD", 4 * 1024 ** 4]]);

/** Shared by all workers. */
export type Fleet = {
  readonly user: string;
  /** The bench's own port, should a master call a worker. */
  readonly dataPort: number;
  readonly intervalMs: number;
  leaderPort: number;
  registrations: number;
  /** Answered by the leader. */
  heartbeats: number;
  isStopped: boolean;
};

export class SimulatedWorker {
  readonly #fleet: Fleet;
  readonly #address;
  readonly #batches: Uint8Array[] = [];
  /** Ports of masters. One may finish a registration whose reply comes too late. */
  readonly #registering = new Set<number>();
  readonly #heartbeat: Uint8Array;

  constructor(fleet: Fleet, number: number, blockIds: readonly bigint[]) {
    const { dataPort, intervalMs } = fleet;
    this.#fleet = fleet;
    this.#address = { host: "127.0.0.1", rpcPort: dataPort, dataPort, webPort: number + 1 };
    const workerId = workerIdOf(addressFromWire(this.#address));
    const configs = [{ name: "alluxio.worker.block.heartbeat.interval", value: `${intervalMs}ms` }];
    for (let at = 0; at < blockIds.length; at += BATCH_BLOCKS) {
      const value = { blockId: blockIds.slice(at, at + BATCH_BLOCKS) };
      this.#batches.push(
        RegisterWorkerStream.request.encode({
          workerId,
          storageTiers: ["SSD"],
          totalBytesOnTiers: BYTES,
          options: { configs },
          currentBlocks: [{ key: TIER, value }],
        }),
      );
    }
    const metrics = workerMetrics(`worker${number}`, new WorkerCounters());
    const options = { capacityBytesOnTiers: BYTES, metrics };
    const removedBlockIds = blockIds.slice(0, CHANGED_BLOCKS);
    const addedBlocks = [{ key: TIER, value: { blockId: removedBlockIds } }];
    this.#heartbeat = BlockHeartbeat.request.encode({
      workerId,
      removedBlockIds,
      addedBlocks,
      usedBytesOnTiers: BYTES,
      options,
    });
  }

  /** Reports to one master until the fleet stops. */
  async reportTo(port: number): Promise<void> {
    const fleet = this.#fleet;
    const auth = { kind: "simple", user: fleet.user } as const;
    const channel = openChannel({ host: "127.0.0.1", port, auth, connectTimeoutMs: 60_000 });
    await delay(Math.random() * fleet.intervalMs);
    while (!fleet.isStopped) {
      await this.#exchange(channel, port).catch((error: unknown) => {
        if (!isRockpoolError(error)) throw error;
      });
      await delay((0.5 + Math.random()) * fleet.intervalMs);
    }
    channel.close();
  }

  async #exchange(channel: RpcChannel, port: number): Promise<void> {
    const { command } = await channel.unary(HEARTBEAT, this.#heartbeat, { deadlineMs: 5000 });
    if (command?.commandType === CommandType.Free)
      throw new Error("A block was taken for an orphan");
    if (command?.commandType === CommandType.Register) {
      this.#registering.add(port);
      await this.#register(channel);
    }
    if (this.#registering.delete(port)) this.#fleet.registrations++;
    if (port !== this.#fleet.leaderPort) return;
    await channel.unary(GetPinnedFileIds, {});
    this.#fleet.heartbeats++;
  }

  async #register(channel: RpcChannel): Promise<void> {
    await channel.unary(GetWorkerId, { workerNetAddress: this.#address });
    const call = await channel.bidi(REGISTER, { deadlineMs: 120_000 });
    for (const [at, batch] of this.#batches.entries()) {
      call.send(batch);
      if (at > 0) await call.responses.next();
    }
    call.end();
    for await (const _ of call.responses);
  }
}
