/**
 * Channels to one server that carry blocks: up to one for each data thread. A further one is opened
 * only while all are busy, so a single stream costs a single connection.
 * @module
 */
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { ChannelOptions, RpcChannel } from "./channel.ts";
import { openChannel } from "./channel.ts";

export class ChannelSet {
  readonly #options: ChannelOptions;
  readonly #channels: RpcChannel[] = [];
  /** Where the next set begins, so that sets with one channel do not share a thread. */
  readonly #first = dataPlane().nextThread();

  constructor(options: ChannelOptions) {
    this.#options = options;
  }

  /** The channel for the next call, which must begin at once. */
  pick(): RpcChannel {
    const { threads } = dataPlane();
    let best = this.#channels[0];
    for (const one of this.#channels) if (one.callCount < (best?.callCount ?? 0)) best = one;
    const { length } = this.#channels;
    if (best !== undefined && (best.callCount === 0 || length >= threads.length)) return best;
    const thread = this.#first && threads[(threads.indexOf(this.#first) + length) % threads.length];
    const channel = openChannel({ ...this.#options, thread });
    this.#channels.push(channel);
    return channel;
  }

  close(): void {
    for (const channel of this.#channels) channel.close();
  }
}
