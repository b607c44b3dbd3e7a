/**
 * A proxy that puts an HTTP store as far away as a cloud's bucket, and counts requests and bytes.
 * @module
 */
import { once } from "node:events";
import { Agent, createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { Readable, Writable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";

export type Distance = { readonly firstByteMs: number; readonly bytesPerMs: number };
export const NEAR: Distance = { firstByteMs: 0, bytesPerMs: Infinity };
/** 30 ms to the first byte, and 50 MB/s for each connection. */
export const FAR: Distance = { firstByteMs: 30, bytesPerMs: 50_000 };

/** A connection makes up for so much of the time that it has lost to a busy machine. */
const BURST_MS = 20;
const PAUSE_MIN_MS = 5;

export class DistantStore {
  distance = NEAR;
  readonly #server = createServer(
    { keepAliveTimeout: 60_000 },
    (from, to) => void this.#forward(from, to),
  );
  readonly #agent = new Agent({ keepAlive: true });
  readonly #port: number;
  #counts = { requests: 0, bytes: 0 };
  #runningCount = 0;

  private constructor(port: number) {
    this.#port = port;
  }

  /** @param port of the store, on this host */
  static async start(port: number): Promise<DistantStore> {
    const store = new DistantStore(port);
    await once(store.#server.listen(0, "127.0.0.1"), "listening");
    return store;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The counts since the last call, once background fetches have ended or paused. */
  async takeCounts(): Promise<{ requests: number; bytes: number }> {
    for (let seen = ""; seen !== JSON.stringify(this.#counts); ) {
      seen = JSON.stringify(this.#counts);
      await delay(this.#runningCount > 0 ? 500 : 100);
    }
    const counts = this.#counts;
    this.#counts = { requests: 0, bytes: 0 };
    return counts;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
    this.#agent.destroy();
  }

  async #forward(from: IncomingMessage, to: ServerResponse): Promise<void> {
    this.#counts.requests++;
    this.#runningCount++;
    to.once("close", () => this.#runningCount--);
    await delay(this.distance.firstByteMs);
    if (to.destroyed) return;
    const { method, url: path, headers } = from;
    const options = { host: "127.0.0.1", port: this.#port, agent: this.#agent };
    const onward = request({ ...options, method, path, headers }, (answer) => {
      this.#pace(answer, to.writeHead(answer.statusCode ?? 502, answer.rawHeaders));
    });
    onward.on("error", () => to.destroy());
    to.once("close", () => to.writableFinished || onward.destroy());
    this.#pace(from, onward);
  }

  #pace(from: Readable, to: Writable): void {
    let dueMs = performance.now();
    from.on("error", () => to.destroy());
    from.on("end", () => to.end());
    from.on("data", (chunk: Buffer) => {
      const nowMs = performance.now();
      this.#counts.bytes += chunk.length;
      dueMs = Math.max(dueMs, nowMs - BURST_MS) + chunk.length / this.distance.bytesPerMs;
      from.pause();
      to.write(chunk, () => {
        if (dueMs - nowMs < PAUSE_MIN_MS) from.resume();
        else setTimeout(() => from.resume(), dueMs - nowMs);
      });
    });
  }
}
