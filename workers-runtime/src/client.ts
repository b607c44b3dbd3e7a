/**
 * Reads from a cluster, whichever master leads.
 *
 * A call ends within its time limit, and all returned data is verified. After a change of leader,
 * or when a connection breaks or is damaged, a read continues at the same byte of the same file. If
 * the file has changed, it fails with ABORTED.
 * @module
 */
import { type Crc, FRAME, type Frame } from "../../src/edge/frame.ts";
import type {
  EdgeListing,
  EdgeRequest,
  EdgeStatus,
  Moved,
  Range,
  Welcome,
} from "../../src/edge/words.ts";
import { crcInTypeScript, crcOfModule } from "./crc.ts";
import { EdgeError, unavailable } from "./edge_error.ts";
import { type Patience, patienceOf } from "./patience.ts";
import { documentOf, failureOf, Session, type Socket } from "./session.ts";

export type ClientOptions = {
  /** Web addresses of some or all masters: "https://m1:19999", "ws://m1:19999/edge", "m1:19999". */
  readonly masters: string | readonly string[];
  readonly token?: string;
  /** A call fails after this long without any progress. */
  readonly budgetMs?: number;
  /** How long to wait for the best master before the next one is tried, too. */
  readonly hedgeMs?: number;
  /** A silent connection is given up after this time, also while it is being made. */
  readonly stallMs?: number;
  /** How many bytes of a read may be in flight. */
  readonly windowBytes?: number;
  readonly frameBytes?: number;
  /** False: connect only to `masters`, not to others that they name. */
  readonly follow?: boolean;
};

/** The parts that differ between runtimes. */
export type Runtime = {
  readonly dial: (url: string) => Socket | Promise<Socket>;
  readonly windowBytes: number;
  readonly frameBytes?: number | undefined;
  /** Null: checksums are computed in TypeScript. */
  readonly kernel: () => Promise<WebAssembly.Module | null>;
};

export type ReadOptions = {
  readonly offset?: number;
  readonly length?: number;
  /** Fail with ABORTED unless the file has this ETag. */
  readonly etag?: string;
  readonly signal?: AbortSignal;
};

export type Opened = {
  readonly status: EdgeStatus;
  readonly offset: number;
  readonly length: number;
  /** A byte stream, which can also be read into the reader's own memory (`mode: "byob"`). */
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
};

type Head = Omit<Opened, "body">;

const RETRIED = /^(UNAVAILABLE|RESOURCE_EXHAUSTED)$/;
const RANGES_MAX = 1024;
const TOO_SHORT = "Answer too short";

/** An action on a connection to the leader. It is retried within the limits of `patience`. */
type Work<T> = (session: Session, patience: Patience) => Promise<T>;

export class RockpoolClient {
  /** Statistics for users. */
  readonly counts = { connects: 0, retries: 0, damaged: 0 };
  readonly #options: ClientOptions;
  readonly #runtime: Runtime;
  readonly #windowBytes: number;
  readonly #hedgeMs: number;
  readonly #masters: string[];
  /** The fastest CRC-32C available so far. */
  crc: Crc = crcInTypeScript;
  #leader: string | undefined;
  #term = 0;
  /** The connection to the last known leader. */
  #session: Session | undefined;
  #probing: Promise<Session> | undefined;
  /** Connections that may be open. */
  #begun: Session[] = [];
  #closed: EdgeError | undefined;

  constructor(options: ClientOptions, runtime: Runtime) {
    this.#options = options;
    this.#runtime = runtime;
    this.#windowBytes = options.windowBytes ?? runtime.windowBytes;
    this.#hedgeMs = options.hedgeMs ?? 250;
    this.#masters = [options.masters].flat().map((master) => this.#url(master));
    // Compiles the kernel while the first connection is made.
    runtime
      .kernel()
      .then(async (module) => {
        if (module) this.crc = await crcOfModule(module);
      })
      .catch(() => {}); // not available: TypeScript computes the same, but more slowly
  }

