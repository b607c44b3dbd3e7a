/**
 * One TCP connection to one ZooKeeper server: connecting, the handshake, and packets in both
 * directions.
 *
 * `onClosed` is always called exactly once. Connecting and the handshake share one time limit,
 * because a stopped server's kernel still accepts connections.
 * @module
 */
import { connect, type Socket } from "node:net";
import { DecodeError } from "../../base/common/bytes.ts";
import { messageOf } from "../../base/common/errors.ts";
import { Dial } from "../../base/world/dialer.ts";
import type { World } from "../../base/world/ports.ts";
import type { Server } from "./connect_string.ts";
import { connectPacket, type Handshake, readConnect } from "./protocol.ts";

/** Maximum packet size of ZooKeeper's own client (`jute.maxbuffer`). */
const PACKET_BYTES_MAX = 4 * 1024 * 1024 + 1024;

export type ConnectionOptions = {
  readonly server: Server;
  readonly world: World;
  /** A session id of 0 requests a new session. */
  readonly handshake: Handshake;
  readonly lastZxid: bigint;
  readonly openWithinMs: number;
  /** The server's answer. timeoutMs ≤ 0 means that the session has expired. */
  readonly onOpen: (handshake: Handshake) => void;
  readonly onPacket: (packet: Uint8Array) => void;
  readonly onClosed: (reason: string) => void;
};

export class Connection {
  readonly #options: ConnectionOptions;
  readonly #socket: Socket;
  readonly #dial: Dial;
  #chunks: Uint8Array[] = [];
  #bufferedBytes = 0;
  #isOpen = false;
  #isClosed = false;
  /** When data last arrived from the server. */
  heardMs: number;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    const { server, world, handshake, lastZxid, openWithinMs } = options;
    this.heardMs = world.clock.monotonicMs();
    const target = { host: server.host, port: server.port, timeoutMs: openWithinMs };
    this.#dial = new Dial(target, (error) => this.close(error.message));
    this.#socket = connect({ ...this.#dial.options, noDelay: true });
    this.#socket.on("connect", () => this.#socket.write(connectPacket(handshake, lastZxid)));
    this.#socket.on("data", (chunk: Buffer) => this.#take(chunk));
    this.#socket.on("error", (error) => this.close(messageOf(error)));
    this.#socket.on("close", () => this.close("the server closed the connection"));
  }

  /** host:port */
  get address(): string {
    const { host, port } = this.#options.server;
    return `${host}:${port}`;
  }

  get isOpen(): boolean {
    return this.#isOpen && !this.#isClosed;
  }

  send(packet: Uint8Array): void {
    if (!this.#isClosed) this.#socket.write(packet);
  }

  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#dial.fail(this.#socket.errored);
    this.#socket.destroy();
    this.#options.onClosed(reason);
  }

  #take(chunk: Uint8Array): void {
    this.heardMs = this.#options.world.clock.monotonicMs();
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    try {
      // Handling a packet may close the connection. Later packets are dropped then.
      while (!this.#isClosed) {
        const packet = this.#nextPacket();
        if (packet === null) return;
        if (this.#isOpen) this.#options.onPacket(packet);
        else this.#opened(packet);
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.close(`the server sent what is no packet of ZooKeeper's: ${error.message}`);
    }
  }

  #opened(packet: Uint8Array): void {
    const answer = readConnect(packet);
    this.#isOpen = true;
    this.#dial.succeed();
    this.#options.onOpen(answer);
  }

  #nextPacket(): Uint8Array | null {
    if (this.#bufferedBytes < 4) return null;
    const head = this.#joined(4);
    const length = new DataView(head.buffer, head.byteOffset).getInt32(0);
    if (length < 0 || length > PACKET_BYTES_MAX)
      throw new DecodeError(`a packet of ${length} bytes`);
    if (this.#bufferedBytes < 4 + length) return null;
    const all = this.#joined(4 + length);
    const rest = all.subarray(4 + length);
    this.#chunks = rest.length === 0 ? [] : [rest, ...this.#chunks.slice(1)];
    this.#bufferedBytes -= 4 + length;
    return all.subarray(4, 4 + length);
  }

  /** Joins chunks until the first one has at least `bytes`. */
  #joined(bytes: number): Uint8Array {
    const [first] = this.#chunks;
    if (first !== undefined && first.length >= bytes) return first;
    const joined = Buffer.concat(this.#chunks);
    this.#chunks = [joined];
    return joined;
  }
}
