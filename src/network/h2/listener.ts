/**
 * A server for HTTP/2 on one port, on every address of a host name: with prior knowledge (h2c), and
 * over TLS where there are certificates.
 * @module
 */
import { promises as dns } from "node:dns";
import { createServer, type ListenOptions, type Server, type Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { type ServerTls, TlsAcceptor } from "../tls/acceptor.ts";
import { Http2Socket, type Remote, remoteOf, SocketBuffers, type SocketOptions } from "./socket.ts";

/** Gets the events of one connection. */
export type ConnectionEventHandlers = Pick<SocketOptions, "onRequest" | "beforePong"> & {
  readonly onClose?: () => void;
};

export type ListenerOptions = Pick<SocketOptions, "connection" | "timeouts"> & {
  /** How often the connections are checked for silent peers. */
  readonly watchMs: number;
  /** Left out: no connection is encrypted. */
  readonly tls?: ServerTls | undefined;
} & (
    | ConnectionEventHandlers
    | { readonly onConnection: (remote: Remote) => ConnectionEventHandlers }
  );

const ALPN = ["h2"];
/** All workers connect at once to a master that starts. Node's default is 511. */
const BACKLOG = 4096;

export class Http2Listener {
  /** Gets each accepted connection. It may pass it to the listener of another thread instead. */
  handOver = (accepted: Socket): void => this.admit(accepted);
  readonly #options: ListenerOptions;
  /** One for each address. */
  readonly #servers = new Set<Server>();
  readonly #sockets = new Set<Http2Socket>();
  readonly #buffers = new SocketBuffers();
  readonly #acceptor: TlsAcceptor | null;
  #watch: NodeJS.Timeout | null = null;
  #tickedMs = 0;
  #onEmpty: (() => void) | null = null;

  constructor(options: ListenerOptions) {
    this.#options = options;
    const take = (socket: Socket) => this.#accept(socket);
    this.#acceptor =
      options.tls === undefined
        ? null
        : new TlsAcceptor({ tls: options.tls, protocols: ALPN, take });
  }

  get connectionCount(): number {
    return this.#sockets.size;
  }

  /**
   * Listens on all addresses of the host that this machine has and whose port is free.
   * @param port 0 for a free port, which is then the same on all addresses
   * @returns the port
   * @throws the system's error when it can listen on none of them
   */
  async listen(host: string, port: number): Promise<number> {
    const found = await dns.lookup(host, { all: true });
    let chosen = port;
    let failure: unknown = new Error(`${host} has no address`);
    for (const address of new Set(found.map((each) => each.address)))
      try {
        chosen = await this.#listenOn({ host: address, port: chosen });
      } catch (error) {
        failure = error;
      }
    if (this.#servers.size === 0) throw failure;
    return chosen;
  }

  /** Listens on a Unix socket. */
  async listenAt(path: string): Promise<void> {
    await this.#listenOn({ path });
  }

  #listenOn(where: ListenOptions): Promise<number> {
    return new Promise((resolve, reject) => {
      const server = createServer({ pauseOnConnect: true, noDelay: true }, (accepted) =>
        this.handOver(accepted),
      );
      server.once("error", reject);
      server.listen({ ...where, backlog: BACKLOG }, () => {
        server.off("error", reject);
        this.#servers.add(server);
        const address = server.address();
        resolve(typeof address === "object" && address !== null ? address.port : (where.port ?? 0));
      });
    });
  }

  /** Serves a connection that has not been read yet. */
  admit(accepted: Socket): void {
    this.#watch ??= setInterval(() => this.#look(), this.#options.watchMs).unref();
    if (this.#acceptor === null) this.#accept(accepted);
    else this.#acceptor.admit(accepted);
  }

  #accept(accepted: Socket): void {
    const options = this.#options;
    const { connection, timeouts } = options;
    const { onRequest, beforePong, onClose } =
      "onConnection" in options ? options.onConnection(remoteOf(accepted)) : options;
    const socket: Http2Socket = new Http2Socket(
      accepted,
      {
        ...{ connection, timeouts, onRequest, beforePong },
        buffers: this.#buffers,
        onClose: () => {
          onClose?.();
          this.#sockets.delete(socket);
          if (this.#sockets.size === 0) this.#onEmpty?.();
        },
      },
      performance.now(),
    );
    this.#sockets.add(socket);
  }

  #look(): void {
    const nowMs = performance.now();
    const isSecond = nowMs - this.#tickedMs >= 1000;
    if (isSecond) this.#tickedMs = nowMs;
    for (const socket of this.#sockets) {
      if (isSecond) socket.connection.tick();
      socket.watch(nowMs);
    }
  }

  /**
   * Takes no connections and no new streams; connections close when their last stream has ended.
   * Resolves when the last one is closed.
   */
  async drain(): Promise<void> {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.drain();
    if (this.#sockets.size === 0) return;
    await new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
    });
  }

  /** Closes all connections at once. */
  destroy(): void {
    for (const server of this.#servers) server.close();
    this.#acceptor?.close();
    if (this.#watch !== null) clearInterval(this.#watch);
    for (const socket of this.#sockets) socket.destroy();
  }
}
