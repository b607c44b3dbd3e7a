/**
 * Calls to the leading master.
 *
 * A call is sent until a leader answers or the retry policy ends. The operation id in it makes
 * repetitions harmless. With a single master there is no search.
 *
 * While a call is overdue, the other masters are asked for their roles. The call moves as soon as
 * one of them serves in a newer term, and never because of its age alone. The same answers name all
 * masters, so one address is enough to begin with. One master is also asked from time to time, so
 * that a client outlasts the replacement of all masters that it began with.
 * @module
 */

import { setMaxListeners } from "node:events";
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { MASTER_CALLS_MAX } from "../../base/common/limits.ts";
import { Semaphore } from "../../base/world/concurrency.ts";
import { onAbort, sleepUnlessAborted, throwIfAborted, within } from "../../base/world/waiting.ts";
import type { GetRoleResponse } from "../proto/gen/master_role.ts";
import {
  authorityOf,
  type CallOptions,
  type ChannelOptions,
  type Credentials,
  openChannel,
  type RpcChannel,
} from "./channel.ts";
import { KnownMaster } from "./known_master.ts";
import { isMountWithoutOptions } from "./method_rules.ts";
import { isOperation, stopwatch, withAge } from "./operation_age.ts";
import { PrimaryFinder } from "./primary_finder.ts";
import { DEFAULT_RETRY_POLICY, mayPass, Retries, type RetryPolicy } from "./retry.ts";
import { ENCODED, type MethodShape } from "./service.ts";

type Address = { readonly host: string; readonly port: number };

/**
 * Finds the addresses of the masters, the leader first if it is known.
 * @throws RockpoolError UNAVAILABLE when they cannot be found
 */
export type MasterInquiry = () => Promise<readonly Address[]>;

export type MasterChannelOptions = {
  /** Some or all masters. May be empty only if `inquire` is given. */
  readonly addresses: readonly Address[];
  /** Called before the first call, and again while there is no leader, because masters may join. */
  readonly inquire?: MasterInquiry | undefined;
  readonly auth: Credentials;
  readonly retry?: RetryPolicy;
  /**
   * Time limit of a call while no leader is known to be there: before the first answer, since the
   * addresses may be wrong, and after a call has waited the full time in vain. Default: the full
   * time.
   */
  readonly firstAnswerMs?: number | undefined;
  readonly keepalive?: NonNullable<ChannelOptions["keepalive"]>;
  /** Called for each failure after which a call is repeated. */
  readonly onRetry?: RetryListener | undefined;
};

/** @param untilMs wall-clock time at which the call is given up */
export type RetryListener = (error: unknown, untilMs: number) => void;

export type MasterCallOptions = CallOptions & {
  /**
   * Once a master may have the request, a cancelled call still waits this long for the result.
   * Without it, the signal ends the call at once, and the request may have been carried out.
   */
  readonly settleMs?: number | undefined;
};

/**
 * Pings detect a broken connection to a master that still leads. On busy machines answers can take
 * a second.
 */
const KEEPALIVE = { timeMs: 2000, timeoutMs: 3000 };
/** How often the masters' addresses are asked for while there is no leader. */
const INQUIRE_EVERY_MS = 1000;
/** How often a master is asked for the members. Replacing all masters takes longer. */
const MEMBERS_EVERY_MS = 5000;

export class MasterChannel {
  readonly #masters: KnownMaster[] = [];
  readonly #open: (address: Address) => RpcChannel;
  readonly #inquire: MasterInquiry | null;
  #inquiry: Promise<void> | null = null;
  #inquiredMs = Number.NEGATIVE_INFINITY;
  readonly #finder: PrimaryFinder;
  readonly #retry: RetryPolicy;
  readonly #firstRetry: RetryPolicy;
  readonly #firstAnswerMs: number;
  readonly #onRetry: RetryListener;
  #answeredLast: number | null = null;
  /** Whether a leader has answered, and no call was given up since because none did. */
  #isLed = false;
  readonly #slots = new Semaphore(MASTER_CALLS_MAX);
  readonly #closed = new AbortController();
  /** Starts with the first answer. */
  #membersTimer: NodeJS.Timeout | undefined;
  /** The master that is asked for the members: the last one that has served. */
  #informant = 0;

