/**
 * Masters without a network, for tests: real sessions of the gateway over files in memory, and
 * sockets that can fail on demand.
 * @module
 */

import { crc32c } from "../../src/base/kernels/fallback.ts";
import { MemoryFiles } from "../../src/front_ends/edge/edge_fixture.ts";
import { CLOSE } from "../../src/front_ends/edge/frame.ts";
import { MemoryBudget } from "../../src/front_ends/edge/memory_budget.ts";
import {
  EDGE_LIMITS,
  type EdgeChange,
  type EdgeWire,
  edgeCounters,
} from "../../src/front_ends/edge/ports.ts";
import { EdgeSession } from "../../src/front_ends/edge/session.ts";
import { identify, parseTokens } from "../../src/front_ends/edge/tokens.ts";
import { Watches } from "../../src/front_ends/edge/watches.ts";
import { type ClientOptions, RockpoolClient, type Runtime } from "./client.ts";
import { EdgeError } from "./edge_error.ts";
import type { Socket } from "./session.ts";

export const TOKEN = "0123456789abcdef";
const RULES = {
  tokens: parseTokens(`ann write ${TOKEN}`, "tokens"),
  secret: null,
  anonymousUser: null,
};

class FakeSocket {
  binaryType: BinaryType = "arraybuffer";
  onopen: Socket["onopen"] = null;
  onclose: Socket["onclose"] = null;
  onerror: Socket["onerror"] = null;
  onmessage: Socket["onmessage"] = null;
  session: EdgeSession | null = null;
  isClosed = false;
  /** Messages that a slow link has yet to deliver; null: it is fast. */
  queue: Uint8Array[] | null = null;
  /** Called with the type of each received frame. */
  readonly received: (type: number) => void;

  constructor(received: (type: number) => void) {
    this.received = received;
  }

  send(bytes: Uint8Array): void {
    const copy = bytes.slice();
    this.received(copy[0] ?? 0);
    if (this.queue !== null) this.queue.push(copy);
    else queueMicrotask(() => this.session?.receive(copy));
  }

  deliver(bytes: Uint8Array): void {
    // Copied, because a real socket also delivers its own memory.
    const { buffer } = new Uint8Array(bytes);
    setImmediate(() => {
      if (!this.isClosed) this.#call(this.onmessage, { data: buffer });
    });
  }

  open(): void {
    setImmediate(() => this.#call(this.onopen, {}));
  }

  close(): void {
    if (this.isClosed) return;
    this.session?.closed(1000, "");
    setImmediate(() => {
      this.isClosed = true;
      this.#call(this.onclose, { reason: "" });
    });
  }

  #call(listener: unknown, event: object): void {
    // The event has only the fields that the client reads.
    (listener as ((event: object) => void) | null)?.(event);
  }
}

export class FakeMaster {
  readonly address: string;
  readonly #cluster: FakeMasters;
  readonly #sockets = new Set<FakeSocket>();
  readonly watches = new Watches();
  /** True: accepts connections but never answers. */
  isMute = false;
  isDown = false;
  /** Can replace each sent message; null stops the master. */
  tamper: (bytes: Uint8Array) => Uint8Array | null = (bytes) => bytes;
  dials = 0;
  readonly #received: number[] = [];

  constructor(address: string, cluster: FakeMasters) {
    this.address = address;
    this.#cluster = cluster;
  }

  get leads(): boolean {
    return this.#cluster.leader === this;
  }

