/**
 * Runs calls for any transport: finds the caller, converts errors to a status, and reports the end.
 *
 * A handler's RockpoolError is sent with its status and message. A malformed message becomes
 * INVALID_ARGUMENT. Any other error is a bug: it is sent as INTERNAL with a general text, and
 * reported through `onEvent` (a broken invariant ends the daemon). After its end a handler never
 * sees a cancellation.
 * @module
 */

import { performance } from "node:perf_hooks";
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { DecodeError } from "../../base/common/bytes.ts";
import { type ErrorReason, RockpoolError, STATUS_CODES } from "../../base/common/errors.ts";
import { visible } from "../../base/common/visible.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import type { ThreadPool } from "../../data_plane/thread_pool.ts";
import type { Remote } from "../h2/socket.ts";
import { PLAIN_REFUSAL, type ServerTls } from "../tls/acceptor.ts";
import { cancelledBy } from "./message_stream.ts";
import {
  isVersionMismatch,
  requireSupportedCaller,
  requireSupportedLogin,
} from "./peer_version.ts";
import { type CallContext, type Caller, isOfMember, type Presence } from "./service.ts";

/** Finds the caller of a call. */
export interface Authenticator {
  /**
   * @param channelId the call's `channel-id`, if it has one. @throws RockpoolError UNAUTHENTICATED
   */
  callerOf(channelId: string | undefined, from: Remote): Caller;
}

export type RpcServerEvent =
  /** A handler threw an unexpected error, which is a bug. */
  | { readonly kind: "handlerFailed"; readonly path: string; readonly error: unknown }
  | {
      readonly kind: "malformedMessage";
      readonly path: string;
      readonly peer: string;
      readonly reason: string;
    }
  /** The caller or this server is too old for the other. */
  | { readonly kind: "peerRefused"; readonly peer: string; readonly reason: string };

export type RpcServerOptions = {
  readonly authenticator: Authenticator;
  readonly messageBytesMax: number;
  /** HTTP/2 window for data from clients; default: 64 KiB per round trip. */
  readonly windowBytes?: number;
  /** Left out: no connection is encrypted. */
  readonly tls?: ServerTls | undefined;
  /** Serve the connections. Only Rockpool's own engine uses them. Default: none. */
  readonly threads?: ThreadPool | null;
  /** Pings that detect clients which have vanished. */
  readonly keepalive?: { readonly timeMs: number; readonly timeoutMs: number };
  readonly onEvent?: (event: RpcServerEvent) => void;
  /** A master or worker without the key has called, which only an upgrade allows. */
  readonly onUnprovedMember?: ((peer: string) => void) | undefined;
  /** Called at the end of each call, for metrics. */
  readonly onCallEnd?: (path: string, status: number, tookMs: number) => void;
};

/** A call as its transport provides it. */
export interface TransportCall {
  readonly remote: Remote;
  /** The `channel-id` in the call's metadata. */
  readonly channelId: string | undefined;
  readonly userAgent: string | undefined;
  /** That of the connection, which is then kept open while its client is there. */
  presence(): Presence;
  /** Calls `tell` when the client cancels, at any time, even after the end. */
  onCancelled(tell: () => void): void;
  /** Whether the call's stream is still open after a round trip to the client. */
  isAwaited(): Promise<boolean>;
  delivered?(): Promise<void>;
  noteStoreWait?(ms: number): void;
}

export type Status = {
  readonly code: number;
  readonly details: string;
  readonly remedy?: string;
  readonly reason?: ErrorReason | null;
};

/**
 * Maximum length of a status message. Java clients refuse trailers above 8 KiB, and one character
 * can take 12 bytes.
 */
const STATUS_CHARS_MAX = 3500;
/** The answer of a longer round trip may have stalled, too, so another one follows. */
export const PROMPT_TRIP_MS = 50;
/** A distant client has no prompt round trips. */
const TRIPS_MAX = 3;
const REFUSALS_MAX = 1000;

class ServerContext implements CallContext {
  readonly caller: Caller | null;
  readonly cancellation = { aborted: false };
  readonly #call: TransportCall;
  readonly #logins: Authenticator | null;
  #controller: AbortController | null = null;
  #isOver = false;

