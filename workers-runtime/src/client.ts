/**
 * Reads from a cluster, whichever master leads.
 *
 * A call ends within its time limit, and all returned data is verified. After a change of leader,
 * or when a connection breaks or is damaged, a read continues at the same byte of the same file. If
 * the file has changed, it fails with ABORTED.
 *
 * Until it has a WebSocket, a client sends single reads by HTTP. If that fails, it alternates
 * between the two. Long ranges come from the workers, where those can be reached. On platforms that
 * limit requests, it opens the WebSocket after a few, since that counts only once.
 * @module
 */
import { type Crc, FRAME, type Frame } from "../../src/front_ends/edge/frame.ts";
import type {
  EdgeListing,
  EdgeRequest,
  EdgeStatus,
  Place,
  Range,
  ReadHead,
} from "../../src/front_ends/edge/words.ts";
import { crcInTypeScript, crcOfModule } from "./crc.ts";
import { type Deadline, deadlineOf } from "./deadline.ts";
import { EdgeError, unavailable } from "./edge_error.ts";
import { type Fetch, HttpTransport } from "./http_transport.ts";
import { KnownCluster } from "./known_cluster.ts";
import { type Head, type ReadOptions, ResumableRead } from "./resumable_read.ts";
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
  /** False: use the WebSocket alone. */
  readonly http?: boolean;
  /** False: never read from workers. True: also beyond 16 subrequests. Default: as `follow`. */
  readonly direct?: boolean;
};

/** The parts that differ between runtimes, and what the clients of an isolate share. */
export type Runtime = {
  readonly dial: (url: string) => Socket;
  /** Left out: there is no HTTP. */
  readonly fetch?: Fetch;
  /** Whether the platform limits the requests of an invocation. */
  readonly countsRequests?: boolean;
  readonly clusters?: Map<string, KnownCluster>;
  /** The kernel, once a client has loaded it. */
  crc?: Crc;
  readonly windowBytes: number;
  readonly frameBytes?: number | undefined;
  /** Null: checksums are computed in TypeScript. */
  readonly kernel: () => Promise<WebAssembly.Module | null>;
};

export type Opened = {
  readonly status: EdgeStatus;
  readonly offset: number;
  readonly length: number;
  /** If asked for, by lower-case name. Metadata begins with `x-amz-meta-`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The store has not told the headers, so an answer without them must not be cached. */
  readonly lacksHeaders?: boolean;
  /** A byte stream, which can also be read into the reader's own memory (`mode: "byob"`). */
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
};

const RETRIED = /^(UNAVAILABLE|RESOURCE_EXHAUSTED)$/;
const RANGES_MAX = 1024;
const TOO_SHORT = "Answer too short";
/** More calls at once share the WebSocket, instead of taking a connection each. */
const HTTP_CALLS_MAX = 16;
/** Where requests are counted, the WebSocket is opened beside this one. A short job needs none. */
const SOCKET_AT_REQUEST = 12;
/** There, workers are asked only up to this one: a third of Cloudflare's free 50. */
const DIRECT_REQUESTS_MAX = 16;
const CLUSTERS_MAX = 100;

/** An action on a connection to the leader. It is retried within the limits of `deadline`. */
type Work<T> = (session: Session, deadline: Deadline) => Promise<T>;

export class RockpoolClient {
  /** Statistics for users. */
  readonly counts = { connects: 0, retries: 0, damaged: 0 };
  readonly #options: ClientOptions;
  readonly #runtime: Runtime;
  readonly #windowBytes: number;
  readonly #hedgeMs: number;
  readonly #stallMs: number;
  readonly #cluster: KnownCluster;
  readonly #http: HttpTransport | undefined;
  /** The fastest CRC-32C available so far. */
  crc: Crc;
  /** Where the WebSocket goes. */
  #leader: string | undefined;
  #term = 0;
  /** HTTP requests so far; stays 0 where the platform sets no limit. */
  #requestCount = 0;
  #socketAtRequest = SOCKET_AT_REQUEST;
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
    this.#stallMs = options.stallMs ?? 3000;
    const { masters, token, follow = true, http = true } = options;
    const { fetch, clusters } = runtime;
    const key = `${follow} ${masters}`;
    const cluster = clusters?.get(key) ?? new KnownCluster([masters].flat(), follow);
    if (clusters && clusters.size < CLUSTERS_MAX) clusters.set(key, cluster);
    this.#cluster = cluster;
    const crc: Crc = (bytes, seed) => this.crc(bytes, seed);
    const times = { hedgeMs: this.#hedgeMs, stallMs: this.#stallMs };
    if (fetch && http) this.#http = new HttpTransport({ fetch, cluster, crc, token, ...times });
    this.crc = runtime.crc ?? crcInTypeScript;
    // Compiles the kernel while the first connection is made.
    if (!runtime.crc)
      runtime
        .kernel()
        .then(async (module) => {
          if (module) this.crc = runtime.crc = await crcOfModule(module);
        })
        .catch(() => {}); // not available: TypeScript computes the same, but more slowly
  }

