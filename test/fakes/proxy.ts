/**
 * The proxy between a test's client and one server on this host: by TCP, or by HTTP for faults
 * that concern whole requests. Each fault is a hook of it.
 * @module
 */
import { once } from "node:events";
import * as http from "node:http";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

const HOST = "127.0.0.1";

export type Chunk = {
  readonly bytes: Buffer;
  readonly isAnswer: boolean;
  /** Bytes in this direction of the connection, including these. */
  readonly totalBytes: number;
  readonly client: Socket;
  readonly server: Socket;
};

abstract class Listener {
  protected abstract readonly listener: Server;
  protected readonly targetPort: number;
  protected readonly sockets = new Set<Socket>();

  constructor(targetPort: number) {
    this.targetPort = targetPort;
  }

  static async start<T extends Listener>(this: new (port: number) => T, targetPort: number) {
    return new this(targetPort).listen();
  }

  async listen(): Promise<this> {
    this.listener.prependListener("connection", (socket) => this.track(socket));
    await once(this.listener.listen(0, HOST), "listening");
    return this;
  }

  get port(): number {
    return (this.listener.address() as AddressInfo).port; // it listens on TCP
  }

  get address(): string {
    return `${HOST}:${this.port}`;
  }

  get endpoint(): string {
    return `http://${this.address}`;
  }

  /** Breaks the open connections. */
  disconnect(): void {
    for (const socket of this.sockets) socket.destroy();
  }

  stop(): void {
    this.listener.close();
    this.disconnect();
  }

  protected track(socket: Socket): Socket {
    this.sockets.add(socket);
    return socket.on("error", () => {}).on("close", () => this.sockets.delete(socket));
  }
}

export class TcpProxy extends Listener {
  /** Sees each chunk. False drops it. */
  passes: (chunk: Chunk) => boolean = () => true;
  /** False: neither side learns that the other has closed. */
  passesClose = true;
  /** For new connections. */
  admission: "open" | "refused" | "frozen" = "open";
  connectionCount = 0;
  protected readonly listener = createServer((client) => this.#join(client));

  /** Stops reading from the open connections, or goes on. */
  freeze(isFrozen = true): void {
    for (const socket of this.sockets) socket[isFrozen ? "pause" : "resume"]();
  }

  #join(client: Socket): void {
    this.connectionCount += 1;
    if (this.admission === "refused") {
      client.destroy();
      return;
    }
    const server = this.track(connect(this.targetPort, HOST));
    for (const isAnswer of [false, true]) this.#forward({ client, server, isAnswer });
  }

  #forward(way: Pick<Chunk, "client" | "server" | "isAnswer">): void {
    const [from, to] = way.isAnswer ? [way.server, way.client] : [way.client, way.server];
    let totalBytes = 0;
    from.on("close", () => this.passesClose && to.destroy());
    from.on("data", (bytes: Buffer) => {
      totalBytes += bytes.length;
      if (!this.passes({ ...way, bytes, totalBytes }) || !to.writable || to.write(bytes)) return;
      from.pause();
      to.once("drain", () => from.resume());
    });
    if (this.admission === "frozen") from.pause();
  }
}

export class HttpProxy extends Listener {
  /** Sees each request, and may delay it. False breaks its connection instead. */
  passes: (request: http.IncomingMessage) => Promise<boolean> = async () => true;
  protected readonly listener = http.createServer({ keepAliveTimeout: 0 }, (request, answer) => {
    this.forward(request, answer).catch(() => answer.destroy());
  });

  protected async forward(
    request: http.IncomingMessage,
    answer: http.ServerResponse,
  ): Promise<void> {
    if (!(await this.passes(request))) return void answer.destroy();
    const { method, url: path, headers } = request;
    const target = { host: HOST, port: this.targetPort, agent: false };
    const passed = http.request({ ...target, method, path, headers }, (response) =>
      response.pipe(answer.writeHead(response.statusCode ?? 502, response.headers)),
    );
    request.pipe(passed.on("error", () => answer.destroy()));
  }
}
