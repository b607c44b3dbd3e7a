/**
 * Streams of the same bytes from several sources. The first one that delivers goes on, and the
 * others are cancelled. Mostly there is only one.
 * @module
 */
import type { Signal } from "../ports.ts";

type Chunks = AsyncGenerator<Uint8Array, void, undefined>;

export type ReadEvent<Source> = { readonly source: Source } & (
  | { readonly kind: "bytes"; readonly bytes: Uint8Array }
  | { readonly kind: "end" }
  | { readonly kind: "failed"; readonly error: unknown }
);

type Attempt<Source> = {
  readonly chunks: Chunks;
  readonly aborter: AbortController;
  /** Null until the caller asks for more: the memory of the last chunk may be reused then. */
  next: Promise<ReadEvent<Source>> | null;
};

export class HedgedRead<Source> {
  readonly #attempts = new Map<Source, Attempt<Source>>();
  readonly #signal: Signal;

  /** Call `close` at the end. */
  constructor(signal: Signal) {
    this.#signal = signal;
    signal?.addEventListener("abort", this.#onAbort);
  }

  /** The sources whose streams are open. */
  get sources(): Source[] {
    return [...this.#attempts.keys()];
  }

  /** @param open must begin at the first byte that was not delivered yet */
  add(source: Source, open: (signal: AbortSignal) => Chunks): void {
    const aborter = new AbortController();
    this.#attempts.set(source, { chunks: open(aborter.signal), aborter, next: null });
  }

  /** @returns null when nothing has happened within the time */
  async next(timeoutMs: number): Promise<ReadEvent<Source> | null> {
    let timer: NodeJS.Timeout | undefined;
    const event = await new Promise<ReadEvent<Source> | null>((resolve) => {
      timer = setTimeout(resolve, timeoutMs, null);
      for (const [source, attempt] of this.#attempts) {
        attempt.next ??= eventOf(source, attempt.chunks);
        void attempt.next.then(resolve);
      }
    });
    clearTimeout(timer);
    if (event?.kind === "bytes") this.#keepOnly(event.source);
    else if (event !== null) this.#attempts.delete(event.source);
    return event;
  }

  /** Cancels all streams. */
  close(): void {
    this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#keepOnly(null);
  }

  readonly #onAbort = (): void => {
    for (const { aborter } of this.#attempts.values()) aborter.abort(this.#signal?.reason);
  };

  #keepOnly(winner: Source | null): void {
    for (const [source, attempt] of this.#attempts) {
      attempt.next = null;
      if (source === winner) continue;
      this.#attempts.delete(source);
      attempt.aborter.abort();
      attempt.chunks.return().catch(() => undefined); // nobody needs this stream any more
    }
  }
}

function eventOf<Source>(source: Source, chunks: Chunks): Promise<ReadEvent<Source>> {
  return chunks.next().then(
    ({ done, value }) =>
      done === true ? { source, kind: "end" } : { source, kind: "bytes", bytes: value },
    (error: unknown) => ({ source, kind: "failed", error }),
  );
}
