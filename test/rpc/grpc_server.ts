/**
 * Serves service tables over gRPC with grpc-js.
 *
 * grpc-js passes on bytes unchanged, and messages are decoded here. So a malformed message only
 * causes an event and an INVALID_ARGUMENT.
 * @module
 */

import type { EventEmitter } from "node:events";
import type { Http2Server, Http2Session, ServerHttp2Stream, Settings } from "node:http2";
import { performance } from "node:perf_hooks";
import type { Readable, Writable } from "node:stream";
import * as grpc from "@grpc/grpc-js";
import { RockpoolError } from "../../src/base/common/errors.ts";
import { invariant } from "../../src/base/common/invariant.ts";
import { RoundTrips } from "../../src/base/common/round_trips.ts";
import { orTimeout } from "../../src/base/world/waiting.ts";
import { Payload } from "../../src/data_plane/payload.ts";
import {
  type CallRules,
  CallRunner,
  cannotListen,
  type RpcServerOptions,
  type Status,
  type TransportCall,
} from "../../src/network/rpc/call_runner.ts";
import type { Incoming } from "../../src/network/rpc/chunks.ts";
import { flattened, openChunk } from "../../src/network/rpc/chunks.ts";
import { NO_REASON, REASON } from "../../src/network/rpc/error_reason.ts";
import type { MessageSink } from "../../src/network/rpc/message_stream.ts";
import {
  asBuffer,
  cancelledBy,
  isAbort,
  MessagePull,
  MessagePush,
} from "../../src/network/rpc/message_stream.ts";
import type { MethodShape } from "../../src/network/rpc/service.ts";
import {
  type BidiHandler,
  type Method,
  type Presence,
  REMEDY,
  type RpcServer,
  type ServerStreamHandler,
  type ServiceTable,
  type UnaryHandler,
} from "../../src/network/rpc/service.ts";
import { guard, trustOf } from "../../src/network/tls/acceptor.ts";

type Codecs = Pick<MethodShape<unknown, unknown>, "request" | "response">;
type RawCall = grpc.ServerUnaryCall<Buffer, Buffer> | grpc.ServerDuplexStream<Buffer, Buffer>;
/** How long connections may take to end after the last call. */
const GOODBYE_MS = 500;

const identity = (bytes: Buffer) => bytes;

const roundTripsOf = new WeakMap<Http2Session, RoundTrips>();

function ping(session: Http2Session): Promise<void> {
  return new Promise((resolve) => {
    // Node calls back with an error when the session ends.
    if (session.destroyed) resolve();
    else session.ping(() => resolve());
  });
}

async function isAwaited(call: RawCall): Promise<boolean> {
  const { session } = streamOf(call);
  if (session === undefined) return false;
  const roundTrips = roundTripsOf.get(session) ?? new RoundTrips(() => ping(session));
  roundTripsOf.set(session, roundTrips);
  await roundTrips.make();
  return !session.destroyed && !isReset(call);
}

const presences = new WeakMap<Http2Session, Presence>();

function presenceOf(session: Http2Session): Presence {
  const known = presences.get(session);
  if (known !== undefined) return known;
  const presence = { leftMs: session.destroyed ? performance.now() : null };
  presences.set(session, presence);
  session.once("close", () => {
    presence.leftMs = performance.now();
  });
  return presence;
}

function transportCall(call: RawCall): TransportCall {
  const [channelId] = call.metadata.get("channel-id");
  const session = sessionOf(call);
  return {
    remote: { peer: call.getPeer(), local: "", trust: trustOf(session.socket) },
    channelId: typeof channelId === "string" ? channelId : undefined,
    userAgent: call.metadata.get("user-agent")[0]?.toString(),
    presence: () => presenceOf(session),
    onCancelled: (tell) => (call as EventEmitter).on("cancelled", tell),
    isAwaited: () => isAwaited(call),
  };
}

export class GrpcServer implements RpcServer {
  readonly #options: RpcServerOptions;
  readonly #server: grpc.Server;
  readonly #runner: CallRunner;
  /** Functions that end the long-lived streams (logins). */
  readonly #attendants = new Set<() => void>();
  #closing: Promise<void> | null = null;

