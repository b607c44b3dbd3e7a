/**
 * Service tables: the interface of RPC handlers, independent of the transport.
 *
 * The generated modules in `proto/gen/` describe methods ({@link MethodShape}). A service table
 * combines them with handlers, and an {@link RpcServer} serves tables. Any engine can implement
 * that without a change in the handlers.
 * @module
 */

import type { ChunkTag } from "../../base/kernels/block_kernel.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { Remote } from "../h2/socket.ts";
import type { FramedChunk } from "./chunks.ts";

/** Encodes and decodes one gRPC message, without its prefix of 5 bytes. */
export interface MessageCodec<T, Init = T> {
  /** `Init` is like `T`, but repeated fields and maps may be left out. */
  encode(value: Init): Uint8Array;
  /** Byte fields may be views on `bytes`. @throws DecodeError */
  decode(bytes: Uint8Array): T;
}

/** The codec of a stream whose messages may be chunks (chunks.ts). */
export interface StreamCodec<T, Init = T> extends MessageCodec<T, Init> {
  readonly chunks?: {
    readonly tag: ChunkTag;
    /** @returns null for a message that `encode` takes */
    frame(value: Init): FramedChunk | null;
    /** The message takes over the reference. */
    wrap(data: Payload): T;
  };
}

/** For a message that is already encoded: made once, sent many times. */
export const ENCODED: MessageCodec<Uint8Array> = {
  encode: (bytes) => bytes,
  decode: (bytes) => bytes,
};

/**
 * `Q` and `S` are the types of received requests and responses, `QInit` and `SInit` those of sent
 * ones.
 */
export type MethodShape<Q, S, QInit = Q, SInit = S> = {
  /** "/package.Service/Method", exactly as on the wire. */
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly request: StreamCodec<Q, QInit>;
  readonly response: StreamCodec<S, SInit>;
  /** The server holds its answer back, so a slow call is no sign of a failure. */
  readonly isLongPoll?: boolean;
};

/** The trailer with the remedy of an error, encoded as `grpc-message` is. */
export const REMEDY = "rockpool-remedy";

/** Begins the `channelRef` of a login that names the service for which it is made. */
export const VIA = "via=";

/**
 * Why a caller is believed (admission.ts): it has the cluster's key or certificate; it is the owner
 * of a local cluster; it has proved its user; it is in a trusted network; or the cluster is being
 * upgraded.
 */
export type Proof = "key" | "owner" | "user" | "name" | "upgrade";

export const isOfMember = (proof: Proof | undefined): boolean =>
  proof === "key" || proof === "owner" || proof === "upgrade";

/**
 * The user of a call. With impersonation, `user` is the one for whom the call acts, and
 * `connectionUser` the one who logged in.
 */
export type Caller = {
  readonly user: string;
  readonly connectionUser: string;
  /** Left out where no login was checked. */
  readonly proof?: Proof;
  /** Groups that the client has claimed for the user, and is trusted for. */
  readonly groups?: readonly string[];
  /** The service that asks for the user, such as "s3"; left out when the client names none. */
  readonly via?: string;
  /** Chosen by the client, and the same in all its logins. */
  readonly instanceId?: string;
  /** Left out when there are no logins. */
  readonly presence?: Presence;
};

/** Tells whether a client is still connected. There is one object per connection. */
export type Presence = {
  /** Monotonic time at which the connection or its last login ended; null before that. */
  readonly leftMs: number | null;
};

