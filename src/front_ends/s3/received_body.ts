/**
 * The body of a request, in as large pieces as have come.
 *
 * Node gives out 64 KiB at a time, or 16 KiB with TLS. What is done with each piece takes longer
 * than copying it, so all that the system had ready become one.
 * @module
 */
import type { IncomingMessage } from "node:http";
import { S3Error } from "./errors.ts";
import { freeUsed } from "./used_bytes.ts";

/** No more than this waits for the reader. */
const WAITING_BYTES_MAX = 512 * 1024;

class Arrivals {
  readonly #incoming: IncomingMessage;
  #pieces: Buffer[] = [];
  #waitingBytes = 0;
  /** Whether to give out what has come, although more may be ready. */
  #isDue = false;
  #isOver = false;
  #failure: unknown = null;
  #wake: () => void = () => undefined;

  constructor(incoming: IncomingMessage) {
    this.#incoming = incoming;
    incoming.on("error", this.#fail).on("close", this.#close).on("end", this.#end);
    if (incoming.destroyed) this.#close();
    else incoming.on("data", this.#add).resume();
  }

  readonly #add = (piece: Buffer): void => {
    this.#pieces.push(piece);
    this.#waitingBytes += piece.length;
    if (this.#waitingBytes >= WAITING_BYTES_MAX) {
      this.#incoming.pause();
      this.#giveOut();
    } else if (this.#pieces.length === 1) setImmediate(this.#giveOut); // after this turn's reads
  };

  readonly #giveOut = (): void => {
    this.#isDue = true;
    this.#wake();
  };

  readonly #end = (): void => {
    this.#isOver = true;
    this.#giveOut();
  };

  readonly #fail = (error: unknown): void => {
    this.#failure ??= error;
    this.#giveOut();
  };

  readonly #close = (): void => {
    if (!this.#isOver) this.#fail(new S3Error("IncompleteBody"));
  };

  /** Null at the end. */
  async next(): Promise<Uint8Array | null> {
    while (!this.#isDue || (this.#pieces.length === 0 && !this.#isOver && this.#failure === null)) {
      this.#isDue = false;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#failure !== null) throw this.#failure;
    const pieces = this.#pieces;
    if (pieces.length === 0) return null;
    this.#pieces = [];
    this.#isDue = this.#isOver;
    const bytes = joined(pieces, this.#waitingBytes);
    this.#waitingBytes = 0;
    this.#incoming.resume();
    return bytes;
  }

  /** Leaves the rest of the body to others. */
  close(): void {
    this.#incoming.pause();
    this.#incoming.off("data", this.#add).off("end", this.#end).off("close", this.#close);
  }
}

function joined(pieces: readonly Buffer[], lengthBytes: number): Uint8Array {
  const [first] = pieces;
  if (first !== undefined && pieces.length === 1) return first;
  const whole = Buffer.allocUnsafeSlow(lengthBytes);
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
    freeUsed(piece);
  }
  return whole;
}

/** A reader that stops early leaves the connection open, on which the answer will be sent. */
export async function* receivedBody(incoming: IncomingMessage): AsyncGenerator<Uint8Array> {
  const arrivals = new Arrivals(incoming);
  try {
    for (let bytes = await arrivals.next(); bytes !== null; bytes = await arrivals.next())
      yield bytes;
  } finally {
    arrivals.close();
  }
  if (!incoming.complete) throw new S3Error("IncompleteBody");
}
