/**
 * The name resolution and the timeout of outgoing TCP connections.
 *
 * The timeout begins once the addresses are known (resolver.ts). They are tried in turn, and each
 * further one adds time. A prompt retry after a timeout gets twice the time, and a server that has
 * needed the extra time keeps it. So a slow link connects at the second or third attempt, while a
 * caller that has other servers to try never waits longer for a dead one.
 * @module
 */
import { isIP, type LookupFunction, type Socket } from "node:net";
import { BoundedMap } from "../common/bounded_map.ts";
import { codeOf } from "../common/errors.ts";
import { perProcess } from "../common/per_process.ts";
import { type Addresses, Resolver } from "./resolver.ts";

export type DialTarget = {
  readonly host: string;
  readonly port: number;
  /** For the first attempt at a host with one address. */
  readonly timeoutMs: number;
  /** Replaces only the lookup, so that a certificate is still checked against the name. */
  readonly address?: string | undefined;
  /** Multiplies the timeouts. Left out: the backoff that this thread knows. See `withBackoff`. */
  readonly backoffFactor?: number | undefined;
};

/** Options for `connect` of node:net and node:tls. */
export type ConnectOptions = {
  readonly host: string;
  readonly port: number;
  readonly lookup: LookupFunction;
  readonly autoSelectFamily: true;
  readonly autoSelectFamilyAttemptTimeout: number;
};

/** For callers that have an overall deadline of their own. */
export const DIAL_TIMEOUT_MS_DEFAULT = 10_000;
/** The time for each address but the last (RFC 8305). */
const ADDRESS_TIMEOUT_MS = 250;
/** With more, the kernel's backoff of SYNs would delay the first connection after a partition. */
const FACTOR_MAX = 4;
/** Longer than the backoff of any caller that has no other server. */
const PROMPT_RETRY_MS = 4000;
/** While this process is stalled, the answer may wait in the socket. A stall uses up one part. */
const TIMEOUT_PARTS = 4;
const SERVERS_MAX = 4096;

/** By how much a server's timeouts are multiplied, and until when. */
type Backoff = { readonly factor: number; readonly untilMs: number };

/** The names and backoffs of a process. Data threads use those of the main thread. */
export type DialState = {
  resolve(host: string): Promise<Addresses>;
  /** @param factor 1 ends the backoff */
  backOff(server: string, factor: number, forMs: number): void;
};

const shared = perProcess(() => {
  const resolver = new Resolver();
  const backoffs = new BoundedMap<string, Backoff>(SERVERS_MAX);
  const state: DialState = {
    resolve: (host) => resolver.resolve(host),
    backOff(server, factor, forMs) {
      if (factor === 1) backoffs.delete(server);
      else backoffs.setNewest(server, { factor, untilMs: performance.now() + forMs });
    },
  };
  return { backoffs, state };
});

export const dialState = (): DialState => shared().state;

export function useDialState(state: DialState): void {
  shared().state = state;
}

type Server = Pick<DialTarget, "host" | "port">;

const keyOf = ({ host, port }: Server) => `${host} ${port}`;

function backoffFactorOf(server: Server): number {
  const backoff = shared().backoffs.get(keyOf(server));
  return backoff && performance.now() < backoff.untilMs ? backoff.factor : 1;
}

/** For a target that another thread will dial. */
export function withBackoff<T extends Server>(target: T): T {
  return { ...target, backoffFactor: backoffFactorOf(target) };
}

export class DialTimeout extends Error {
  override readonly name = "DialTimeout";
  readonly code = "ETIMEDOUT";
}

/** One attempt to connect. Its owner ends it after the handshake of its protocol. */
export class Dial {
  readonly options: ConnectOptions;
  readonly #target: DialTarget;
  readonly #onTimeout: (error: DialTimeout) => void;
  readonly #server: string;
  readonly #factor: number;
  #startedMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #isOver = false;

  constructor(target: DialTarget, onTimeout: (error: DialTimeout) => void) {
    const { host, port } = target;
    this.#target = target;
    this.#onTimeout = onTimeout;
    this.#server = keyOf(target);
    this.#factor = target.backoffFactor ?? backoffFactorOf(target);
    this.options = {
      ...{ host, port, lookup: this.#lookup, autoSelectFamily: true },
      autoSelectFamilyAttemptTimeout: this.#factor * ADDRESS_TIMEOUT_MS,
    };
    if (isIP(host) !== 0) this.#startTimeout(1);
  }

  succeed(): void {
    if (!this.#end()) return;
    const wasSlow = performance.now() - this.#startedMs > ADDRESS_TIMEOUT_MS;
    dialState().backOff(this.#server, wasSlow ? this.#factor : 1, Number.POSITIVE_INFINITY);
  }

  /** Does nothing once the attempt has ended. */
  fail(error?: unknown): void {
    if (!this.#end()) return;
    const causes: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
    if (causes.some((cause) => codeOf(cause) === "ETIMEDOUT"))
      dialState().backOff(this.#server, Math.min(FACTOR_MAX, 2 * this.#factor), PROMPT_RETRY_MS);
  }

  /** @returns false if it had ended before */
  #end(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    clearTimeout(this.#timer);
    return true;
  }

  readonly #lookup: LookupFunction = (host, { all }, answer) => {
    const { address } = this.#target;
    const found: Promise<Addresses> =
      address === undefined
        ? dialState().resolve(host)
        : Promise.resolve([{ address, family: isIP(address) }]);
    found.then(
      (addresses) => {
        this.#startTimeout(addresses.length);
        if (all === true) answer(null, [...addresses]);
        else answer(null, addresses[0]?.address ?? "", addresses[0]?.family);
      },
      (error) => answer(error, []),
    );
  };

  #startTimeout(addressCount: number): void {
    if (this.#isOver) return;
    this.#startedMs = performance.now();
    const timeoutMs =
      this.#factor * (this.#target.timeoutMs + (addressCount - 1) * ADDRESS_TIMEOUT_MS);
    const wait = (partsLeft: number) => {
      if (partsLeft > 0) {
        this.#timer = setTimeout(wait, timeoutMs / TIMEOUT_PARTS, partsLeft - 1);
        return;
      }
      const error = new DialTimeout(`no connection within ${timeoutMs} ms`);
      this.fail(error);
      this.#onTimeout(error);
    };
    wait(TIMEOUT_PARTS);
  }
}

/** A dial that ends with the TCP handshake. A timeout destroys the socket with a DialTimeout. */
export function dialSocket<S extends Socket>(
  target: DialTarget,
  open: (options: ConnectOptions) => S,
): S {
  const dial = new Dial(target, (error) => socket.destroy(error));
  let socket: S;
  try {
    socket = open(dial.options);
  } catch (error) {
    dial.fail();
    throw error;
  }
  socket.once("connect", () => dial.succeed());
  return socket.once("close", () => dial.fail(socket.errored));
}