  constructor(options: MasterChannelOptions) {
    this.#retry = options.retry ?? DEFAULT_RETRY_POLICY;
    this.#firstAnswerMs = options.firstAnswerMs ?? Number.POSITIVE_INFINITY;
    const budgetMs = Math.min(this.#retry.budgetMs, this.#firstAnswerMs);
    this.#firstRetry = { ...this.#retry, budgetMs };
    this.#onRetry = options.onRetry ?? (() => {});
    // Every call that waits for a retry adds a listener.
    setMaxListeners(0, this.#closed.signal);
    const { auth, keepalive = KEEPALIVE } = options;
    this.#open = (address) => openChannel({ ...address, auth, keepalive, isMaster: true });
    this.#inquire = options.inquire ?? null;
    this.#finder = new PrimaryFinder({
      addresses: [],
      probe: (index, signal) => this.#masterAt(index).probe(signal),
    });
    this.addMasters(options.addresses);
  }

  /** Adds masters that are known to belong to the cluster. */
  addMasters(addresses: readonly Address[]): void {
    if (!this.#closed.signal.aborted) for (const address of addresses) this.#add(address);
  }

  /** "host:port" of the master that answered last; null before the first answer. */
  leaderAddress(): string | null {
    return this.#answeredLast === null ? null : this.#masterAt(this.#answeredLast).channel.address;
  }

  /**
   * @param options `deadlineMs` limits each try; the retry policy limits the whole call
   * @throws RockpoolError CANCELLED when the signal ended the call; UNKNOWN when there was no
   * answer within `settleMs`
   */
  unary<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options: MasterCallOptions = {},
  ): Promise<S> {
    const { signal, settleMs } = options;
    if (signal === undefined || settleMs === undefined)
      return this.#limitedUnary(shape, request, options);
    const settling = new DelayedAbort(signal, settleMs);
    const delayed = { ...options, signal: settling.signal, onSend: settling.onSend };
    return this.#limitedUnary(shape, request, delayed)
      .catch((error: unknown) => {
        throw settling.isInVain ? unknownOutcome(shape.path, settleMs, error) : error;
      })
      .finally(() => settling.end());
  }