  constructor(options: RpcServerOptions) {
    this.#options = options;
    this.#runner = new CallRunner(options);
    // The lines that grpc-js itself logs add nothing to our errors and events.
    grpc.setLogVerbosity(grpc.logVerbosity.NONE);
    this.#server = new grpc.Server({
      "grpc.max_receive_message_length": options.messageBytesMax,
      "grpc.max_send_message_length": -1,
      "grpc.enable_channelz": 0,
      ...(options.keepalive === undefined
        ? {}
        : {
            "grpc.keepalive_time_ms": options.keepalive.timeMs,
            "grpc.keepalive_timeout_ms": options.keepalive.timeoutMs,
          }),
    });
    if (options.windowBytes !== undefined) setStreamWindow(this.#server, options.windowBytes);
  }

  addService(table: ServiceTable): void {
    const definition: Record<string, grpc.MethodDefinition<Buffer, Buffer>> = {};
    const handlers: Record<string, grpc.UntypedHandleCall> = {};
    for (const method of table.methods) {
      const { path, requestStream, responseStream } = method.shape;
      definition[path] = {
        path,
        requestStream,
        responseStream,
        requestSerialize: identity,
        requestDeserialize: identity,
        responseSerialize: identity,
        responseDeserialize: identity,
      };
      const needsLogin = table.authenticatedPaths?.includes(path) === true;
      handlers[path] = this.#handlerOf(method, {
        isAuthenticated: table.isAuthenticated || needsLogin,
        isForMembers: table.isForMembers === true,
        needsProof: false,
        revealsSecrets: false,
      });
    }
    this.#server.addService(definition, handlers);
  }

  async listen(host: string, port: number): Promise<number> {
    const address = `${host.includes(":") ? `[${host}]` : host}:${port}`;
    const bound = await new Promise<number>((resolve, reject) =>
      this.#server.bindAsync(address, grpc.ServerCredentials.createInsecure(), (error, at) => {
        if (error === null) resolve(at);
        else reject(cannotListen(address, error));
      }),
    );
    const { windowBytes, tls } = this.#options;
    for (const http2Server of serversOf(this.#server)) {
      if (windowBytes !== undefined)
        http2Server.on("session", (session) => session.setLocalWindowSize(windowBytes));
      if (tls !== undefined) guard(http2Server, { tls, protocols: ["h2"] });
    }
    return bound;
  }

  close(graceMs: number): Promise<void> {
    this.#closing ??= this.#shutDown(graceMs);
    return this.#closing;
  }

  async #shutDown(graceMs: number): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.tryShutdown(() => resolve()));
    await this.#runner.idle(graceMs);
    for (const end of [...this.#attendants]) end();
    await orTimeout(closed, Math.min(graceMs, GOODBYE_MS));
    this.#server.forceShutdown();
    await orTimeout(closed, GOODBYE_MS);
  }

  #handlerOf(method: Method, rules: CallRules): grpc.UntypedHandleCall {
    const { path, request, response } = method.shape;
    // A cast, because tables drop the types of messages. `unary`, `serverStream` and `bidi` make
    // sure that shape and handler agree.
    const codecs = { request, response } as Codecs;
    const { decode } = codecs.request;
    const { encode } = codecs.response;
    if (method.kind === "unary") {
      const handle = method.handle as unknown as UnaryHandler<unknown, unknown>;
      const handler: grpc.handleUnaryCall<Buffer, Buffer> = (call, callback) => {
        void this.#runner
          .run(path, rules, transportCall(call), async (context) => {
            const answer = handle(decode(call.request), context);
            const bytes = encode(answer instanceof Promise ? await answer : answer);
            callback(null, asBuffer(bytes));
          })
          .then((status) => {
            if (status !== null) callback(withTrailers(status));
          });
      };
      return handler;
    }
    if (method.kind === "serverStream") {
      const handle = method.handle as unknown as ServerStreamHandler<unknown, unknown>;
      const handler: grpc.handleServerStreamingCall<Buffer, Buffer> = (call) => {
        const out = new MessagePush(sinkOf(call), codecs.response);
        call.on("cancelled", () => out.fail(cancelledBy(call.getPeer())));
        void this.#runner
          .run(path, rules, transportCall(call), (context) =>
            handle(decode(call.request), out, context),
          )
          .then((status) => finishStream(call, status));
      };
      return handler;
    }
    const handle = method.handle as unknown as BidiHandler<unknown, unknown>;
    return this.#bidiHandler(path, rules, codecs, handle);
  }

  #bidiHandler(
    path: string,
    rules: CallRules,
    { request, response }: Codecs,
    handle: BidiHandler<unknown, unknown>,
  ): grpc.handleBidiStreamingCall<Buffer, Buffer> {
    return (call) => {
      const out = new MessagePush(sinkOf(call), response);
      const requests = new MessagePull({ read: () => readRequest(call, request) }, request);
      readOneAhead(call);
      call.on("readable", () => requests.ready());
      call.on("end", () => {
        // At first a reset looks like a half-close. A writer would then commit data that its client
        // gave up.
        if (isReset(call)) call.emit("cancelled", "reset");
        else requests.finish(null);
      });
      call.on("cancelled", () => {
        const failure = cancelledBy(call.getPeer());
        requests.cut(failure);
        out.fail(failure);
      });
      const end = () => {
        requests.cut(new RockpoolError("UNAVAILABLE", "The server is shutting down"));
      };
      if (!rules.isAuthenticated) this.#attendants.add(end);
      void this.#runner
        .run(
          path,
          rules,
          transportCall(call),
          (context) => handle(requests, out, context),
          rules.isAuthenticated,
        )
        .then((status) => {
          this.#attendants.delete(end);
          finishStream(call, status);
        });
    };
  }
}

