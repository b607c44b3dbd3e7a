/**
 * A proxy that puts an HTTP store as far away as a cloud's bucket, and counts requests and bytes.
 * It works on TCP, since it shares its cores with the measured programs. Bytes include headers.
 * @module
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";

export type Distance = { readonly firstByteMs: number; readonly bytesPerMs: number };
export const NEAR: Distance = { firstByteMs: 0, bytesPerMs: Infinity };
/** 30 ms to the first byte, and 50 MB/s for each connection. */
export const FAR: Distance = { firstByteMs: 30, bytesPerMs: 50_000 };

/** A connection makes up for so much of the time that it has lost to a busy machine. */
const BURST_MS = 20;
const PAUSE_MIN_MS = 2;
const QUIET_MS = 250;
const PIECE_BYTES = 256 * 1024;
const REQUEST = /^(GET|HEAD|PUT|POST|DELETE) \//;
/** Enough for the first line of a request. */
const HEAD_BYTES = 1024;
const READ = /^GET (?!\S*[?&]list-type=)/;

/** `reads` are the requests for the bytes of objects. */
export type Counts = { requests: number; reads: number; bytes: number };

export class DistantStore {
  distance = NEAR;
  readonly #server = createServer({ noDelay: true }, (client) => this.#join(client));
  readonly #clients = new Set<Socket>();
  readonly #port: number;
  #counts = { requests: 0, reads: 0, bytes: 0 };

  private constructor(port: number) {
    this.#port = port;
  }

  /** @param port of the store, on this host */
  static async start(port: number, bindHost = "127.0.0.1"): Promise<DistantStore> {
    const store = new DistantStore(port);
    await once(store.#server.listen(0, bindHost), "listening");
    return store;
  }

  get endpoint(): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `http://${address}:${port}`;
  }

  /** The counts since the last call, once background fetches have ended or paused. */
  async takeCounts(): Promise<Counts> {
    for (let seen = ""; seen !== JSON.stringify(this.#counts);) {
      seen = JSON.stringify(this.#counts);
      await delay(QUIET_MS);
    }
    const counts = this.#counts;
    this.#counts = { requests: 0, reads: 0, bytes: 0 };
    return counts;
  }

  stop(): void {
    this.#server.close();
    for (const client of this.#clients) client.destroy();
  }

  #join(client: Socket): void {
    let dueMs = 0;
    /** Passes a piece on when it is due. Its sender is paused until then. */
    const pass = (piece: Uint8Array, from: Socket, to: Socket) => {
      const nowMs = performance.now();
      this.#counts.bytes += piece.length;
      dueMs = Math.max(dueMs, nowMs - BURST_MS) + piece.length / this.distance.bytesPerMs;
      const send = () => to.write(piece, () => from.resume());
      if (dueMs - nowMs < PAUSE_MIN_MS) send();
      else setTimeout(send, dueMs - nowMs);
    };
    const buffer = Buffer.allocUnsafe(PIECE_BYTES);
    const callback = (length: number) => {
      pass(buffer.subarray(0, length), store, client);
      return false;
    };
    const store: Socket = connect({
      host: "127.0.0.1",
      port: this.#port,
      noDelay: true,
      onread: { buffer, callback },
    });
    client.on("data", (piece: Buffer) => {
      const head = piece.toString("latin1", 0, HEAD_BYTES);
      if (REQUEST.test(head)) {
        this.#counts.requests++;
        if (READ.test(head)) this.#counts.reads++;
        dueMs = performance.now() + this.distance.firstByteMs;
      }
      pass(piece, client.pause(), store);
    });
    this.#clients.add(client);
    for (const socket of [client, store]) socket.on("error", () => socket.destroy());
    store.on("close", () => client.destroy());
    client.on("close", () => {
      this.#clients.delete(client);
      store.destroy();
    });
  }
}
