/**
 * Reads blocks from other workers, with the same ReadBlock call that clients use.
 * @module
 */
import { SLOT_BYTES } from "../../common/limits.ts";
import { BlockWorker } from "../../proto/gen/block_worker.ts";
import { blockChunks, type ChunksOptions } from "../../rpc/block_chunks.ts";
import type { Credentials, RpcChannel } from "../../rpc/channel.ts";
import { openChannel } from "../../rpc/channel.ts";
import type { Timers } from "../../world/ports.ts";
import type { BlockAddress, PeerPort, RestOfBlock } from "../api/worker_api.ts";

/** The read fails when the other worker sends nothing for this long. */
const SILENCE_MS = 30_000;
/** Connections kept open. A worker rarely copies from more workers at a time. */
const CHANNELS_MAX = 32;
const WINDOW_BYTES = 4 * SLOT_BYTES;

export class Peers implements PeerPort {
  readonly #auth: Credentials;
  readonly #timers: Timers;
  /** Connections by address, idle and busy; the first was used longest ago. */
  readonly #channels = new Map<string, { readonly channel: RpcChannel; users: number }>();

  constructor(auth: Credentials, timers: Timers) {
    this.#auth = auth;
    this.#timers = timers;
  }

  close(): void {
    for (const { channel } of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  async readBlock(
    source: BlockAddress,
    block: RestOfBlock,
    onPiece: (bytes: Uint8Array) => Promise<void>,
  ): Promise<void> {
    const { blockId, offsetBytes: offset, lengthBytes } = block;
    if (offset >= lengthBytes) return;
    const request = { blockId, offset, length: lengthBytes - offset, chunkSize: SLOT_BYTES };
    for await (const bytes of this.chunks(source, request)) await onPiece(bytes);
  }

  /** The bytes of a request in order. Fails when the other worker is silent for `timeoutMs`. */
  async *chunks(
    source: BlockAddress,
    request: ChunksOptions["request"],
    timeoutMs = SILENCE_MS,
  ): AsyncGenerator<Uint8Array, void> {
    const entry = this.#channelTo(source);
    const { channel } = entry;
    entry.users++;
    try {
      const call = await channel.bidi(BlockWorker.methods.ReadBlock);
      const patiently = async <T>(answer: Promise<T>): Promise<T> => {
        const watch = this.#timers.after(timeoutMs, call.cancel);
        return answer.finally(() => watch.cancel());
      };
      yield* blockChunks(call, { request, from: channel.address, patiently });
    } finally {
      entry.users--;
    }
  }

  #channelTo({ host, port }: BlockAddress) {
    const key = `${host}:${port}`;
    const known = this.#channels.get(key);
    if (known !== undefined) this.#channels.delete(key);
    const entry = known ?? {
      channel: openChannel({ host, port, auth: this.#auth, windowBytes: WINDOW_BYTES }),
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