function sinkOf(call: Writable): MessageSink {
  return {
    get writable() {
      return call.writable;
    },
    write: (message, onTaken) => call.write(flattened(message), onTaken),
  };
}

function readRequest(
  call: grpc.ServerDuplexStream<Buffer, Buffer>,
  { chunks }: Codecs["request"],
): Incoming | null {
  const bytes: Buffer | null = call.read();
  if (bytes === null) return null;
  if (!isAbort(bytes)) return (chunks && openChunk(Payload.of(bytes), chunks.tag)) ?? bytes;
  call.emit("cancelled", "abort");
  throw cancelledBy(call.getPeer());
}

function withTrailers({ code, details, remedy, reason }: Status): grpc.StatusObject {
  const metadata = new grpc.Metadata();
  if (remedy !== undefined) metadata.set(REMEDY, encodeURI(remedy));
  metadata.set(REASON, reason ?? NO_REASON);
  return { code, details, metadata };
}

function finishStream(
  call: grpc.ServerWritableStream<Buffer, Buffer> | grpc.ServerDuplexStream<Buffer, Buffer>,
  status: Status | null,
): void {
  if (call.cancelled || call.destroyed) return;
  if (status === null) call.end();
  // grpc-js sends an "error" event as trailers, after all data written before.
  else call.emit("error", withTrailers(status));
}

/**
 * The HTTP/2 stream of a call. Only the internal stream of grpc-js shows it, and there is no public
 * access to it.
 */
function streamOf(call: RawCall): ServerHttp2Stream {
  const { call: inner } = call as unknown as { call?: { stream?: ServerHttp2Stream } };
  invariant(inner?.stream !== undefined, "grpc-js keeps a call's HTTP/2 stream there");
  return inner.stream;
}

function sessionOf(call: RawCall): Http2Session {
  const { session } = streamOf(call);
  invariant(session !== undefined, "a call that begins has a session");
  return session;
}

/**
 * True when the client has reset the stream or its connection is gone. After a mere half-close both
 * are false, since our side is still open.
 */
function isReset(call: RawCall): boolean {
  const { closed, destroyed } = streamOf(call);
  return closed || destroyed;
}

/**
 * grpc-js 1.14 has window options only for clients. This sets them in internal fields of the
 * server.
 */
function setStreamWindow(server: grpc.Server, windowBytes: number): void {
  const inner = server as unknown as { commonServerOptions?: { settings?: Settings } };
  invariant(inner.commonServerOptions !== undefined, "grpc-js keeps its server options there");
  inner.commonServerOptions.settings = {
    ...inner.commonServerOptions.settings,
    initialWindowSize: windowBytes,
  };
}

/** The listening servers. grpc-js keeps them in an internal field. */
function serversOf(server: grpc.Server): Iterable<Http2Server> {
  const inner = server as unknown as { http2Servers?: Map<Http2Server, unknown> };
  invariant(inner.http2Servers !== undefined, "grpc-js keeps its servers there");
  return inner.http2Servers.keys();
}

/** Without this, a stream of objects that a library has made reads 16 of them ahead. */
function readOneAhead(stream: Readable): void {
  const state = (stream as { _readableState?: { highWaterMark: number } })._readableState;
  if (state !== undefined) state.highWaterMark = 1;
}