export type CallContext = {
  /** Null for services without authentication. */
  readonly caller: Caller | null;
  /** "host:port" of the peer, for logs and audit. */
  readonly peer: string;
  /** Both ends of the connection; left out for calls within a process. */
  readonly remote?: Remote;
  /** That of the caller's login, or else of the connection; left out for calls without one. */
  readonly presence?: Presence;
  /** Whether the caller counts as a member of the cluster, who may act as anybody. */
  readonly isMember: boolean;
  /** Whether the caller is Alluxio's client, which sends its own defaults like choices. */
  readonly isJava?: boolean;
  /** Fires when the client cancels or disconnects, but never after the handler has finished. */
  readonly signal: AbortSignal;
  /** The state of `signal`, which takes a tenth of a small call to make. */
  readonly cancellation?: Pick<AbortSignal, "aborted">;
  /**
   * Makes sure, by a round trip, that the client still waits for this call. A stalled connection
   * may deliver a call long after its client has repeated it on another one.
   * @param promptMs a round trip that takes longer is repeated
   * @throws RockpoolError CANCELLED; UNAUTHENTICATED when its login has ended meanwhile
   */
  requireAwaited(promptMs?: number): Promise<void>;
  /** Resolves when the client has the responses so far, or is gone. At once with grpc-js. */
  delivered?(): Promise<void>;
  /** Tells a client that traces this call of a wait for an under store (call_trace.ts). */
  noteStoreWait?(ms: number): void;
};

/** The sending side of a stream. */
export interface Outbound<S> {
  /** @returns false when the buffer is full: await `drained()` before the next message */
  send(message: S): boolean;
  /** Resolves when there is room again. Rejects with CANCELLED when the peer is gone. */
  drained(): Promise<void>;
}

export type UnaryHandler<Q, S> = (request: Q, context: CallContext) => S | Promise<S>;
/**
 * The stream ends with OK when the promise resolves, or with the error's status when it rejects.
 */
export type ServerStreamHandler<Q, S> = (
  request: Q,
  out: Outbound<S>,
  context: CallContext,
) => Promise<void>;
/**
 * `requests` ends when the client half-closes, and throws CANCELLED when it cancels. If a handler
 * returns earlier, the stream ends with OK, and later requests are dropped.
 */
export type BidiHandler<Q, S> = (
  requests: AsyncIterable<Q>,
  out: Outbound<S>,
  context: CallContext,
) => Promise<void>;

export type Method =
  | {
      readonly kind: "unary";
      readonly shape: MethodShape<never, never>;
      readonly handle: UnaryHandler<never, unknown>;
    }
  | {
      readonly kind: "serverStream";
      readonly shape: MethodShape<never, never>;
      readonly handle: ServerStreamHandler<never, never>;
    }
  | {
      readonly kind: "bidi";
      readonly shape: MethodShape<never, never>;
      readonly handle: BidiHandler<never, never>;
    };

export type ServiceTable = {
  /** "package.Service". */
  readonly name: string;
  /** False for the few services that Alluxio serves without a login. */
  readonly isAuthenticated: boolean;
  /** For masters and workers only. */
  readonly isForMembers?: boolean;
  readonly methods: readonly Method[];
  /** Methods that need a login although the service does not. */
  readonly authenticatedPaths?: readonly string[];
};

export function unary<Q, S, QInit, SInit>(
  shape: MethodShape<Q, S, QInit, SInit>,
  handle: UnaryHandler<Q, SInit>,
): Method {
  return { kind: "unary", shape, handle } as unknown as Method;
}

export function serverStream<Q, S, QInit, SInit>(
  shape: MethodShape<Q, S, QInit, SInit>,
  handle: ServerStreamHandler<Q, SInit>,
): Method {
  return { kind: "serverStream", shape, handle } as unknown as Method;
}

export function bidi<Q, S, QInit, SInit>(
  shape: MethodShape<Q, S, QInit, SInit>,
  handle: BidiHandler<Q, SInit>,
): Method {
  return { kind: "bidi", shape, handle } as unknown as Method;
}

export interface RpcServer {
  addService(table: ServiceTable): void;
  /**
   * @returns the port, also when `port` is 0. @throws RockpoolError UNAVAILABLE when the port is
   * taken
   */
  listen(host: string, port: number): Promise<number>;
  /** Accepts no more calls, waits up to `graceMs` for running ones, and closes all connections. */
  close(graceMs: number): Promise<void>;
}
