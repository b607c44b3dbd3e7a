/**
 * Streams of the same bytes from several sources. The first one that delivers goes on, and the
 * others are cancelled. Mostly there is only one.
 * @module
 */

import type { Payload } from "../../data_plane/payload.ts";
import type { ChunkStream } from "../../network/rpc/block_chunks.ts";
import type { Signal } from "../ports.ts";

export type ReadEvent<Source> = { readonly source: Source } & (
  | { readonly kind: "chunk"; readonly chunk: Payload }
  | { readonly kind: "end" }
  | { readonly kind: "failed"; readonly error: unknown }
);

type Attempt<Source> = {
  readonly source: Source;
  readonly chunks: ChunkStream;
  /** Null until the caller asks for more. */
  next: Promise<ReadEvent<Source>> | null;
  askedMs: number;
};

export class HedgedRead<Source> {
  #attempts: Attempt<Source>[] = [];
  readonly #signal: Signal;
  #wake: (event: null) => void = () => {};

  /** Call `close` at the end. */
  constructor(signal: Signal) {
    this.#signal = signal;
    signal?.addEventListener("abort", this.#onAbort);
  }

  /** The sources whose streams are open. */
  get sources(): Source[] {
    return this.#attempts.map(({ source }) => source);
  }

  get isEmpty(): boolean {
    return this.#attempts.length === 0;
  }

  /** @param chunks must begin at the first byte that was not delivered yet */
  add(source: Source, chunks: ChunkStream): void {
    this.#attempts.push({ source, chunks, next: null, askedMs: 0 });
  }

  /**
   * The caller releases a chunk.
   * @returns null when nothing has happened within the time, or the signal has fired
   */
  async next(timeoutMs: number): Promise<ReadEvent<Source> | null> {
    let timer: NodeJS.Timeout | undefined;
    const event = await new Promise<ReadEvent<Source> | null>((resolve) => {
      this.#wake = resolve;
      timer = setTimeout(resolve, timeoutMs, null);
      for (const attempt of this.#attempts) void (attempt.next ?? ask(attempt)).then(resolve);
    });
    clearTimeout(timer);
    const attempt = this.#attempts.find(({ source }) => source === event?.source);
    if (event === null || attempt === undefined) return null;
    attempt.next = null;
    this.#cancel((one) => (one === attempt) !== (event.kind === "chunk"));
    return event;
  }

  /** Cancels the streams that have kept the caller waiting for so long. @returns their sources */
  cancelStalled(waitMs: number): Source[] {
    const limitMs = performance.now() - waitMs;
    return this.#cancel(({ askedMs }) => askedMs <= limitMs);
  }

  /** Cancels all streams. */
  close(): void {
    this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#cancel(() => true);
  }

  readonly #onAbort = (): void => {
    this.#cancel(() => true);
    this.#wake(null);
  };

  #cancel(isCancelled: (attempt: Attempt<Source>) => boolean): Source[] {
    const cancelled = this.#attempts.filter(isCancelled);
    if (cancelled.length > 0) this.#attempts = this.#attempts.filter((one) => !isCancelled(one));
    for (const { chunks, next } of cancelled) {
      chunks.close();
      void next?.then((late) => late.kind === "chunk" && late.chunk.release());
    }
    return cancelled.map(({ source }) => source);
  }
}

function ask<Source>(attempt: Attempt<Source>): Promise<ReadEvent<Source>> {
  const { source, chunks } = attempt;
  attempt.askedMs = performance.now();
  attempt.next = chunks.next().then(
    (chunk) => (chunk === null ? { source, kind: "end" } : { source, kind: "chunk", chunk }),
    (error: unknown) => ({ source, kind: "failed", error }),
  );
  return attempt.next;
}