  async status(path: string, signal?: AbortSignal): Promise<EdgeStatus> {
    const deadline = this.deadline(signal);
    try {
      for (let tries = 0; ; tries++)
        try {
          let status: EdgeStatus | Uint8Array | undefined;
          // Read to its end, so that the connection is kept.
          for await (status of this.#ask<EdgeStatus>({ op: "status", path }, tries, deadline));
          if (status) return status as EdgeStatus; // no data follows a status
          throw unavailable(TOO_SHORT);
        } catch (error) {
          await this.#pause(error, deadline);
        }
    } finally {
      deadline.end();
    }
  }

  /** The children of a directory, sorted by name. They are fetched while they are read. */
  async *list(path: string, signal?: AbortSignal): AsyncGenerator<EdgeStatus, void, undefined> {
    for (let after: string | null = ""; after !== null;) {
      const page: EdgeListing = await this.call({ op: "list", path, after }, signal);
      yield* page.entries;
      after = page.next;
    }
  }

  /** Opens a file or a range of it. A range may extend beyond the end. */
  async open(path: string, options: ReadOptions = {}): Promise<Opened> {
    const deadline = this.deadline(options.signal);
    const chunks = this.chunks(path, options, deadline);
    // The first value is always the head.
    const head = (await chunks.next()).value as Head;
    let rest: Uint8Array | undefined;
    // Readers with their own memory avoid much garbage in this runtime.
    const body = new ReadableStream({
      type: "bytes",
      start(controller) {
        // The stream fails at once, even if nobody is reading at the moment.
        deadline.gone.catch((reason) => {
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
      cancel: (reason) => deadline.abort(reason),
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
    for await (const item of this.chunks(path, options, this.deadline(options.signal)))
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
      await this.retried(async (session, deadline) => {
        for await (const frame of session.frames(request, this.#windowBytes, deadline))
          for (const [index, item] of itemsOf(frame)) {
            if (!into[from + index]) {
              left--;
              deadline.wait();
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
    return this.retried(async (session, deadline) => {
      for await (const frame of session.frames(request, 0, deadline)) return documentOf<T>(frame);
      throw unavailable(TOO_SHORT); // the last frame should have been the answer
    }, signal);
  }

  /**
   * Runs an action on a connection to the leader. Retries on another connection if that may help.
   * @param kept the time limit of the whole operation, if this action is only a part of it
   */
  async retried<T>(work: Work<T>, signal?: AbortSignal, kept?: Deadline): Promise<T> {
    const deadline = kept ?? this.deadline(signal);
    try {
      for (let tries = 0; ; tries++)
        try {
          return await work(await this.#connect(deadline, tries === 0), deadline);
        } catch (error) {
          await this.#pause(error, deadline);
        }
    } finally {
      if (!kept) deadline.end();
    }
  }

  deadline(signal?: AbortSignal): Deadline {
    return deadlineOf(this.#options.budgetMs ?? 10_000, signal, () => {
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
    for (const request of this.#http?.running ?? []) request.abort(this.#closed);
  }

  /**
   * Returns a connection to the leader.
   * @param isEarly returns the first one that is being tried, so that a request joins its login
   */
  async #connect({ signal, gone }: Deadline, isEarly = false): Promise<Session> {
    signal.throwIfAborted();
    if (this.#closed) throw this.#closed;
    if (this.#session && !this.#session.failure) return this.#session;
    const search = this.#search();
    const early = isEarly && this.#begun.find(({ failure }) => !failure);
    if (!early) return Promise.race([gone, search]);
    search.catch(() => {}); // the connection reports it
    return early;
  }

  /** Sends a request by HTTP or WebSocket. Yields its result, and then its data. */
  async *#ask<T>(request: object, tries: number, deadline: Deadline) {
    const http = this.#http;
    const cluster = this.#cluster;
    const url = cluster.leader ?? cluster.masters[(tries >> 1) % cluster.masters.length];
    const hasSession = this.#closed || (this.#session && !this.#session.failure);
    const isFree = http && http.running.size < HTTP_CALLS_MAX && url && !cluster.isAvoided(url);
    if (isFree && !hasSession && tries % 2 === 0) {
      this.counts.connects ||= 1;
      const findLeader = () => this.#connect(deadline).then(() => this.#leader);
      // HTTP goes on meanwhile, and for good if this address takes no WebSocket.
      if (this.#countRequest() >= this.#socketAtRequest) {
        this.#socketAtRequest *= 2;
        findLeader().catch(() => {});
      }
      return yield* http.call<T>(url, request, deadline.signal, findLeader);
    }
    const session = await this.#connect(deadline, tries < (http ? 2 : 1));
    let at = 0;
    for await (const frame of session.frames(request, this.#windowBytes, deadline)) {
      const { type, argument, payload } = frame;
      if (type !== FRAME.data) {
        const result = documentOf<T & { readonly offset: number }>(frame);
        at = result.offset;
        yield result;
      } else if (payload.length > 0) {
        if (argument !== at % 2 ** 32) throw unavailable("A frame is lost");
        at += payload.length;
        yield payload;
      }
    }
  }

  #countRequest(): number {
    return this.#runtime.countsRequests ? ++this.#requestCount : 0;
  }

  /** All callers share one search. */
  #search(silent?: Session): Promise<Session> {
    this.#probing ??= this.#probe(silent).finally(() => {
      this.#probing = undefined;
    });
    return this.#probing;
  }

  /**
   * Waits before the next try. @throws the error when there is no further try
   * @param hasBegun a download that has begun waits for an overloaded master
   */
  async #pause(error: unknown, deadline: Deadline, hasBegun = false): Promise<void> {
    const isHopeless = !(error instanceof EdgeError) || !RETRIED.test(error.status);
    if (isHopeless || (error.isFinal && !hasBegun) || deadline.signal.aborted) throw error;
    this.counts.retries++;
    if (/damaged$/.test(error.message)) this.counts.damaged++;
    await deadline.pause(error);
  }

  /** @internal Yields the head of a read, and then its bytes. */
  chunks(path: string, options: ReadOptions, deadline: Deadline) {
    const { follow = true, direct } = this.#options;
    const http = this.#http;
    const mayAsk = (count: number) => direct ?? (follow && count <= DIRECT_REQUESTS_MAX);
    const block =
      mayAsk(this.#requestCount) && http?.reachesWorkers
        ? (place: Place) =>
            !this.#closed && mayAsk(this.#countRequest()) ? http.block(place, deadline.signal) : []
        : undefined;
    return new ResumableRead(path, options, {
      ask: (request, failures) => this.#ask<ReadHead>(request, failures, deadline),
      block,
      pause: (error, hasBegun) => this.#pause(error, deadline, hasBegun),
    }).run(deadline);
  }

  /**
   * Finds the leader among the known masters. The next one is tried when one refuses or is silent
   * for a while.
   * @param silent the current connection, which stays unless another master leads in a newer term
   */
  #probe(silent?: Session): Promise<Session> {
    const { frameBytes = this.#runtime.frameBytes } = this.#options;
    const { token } = this.#options;
    const [stallMs, cluster] = [this.#stallMs, this.#cluster];
    // A standby passes on those who may not follow it to the leader.
    const query = `errors=frames${this.#options.follow === false ? "&forward" : ""}`;
    if (this.#session && !silent) {
      // First the named new leader is tried, and the old one last.
      const last = this.#leader;
      cluster.leader = cluster.learn(this.#session.moved);
      cluster.masters.sort((a, b) => Number(a === last) - Number(b === last));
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
          const socket = this.#runtime.dial(`${url}${url.includes("?") ? "&" : "?"}${query}`);
          const crc: Crc = (bytes, seed) => this.crc(bytes, seed);
          session = new Session(socket, { hello: { token, frameBytes }, stallMs, crc });
          this.#begun.push(session);
          if (isOver || this.#closed) session.fail(this.#closed ?? late);
          const welcome = await session.welcomed;
          if (isOver) return;
          if (silent && welcome.term <= this.#term) throw late;
          this.#term = welcome.term;
          this.#leader = cluster.leader = url;
          cluster.learn(welcome);
          end(session);
          resolve(session);
        } catch (error) {
          running.delete(url);
          if (isOver) return;
          const failure = error instanceof EdgeError ? error : unavailable(`${error}`);
          next(failure, cluster.learn(session?.moved));
        }
      };
      const next = (error?: EdgeError, best?: string) => {
        clearTimeout(timer);
        const isFinal =
          silent?.failure || (error && (error.isFinal || !RETRIED.test(error.status)));
        const url =
          !isFinal &&
          [best, cluster.leader, ...cluster.masters].find((one) => one && !tried.has(one));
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
}

/** Frees memory at once, if the runtime can do that. Nobody else may use it. */
export function discard({ buffer }: Uint8Array): undefined {
  (buffer as { transfer?(bytes: number): void }).transfer?.(0); // missing in some runtimes
}

/**
 * The results of readMany in a frame: u32 index, u32 status (0: success), u32 length, then bytes.
 */
function* itemsOf({ payload }: Frame): Generator<[number, Uint8Array | EdgeError]> {
  const view = new DataView(payload.buffer, payload.byteOffset);
  for (let at = 0; at < payload.length;) {
    const start = at + 12;
    const end = start + view.getUint32(at + 8, true);
    const bytes = payload.subarray(start, end);
    const isGood = view.getUint32(at + 4, true) === 0;
    yield [view.getUint32(at, true), isGood ? bytes : failureOf({ payload: bytes })];
    at = end;
  }
}
