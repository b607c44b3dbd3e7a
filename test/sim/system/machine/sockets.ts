/**
 * TCP and DNS between simulated processes. Nothing reaches a real network. HTTP/2, gRPC, HTTP and
 * Raft's transport run on top unchanged.
 * @module
 */
import dns from "node:dns";
import net from "node:net";
import { Duplex } from "node:stream";
import { machine, type Process } from "./machine.ts";

type Listener = { readonly server: net.Server; readonly process: Process; readonly port: number };

/** Slow refusals keep it cheap to wait for a process that is down. */
const REFUSAL_MS = 400;

const listeners = new Map<string, Listener>();
const sockets = new Set<Socket>();

export const systemError = (code: string) => Object.assign(new Error(code), { code });

class Socket extends Duplex {
  readonly process: Process;
  peer: Socket | null = null;
  remoteAddress = "";
  remotePort = 0;
  /** The write that waits for the lookup of the peer. */
  onResolved: (() => void) | null = null;
  #lastArrivalMs = 0;

  constructor(process: Process) {
    super({ allowHalfOpen: false });
    this.process = process;
    process.onExit.add(this.#release);
    sockets.add(this);
  }

  readonly #release = (): void => {
    sockets.delete(this);
    this.process.onExit.delete(this.#release);
    this.peer?.deliver((peer) => (peer.readableLength > 0 ? peer.push(null) : peer.destroy()));
  };

  /** Runs `act` in this socket's process after a latency, in the order of the calls. */
  deliver(act: (socket: Socket) => void): void {
    const { scheduler, timing } = machine();
    const linkMs = this.process.linkDelayMs + (this.peer?.process.linkDelayMs ?? 0);
    const latencyMs = linkMs + timing.skewed(0.05, timing.chance(0.02) ? 30 : 1);
    const heldUntilMs = (this.peer && this.process.heldUntilMs.get(this.peer.process)) ?? 0;
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, heldUntilMs, scheduler.nowMs + latencyMs);
    scheduler.at(this.#lastArrivalMs, this.process, "packet", () => this.destroyed || act(this));
  }

  override _read(): void {}

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    this.#send(bytes, done);
  }

  override _final(done: () => void): void {
    this.#send(null, done);
  }

  #send(bytes: Buffer | null, done: () => void): void {
    if (this.peer === null) {
      this.onResolved = () => this.#send(bytes, done);
      return;
    }
    this.peer.deliver((peer) => peer.push(bytes));
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#release();
    done(error);
  }

  setTimeout(): this {
    return this;
  }
}

/** A host's address is its name. */
function lookup(address: string, _options: unknown, answer: (...result: unknown[]) => void): void {
  machine().after(machine().lookupMs, "lookup", () => answer(null, [{ address, family: 4 }]));
}

function connect({ host = "", port, lookup: resolve = dns.lookup }: net.TcpNetConnectOpts): Socket {
  const client = new Socket(machine().current);
  const resolved = () => client.destroyed || establish(client, host, port);
  if (net.isIP(host) === 0) resolve(host, { all: true }, resolved);
  else resolved();
  return client;
}

function establish(client: Socket, host: string, port: number): void {
  const listener = listeners.get(`${host}:${port}`);
  if (listener === undefined) {
    machine().after(REFUSAL_MS, "refusal", () => client.destroy(systemError("ECONNREFUSED")));
    return;
  }
  const accepted = new Socket(listener.process);
  const remotePort = 1024 + machine().entropy.below(64_000);
  Object.assign(accepted, { peer: client, remoteAddress: client.process.name, remotePort });
  Object.assign(client, { peer: accepted, remoteAddress: host, remotePort: port });
  accepted.deliver(() => listener.server.emit("connection", accepted));
  client.deliver(() => client.emit("connect"));
  client.onResolved?.();
}

/** Resets all connections of a process. Bytes in flight are lost. */
export function resetConnections(process: Process): void {
  for (const socket of sockets)
    if (socket.process === process && socket.listenerCount("error") > 0)
      machine().after(0, "reset", () => socket.destroy(systemError("ECONNRESET")), process);
}

/** Holds back the packets between a process and some others. */
export function partition(process: Process, others: readonly Process[], durationMs: number): void {
  for (const other of others.filter((one) => one !== process)) {
    process.heldUntilMs.set(other, performance.now() + durationMs);
    other.heldUntilMs.set(process, performance.now() + durationMs);
  }
}

const SERVER = {
  listen(this: net.Server, where: number | { port: number }, ...rest: unknown[]) {
    const process = machine().current;
    const port = typeof where === "number" ? where : where.port;
    const address = `${process.name}:${port}`;
    listeners.set(address, { server: this, process, port });
    process.onExit.add(() => listeners.delete(address));
    const callback = rest.at(-1);
    if (typeof callback === "function") setImmediate(() => callback());
    return this;
  },
  address(this: net.Server) {
    return [...listeners.values()].find(({ server }) => server === this) ?? null;
  },
  close(this: net.Server, callback?: () => void) {
    for (const [address, { server }] of listeners) if (server === this) listeners.delete(address);
    if (callback !== undefined) setImmediate(callback);
    return this;
  },
};

export function virtualizeSockets(): void {
  Object.assign(net, { connect, createConnection: connect });
  Object.assign(net.Server.prototype, SERVER);
  Object.assign(dns, { lookup });
  Object.assign(dns.promises, { lookup: async (address: string) => [{ address, family: 4 }] });
  net.Socket.prototype.connect = () => {
    throw new Error("A simulated process has tried to open a real connection");
  };
}
