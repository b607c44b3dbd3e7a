/**
 * Calls to one server. All processes use this to talk to a master or worker.
 *
 * A channel is one connection with one login. Both are made on first use, and again after they are
 * lost. The login's stream lives as long as the connection, so its end shows that the connection is
 * lost. If the server refuses a call as UNAUTHENTICATED (it has restarted or forgotten the login),
 * the channel logs in again and repeats the call, on which the server has not acted. Every failure
 * is a RockpoolError with the server's status and message. There are no other retries: the caller
 * knows which calls may be repeated (see master_channel.ts).
 * @module
 */

import { randomUUID } from "node:crypto";
import { codeOf, isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { LOGIN_STALE_MS } from "../../base/common/limits.ts";
import { TransientMap } from "../../base/common/transient_map.ts";
import { isLoopbackHost } from "../../base/world/addresses.ts";
import { abortable, throwIfAborted } from "../../base/world/waiting.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { ThreadSlot } from "../../data_plane/thread_pool.ts";
import type { ClientOptions } from "../h2/client.ts";
import {
  SaslAuthenticationService,
  type SaslMessage,
  SaslMessageType,
} from "../proto/gen/sasl_server.ts";
import type { Encryption } from "../tls/dial.ts";
import { callTracer } from "./call_trace.ts";
import { ClientCall, type ClientCallOptions, requestFields } from "./client_call.ts";
import type { ClientConnection } from "./client_connection.ts";
import { openConnection } from "./client_connection.ts";
import { LoginExchange, type LoginOutcome, type UserCredentials } from "./login_exchange.ts";
import { asBuffer, MessagePull, MessagePush } from "./message_stream.ts";
import { CONFIDENTIAL } from "./method_rules.ts";
import { MASTER_PROBE_PATH, requireSupportedMaster } from "./peer_version.ts";
import type { MethodShape } from "./service.ts";

/** "none": only for methods that need no login. */
export type Credentials = (UserCredentials | { readonly kind: "none" }) & {
  /** Folder of the certificates; left out: only confidential calls are encrypted. */
  readonly tls?: string | undefined;
};

export type ChannelOptions = {
  readonly host: string;
  readonly port: number;
  readonly auth: Credentials;
  /** Timeout of a first dial, after which calls fail with UNAVAILABLE; default: 1 s. */
  readonly connectTimeoutMs?: number;
  /** Pings that detect a server which has stopped answering; default: none. */
  readonly keepalive?: { readonly timeMs: number; readonly timeoutMs: number };
  /** HTTP/2 window for data from the server, for channels that carry blocks; default: 64 KiB. */
  readonly windowBytes?: number;
  /** Maximum size of a message from the server; default: 100 MiB. */
  readonly messageBytesMax?: number;
  /** Has the connection. Default: the calling thread. */
  readonly thread?: ThreadSlot | undefined;
  /** The server must be a master of a supported version. Unauthenticated calls skip that. */
  readonly isMaster?: boolean;
  readonly onLogin?: (outcome: LoginOutcome) => void;
};

export type CallOptions = {
  readonly deadlineMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** False for services without login, to skip the handshake. */
  readonly isAuthenticated?: boolean | undefined;
  /** Lets a request of a confidential method go unencrypted (method_rules.ts). */
  readonly hasNoSecret?: boolean | undefined;
  /** Called right before the request is sent. From then on the server may act on it. */
  readonly onSend?: (() => void) | undefined;
};

/** A stream in both directions. `responses` must be read, or the call cancelled. */
export type BidiCall<QInit, S> = {
  /** False: the buffer is full. Await `drained()` before the next message. */
  send(message: QInit): boolean;
  /** Rejects with the call's error if it has failed. */
  drained(): Promise<void>;
  /** Half-closes the stream: no more messages follow. */
  end(): void;
  /** Throws the call's error. Leaving the loop early cancels the call. */
  readonly responses: AsyncIterableIterator<S>;
  /** Also drops the responses that have not been read. */
  cancel(): void;
  isOver(): boolean;
};

export interface RpcChannel {
  /** "host:port". */
  readonly address: string;
  /** Two-way calls that run, or wait for the connection. */
  readonly callCount: number;
  unary<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options?: CallOptions,
  ): Promise<S>;
  /** The call starts with the first `next`. */
  serverStream<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
    options?: CallOptions,
  ): AsyncIterable<S>;
  /** Resolves after connecting and logging in. */
  bidi<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    options?: CallOptions,
  ): Promise<BidiCall<QInit, S>>;
  /** Resolves when the server has answered a PING. @throws RockpoolError UNAVAILABLE */
  ping(): Promise<void>;
  /** Drops the connection: running calls fail with UNAVAILABLE, and the next one connects again. */
  disconnect(): void;
  /** Cancels all running calls. May be called again. */
  close(): void;
}

