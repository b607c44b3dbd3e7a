/**
 * An HTTP proxy that holds up one call, as a server that hangs or a slow network does.
 * @module
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

type Hold = {
  /** Matches the method, a blank and the URL. */
  readonly call: RegExp;
  /** Runs before the call goes on. */
  readonly meanwhile: () => Promise<void> | void;
  /** True: the call never reaches the server, and its connection breaks. */
  readonly isLost?: boolean;
};

export class HeldCalls {
  readonly #server = createServer((asked, answer) => {
    this.#pass(asked, answer).catch(() => answer.destroy());
  });
  readonly #port: number;
  #hold: Hold | null = null;

  private constructor(port: number) {
    this.#port = port;
  }

  static async start(targetPort: number): Promise<HeldCalls> {
    const proxy = new HeldCalls(targetPort);
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  /** host:port */
  get address(): string {
    const { port } = this.#server.address() as AddressInfo; // it listens on TCP
    return `127.0.0.1:${port}`;
  }

  /** Holds up the next call that matches. */
  holdNext(hold: Hold): void {
    this.#hold = hold;
  }

  async #pass(asked: IncomingMessage, answer: ServerResponse): Promise<void> {
    const { method, url: path, headers } = asked;
    const hold = this.#hold;
    if (hold?.call.test(`${method} ${decodeURIComponent(path ?? "")}`)) {
      this.#hold = null;
      await hold.meanwhile();
      if (hold.isLost === true) return void answer.destroy();
    }
    const target = { host: "127.0.0.1", port: this.#port, agent: false };
    const passed = asked.pipe(request({ ...target, method, path, headers }));
    const [response] = (await once(passed, "response")) as [IncomingMessage]; // as documented
    response.pipe(answer.writeHead(response.statusCode ?? 0, response.headers));
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }
}