  status(path: string, signal?: AbortSignal): Promise<EdgeStatus> {
    return this.call({ op: "status", path }, signal);
  }

  /** The children of a directory, sorted by name. They are fetched while they are read. */
  async *list(path: string, signal?: AbortSignal): AsyncGenerator<EdgeStatus, void, undefined> {
    for (let after: string | null = ""; after !== null; ) {
      const page: EdgeListing = await this.call({ op: "list", path, after }, signal);
      yield* page.entries;
      after = page.next;
    }
  }

  /** Opens a file or a range of it. A range may extend beyond the end. */
  async open(path: string, options: ReadOptions = {}): Promise<Opened> {
    const patience = this.patience(options.signal);
    const chunks = this.#read(path, options, patience);
    // The first value is always the head.
    const head = (await chunks.next()).value as Head;
    let rest: Uint8Array | undefined;
    // Readers with their own memory avoid much garbage in this runtime.
    const body = new ReadableStream({
      type: "bytes",
      start(controller) {
        // The stream fails at once, even if nobody is reading at the moment.
        patience.gone.catch((reason) => {
          controller.error(reason);
          return chunks.return();
        });
      },
      async pull(controller) {
        rest ??= (await chunks.next()).value as Uint8Array | undefined; // all values except the first are bytes
        const { byobRequest } = controller;
        const view = byobRequest?.view;
        if (!rest) {
          controller.close();
          byobRequest?.respond(0);
        } else if (!view) {
          controller.enqueue(rest as Uint8Array<ArrayBuffer>); // messages are never in shared memory
          rest = undefined;
        } else {
          const count = Math.min(view.byteLength, rest.length);
          new Uint8Array(view.buffer, view.byteOffset).set(rest.subarray(0, count));
          rest = count < rest.length ? rest.subarray(count) : discard(rest);
          byobRequest.respond(count);
        }
      },
      cancel: (reason) => patience.abort(reason),
    });
    return { ...head, body };
  }

  async stream(path: string, options?: ReadOptions): Promise<Opened["body"]> {
    return (await this.open(path, options)).body;
  }

