/**
 * Channels to one server that carry blocks: up to one for each data thread. A further one is opened
 * only while all are busy, so a single stream costs a single connection.
 * @module
 */
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { ThreadSlot } from "../../data_plane/thread_pool.ts";
import type { ChannelOptions, RpcChannel } from "./channel.ts";
import { openChannel } from "./channel.ts";

export class ChannelSet {
  readonly #options: ChannelOptions;
  readonly #channels: RpcChannel[] = [];
  readonly #slots: ThreadSlot[] = [];

  constructor(options: ChannelOptions) {
    this.#options = options;
  }

  /** The channel for the next call, which must begin at once. */
  pick(): RpcChannel {
    const { threadPool, threadCountMax } = dataPlane();
    let best = this.#channels[0];
    for (const one of this.#channels) if (one.callCount < (best?.callCount ?? 0)) best = one;
    const { length } = this.#channels;
    if (best !== undefined && (best.callCount === 0 || length >= threadCountMax)) return best;
    const thread = threadPool?.forConnection(this.#slots);
    if (thread !== undefined) this.#slots.push(thread);
    const channel = openChannel({ ...this.#options, thread });
    this.#channels.push(channel);
    return channel;
  }

  close(): void {
    for (const channel of this.#channels) channel.close();
  }
}
