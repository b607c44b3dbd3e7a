/**
 * Passes edge clients of a standby or a worker on to the leader's web port.
 * @module
 */
import { once } from "node:events";
import { Agent, type IncomingMessage, request as send } from "node:http";
import type { Duplex } from "node:stream";
import {
  isRockpoolError,
  messageOf,
  RockpoolError,
  type StatusName,
} from "../../base/common/errors.ts";
import { formatHostPort, type HostPort } from "../../base/conf/key_spec.ts";
import { retry, settlesWithin } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { dial, type Encryption } from "../../network/tls/dial.ts";
import { crcOf } from "./chunks.ts";
import { type Crc, EDGE_PATH, PROTOCOL_VERSION } from "./frame.ts";
import { Overloaded } from "./memory_budget.ts";
import type { EdgeChunk, EdgeChunks } from "./ports.ts";
import type { Caller } from "./single_calls.ts";
import { ChecksummedChunkReader, documentStretch } from "./stretches.ts";
import type { EdgeFailure, SingleAnswer, SingleCall } from "./words.ts";

/** A call may wait long for a store, so it has no timeout. It ends when another master leads. */
const LEADER_CHECK_MS = 1000;

export type LeaderReply<T> = {
  readonly result: T;
  readonly chunks: AsyncIterable<EdgeChunk>;
  close(): void;
};

export type LinkOptions = {
  /** The leader's web port, which may be that of this process; null when none is known. */
  readonly leader: () => HostPort | null | Promise<HostPort | null>;
  /** Called when that master has not answered as the leader. */
  readonly onDoubt?: () => void;
  /** Connections are encrypted, since they carry the tokens of clients. */
  readonly tls: () => Encryption;
  readonly crc: Crc;
};

const unreachable = (why: string) =>
  new RockpoolError("UNAVAILABLE", `The leader cannot be asked: ${why}`, "Try again");

function errorOf({ status, message, remedy, isFinal }: EdgeFailure): RockpoolError {
  if (isFinal) return new Overloaded(message, remedy);
  return new RockpoolError(status as StatusName, message, remedy); // the leader's own
}

/** @throws RockpoolError UNAVAILABLE when the answer breaks off, or is damaged */
async function* chunksOf(body: IncomingMessage): EdgeChunks {
  try {
    yield* verifiedChunksOf(body);
  } catch (error) {
    throw unreachable(messageOf(error));
  }
}

async function* verifiedChunksOf(body: IncomingMessage): EdgeChunks {
  const reader = new ChecksummedChunkReader(Buffer.allocUnsafeSlow);
  for await (const piece of body as AsyncIterable<Buffer>)
    for (let at = 0; at < piece.length;) {
      const buffer = reader.buffer();
      const count = piece.copy(buffer, 0, at);
      at += count;
      const stretch = reader.arrived(buffer.subarray(0, count));
      if (stretch === null) continue;
      const chunk = { bytes: stretch.bytes, crcs: dataPlane().kernel.pageCrcs(stretch.bytes) };
      if (crcOf(chunk) !== stretch.crc) throw new Error("its answer is damaged");
      yield chunk;
    }
}

export class LeaderLink {
  readonly #options: LinkOptions;
  /** Idle connections are closed before the leader would close them. */
  readonly #agent = new Agent({ keepAlive: true, timeout: 30_000 });

  constructor(options: LinkOptions) {
    this.#options = options;
    const createConnection = ({ host, port }: HostPort) =>
      dial({ host, port, noDelay: true }, options.tls());
    Object.assign(this.#agent, { createConnection });
  }

  close(): void {
    this.#agent.destroy();
  }

  /** @throws RockpoolError of the leader; UNAVAILABLE when it does not answer */
  ask<T>(caller: Caller, request: SingleCall["request"]): Promise<LeaderReply<T>> {
    // The first try may be what shows that the leader has changed.
    const retryIf = (error: unknown) =>
      isRockpoolError(error, "UNAVAILABLE") && !caller.signal.aborted;
    return retry({ attemptsMax: 2, retryIf }, () => this.#askOnce<T>(caller, request));
  }

  async #askOnce<T>(caller: Caller, request: SingleCall["request"]): Promise<LeaderReply<T>> {
    const leader = caller.isForwarded ? null : await this.#options.leader();
    if (leader === null) throw unreachable("none is known");
    let body: IncomingMessage | undefined;
    // The end of a complete answer is read, so that its connection is kept.
    const close = () => void (body?.complete ? chunks?.next().catch(() => {}) : body?.destroy());
    let chunks: ReturnType<typeof chunksOf> | undefined;
    let answer: SingleAnswer<T>;
    try {
      body = await this.#post(leader, caller, request);
      chunks = chunksOf(body);
      answer = this.#documentOf((await chunks.next()).value ?? undefined);
    } catch (error) {
      body?.destroy();
      this.#options.onDoubt?.();
      throw isRockpoolError(error, "UNAVAILABLE") ? error : unreachable(messageOf(error));
    }
    if ("result" in answer) return { result: answer.result, chunks, close };
    close();
    if (answer.failure.status === "UNAVAILABLE") this.#options.onDoubt?.();
    throw errorOf(answer.failure);
  }

  async #post(leader: HostPort, { token, signal }: Caller, request: SingleCall["request"]) {
    const call: SingleCall = {
      ...{ version: PROTOCOL_VERSION, request, isForwarded: true },
      ...(token !== null && { token }),
    };
    const outgoing = send({
      ...leader,
      agent: this.#agent,
      method: "POST",
      path: EDGE_PATH,
      signal,
    });
    outgoing.on("error", () => undefined); // once the answer has begun, its body reports it
    outgoing.end(documentStretch(call, this.#options.crc));
    const answered = once(outgoing, "response") as Promise<[IncomingMessage]>;
    while (!(await settlesWithin(answered, LEADER_CHECK_MS)))
      if (await this.#isReplaced(leader)) outgoing.destroy(new Error("another master leads"));
    const [body] = await answered;
    if (body.statusCode === 200) return body;
    body.destroy();
    throw new Error(`it answers ${body.statusCode}`);
  }

  async #isReplaced(leader: HostPort): Promise<boolean> {
    this.#options.onDoubt?.();
    const now = await this.#options.leader();
    return now !== null && formatHostPort(now) !== formatHostPort(leader);
  }

  #documentOf<T>(chunk: EdgeChunk | undefined): SingleAnswer<T> {
    if (chunk === undefined) throw new Error("its answer is empty");
    return JSON.parse(new TextDecoder().decode(chunk.bytes)); // verified, and the leader's own
  }

  /**
   * Joins a WebSocket's connection to the leader, which then sees the client's own handshake.
   * The caller has checked its `Host` and `Origin`.
   */
  tunnel(leader: HostPort, { headers }: IncomingMessage, socket: Duplex, head: Buffer): void {
    const upstream = dial({ ...leader, noDelay: true }, this.#options.tls());
    const kept = Object.entries({ ...headers, host: formatHostPort(leader) });
    const lines = kept.filter(([name]) => name !== "origin").map((pair) => pair.join(": "));
    upstream.write(`GET ${EDGE_PATH}?errors=frames HTTP/1.1\r\n${lines.join("\r\n")}\r\n\r\n`);
    upstream.write(head);
    socket.pipe(upstream).pipe(socket);
    upstream.on("error", () => socket.destroy());
    upstream.on("close", () => socket.end(() => socket.destroy()));
    socket.on("close", () => upstream.destroy());
  }
}