  /**
   * Limits the number of calls at once. A call's time limit begins with its turn, so however many
   * are made, all get an answer.
   */
  #limitedUnary<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options: CallOptions,
  ): Promise<S> {
    return this.#slots.run(() => this.#unary(shape, request, options), options.signal);
  }

  async #unary<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options: CallOptions,
  ): Promise<S> {
    const encoded = { ...shape, request: ENCODED };
    let bytes = shape.request.encode(request);
    const tried = isMountWithoutOptions(shape.path, request)
      ? { ...options, hasNoSecret: true }
      : options;
    const retries = this.#newRetries();
    const ageMs = stopwatch();
    for (;;) {
      const index = this.#finder.leader ?? (await this.#find(retries, options.signal));
      if (retries.failures > 0 && isOperation(request))
        bytes = shape.request.encode(withAge(request, ageMs()));
      const { channel, calls } = this.#masterAt(index);
      const endWait = shape.isLongPoll ? null : calls.begin();
      try {
        const answer = await channel.unary(encoded, bytes, tried);
        endWait?.();
        this.#heard(index);
        return answer;
      } catch (error) {
        endWait?.();
        if (!mayPass(error)) throw error;
        await this.#afterFailure(error, index, retries, options.signal);
      }
    }
  }

  /**
   * Retried until the first message. After that a failure is thrown, because a new stream could
   * contradict the messages already returned.
   */
  async *serverStream<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options: CallOptions = {},
  ): AsyncGenerator<S> {
    const encoded = { ...shape, request: ENCODED };
    const bytes = shape.request.encode(request);
    const retries = this.#newRetries();
    for (;;) {
      const index = this.#finder.leader ?? (await this.#find(retries, options.signal));
      let hasBegun = false;
      const { channel, calls } = this.#masterAt(index);
      let endWait = calls.begin();
      try {
        for await (const message of channel.serverStream(encoded, bytes, options)) {
          hasBegun = true;
          endWait();
          yield message;
          endWait = calls.begin();
        }
        this.#heard(index);
        return;
      } catch (error) {
        if (hasBegun || !mayPass(error)) throw error;
        await this.#afterFailure(error, index, retries, options.signal);
      } finally {
        endWait();
      }
    }
  }

  /** Cancels all running calls. May be called again. */
  close(): void {
    this.#closed.abort();
    clearInterval(this.#membersTimer);
    this.#finder.close();
    for (const { channel } of this.#masters) channel.close();
  }

  #heard(index: number): void {
    this.#answeredLast = index;
    this.#isLed = true;
    this.#informant = index;
    if (this.#membersTimer !== undefined || this.#closed.signal.aborted) return;
    this.#membersTimer = setInterval(() => void this.#askForMembers(), MEMBERS_EVERY_MS).unref();
  }

  async #askForMembers(): Promise<void> {
    const role = await this.#masterAt(this.#informant).refresh();
    if (role?.isServing === true) return;
    for (const master of this.#masters) void master.refresh();
  }

  /**
   * The time limit is longer once a leader has answered, so that a change of leader is waited out.
   */
  #newRetries(): Retries {
    return new Retries(this.#isLed ? this.#retry : this.#firstRetry, performance.now());
  }

  async #find(retries: Retries, signal: AbortSignal | undefined): Promise<number> {
    try {
      return await this.#search(retries.remainingMs(performance.now()), signal);
    } catch (error) {
      if (isRockpoolError(error, "UNAVAILABLE")) this.#isLed = false;
      throw error;
    }
  }

  async #search(budgetMs: number, signal: AbortSignal | undefined): Promise<number> {
    // A single address needs no search, but its master may know others.
    if (this.#masters.length === 1 && !this.#isLed) void this.#masterAt(0).refresh();
    if (this.#inquire === null) return this.#finder.find(budgetMs, signal);
    // Known masters are asked at once, since the inquiry may take a while.
    if (this.#masters.length === 0) await this.#firstInquiry(budgetMs, signal);
    const found = new AbortController();
    void this.#inquireUntil(found.signal);
    try {
      return await this.#finder.find(budgetMs, signal);
    } finally {
      found.abort();
    }
  }

  #firstInquiry(budgetMs: number, signal: AbortSignal | undefined): Promise<void> {
    const late = () =>
      new RockpoolError("UNAVAILABLE", `Nobody said within ${budgetMs} ms where the masters are`);
    return within(this.#askForMasters(), budgetMs, late, { signal });
  }

  async #inquireUntil(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !this.#closed.signal.aborted) {
      // If the inquiry fails, the known masters are still asked.
      if (performance.now() - this.#inquiredMs >= INQUIRE_EVERY_MS)
        await this.#askForMasters().catch(() => undefined);
      await sleepUnlessAborted(INQUIRE_EVERY_MS, signal);
    }
  }

  /** All waiting callers share one inquiry. */
  #askForMasters(): Promise<void> {
    this.#inquiry ??= this.#learn().finally(() => {
      this.#inquiry = null;
      this.#inquiredMs = performance.now();
    });
    return this.#inquiry;
  }

  async #learn(): Promise<void> {
    const addresses = (await this.#inquire?.()) ?? [];
    if (this.#closed.signal.aborted) return;
    const [first] = addresses.map((address) => this.#add(address));
    if (first !== undefined) this.#finder.expect(first);
  }

  /** @returns the index of the master, which may be known already */
  #add(address: Address, clusterId?: string): number {
    const known = this.#masters.findIndex(
      ({ channel }) => channel.address === authorityOf(address),
    );
    if (known >= 0) {
      if (clusterId === undefined) this.#masterAt(known).trust();
      return known;
    }
    const index = this.#masters.length;
    const master: KnownMaster = new KnownMaster({
      channel: this.#open(address),
      clusterId,
      onRole: (role) => {
        this.#addNamed(master, role);
        if (role.isServing !== true) return;
        this.#informant = index;
        this.#leaveDeposed(index);
      },
      onOverdue: () => {
        for (const other of this.#masters) if (other !== master) void other.refresh();
      },
    });
    this.#masters.push(master);
    this.#finder.add(master.channel.address);
    return index;
  }

  /** Adds the masters that `from` names, unless this client has all of them under other names. */
  #addNamed(from: KnownMaster, { masters, clusterId = "" }: GetRoleResponse): void {
    if (clusterId === "" || this.#closed.signal.aborted) return;
    const named = masters.map(({ host = "", port = 0, isSelf }) => ({ host, port, isSelf }));
    const usesSameNames = named.some((one) => authorityOf(one) === from.channel.address);
    if (!usesSameNames && this.#masters.length >= named.length) return;
    for (const { host, port, isSelf } of named) if (!isSelf) this.#add({ host, port }, clusterId);
  }

  /** Fails the calls that wait for masters of earlier terms, so that they are sent to `leader`. */
  #leaveDeposed(leader: number): void {
    const { term } = this.#masterAt(leader);
    for (const [index, master] of this.#masters.entries()) {
      if (master.term >= term || !master.calls.isWaiting) continue;
      this.#finder.forget(index);
      this.#finder.expect(leader);
      master.channel.disconnect();
    }
  }

  #masterAt(index: number): KnownMaster {
    const master = this.#masters[index];
    if (master === undefined)
      throw new RockpoolError("INVALID_ARGUMENT", "A cluster needs the address of a master");
    return master;
  }

  /** Returns when the call should be repeated, and throws when it should not. */
  async #afterFailure(
    error: unknown,
    index: number,
    retries: Retries,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    if (signal?.aborted === true || this.#closed.signal.aborted) throw error;
    const pauseMs = retries.pauseAfter(error, performance.now(), Math.random());
    if (pauseMs === null) throw await this.#givenUp(index, error);
    this.#onRetry(error, Date.now() + retries.remainingMs(performance.now()));
    // Errors that are worth a retry do not come from a working leader, so the leader is looked for
    // again.
    this.#finder.forget(index);
    if (this.#masters.length === 1) void this.#masterAt(0).refresh();
    // The search for the leader has its own pauses. A further pause is needed only for a master
    // that claims to lead and keeps failing.
    if (this.#masters.length > 1 && retries.failures === 1) return;
    await sleepUnlessAborted(pauseMs, signal, this.#closed.signal);
    throwIfAborted(signal);
    if (this.#closed.signal.aborted) throw error;
  }

  /** The error of a call that is not repeated. */
  async #givenUp(index: number, error: unknown): Promise<unknown> {
    const hasTwoLimits = Number.isFinite(this.#firstAnswerMs);
    if (!hasTwoLimits || !isRockpoolError(error, "UNAVAILABLE")) return error;
    // A leader says this, too, for example when an under store does not answer.
    this.#isLed = await this.#masterAt(index)
      .probe(this.#closed.signal)
      .then(
        () => true,
        () => false,
      );
    return this.#isLed ? error : this.#nobody(index, error);
  }

  #nobody(index: number, cause: unknown): RockpoolError {
    return new RockpoolError(
      "UNAVAILABLE",
      `No master leads: ${this.#masterAt(index).channel.address}: ${messageOf(cause)}`,
      "Check that the masters run, and that their hosts and RPC ports are right",
      { cause, reason: "NO_LEADER" },
    );
  }
}

/**
 * A signal that fires together with the caller's. Once the request is sent, it fires `settleMs`
 * later.
 */
class DelayedAbort {
  readonly #caller: AbortSignal;
  readonly #settleMs: number;
  readonly #controller = new AbortController();
  #isSent = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(caller: AbortSignal, settleMs: number) {
    this.#caller = caller;
    this.#settleMs = settleMs;
    onAbort(caller, this.#onAbort);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** True when the time is over without an answer. */
  get isInVain(): boolean {
    return this.#isSent && this.#controller.signal.aborted;
  }

  readonly onSend = (): void => {
    this.#isSent = true;
  };

  readonly #onAbort = (): void => {
    const abort = () => this.#controller.abort(this.#caller.reason);
    if (this.#isSent) this.#timer = setTimeout(abort, this.#settleMs);
    else abort();
  };

  end(): void {
    clearTimeout(this.#timer);
    this.#caller.removeEventListener("abort", this.#onAbort);
  }
}

function unknownOutcome(path: string, settleMs: number, cause: unknown): RockpoolError {
  const method = path.slice(path.lastIndexOf("/") + 1);
  return new RockpoolError(
    "UNKNOWN",
    `No master answered ${method} within ${settleMs} ms after it was cancelled: it may have been done`,
    "Look at the path before you try again",
    { cause },
  );
}
