/**
 * Single calls and blocks over plain HTTP, on the connections that the platform keeps.
 *
 * It neither retries nor searches. After a failure the client turns to its WebSocket, which finds
 * the leader.
 * @module
 */
import { type Crc, PROTOCOL_VERSION } from "../../src/front_ends/edge/frame.ts";
import { documentStretch, STRETCHES_TYPE } from "../../src/front_ends/edge/stretches.ts";
import type { Place, SingleAnswer } from "../../src/front_ends/edge/words.ts";
import { type Deadline, deadlineOf } from "./deadline.ts";
import { EdgeError, errorOf, unavailable } from "./edge_error.ts";
import type { KnownCluster } from "./known_cluster.ts";
import { documentOf } from "./session.ts";
import { stretches } from "./stretch_body.ts";

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export type HttpOptions = {
  readonly fetch: Fetch;
  readonly cluster: KnownCluster;
  readonly crc: Crc;
  readonly token: string | undefined;
  readonly hedgeMs: number;
  readonly stallMs: number;
};

/** A proxy may be reconfigured, and a worker may come back. */
const AVOIDED_MS = 120_000;
/** A worker that has never answered gets so many hedging delays: a firewall may drop the packets. */
const FIRST_ANSWER_HEDGES = 4;
/** Stands for any worker. */
const WORKERS = "workers";

export class HttpTransport {
  /** The time limits of running requests. */
  readonly running = new Set<Deadline>();
  readonly #options: HttpOptions;

  constructor(options: HttpOptions) {
    this.#options = options;
  }

  /** False while workers were tried, and none has ever answered. */
  get reachesWorkers(): boolean {
    const { cluster } = this.#options;
    return cluster.heardMs.has(WORKERS) || !cluster.isAvoided(WORKERS);
  }

  /**
   * Yields the result of a call, and then its data.
   * @param url of the master's WebSocket
   * @param findLeader is asked while that master answers nobody; another URL ends the call
   */
  async *call<T>(
    url: string,
    request: object,
    signal: AbortSignal,
    findLeader: () => Promise<string | undefined>,
  ): AsyncGenerator<T | Uint8Array, void, undefined> {
    const { cluster, crc, token, hedgeMs } = this.#options;
    const body = documentStretch({ version: PROTOCOL_VERSION, token, request }, crc);
    const onWaiting = (waitedMs: number, { abort }: Deadline) => {
      if (Math.min(waitedMs, Date.now() - (cluster.heardMs.get(url) ?? 0)) < hedgeMs) return;
      findLeader().then(
        (leader) => leader === url || abort(unavailable("The master is silent")),
        () => {}, // none leads now, so the call stays
      );
    };
    const isAnswer = ({ headers }: Response) => headers.get("content-type") === STRETCHES_TYPE;
    const init = { method: "POST", body, signal };
    let isFirst = true;
    for await (const bytes of this.#fetch(
      url.replace("ws", "http"),
      url,
      init,
      isAnswer,
      onWaiting,
    )) {
      if (isFirst) {
        const answer = documentOf<SingleAnswer<T>>({ payload: bytes });
        cluster.leader = cluster.learn(answer) ?? url;
        if ("failure" in answer) throw errorOf(answer.failure);
        isFirst = false;
        yield answer.result;
      } else yield bytes;
    }
  }

  /** Yields a range of a block from the first worker that is not avoided. */
  async *block({ urls, start, length }: Place, signal: AbortSignal) {
    const { cluster, hedgeMs } = this.#options;
    const url = urls.find((one) => !cluster.isAvoided(new URL(one).origin));
    if (!url) return;
    const { origin } = new URL(url);
    const onWaiting = (waitedMs: number, { abort }: Deadline) => {
      if (waitedMs > FIRST_ANSWER_HEDGES * hedgeMs && !cluster.heardMs.has(origin))
        abort(unavailable("The worker is silent"));
    };
    const init = { headers: { range: `bytes=${start}-${start + length - 1}` }, signal };
    const isAnswer = ({ status }: Response) => status === 206;
    yield* this.#fetch(`${url}&sums=1`, origin, init, isAnswer, onWaiting);
  }

  /** @throws EdgeError UNAVAILABLE, or the reason of the signal */
  async *#fetch(
    url: string,
    target: string,
    init: RequestInit & { readonly signal: AbortSignal },
    isAnswer: (response: Response) => boolean,
    onWaiting: (waitedMs: number, deadline: Deadline) => void,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { fetch, cluster, crc, stallMs } = this.#options;
    const isWorker = !init.body;
    const targets = isWorker ? [target, WORKERS] : [target];
    const deadline: Deadline = deadlineOf(stallMs, init.signal, (ms) => onWaiting(ms, deadline));
    const { signal, gone } = deadline;
    let response: Response | undefined;
    let isWhole = false;
    this.running.add(deadline);
    try {
      response = await Promise.race([gone, fetch(url, { ...init, signal, redirect: "manual" })]);
      if (!response.body || !isAnswer(response)) throw unavailable(`HTTP ${response.status}`);
      for await (const bytes of stretches(response.body, crc, deadline)) {
        for (const one of targets) cluster.heardMs.set(one, Date.now());
        yield bytes;
      }
      isWhole = true;
    } catch (error) {
      init.signal.throwIfAborted();
      if (error instanceof EdgeError && error.status === "CANCELLED") throw error; // by `close`
      // A worker refuses single blocks, but a master that answers otherwise lacks this route.
      const isUseless = isWorker
        ? !response || response.status > 503
        : response && !isAnswer(response);
      if (isUseless) for (const one of targets) cluster.avoid(one, AVOIDED_MS);
      if (cluster.leader === target) cluster.leader = undefined;
      // Network errors have different types in each runtime.
      throw error instanceof EdgeError ? error : unavailable(`${error}`);
    } finally {
      this.running.delete(deadline);
      // Aborting closes the connection.
      if (isWhole) deadline.end();
      else deadline.abort();
    }
  }
}
