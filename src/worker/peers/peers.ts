/**
 * Connections to other workers. Blocks are read with the same ReadBlock call that clients use.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { WorkerPeers } from "../../network/proto/gen/rockpool_internal.ts";
import { BlockChunks } from "../../network/rpc/block_chunks.ts";
import type { CallOptions, Credentials } from "../../network/rpc/channel.ts";
import { ChannelSet } from "../../network/rpc/channel_set.ts";
import type { ReadMessageInit } from "../../network/rpc/read_messages.ts";
import { readBlockCall } from "../../network/rpc/read_messages.ts";
import type { MethodShape } from "../../network/rpc/service.ts";
import { CHECK_MS, WorkerLiveness } from "../../network/rpc/worker_liveness.ts";
import { VIA_WORKER } from "../api/usage_meter.ts";
import type { BlockAddress } from "../api/worker_api.ts";
import type { Pieces, Span } from "../fetch/ordered_read.ts";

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
const WINDOW_BYTES = 4 * CHUNK_BYTES;

export type PeerReadOptions = {
  /** Further fields of the request. */
  readonly request?: ReadMessageInit;
  readonly signal?: AbortSignal;
  /**
   * For a reader with other sources. The read then fails when this returns true, or as soon as the
   * worker does not answer pings.
   */
  readonly isLeft?: () => boolean;
};

export const peerKey = ({ host, port }: BlockAddress) => `${host}:${port}`;

const silent = (peer: BlockAddress) =>
  new RockpoolError("UNAVAILABLE", `Worker ${peerKey(peer)} does not answer`);

export class Peers {
  readonly #auth: Credentials;
  /** Connections by address, idle and busy; the first was used longest ago. */
  readonly #channels = new Map<string, { readonly channels: ChannelSet; users: number }>();
  readonly #liveness = new WorkerLiveness(
    peerKey,
    async (peer) => this.#channelTo(peer, "control").channels.pick().ping(),
    MISSED_CHECKS_MAX,
  );
  #isClosed = false;

  constructor(auth: Credentials) {
    this.#auth = auth.kind === "simple" ? { ...auth, via: VIA_WORKER } : auth;
  }

  close(): void {
    this.#isClosed = true;
    for (const { channels } of this.#channels.values()) channels.close();
    this.#channels.clear();
  }

  /** Fails as `BlockChunks` does, and when the other worker sends nothing for long. */
  async *read(
    peer: BlockAddress,
    blockId: BlockId,
    span: Span,
    options: PeerReadOptions = {},
  ): Pieces {
    const { signal, isLeft } = options;
    const range = { blockId, offset: span.startBytes, length: span.endBytes - span.startBytes };
    if (range.length === 0) return;
    if (isLeft !== undefined && this.#liveness.isSilent(peer)) throw silent(peer);
    const entry = this.#channelTo(peer, "blocks");
    const call = new AbortController();
    const cancel = () => call.abort();
    const opening = entry.channels.pick().bidi(readBlockCall, { signal: call.signal });
    const request = Object.assign({ chunkSize: CHUNK_BYTES }, options.request, range);
    const chunks = new BlockChunks(opening, request, peerKey(peer));
    /** Null while the consumer has a piece. */
    let waitedMs: number | null = 0;
    const watch = setInterval(() => {
      if (waitedMs === null) return;
      waitedMs += CHECK_MS;
      const isGivenUp = isLeft !== undefined && (isLeft() || this.#liveness.check(peer));
      if (isGivenUp || waitedMs >= SILENCE_MS) call.abort(silent(peer));
    }, CHECK_MS);
    signal?.addEventListener("abort", cancel);
    entry.users++;
    try {
      for (let piece = await chunks.next(); piece !== null; piece = await chunks.next()) {
        this.#liveness.noteHeard(peer);
        waitedMs = null;
        yield piece;
        waitedMs = 0;
      }
    } catch (error) {
      throw isRockpoolError(call.signal.reason) ? call.signal.reason : error;
    } finally {
      entry.users--;
      signal?.removeEventListener("abort", cancel);
      clearInterval(watch);
      chunks.close();
    }
  }

  async unary<Q, S, QInit, SInit>(
    peer: BlockAddress,
    method: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options: CallOptions,
  ): Promise<S> {
    const entry = this.#channelTo(peer, "control");
    if (this.#liveness.isSilent(peer)) throw silent(peer);
    entry.users++;
    try {
      const answer = entry.channels.pick().unary(method, request, options);
      return await this.#liveness.unlessSilent(peer, answer);
    } finally {
      entry.users--;
    }
  }

  /** Fetches filler, also from a worker that seems silent. */
  probe(peer: BlockAddress, length: number, deadlineMs: number): Promise<object> {
    const channel = this.#channelTo(peer, "probes").channels.pick();
    return channel.unary(WorkerPeers.methods.Probe, { length }, { deadlineMs });
  }

  /** Pings and short calls have their own connection, where they do not queue behind blocks. */
  #channelTo({ host, port }: BlockAddress, use: keyof typeof KEEPALIVE) {
    if (this.#isClosed) throw new RockpoolError("CANCELLED", "The worker stops");
    const key = `${host}:${port} ${use}`;
    const known = this.#channels.get(key);
    if (known !== undefined) this.#channels.delete(key);
    const entry = known ?? {
      channels: new ChannelSet({
        host,
        port,
        auth: this.#auth,
        windowBytes: WINDOW_BYTES,
        keepalive: KEEPALIVE[use],
      }),
      users: 0,
    };
    this.#channels.set(key, entry);
    for (const [other, { channels, users }] of this.#channels) {
      if (this.#channels.size <= CHANNELS_MAX) break;
      if (users > 0 || other === key) continue;
      this.#channels.delete(other);
      channels.close();
    }
    return entry;
  }
}
