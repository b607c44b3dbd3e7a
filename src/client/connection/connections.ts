/**
 * Implements the ports of this library with gRPC.
 * @module
 */

import { randomUUID } from "node:crypto";
import { RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { type CallTracer, callTracer } from "../../network/rpc/call_trace.ts";
import type { ChannelOptions } from "../../network/rpc/channel.ts";
import {
  type BidiCall,
  type Credentials,
  openChannel,
  type RpcChannel,
} from "../../network/rpc/channel.ts";
import { ChannelSet } from "../../network/rpc/channel_set.ts";
import {
  MasterChannel,
  type MasterInquiry,
  type RetryListener,
} from "../../network/rpc/master_channel.ts";
import type { MethodShape } from "../../network/rpc/service.ts";
import type { ConnectOptions } from "../options.ts";
import type { MasterPort, Signal, WorkerPort } from "../ports.ts";
import { addressKey, connectHost } from "../workers/block_policy.ts";

/** HTTP/2 window of a channel that carries blocks: one window of the worker's read-ahead. */
const BLOCK_WINDOW_BYTES = 4 * 1024 * 1024;

/**
 * The longest pause before a master is asked again, so that a new leader is found within this time.
 */
const RETRY_PAUSE_MAX_MS = 200;

/** After a partition, a new connection is made much sooner than an old one recovers. */
const PING_SILENCE_MS = 6000;

async function* traced<S>(messages: AsyncIterable<S>, tracer: CallTracer): AsyncGenerator<S> {
  const end = tracer.begin("leader");
  try {
    yield* messages;
  } finally {
    end();
  }
}

class MasterConnection implements MasterPort {
  readonly #channel: MasterChannel;

  constructor(channel: MasterChannel) {
    this.#channel = channel;
  }

  unary<Q, S, QInit, SInit>(
    method: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
    signal: Signal,
    settleMs?: number,
  ): Promise<S> {
    // A cast, because TypeScript does not resolve NoInfer of a type parameter. The type is the
    // same.
    const given = request as NoInfer<QInit>;
    const call = () =>
      this.#channel.unary(method, given, { signal: signal ?? undefined, settleMs });
    const tracer = callTracer.getStore();
    if (tracer === undefined) return call();
    return method.isLongPoll
      ? callTracer.run(undefined, call)
      : call().finally(tracer.begin("leader"));
  }

  stream<Q, S, QInit, SInit>(
    method: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
    signal: Signal,
  ): AsyncIterable<S> {
    const given = request as NoInfer<QInit>; // as above
    const messages = this.#channel.serverStream(method, given, { signal: signal ?? undefined });
    const tracer = callTracer.getStore();
    return tracer === undefined ? messages : traced(messages, tracer);
  }

  leaderAddress(): string | null {
    return this.#channel.leaderAddress();
  }

  async close(): Promise<void> {
    this.#channel.close();
  }
}

/** The facts about a user, besides the name, that `connect()` takes. */
export function proofOf(options: ConnectOptions) {
  const { token, impersonate, via, groups, instanceId = randomUUID() } = options;
  const { securityDir = process.env["ROCKPOOL_SECURITY_DIR"] || undefined } = options;
  const isLoginOptional = options.authentication === "NOSASL";
  return {
    ...{ token, via, groups, instanceId, securityDir, isLoginOptional },
    ...(impersonate === undefined ? {} : { impersonate }),
  };
}

/** @param options `addresses` are checked "host:port" texts; with `inquire` there may be none */
export function connectMasters(options: {
  readonly addresses: readonly string[];
  readonly inquire?: MasterInquiry | undefined;
  readonly auth: Credentials;
  readonly callTimeoutMs: number;
  readonly firstAnswerMs?: number | undefined;
  readonly onRetry?: RetryListener | undefined;
}): MasterPort {
  const addresses = options.addresses.map((text) => {
    const colon = text.lastIndexOf(":");
    const host = text.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
    return { host, port: Number(text.slice(colon + 1)) };
  });
  return new MasterConnection(
    new MasterChannel({
      addresses,
      inquire: options.inquire,
      auth: options.auth,
      firstAnswerMs: options.firstAnswerMs,
      onRetry: options.onRetry,
      retry: { baseMs: 20, maxMs: RETRY_PAUSE_MAX_MS, budgetMs: options.callTimeoutMs },
    }),
  );
}

type WorkerConnectionOptions = {
  readonly auth: Credentials;
  /**
   * A worker that does not even answer pings for this long is lost. It may be silent for longer
   * while it commits.
   */
  readonly silenceMs: number;
};

class WorkerConnections implements WorkerPort {
  readonly #options: WorkerConnectionOptions;
  readonly #channels = new Map<string, ChannelSet>();
  /** Pings have a connection of their own, where they do not queue behind blocks. */
  readonly #pings = new Map<string, RpcChannel>();
  #isClosed = false;

  constructor(options: WorkerConnectionOptions) {
    this.#options = options;
  }

  #optionsOf(address: WorkerNetAddress, silenceMs: number): ChannelOptions {
    return {
      host: connectHost(address),
      port: address.dataPort,
      auth: this.#options.auth,
      windowBytes: BLOCK_WINDOW_BYTES,
      keepalive: { timeMs: silenceMs / 3, timeoutMs: (2 * silenceMs) / 3 },
    };
  }

  #channel(address: WorkerNetAddress): RpcChannel {
    const key = addressKey(address);
    const channels =
      this.#channels.get(key) ?? new ChannelSet(this.#optionsOf(address, this.#options.silenceMs));
    this.#channels.set(key, channels);
    return channels.pick();
  }

  bidi<Q, S, QInit, SInit>(
    address: WorkerNetAddress,
    method: MethodShape<Q, S, QInit, SInit>,
    signal: Signal,
    deadlineMs?: number,
  ): Promise<BidiCall<QInit, S>> {
    return this.#channel(address).bidi(method, { signal: signal ?? undefined, deadlineMs });
  }

  unary<Q, S, QInit, SInit>(
    address: WorkerNetAddress,
    method: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
    timeoutMs: number,
  ): Promise<S> {
    const given = request as NoInfer<QInit>; // as above
    return this.#channel(address).unary(method, given, { deadlineMs: timeoutMs });
  }

  async ping(address: WorkerNetAddress): Promise<void> {
    if (this.#isClosed) throw new RockpoolError("CANCELLED", "The client is closed");
    const key = addressKey(address);
    const channel = this.#pings.get(key) ?? openChannel(this.#optionsOf(address, PING_SILENCE_MS));
    this.#pings.set(key, channel);
    await channel.ping();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const channels of [this.#channels, this.#pings]) {
      for (const channel of channels.values()) channel.close();
      channels.clear();
    }
  }
}

export function connectWorkers(options: WorkerConnectionOptions): WorkerPort {
  return new WorkerConnections(options);
}