  /** Reads a file, or a range of it, into memory. */
  async read(path: string, options: ReadOptions = {}): Promise<Uint8Array<ArrayBuffer>> {
    let into = new Uint8Array(0);
    let at = 0;
    for await (const item of this.#read(path, options, this.patience(options.signal)))
      if (item instanceof Uint8Array) {
        into.set(item, at);
        at += item.length;
        discard(item);
      } else into = new Uint8Array(item.length);
    return into;
  }

  /**
   * Reads many small ranges (up to 64 KiB) in one round trip. Results are in the order of the
   * ranges; failed ones are an EdgeError.
   */
  async readMany(
    ranges: readonly Range[],
    signal?: AbortSignal,
  ): Promise<(Uint8Array | EdgeError)[]> {
    const into: (Uint8Array | EdgeError)[] = [];
    for (let from = 0; from < ranges.length; from += RANGES_MAX) {
      const some = ranges.slice(from, from + RANGES_MAX);
      const request: EdgeRequest = { op: "readMany", ranges: some };
      let left = some.length;
      await this.retried(async (session, patience) => {
        for await (const frame of session.frames(request, this.#windowBytes, patience))
          for (const [index, item] of itemsOf(frame)) {
            if (!into[from + index]) {
              left--;
              patience.wait();
            }
            into[from + index] = item;
          }
        if (left > 0) throw unavailable(TOO_SHORT);
      }, signal);
    }
    return into;
  }

  /** Sends a request with a single answer. */
  call<T>(request: EdgeRequest, signal?: AbortSignal): Promise<T> {
    return this.retried(async (session, patience) => {
      for await (const frame of session.frames(request, 0, patience)) return documentOf<T>(frame);
      throw unavailable(TOO_SHORT); // the last frame should have been the answer
    }, signal);
  }

  /**
   * Runs an action on a connection to the leader. Retries on another connection if that may help.
   * @param kept the time limit of the whole operation, if this action is only a part of it
   */
  async retried<T>(work: Work<T>, signal?: AbortSignal, kept?: Patience): Promise<T> {
    const patience = kept ?? this.patience(signal);
    try {
      for (;;)
        try {
          return await work(await this.#connect(patience), patience);
        } catch (error) {
          await this.#pause(error, patience);
        }
    } finally {
      if (!kept) patience.end();
    }
  }

  patience(signal?: AbortSignal): Patience {
    return patienceOf(this.#options.budgetMs ?? 10_000, signal, () => {
      const session = this.#session;
      // A silent leader may have been replaced. If not, the search fails and the call stays.
      if (session && !session.failure && session.unansweredMs() > this.#hedgeMs)
        this.#search(session).catch(() => {});
    });
  }

  /** Closes the connection. Waiting calls fail with CANCELLED, and no new connection is made. */
  close(): void {
    this.#closed = new EdgeError("CANCELLED", "Client closed");
    for (const one of this.#begun) one.fail(this.#closed);
  }

  /** Returns a connection to the leader. */
  async #connect({ signal, gone }: Patience): Promise<Session> {
    signal.throwIfAborted();
    if (this.#closed) throw this.#closed;
    if (this.#session && !this.#session.failure) return this.#session;
    return Promise.race([gone, this.#search()]);
  }

  /** All callers share one search. */
  #search(silent?: Session): Promise<Session> {
    this.#probing ??= this.#probe(silent).finally(() => {
      this.#probing = undefined;
    });
    return this.#probing;
  }

  /** Waits before the next try. @throws the error when there is no further try */
  async #pause(error: unknown, patience: Patience): Promise<void> {
    const isHopeless = !(error instanceof EdgeError) || !RETRIED.test(error.status);
    if (isHopeless || patience.signal.aborted) throw error;
    this.counts.retries++;
    if (/damaged$/.test(error.message)) this.counts.damaged++;
    await patience.pause(error);
  }

  /** Yields a description of the read first, and then the bytes. */
  async *#read(
    path: string,
    { offset = 0, length, etag }: ReadOptions,
    patience: Patience,
  ): AsyncGenerator<Head | Uint8Array, void, undefined> {
    let at = offset;
    /** -1 while it is unknown. */
    let end = -1;
    let same = etag;
    try {
      for (;;)
        try {
          const session = await this.#connect(patience);
          const rest = end < 0 ? length : end - at;
          // Undefined fields are not sent.
          const request = { op: "read", path, offset: at, length: rest, etag: same };
          for await (const frame of session.frames(request, this.#windowBytes, patience)) {
            let item: Head | Uint8Array = frame.payload;
            if (frame.type === FRAME.data) {
              if (item.length === 0) continue;
              if (frame.argument !== at % 2 ** 32 || item.length > end - at)
                throw unavailable("A frame is lost");
              at += item.length;
            } else if (end < 0) {
              item = documentOf<Head>(frame);
              at = item.offset;
              end = at + item.length;
              same = item.status.etag;
            } else continue;
            patience.rest();
            yield item;
            patience.wait();
          }
          if (at === end) return;
          throw unavailable(TOO_SHORT);
        } catch (error) {
          await this.#pause(error, patience);
        }
    } finally {
      patience.end();
    }
  }

  #url(master: string): string {
    // The scheme of the first address applies to all.
    const scheme = /^(https|wss):/.test(String(this.#options.masters)) ? "wss" : "ws";
    const url = new URL(
      master.includes("://") ? master.replace(/^http/, "ws") : `${scheme}://${master}`,
    );
    if (url.pathname === "/") url.pathname = "/edge";
    return url.href;
  }

  /**
   * Finds the leader among the known masters. The next one is tried when one refuses or is silent
   * for a while.
   * @param silent the current connection, which stays unless another master leads in a newer term
   */
  #probe(silent?: Session): Promise<Session> {
    const { frameBytes = this.#runtime.frameBytes } = this.#options;
    const { stallMs = 3000, token } = this.#options;
    if (this.#session && !silent) {
      // First the named new leader is tried, and the old one last.
      const last = this.#leader;
      this.#leader = this.#learn(this.#session.moved);
      this.#masters.sort((a, b) => Number(a === last) - Number(b === last));
      this.#session = undefined;
    }
    this.counts.connects++;
    const late = unavailable("Too late");
    const current = silent && this.#leader;
    const running = new Set<string>();
    const repeatUntilMs = Date.now() + stallMs;
    let tried = new Set([current]);
    let isOver = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    return new Promise((resolve, reject) => {
      const end = (winner = silent) => {
        isOver = true;
        clearTimeout(timer);
        for (const one of this.#begun) if (one !== winner) one.fail(late);
        this.#begun = winner ? [winner] : [];
        this.#session = winner;
      };
      const attempt = async (url: string) => {
        let session: Session | undefined;
        try {
          const socket = await this.#runtime.dial(url);
          const crc: Crc = (bytes, seed) => this.crc(bytes, seed);
          session = new Session(socket, { hello: { token, frameBytes }, stallMs, crc });
          this.#begun.push(session);
          if (isOver || this.#closed) session.fail(this.#closed ?? late);
          const welcome = await session.welcomed;
          if (isOver) return;
          if (silent && welcome.term <= this.#term) throw late;
          this.#term = welcome.term;
          this.#leader = url;
          this.#learn(welcome);
          end(session);
          resolve(session);
        } catch (error) {
          running.delete(url);
          if (isOver) return;
          const failure = error instanceof EdgeError ? error : unavailable(`${error}`);
          next(failure, this.#learn(session?.moved));
        }
      };
      const next = (error?: EdgeError, best?: string) => {
        clearTimeout(timer);
        const isFinal = silent?.failure || (error && !RETRIED.test(error.status));
        const url =
          !isFinal && [best, this.#leader, ...this.#masters].find((one) => one && !tried.has(one));
        if (url) {
          tried.add(url);
          running.add(url);
          timer = setTimeout(next, this.#hedgeMs);
          void attempt(url);
        } else if (isFinal || !running.size) {
          end();
          reject(error ?? late);
        } else {
          // Masters that have refused may elect a leader while a silent one is awaited.
          if (Date.now() < repeatUntilMs) tried = new Set([current, ...running]);
          timer = setTimeout(next, this.#hedgeMs);
        }
      };
      next();
    });
  }

  /**
   * Learns the addresses of the other masters. @returns the leader's address if the client may
   * follow it
   */
  #learn(said: (Welcome & { readonly leader?: null }) | Moved | undefined): string | undefined {
    if (!said || this.#options.follow === false) return;
    for (const url of said.masters.map((master) => this.#url(master)))
      if (!this.#masters.includes(url)) this.#masters.push(url);
    return said.leader ? this.#url(said.leader) : undefined;
  }
}

/** Frees memory at once, if the runtime can do that. Nobody else may use it. */
function discard({ buffer }: Uint8Array): undefined {
  (buffer as { transfer?(bytes: number): void }).transfer?.(0); // missing in some runtimes
}

/**
 * The results of readMany in a frame: u32 index, u32 status (0: success), u32 length, then bytes.
 */
function* itemsOf({ payload }: Frame): Generator<[number, Uint8Array | EdgeError]> {
  const view = new DataView(payload.buffer, payload.byteOffset);
  for (let at = 0; at < payload.length; ) {
    const start = at + 12;
    const end = start + view.getUint32(at + 8, true);
    const bytes = payload.subarray(start, end);
    const isGood = view.getUint32(at + 4, true) === 0;
    yield [view.getUint32(at, true), isGood ? bytes : failureOf({ payload: bytes })];
    at = end;
  }
}