  /** @param logins null for a method that needs no login */
  constructor(call: TransportCall, logins: Authenticator | null) {
    this.#call = call;
    this.#logins = logins;
    this.caller = logins?.callerOf(call.channelId, call.remote) ?? null;
  }

  get peer(): string {
    return this.#call.remote.peer;
  }

  get remote(): Remote {
    return this.#call.remote;
  }

  get presence(): Presence {
    return this.caller?.presence ?? this.#call.presence();
  }

  get isMember(): boolean {
    return this.#call.remote.trust === "member" || isOfMember(this.caller?.proof);
  }

  get isJava(): boolean {
    return this.#call.userAgent?.startsWith("grpc-java") === true;
  }

  /** Created on first use, because most calls never need it. */
  get signal(): AbortSignal {
    if (this.#controller === null) {
      this.#controller = new AbortController();
      if (this.isCancelled) this.#controller.abort(cancelledBy(this.peer));
    }
    return this.#controller.signal;
  }

  async requireAwaited(promptMs = PROMPT_TRIP_MS): Promise<void> {
    for (let trips = 0; trips < TRIPS_MAX; trips++) {
      const begunMs = performance.now();
      if (!(await this.#call.isAwaited()) || this.isCancelled) throw cancelledBy(this.peer);
      // The client may have replaced this login.
      this.#logins?.callerOf(this.#call.channelId, this.#call.remote);
      if (performance.now() - begunMs <= promptMs) return;
    }
  }

  async delivered(): Promise<void> {
    await this.#call.delivered?.();
  }

  noteStoreWait(ms: number): void {
    this.#call.noteStoreWait?.(ms);
  }

  get isCancelled(): boolean {
    return this.cancellation.aborted;
  }

  /** @returns false when the call had already ended */
  cancel(): boolean {
    if (this.#isOver || this.isCancelled) return false;
    this.cancellation.aborted = true;
    this.#controller?.abort(cancelledBy(this.peer));
    return true;
  }

  end(): void {
    this.#isOver = true;
  }
}

/** Who may call a method. */
export type CallRules = {
  readonly isAuthenticated: boolean;
  readonly isForMembers: boolean;
  /** See method_rules.ts. */
  readonly needsProof: boolean;
  readonly revealsSecrets: boolean;
};

const denied = (message: string, remedy: string) =>
  new RockpoolError("PERMISSION_DENIED", message, remedy);

/** @throws RockpoolError PERMISSION_DENIED when the caller has not proved enough for a method */
function requireAllowed({ caller, isMember }: CallContext, rules: CallRules, from: Remote): void {
  if (rules.isForMembers && !isMember)
    throw denied(
      "Only masters and workers may call this: the caller has no key or certificate of this cluster",
      "Give this host the key with: rockpool security key",
    );
  if (rules.needsProof && caller?.proof === "name")
    throw denied(
      `User ${caller.connectionUser} has given only a name, and this needs a token or the cluster key`,
      "Run it on a host of the cluster, or log in with `rockpool login`",
    );
  if (rules.revealsSecrets && caller?.proof === "key" && from.trust === "plain")
    throw denied("Credentials are sent only on encrypted connections", "Use Rockpool's own client");
}

/** Runs the handlers of one server. */
export class CallRunner {
  readonly #options: RpcServerOptions;
  /** Number of running calls. A server waits for them before it closes. */
  #activeCount = 0;
  #onIdle: (() => void) | null = null;
  readonly #refusals = new BoundedMap<string, true>(REFUSALS_MAX);

  constructor(options: RpcServerOptions) {
    this.#options = options;
  }

  /** Resolves when no call is running, or after `graceMs`. */
  async idle(graceMs: number): Promise<void> {
    if (this.#activeCount === 0) return;
    const idle = new Promise<void>((resolve) => {
      this.#onIdle = resolve;
    });
    await orTimeout(idle, graceMs);
  }

  /** Runs a handler. @returns the final status; null for OK */
  async run(
    path: string,
    rules: CallRules,
    call: TransportCall,
    handle: (context: CallContext) => Promise<void>,
    isWaitedFor = true,
  ): Promise<Status | null> {
    const startedMs = performance.now();
    if (isWaitedFor) this.#activeCount++;
    let context: ServerContext | null = null;
    let status: Status | null = null;
    try {
      if (call.remote.trust === "refused")
        throw new RockpoolError("UNAUTHENTICATED", PLAIN_REFUSAL);
      requireSupportedCaller(call.userAgent);
      const opened = new ServerContext(
        call,
        rules.isAuthenticated ? this.#options.authenticator : null,
      );
      requireAllowed(opened, rules, call.remote);
      if (rules.isForMembers && opened.caller?.proof === "upgrade")
        this.#options.onUnprovedMember?.(opened.peer);
      if (opened.caller !== null && call.channelId !== undefined)
        requireSupportedLogin(call.userAgent, path, opened.caller);
      context = opened;
      call.onCancelled(() => opened.cancel());
      await handle(opened);
    } catch (error) {
      status = this.#statusOf(error, path, call, context?.isCancelled === true);
    }
    context?.end();
    if (isWaitedFor && --this.#activeCount === 0) this.#onIdle?.();
    this.#options.onCallEnd?.(
      path,
      status?.code ?? (context?.isCancelled === true ? STATUS_CODES.CANCELLED : STATUS_CODES.OK),
      performance.now() - startedMs,
    );
    return status;
  }

  /** Reports each host and reason once, since old processes keep trying. */
  #noteRefusal(peer: string, reason: string): void {
    const key = `${peer.slice(0, peer.lastIndexOf(":"))} ${reason}`;
    if (this.#refusals.get(key) === true) return;
    this.#refusals.set(key, true);
    this.#options.onEvent?.({ kind: "peerRefused", peer, reason });
  }

  #statusOf(error: unknown, path: string, call: TransportCall, isCancelled: boolean): Status {
    if (isVersionMismatch(error)) this.#noteRefusal(call.remote.peer, error.message);
    if (error instanceof RockpoolError) return statusFor(error);
    if (error instanceof DecodeError) {
      const reason = error.message;
      this.#options.onEvent?.({ kind: "malformedMessage", path, peer: call.remote.peer, reason });
      return {
        code: STATUS_CODES.INVALID_ARGUMENT,
        details: printable(`A message to ${path} is malformed: ${reason}`),
      };
    }
    if (isCancelled && error instanceof Error && error.name === "AbortError")
      return { code: STATUS_CODES.CANCELLED, details: "Cancelled" };
    this.#options.onEvent?.({ kind: "handlerFailed", path, error });
    return {
      code: STATUS_CODES.INTERNAL,
      details: "Internal error; the server's log says more",
    };
  }
}

function statusFor(error: RockpoolError): Status {
  const status = {
    code: STATUS_CODES[error.status],
    details: printable(error.message),
    reason: error.reason,
  };
  // Commands print other errors letter for letter as those of Alluxio do.
  if (!error.isOfStore || error.message.includes(error.remedy)) return status;
  const remedy = printable(error.remedy);
  const fits = encodeURI(status.details + remedy).length <= 2 * STATUS_CHARS_MAX;
  return fits ? { ...status, remedy } : status;
}

/**
 * Makes a text safe for a header and for display: limited in length, one line, and without
 * incomplete surrogate pairs.
 */
function printable(message: string): string {
  const text = shortened(visible(message), STATUS_CHARS_MAX);
  return encodeURI(text).length <= 2 * STATUS_CHARS_MAX
    ? text
    : shortened(text, STATUS_CHARS_MAX / 5);
}

/**
 * Removes the middle of a text that is too long, because the reason is often at the end, after long
 * names.
 */
function shortened(text: string, charsMax: number): string {
  const endChars = Math.floor(charsMax / 4);
  const kept =
    text.length > charsMax
      ? `${text.slice(0, charsMax - endChars - 1)}…${text.slice(-endChars)}`
      : text;
  return Buffer.from(kept, "utf8").toString("utf8");
}

/** The error of `listen`. */
export function cannotListen(address: string, error: Error): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    `Cannot listen on ${address}: ${error.message}`,
    "Stop the process that has the port, or configure another one",
    { cause: error },
  );
}