const CONNECT_TIMEOUT_MS = 1000;
const LOGIN_PATH = SaslAuthenticationService.methods.authenticate.path;
const LOGIN_TIMEOUT_MS = 10_000;
const MESSAGE_BYTES_MAX = 100 * 1024 * 1024;

/** A connection, and the login under which its calls are made. */
type Way = {
  readonly client: ClientConnection;
  /** Null for calls without a login. */
  readonly channelId: string | null;
  /** The encoded fields of requests, by path. */
  readonly fields: Map<string, Buffer>;
};

type Login = Way & LoginOutcome & { readonly end: () => void };

/** "host:port", as in {@link RpcChannel.address}. */
export function authorityOf({ host, port }: Pick<ChannelOptions, "host" | "port">): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

export function openChannel(options: ChannelOptions): RpcChannel {
  return new Http2Channel(options, options.auth.tls);
}

/** An older login could expire just as a two-way call begins, and those are not repeated. */
const LOGIN_IDLE_MS_MAX = 0.9 * LOGIN_STALE_MS;

class Http2Channel implements RpcChannel {
  readonly address: string;
  callCount = 0;
  readonly #options: ChannelOptions;
  readonly #encryption: Encryption;
  /** For calls with secrets, if this channel is not encrypted; made for the first one. */
  #encrypted: Http2Channel | null = null;
  /** Null when a new connection is needed. */
  #connection: Promise<Way> | null = null;
  /** Resolves after the login; null when a new login is needed. */
  #login: Promise<Login> | null = null;
  /** The last login that has succeeded. A call need not be ready to give up its wait for that. */
  #madeLogin: Promise<Login> | null = null;
  #loginUsedMs = 0;
  /** The last login under which calls were made. Some may still be on their way. */
  #lastChannelId: string | undefined;
  #isClosed = false;
  /** What late senders get when the server has ended a call without an error. */
  #ended: RockpoolError | null = null;
  /** Functions that cancel the running calls. */
  readonly #running = new TransientMap<ClientCall, () => void>();

  constructor(options: ChannelOptions, encryption: Encryption) {
    this.#encryption = encryption;
    this.address = authorityOf(options);
    this.#options = options;
  }