  /** Number of open connections. */
  get connectionCount(): number {
    return [...this.#sockets].filter(({ session }) => session?.isOver === false).length;
  }

  /** Number of received frames of a type. */
  receivedCount(type: number): number {
    return this.#received.filter((one) => one === type).length;
  }

  dial(): FakeSocket {
    this.dials++;
    const socket = new FakeSocket((type) => this.#received.push(type));
    this.#sockets.add(socket);
    if (this.isDown) {
      socket.close();
      return socket;
    }
    const wire: EdgeWire = {
      peer: this.address,
      bufferedBytes: () => 0,
      queuedCount: () => 0,
      sentCount: () => 0,
      send: (bytes, payload = new Uint8Array(0)) => {
        if (this.isMute || this.isDown) return;
        const sent = this.tamper(Buffer.concat([bytes, payload]));
        if (sent === null) this.stop();
        else socket.deliver(sent);
      },
      close: () => socket.close(),
      drained: () => Promise.resolve(),
    };
    const { masters, files } = this.#cluster;
    socket.session = new EdgeSession(wire, null, {
      files,
      leadership: {
        serves: () => this.leads,
        term: () => this.#cluster.term,
        leader: () => this.#cluster.leader?.address ?? null,
        masters: () => masters.map(({ address }) => address),
      },
      watches: this.watches,
      limits: EDGE_LIMITS,
      admit: (token) => identify(token, RULES, 0),
      isValid: () => true,
      memory: new MemoryBudget(1 << 29),
      nowMs: () => 0,
      onEvent: () => {},
      crc: crc32c,
      counters: edgeCounters(),
    });
    socket.open();
    return socket;
  }

  publish(change: EdgeChange): void {
    this.watches.publish(change);
  }

  /** Makes the links from its clients slow. @returns passes on the bytes of a second */
  throttle(): (byteCount: number) => void {
    const links = [...this.#sockets].map((socket) => {
      socket.queue = [];
      return { session: socket.session, queue: socket.queue, passed: 0 };
    });
    return (byteCount) => {
      for (const link of links) {
        const { session, queue } = link;
        if (queue.length > 0 && byteCount > 0) session?.noteBytes();
        link.passed = queue.length > 0 ? link.passed + byteCount : 0;
        for (let [next] = queue; next !== undefined && next.length <= link.passed; [next] = queue) {
          link.passed -= next.length;
          queue.shift();
          session?.receive(next);
        }
        session?.check();
      }
    };
  }

  /** Breaks all connections, as if the process was killed. */
  stop(): void {
    this.isDown = true;
    for (const socket of this.#sockets) socket.close();
    this.#sockets.clear();
  }

  /** The master announces that it no longer leads. */
  resign(): void {
    for (const { session } of this.#sockets) session?.moved();
  }

  /** Closes all connections, but accepts new ones. */
  cut(): void {
    for (const { session } of this.#sockets) session?.end(CLOSE.limit, "cut");
    this.#sockets.clear();
  }
}

export class FakeMasters {
  readonly masters: readonly FakeMaster[];
  readonly files: MemoryFiles;
  leader: FakeMaster | null;
  term = 1;
  /** For the runtime of further clients. */
  clusters: Runtime["clusters"];
  fetch: Runtime["fetch"];
  countsRequests = false;

  constructor(count: number, files: MemoryFiles) {
    this.files = files;
    this.masters = Array.from({ length: count }, (_, at) => new FakeMaster(`m${at}:1`, this));
    this.leader = this.masters[0] ?? null;
  }

  at(index: number): FakeMaster {
    const master = this.masters[index];
    if (master === undefined) throw new Error(`There is no master ${index}`);
    return master;
  }

  client(options: Partial<ClientOptions> = {}): RockpoolClient {
    return new RockpoolClient(
      {
        masters: this.masters.map(({ address }) => address),
        token: TOKEN,
        hedgeMs: 20,
        budgetMs: 3000,
        ...options,
      },
      {
        windowBytes: 1 << 20,
        kernel: async () => null,
        countsRequests: this.countsRequests,
        dial: (url) => this.dial(url),
        ...(this.clusters && { clusters: this.clusters }),
        ...(this.fetch && { fetch: this.fetch }),
      },
    );
  }

  dial(url: string): Socket {
    const found = this.masters.find(({ address }) => url.split("?")[0] === `ws://${address}/edge`);
    if (found === undefined) throw new Error(`Nobody is at ${url}`);
    // It has the parts of a WebSocket that the client uses.
    return found.dial() as unknown as Socket;
  }
}

/** Creates masters with files in memory. */
export function clusterOf(files: Readonly<Record<string, Uint8Array>>, count = 1): FakeMasters {
  const memory = new MemoryFiles();
  for (const [path, bytes] of Object.entries(files)) memory.files.set(path, bytes);
  return new FakeMasters(count, memory);
}

/** Waits until `holds` returns true, without a time limit. */
export async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await new Promise((resolve) => setImmediate(resolve));
}

export const failsWith = (status: string) => (error: unknown) =>
  error instanceof EdgeError && error.status === status;
