/**
 * A TCP proxy that disturbs connections on demand: it cuts them during a request or an answer, or
 * drops answers.
 * @module
 */
import { type Chunk, TcpProxy } from "../fakes/proxy.ts";

export type Fault =
  /** Both sides get a reset after this many bytes of a request on one connection. */
  | { readonly kind: "cutRequest"; readonly afterBytes: number }
  /** As `cutRequest`, after this many bytes of answers. */
  | { readonly kind: "cutAnswer"; readonly afterBytes: number }
  /** The server carries out the request, but the client gets a reset. */
  | { readonly kind: "loseAnswer" };

export class FaultProxy extends TcpProxy {
  #fault: Fault | null = null;
  #timesLeft = 0;
  /** Number of faults so far. */
  done = 0;

  /**
   * Causes a fault this many times from now on. Open connections are closed, so that all byte
   * counts start at 0.
   */
  spoil(fault: Fault, times = 1): void {
    this.#fault = fault;
    this.#timesLeft = times;
    this.done = 0;
    this.disconnect();
  }

  heal(): void {
    this.#fault = null;
  }

  override passes = (chunk: Chunk): boolean => {
    if (this.#fault === null || this.#timesLeft === 0 || !hits(this.#fault, chunk)) return true;
    this.#timesLeft -= 1;
    this.done += 1;
    chunk.client.resetAndDestroy();
    if (!chunk.isAnswer) chunk.server.destroy();
    return false;
  };
}

function hits(fault: Fault, { isAnswer, totalBytes }: Chunk): boolean {
  if (fault.kind === "loseAnswer") return isAnswer;
  return isAnswer === (fault.kind === "cutAnswer") && totalBytes > fault.afterBytes;
}