  async unary<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
    options: CallOptions = {},
  ): Promise<S> {
    const hasSecrets = CONFIDENTIAL.has(shape.path) && options.hasNoSecret !== true;
    const channel = hasSecrets ? await this.#confidential(options) : this;
    if (channel !== this) return channel.unary(shape, request, options);
    const bytes = asBuffer(shape.request.encode(request));
    const way = await this.#ready(options);
    let outcome = await this.#unaryOnce(shape.path, bytes, way, options);
    if (isRefusedLogin(outcome, way))
      outcome = await this.#unaryOnce(shape.path, bytes, await this.#anew(way, options), options);
    if (outcome instanceof RockpoolError) throw outcome;
    return shape.response.decode(outcome);
  }

  /** Logs in again after a call whose login was refused. */
  async #anew(way: Way, options: CallOptions): Promise<Way> {
    await this.#forgetLogin(way);
    return this.#ready(options);
  }

  #unaryOnce(path: string, bytes: Buffer, way: Way, options: CallOptions) {
    return new Promise<Buffer | RockpoolError>((resolve) => {
      options.onSend?.();
      const call: ClientCall = this.#begin(path, way, options, {
        onMessages: () => {},
        onEnd: (failure) => resolve(failure ?? encodedMessageOf(call) ?? Buffer.alloc(0)),
      });
      call.write(bytes);
      call.finishRequest();
    });
  }

  async *serverStream<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
    options: CallOptions = {},
  ): AsyncGenerator<S> {
    const bytes = asBuffer(shape.request.encode(request));
    const way = await this.#ready(options);
    let hasBegun = false;
    try {
      for await (const message of this.#streamOnce(shape, bytes, way, options)) {
        hasBegun = true;
        yield message;
      }
    } catch (error) {
      if (hasBegun || !isRefusedLogin(error, way)) throw error;
      yield* this.#streamOnce(shape, bytes, await this.#anew(way, options), options);
    }
  }

  #streamOnce<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    bytes: Buffer,
    way: Way,
    options: CallOptions,
  ): AsyncIterable<S> {
    const call = this.#begin(shape.path, way, options, {
      onMessages: () => messages.ready(),
      onEnd: (failure) => messages.finish(failure),
    });
    const messages = new MessagePull(call, shape.response, () => call.cancel(cancelled()));
    call.write(bytes);
    call.finishRequest();
    return messages;
  }

  async bidi<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    options: CallOptions = {},
  ): Promise<BidiCall<QInit, S>> {
    this.callCount++;
    try {
      return this.#beginBidi(shape, await this.#ready(options), options);
    } catch (error) {
      this.callCount--;
      throw error;
    }
  }

  #beginBidi<Q, S, QInit, SInit>(
    shape: MethodShape<Q, S, QInit, SInit>,
    way: Way,
    options: CallOptions,
  ): BidiCall<QInit, S> {
    const call = this.#begin(shape.path, way, options, {
      chunkTag: shape.response.chunks?.tag,
      onMessages: () => responses.ready(),
      onEnd: (failure) => {
        this.callCount--;
        responses.finish(failure);
        this.#ended ??= new RockpoolError("CANCELLED", `${this.address} ended the call`);
        out.fail(failure ?? this.#ended);
      },
    });
    // Errors are made only when they are needed: that takes longer than all else here.
    const cancel = () => {
      if (!call.isOver) call.cancel(cancelled());
      else if (shape.response.chunks !== undefined) call.discard();
    };
    const out = new MessagePush<QInit>(call, shape.request);
    const responses = new MessagePull(call, shape.response, cancel);
    return {
      send: (message) => out.send(message),
      drained: () => out.drained(),
      end: () => call.finishRequest(),
      responses,
      cancel,
      isOver: () => call.isOver,
    };
  }

  async ping(): Promise<void> {
    const { client } = await this.#ready({ isAuthenticated: false });
    await client.roundTrip();
    if (!client.mayOpen) throw unreachableServer(this.address, "it does not answer");
  }

  disconnect(): void {
    this.#encrypted?.disconnect();
    // A connection that was not made has already told its callers.
    this.#connection?.then(({ client }) => client.destroy()).catch(() => undefined);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#encrypted?.close();
    const connection = this.#connection;
    this.#connection = null;
    this.#login = null;
    for (const cancel of [...this.#running.values()]) cancel();
    // A connection that was not made has already told its callers.
    connection?.then(({ client }) => client.drain()).catch(() => undefined);
  }

  /** Begins a call, which ends with the caller's signal and with the channel. */
  #begin(
    path: string,
    way: Way,
    { signal, deadlineMs }: CallOptions,
    handlers: Pick<ClientCallOptions, "onMessages" | "onEnd" | "chunkTag">,
  ): ClientCall {
    // The caller may have waited for the connection.
    this.#throwIfClosed();
    throwIfAborted(signal);
    const connection = way.client;
    if (!connection.mayOpen)
      throw new RockpoolError("UNAVAILABLE", `${this.address} takes no more calls at this moment`);
    let fields = way.fields.get(path);
    if (fields === undefined) {
      const isEncrypted = this.#encryption !== undefined;
      const { channelId } = way;
      fields = requestFields({ path, authority: this.address, isEncrypted, channelId });
      way.fields.set(path, fields);
    }
    const cancel = () => call.cancel(cancelled());
    const call: ClientCall = new ClientCall({
      connection,
      fields,
      address: this.address,
      messageBytesMax: this.#options.messageBytesMax ?? MESSAGE_BYTES_MAX,
      deadlineMs,
      // A login outlasts the work that has begun it.
      tracer: path === LOGIN_PATH ? undefined : callTracer.getStore(),
      chunkTag: handlers.chunkTag,
      onMessages: handlers.onMessages,
      onEnd: (failure) => {
        signal?.removeEventListener("abort", cancel);
        this.#running.delete(call);
        if (isRockpoolError(failure, "UNAUTHENTICATED")) void this.#forgetLogin(way);
        handlers.onEnd(failure);
      },
    });
    this.#running.set(call, cancel);
    signal?.addEventListener("abort", cancel);
    return call;
  }

  #throwIfClosed(): void {
    if (this.#isClosed)
      throw new RockpoolError("CANCELLED", `The channel to ${this.address} is closed`);
  }

  /** Connects and logs in if necessary. */
  #ready({ isAuthenticated, signal }: CallOptions): Promise<Way> {
    this.#throwIfClosed();
    throwIfAborted(signal);
    const { auth, isMaster } = this.#options;
    if (isAuthenticated === false || (auth.kind === "none" && isMaster !== true))
      return abortable(this.#connect(), signal);
    return this.#loggedIn(signal);
  }

  #loggedIn(signal: AbortSignal | undefined): Promise<Login> {
    this.#throwIfClosed();
    const nowMs = performance.now();
    if (this.#login === null) this.#login = this.#logIn();
    else if (nowMs - this.#loginUsedMs > LOGIN_IDLE_MS_MAX) this.#login = this.#renew(this.#login);
    this.#loginUsedMs = nowMs;
    return this.#login === this.#madeLogin ? this.#login : abortable(this.#login, signal);
  }

  /** The former login ends last, or the server would conclude that its client has left. */
  #renew(former: Promise<Login>): Promise<Login> {
    const login = this.#logIn();
    // A failed login has told its callers.
    Promise.all([former, login]).then(
      ([made]) => made.end(),
      () => undefined,
    );
    return login;
  }

  /** Makes the next call log in again, unless that has happened since `way` was used. */
  async #forgetLogin(way: Way): Promise<void> {
    const login = this.#login;
    // A failed login removes itself.
    const made = await login?.catch(() => undefined);
    if (made === undefined || made !== way) return;
    if (this.#login === login) this.#login = null;
    made.end();
  }

  #connect(): Promise<Way> {
    if (this.#connection !== null) return this.#connection;
    const { host, port, connectTimeoutMs, keepalive, windowBytes } = this.#options;
    const wanted: ClientOptions = {
      ...{ host, port, tls: this.#encryption, keepalive, windowBytes },
      timeoutMs: connectTimeoutMs ?? CONNECT_TIMEOUT_MS,
      onLeaving: () => {
        if (this.#connection !== connection) return;
        this.#connection = null;
        this.#login = null;
      },
    };
    const connection: Promise<Way> = openConnection(wanted, this.#options.thread ?? null).then(
      (client): Way => ({ client, channelId: null, fields: new Map() }),
      (error) => {
        if (this.#connection === connection) this.#connection = null;
        throw unreachableServer(this.address, reasonOf(error));
      },
    );
    this.#connection = connection;
    return connection;
  }

  #logIn(): Promise<Login> {
    const login = this.#connect().then((way) => this.#admitted(way));
    login.then(
      () => {
        this.#madeLogin = login;
      },
      () => {
        // The callers get the error; the next one logs in again.
        if (this.#login === login) this.#login = null;
      },
    );
    return login;
  }

  /** Logs in if there are credentials. Probes a master that does not check versions. */
  async #admitted(way: Way): Promise<Login> {
    const { auth, isMaster } = this.#options;
    const login =
      auth.kind === "none"
        ? withoutLogin(way, { isVersionChecked: false, isKeyShared: false, isOpen: false })
        : await this.#handshake(way, auth);
    this.#options.onLogin?.(login);
    if (isMaster !== true || login.isVersionChecked) return login;
    try {
      const limit = { deadlineMs: LOGIN_TIMEOUT_MS };
      const outcome = await this.#unaryOnce(MASTER_PROBE_PATH, Buffer.alloc(0), way, limit);
      if (isRockpoolError(outcome, "DEADLINE_EXCEEDED"))
        throw unreachableServer(this.address, "it does not answer");
      requireSupportedMaster(this.address, outcome);
      return login;
    } catch (error) {
      login.end();
      throw error;
    }
  }

  /** Keeps the stream open, because the login ends with it. */
  #handshake(way: Way, auth: UserCredentials): Promise<Login> {
    const exchange = new LoginExchange(auth, this.address);
    const channelId = randomUUID();
    const { path, request, response } = SaslAuthenticationService.methods.authenticate;
    const { promise, resolve, reject } = Promise.withResolvers<Login>();
    let login: Login | null = null;
    const end = () => stream.cancel(cancelled());
    const send = (message: SaslMessage) => stream.write(asBuffer(request.encode(message)));
    const take = (answer: SaslMessage) => {
      if (answer.messageType !== SaslMessageType.SUCCESS) return send(exchange.answer(answer));
      clearTimeout(timer);
      login = {
        ...exchange.conclude(answer),
        client: way.client,
        channelId,
        fields: new Map(),
        end,
      };
      this.#lastChannelId = channelId;
      resolve(login);
    };
    const onMessages = () => {
      try {
        const bytes = encodedMessageOf(stream);
        if (bytes !== null) take(response.decode(bytes));
      } catch (error) {
        reject(error);
        end();
      }
    };
    const onEnd = (failure: RockpoolError | null) => {
      clearTimeout(timer);
      if (login !== null) void this.#forgetLogin(login);
      else if (failure?.status === "UNIMPLEMENTED" && auth.isLoginOptional)
        resolve(Promise.try(() => withoutLogin(way, exchange.conclude(null))));
      else reject(loginFailure(failure, this.address));
    };
    const stream = this.#begin(path, { ...way, fields: new Map() }, {}, { onMessages, onEnd });
    const timer = setTimeout(end, LOGIN_TIMEOUT_MS);
    send(exchange.first(channelId, this.#lastChannelId));
    return promise;
  }

  /**
   * The channel for a call with secrets: a second one that the cluster key encrypts, unless this
   * one is safe. A server that states no version has no key.
   * @throws RockpoolError FAILED_PRECONDITION when they would cross a network in clear
   */
  async #confidential(options: CallOptions): Promise<Http2Channel> {
    const { auth, host } = this.#options;
    if (this.#encryption !== undefined || auth.kind === "none") return this;
    const { isKeyShared, isVersionChecked } = await this.#loggedIn(options.signal);
    if (isKeyShared && auth.securityDir !== undefined) {
      this.#throwIfClosed();
      // Its handshake proves the server.
      const own = { ...this.#options, auth: { ...auth, upgrade: undefined } };
      this.#encrypted ??= new Http2Channel(own, { keyIn: auth.securityDir });
      return this.#encrypted;
    }
    if (!isVersionChecked || (await isLoopbackHost(host))) return this;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Options of stores and new tokens are not sent to ${this.address} unencrypted`,
      "Do this with the cluster key instead of a token, on a host of the cluster, or enable TLS",
    );
  }
}

function withoutLogin(way: Way, outcome: LoginOutcome): Login {
  return { ...way, ...outcome, end: () => {} };
}

function isRefusedLogin(outcome: unknown, way: Way): boolean {
  return isRockpoolError(outcome, "UNAUTHENTICATED") && way.channelId !== null;
}

function encodedMessageOf(call: ClientCall): Buffer | null {
  const message = call.read();
  invariant(!(message instanceof Payload), "only a stream of chunks gets chunks");
  return message;
}

function cancelled(): RockpoolError {
  return new RockpoolError("CANCELLED", "The call was cancelled");
}

function loginFailure(failure: RockpoolError | null, address: string): RockpoolError {
  if (failure === null || failure.status === "CANCELLED")
    return new RockpoolError("UNAVAILABLE", `${address} ended the login`);
  if (failure.status !== "UNIMPLEMENTED") return failure;
  return new RockpoolError(
    "UNAUTHENTICATED",
    `${address} serves without logins`,
    "Set alluxio.security.authentication.type to NOSASL",
  );
}

/** Why a connection could not be made, for people. */
function reasonOf(error: unknown): string {
  const code = codeOf(error);
  if (code === "ETIMEDOUT") return "it does not answer";
  const text = messageOf(error);
  if (code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG")
    return "it speaks without TLS, and alluxio.network.tls.enabled is true here";
  if (/issuer|self[- ]signed/i.test(text)) return `its certificate is of another CA (${text})`;
  if (code.startsWith("ERR_") || code.startsWith("CERT_"))
    return `no encrypted connection (${text})`;
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") return `its host name is not known (${code})`;
  return "it refuses connections";
}

function unreachableServer(address: string, why: string): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    `Cannot connect to ${address}: ${why}`,
    "Check that the process runs and that the address is right",
  );
}
