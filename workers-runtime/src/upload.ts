/**
 * Sends the body of a `write`, as fast as the master gives credit.
 * @module
 */
import { FRAME } from "../../src/front_ends/edge/frame.ts";
import type { EdgeStatus, Welcome } from "../../src/front_ends/edge/words.ts";
import type { Deadline } from "./deadline.ts";
import { EdgeError } from "./edge_error.ts";
import { documentOf, NOTHING, type Session } from "./session.ts";

export type Source = Uint8Array | ReadableStream<Uint8Array>;

/** A full master takes an upload that sends nothing for 30 s for a stalled one. */
const JOIN_MS_MAX = 5000;

/** Joins the pieces of a stream, since each frame has its cost. A piece is valid until the next. */
export async function* framed(reader: ReadableStreamDefaultReader<Uint8Array>, frameBytes: number) {
  const frame = new Uint8Array(frameBytes);
  let [filled, sentMs] = [0, Date.now()];
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    if (!(read.value instanceof Uint8Array))
      throw new EdgeError("INVALID_ARGUMENT", "The stream must give Uint8Arrays");
    for (let rest = read.value; rest.length > 0;) {
      const some = rest.subarray(0, frameBytes - filled);
      frame.set(some, filled);
      filled += some.length;
      rest = rest.subarray(some.length);
      if (filled < frameBytes && Date.now() - sentMs < JOIN_MS_MAX) continue;
      yield frame.subarray(0, filled);
      [filled, sentMs] = [0, Date.now()];
    }
  }
  yield frame.subarray(0, filled);
}

/** One try of an upload. */
export class Upload {
  /** The failure of the source, if that has ended it. */
  failure: { readonly error: unknown } | undefined;
  readonly #session: Session;
  readonly #deadline: Deadline;
  readonly #frameBytes: number;
  #credit: number;
  #sentBytes = 0;
  #awaitsSource = false;
  #isOver = false;
  #wake: (() => void) | undefined;

  constructor(session: Session, { windowBytes, frameBytes }: Welcome, deadline: Deadline) {
    this.#session = session;
    this.#deadline = deadline;
    this.#frameBytes = frameBytes;
    this.#credit = windowBytes;
  }

  /** @param isProgress whether a measure of progress exceeds that of earlier tries */
  async run(request: object, source: Source, isProgress: (reached: number) => boolean) {
    const deadline = this.#deadline;
    const reader = source instanceof Uint8Array ? undefined : source.getReader();
    const pieces = reader ? framed(reader, this.#frameBytes) : [source as Uint8Array];
    const begun = (id: number) =>
      void this.#send(id, pieces).catch((error: unknown) => {
        this.failure = { error };
        deadline.abort(error);
      });
    /** A master also sends CREDIT, of 0, while it gets bytes over a slow link. */
    let creditCount = 0;
    try {
      for await (const frame of this.#session.frames(request, 0, deadline, begun)) {
        if (frame.type === FRAME.reply) return documentOf<EdgeStatus>(frame);
        this.#credit += frame.argument;
        this.#wake?.();
        if (isProgress(this.#sentBytes + ++creditCount) && !this.#awaitsSource) deadline.wait();
      }
      throw new EdgeError("INTERNAL", "No answer to a write");
    } finally {
      this.#isOver = true;
      this.#wake?.();
      reader?.cancel().catch(() => {}); // it may have failed before
    }
  }

  async #send(id: number, pieces: AsyncIterable<Uint8Array> | Uint8Array[]): Promise<void> {
    // The time of a slow source is not the cluster's.
    const setAwaiting = (awaits: boolean) => {
      if (Array.isArray(pieces) || this.#isOver) return;
      this.#awaitsSource = awaits;
      if (awaits) this.#deadline.rest();
      else this.#deadline.wait();
    };
    setAwaiting(true);
    for await (let rest of pieces) {
      setAwaiting(false);
      while (rest.length > 0 && !this.#isOver) {
        const some = rest.subarray(0, Math.min(this.#frameBytes, this.#credit));
        if (some.length > 0) this.#session.send(FRAME.data, id, 0, some);
        else
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
        this.#credit -= some.length;
        this.#sentBytes += some.length;
        rest = rest.subarray(some.length);
      }
      if (this.#isOver) return;
      setAwaiting(true);
    }
    setAwaiting(false);
    if (!this.#isOver) this.#session.send(FRAME.data, id, 0, NOTHING, true);
  }
}
