/**
 * Accounts a worker's reads and writes to their clients and files. Heartbeats carry the sums.
 * @module
 */
import { type BlockId, fileIdOfBlock, type InodeId } from "../../base/common/ids.ts";
import {
  OTHERS,
  READ_FOR_PEER,
  RELAYED_READ,
  type Usage,
} from "../../base/telemetry/activity_report.ts";
import { ClientNames } from "../../base/telemetry/client_names.ts";
import { type UsageEntry, UsageTable } from "../../base/telemetry/usage_table.ts";
import { isLoopbackAddress, ownAddresses } from "../../base/world/addresses.ts";
import type { World } from "../../base/world/ports.ts";
import type { CallContext } from "../../network/rpc/service.ts";
import { DeliveryTimes } from "./delivery_times.ts";
import type { WorkerCounters } from "./worker_api.ts";

const TABLE_SIZE = 64;
/** The heartbeats to all masters share a batch of at least this duration. */
const BATCH_MS = 500;
/** A master that is silent for longer misses the older ones. */
const BATCHES_MAX = 8;

/** From where bytes came for a read. Those that were read ahead for it are no hit. */
export type Origin = "cache" | "peer" | "store";
export type Reader = { readonly name: string; readonly isLocal: boolean };
export type Metered = { readonly usage: UsageMeter };

/** Names a connection from another worker, which copies replicas with the same call as a client. */
export const VIA_WORKER = "worker";
export const PEER: Reader = { name: OTHERS, isLocal: false };
/** The signed URLs of edge clients name no user. */
export const EDGE: Reader = { name: "(edge)", isLocal: false };

const READS = {
  cache: { operation: "readLocal", bytes: "localBytes", wait: "workerMs" },
  remoteCache: { operation: "readRemote", bytes: "peerBytes", wait: "workerMs" },
  peer: { operation: RELAYED_READ, bytes: "peerBytes", wait: "networkMs" },
  store: { operation: "readStore", bytes: "storeBytes", wait: "storeMs" },
} as const;

function kindOf({ isLocal }: Reader, origin: Origin) {
  return READS[origin === "cache" && !isLocal ? "remoteCache" : origin];
}

export class UsageMeter {
  readonly clock: World["clock"];
  readonly #counters: WorkerCounters;
  readonly #table: UsageTable<InodeId>;
  readonly #deliveries: DeliveryTimes;
  readonly #names = new ClientNames();
  readonly #ownAddresses = new Set(ownAddresses());
  #batches: { readonly endedMs: number; readonly entries: readonly UsageEntry<InodeId>[] }[] = [];

  constructor(counters: WorkerCounters, { clock, random }: Pick<World, "clock" | "random">) {
    this.clock = clock;
    this.#counters = counters;
    this.#deliveries = new DeliveryTimes(clock);
    this.#table = new UsageTable(TABLE_SIZE, random);
  }

  clientOf({ peer, caller }: CallContext): Reader {
    if (caller?.via === VIA_WORKER) return PEER;
    const { name, host } = this.#names.of(peer, caller?.user, caller?.via);
    return { name, isLocal: this.#ownAddresses.has(host) || isLoopbackAddress(host) };
  }

  /** The row to add to. It is valid until the next call. */
  at({ name }: Reader, operation: string, id: BlockId | InodeId): Usage {
    return this.#table.at(name, operation, fileIdOfBlock(id as BlockId)); // a file's id maps to itself
  }

  /** Books a part of a read, so that a long one shows while it runs. */
  addRead(reader: Reader, blockId: BlockId, origin: Origin, bytes: number, waitMs: number): Usage {
    const kind = kindOf(reader, origin);
    const usage = this.at(reader, reader === PEER ? READ_FOR_PEER : kind.operation, blockId);
    usage[kind.bytes] += bytes;
    usage[kind.wait] += waitMs;
    return usage;
  }

  /** Books the time that the last bytes of a call's reads spend on the link. */
  addDelivery(call: CallContext, reader: Reader, id: BlockId, origin: Origin, readCount = 1): void {
    if (reader.isLocal || readCount === 0) return;
    this.#deliveries.estimate(call, (ms) => {
      this.addRead(reader, id, origin, 0, 0).networkMs += readCount * ms;
    });
  }

  /** @param usage the row of the read */
  countRead(usage: Usage, origin: Origin, lengthBytes: number): void {
    usage.operations++;
    // A relayed read is a hit or miss of the peer that has served it.
    if (lengthBytes > 0 && origin !== "peer")
      this.#counters[origin === "cache" ? "readsCached" : "readsMissed"]++;
  }

  /** @returns a function that returns the rows that are new since its last call */
  subscribe(): () => readonly UsageEntry<InodeId>[] {
    let seenMs = -Infinity;
    return () => {
      const nowMs = this.clock.monotonicMs();
      if (nowMs - (this.#batches.at(-1)?.endedMs ?? -Infinity) >= BATCH_MS) {
        const batch = { endedMs: nowMs, entries: this.#table.drain() };
        this.#batches = [...this.#batches, batch].slice(-BATCHES_MAX);
      }
      const unseen = this.#batches.filter(({ endedMs }) => endedMs > seenMs);
      seenMs = nowMs;
      return unseen.flatMap(({ entries }) => entries);
    };
  }
}
