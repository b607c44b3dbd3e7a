/**
 * Connections to other workers. Blocks are read with the same ReadBlock call that clients use.
 * @module
 */

import { RockpoolError } from "../../common/errors.ts";
import { SLOT_BYTES } from "../../common/limits.ts";
import { WorkerPeers } from "../../proto/gen/rockpool_internal.ts";
import { blockChunks, type ChunksOptions } from "../../rpc/block_chunks.ts";
import type { CallOptions, Credentials, RpcChannel } from "../../rpc/channel.ts";
import { openChannel } from "../../rpc/channel.ts";
import { readBlockCall } from "../../rpc/read_messages.ts";
import type { MethodShape } from "../../rpc/service.ts";
import { WorkerLiveness } from "../../rpc/worker_liveness.ts";
import type { Timers } from "../../world/ports.ts";
import { VIA_WORKER } from "../api/usage_meter.ts";
import type { BlockAddress } from "../api/worker_api.ts";

/** The read fails when the other worker sends nothing for this long. */
const SILENCE_MS = 30_000;
/** Idle connections beyond these are closed. A dataset is read from all workers in turn. */
const CHANNELS_MAX = 2048;
/** After a partition, a new connection is made much sooner than an old one recovers. */
const KEEPALIVE = {
  blocks: { timeMs: 10_000, timeoutMs: 20_000 },
  control: { timeMs: 5000, timeoutMs: 5000 },
  probes: { timeMs: 5000, timeoutMs: 5000 },
};
/** More than for a client, which keeps its stream open: here a mistake costs a second fetch. */
const MISSED_CHECKS_MAX = 6;
const WINDOW_BYTES = 4 * SLOT_BYTES;

export const peerKey = ({ host, port }: BlockAddress) => `${host}:${port}`;

export class Peers {
  readonly #auth: Credentials;
  readonly #timers: Timers;
  /** Connections by address, idle and busy; the first was used longest ago. */
  readonly #channels = new Map<string, { readonly channel: RpcChannel; users: number }>();
  readonly #liveness = new WorkerLiveness(
    peerKey,
    async (peer) => this.#channelTo(peer, "control").channel.ping(),
    MISSED_CHECKS_MAX,
  );
  #isClosed = false;

  constructor(auth: Credentials, timers: Timers) {
    this.#auth = auth.kind === "simple" ? { ...auth, via: VIA_WORKER } : auth;
    this.#timers = timers;
  }

  close(): void {
    this.#isClosed = true;
    for (const { channel } of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  /**
   * For a reader with other sources: fails as soon as the worker does not answer pings.
   * @param take gets the bytes in order, and is not called after a failure
   * @param isLeft asked while it lasts; true fails it, too
   */
  async readRange(
    source: BlockAddress,
    request: ChunksOptions["request"],
    take: (bytes: Uint8Array) => void,
    signal: AbortSignal,
    isLeft?: () => boolean,
  ): Promise<void> {
    const call = new AbortController();
    const cancel = () => call.abort();
    signal.addEventListener("abort", cancel);
    try {
      await this.#unlessSilent(
        source,
        async () => {
          for await (const bytes of this.chunks(source, request, call.signal)) {
            call.signal.throwIfAborted();
            this.#liveness.noteHeard(source);
            take(bytes);
          }
        },
        isLeft,
      );
    } catch (error) {
      cancel();
      throw error;
    } finally {
      signal.removeEventListener("abort", cancel);
    }
  }

  async unary<Q, S, QInit, SInit>(
    peer: BlockAddress,
    method: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options: CallOptions,
  ): Promise<S> {
    const entry = this.#channelTo(peer, "control");
    entry.users++;
    try {
      return await this.#unlessSilent(peer, () => entry.channel.unary(method, request, options));
    } finally {
      entry.users--;
    }
  }

  /** Fetches filler, also from a worker that seems silent. */
  probe(peer: BlockAddress, length: number, deadlineMs: number): Promise<object> {
    const { channel } = this.#channelTo(peer, "probes");
    return channel.unary(WorkerPeers.methods.Probe, { length }, { deadlineMs });
  }

  #unlessSilent<T>(peer: BlockAddress, work: () => Promise<T>, isLeft = () => false): Promise<T> {
    const liveness = this.#liveness;
    if (!liveness.isSilent(peer))
      return liveness.unlessLeft(peer, work(), () => isLeft() || liveness.check(peer));
    throw new RockpoolError("UNAVAILABLE", `Worker ${peerKey(peer)} does not answer`);
  }

  /** The bytes of a request in order. Fails when the other worker is silent for long. */
  async *chunks(
    source: BlockAddress,
    request: ChunksOptions["request"],
    signal?: AbortSignal,
  ): AsyncGenerator<Uint8Array, void> {
    if (request.length === 0) return;
    const entry = this.#channelTo(source, "blocks");
    const { channel } = entry;
    entry.users++;
    try {
      const call = await channel.bidi(readBlockCall, { signal });
      const patiently = async <T>(answer: Promise<T>): Promise<T> => {
        const watch = this.#timers.after(SILENCE_MS, call.cancel);
        return answer.finally(() => watch.cancel());
      };
      yield* blockChunks(call, {
        request: { chunkSize: SLOT_BYTES, ...request },
        from: channel.address,
        patiently,
      });
    } finally {
      entry.users--;
    }
  }

  /** Pings and short calls have their own connection, where they do not queue behind blocks. */
  #channelTo({ host, port }: BlockAddress, use: keyof typeof KEEPALIVE) {
    if (this.#isClosed) throw new RockpoolError("CANCELLED", "The worker stops");
    const key = `${host}:${port} ${use}`;
    const known = this.#channels.get(key);
    if (known !== undefined) this.#channels.delete(key);
    const entry = known ?? {
      channel: openChannel({
        host,
        port,
        auth: this.#auth,
        windowBytes: WINDOW_BYTES,
        keepalive: KEEPALIVE[use],
      }),
      users: 0,
    };
    this.#channels.set(key, entry);
    for (const [other, { channel, users }] of this.#channels) {
      if (this.#channels.size <= CHANNELS_MAX) break;
      if (users > 0 || other === key) continue;
      this.#channels.delete(other);
      channel.close();
    }
    return entry;
  }
}
