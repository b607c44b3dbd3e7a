/**
 * Serves service tables over gRPC, with the HTTP/2 engine of src/network/h2.
 * @module
 */

import { RockpoolError, STATUS_CODES } from "../../base/common/errors.ts";
import type { ChunkTag } from "../../base/kernels/block_kernel.ts";
import { nodeCan } from "../../base/world/node_internals.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import { fieldOf } from "../h2/fields.ts";
import { Http2Listener } from "../h2/listener.ts";
import { LONG_FRAME_BYTES } from "../h2/output.ts";
import { WINDOW_BYTES_DEFAULT } from "../h2/settings.ts";
import type { Origin, SocketOptions } from "../h2/socket.ts";
import type { Field } from "../h2/static_table.ts";
import type { Http2Stream, StreamHandler } from "../h2/stream.ts";
import { type CallRules, CallRunner, cannotListen, type RpcServerOptions } from "./call_runner.ts";
import type { CallHandler } from "./grpc_stream.ts";
import { GrpcStream } from "./grpc_stream.ts";
import type { H2CallOptions } from "./h2_call.ts";
import { H2Call } from "./h2_call.ts";
import { NEEDS_PROOF, REVEALS_SECRETS } from "./method_rules.ts";
import { isGrpc, plainAnswer } from "./plain_answer.ts";
import type { OnCall } from "./server_threads.ts";
import { ServerThreads } from "./server_threads.ts";
import type {
  BidiHandler,
  CallContext,
  Method,
  RpcServer,
  ServerStreamHandler,
  ServiceTable,
  UnaryHandler,
} from "./service.ts";
import { ENCODED } from "./service.ts";

/**
 * Maximum number of streams per connection. Each login occupies one as long as its client lives,
 * and hundreds of logins may share a connection.
 */
const STREAMS_MAX = 4096;
const FIELDS_BYTES_MAX = 16 * 1024;
const CONNECTION_WINDOW_BYTES_MIN = 1024 * 1024;
const CONNECTION_WINDOW_BYTES_MAX = 32 * 1024 * 1024;
const WATCH_MS = 1000;
const HELLO_MS = 10_000;
const FRAME_MS = 60_000;
const IDLE_MS = 10 * 60_000;
/** How long connections may take to end after the last call. */
const GOODBYE_MS = 500;

type Codecs = Pick<H2CallOptions, "request" | "response">;
type Served = CallRules & Codecs & { readonly method: Method };

/** For calls of unknown methods, which are refused before a message is read. */
const NO_CODECS = { request: ENCODED, response: ENCODED } as Codecs;

/** Awaited so that the frames behind the headers, mostly the whole request, are received. */
const REST_OF_READ = Promise.resolve();

/** The windows, sizes and timeouts of a server's connections. */
function serverLimits(
  options: Pick<RpcServerOptions, "windowBytes" | "keepalive">,
): Pick<SocketOptions, "connection" | "timeouts"> {
  const windowBytes = Math.max(options.windowBytes ?? 0, WINDOW_BYTES_DEFAULT);
  return {
    connection: {
      role: "server",
      connectionWindowBytes: Math.min(
        Math.max(8 * windowBytes, CONNECTION_WINDOW_BYTES_MIN),
        CONNECTION_WINDOW_BYTES_MAX,
      ),
      maxConcurrentStreams: STREAMS_MAX,
      initialWindowSize: windowBytes,
      maxFrameSize: LONG_FRAME_BYTES,
      maxHeaderListSize: FIELDS_BYTES_MAX,
    },
    timeouts: {
      helloMs: HELLO_MS,
      frameMs: FRAME_MS,
      keepalive: options.keepalive ?? null,
      idleMs: IDLE_MS,
    },
  };
}

export class H2Server implements RpcServer {
  readonly #options: RpcServerOptions;
  readonly #runner: CallRunner;
  readonly #listener: Http2Listener;
  readonly #served = new Map<string, Served>();
  /** Functions that end the long-lived streams (logins). */
  readonly #attendants = new Set<() => void>();
  #threads: ServerThreads | null = null;
  #closing: Promise<void> | null = null;

  constructor(options: RpcServerOptions) {
    this.#options = options;
    this.#runner = new CallRunner(options);
    const onRequest: SocketOptions["onRequest"] = (...request) => this.#onRequest(...request);
    this.#listener = new Http2Listener({
      ...this.#connectionOptions,
      onConnection: () => ({ onRequest }),
    });
  }

  get #connectionOptions() {
    return { ...serverLimits(this.#options), watchMs: WATCH_MS, tls: this.#options.tls };
  }

  addService(table: ServiceTable): void {
    for (const method of table.methods) {
      const { path, request, response } = method.shape;
      const needsLogin = table.authenticatedPaths?.includes(path) === true;
      this.#served.set(path, {
        method,
        isAuthenticated: table.isAuthenticated || needsLogin,
        isForMembers: table.isForMembers === true,
        needsProof: NEEDS_PROOF.has(path),
        revealsSecrets: REVEALS_SECRETS.has(path),
        // A cast, because tables drop the types of messages. `unary`, `serverStream` and `bidi`
        // make sure that shape and handler agree.
        ...({ request, response } as Codecs),
      });
    }
  }

  async listen(host: string, port: number): Promise<number> {
    this.#useThreads();
    try {
      return await this.#listener.listen(host, port);
    } catch (error) {
      const address = `${host.includes(":") ? `[${host}]` : host}:${port}`;
      throw error instanceof Error ? cannotListen(address, error) : error;
    }
  }

  #useThreads(): void {
    const { threads, messageBytesMax } = this.#options;
    if (!threads || !nodeCan("passSockets")) return;
    const chunkTags = new Map<string, ChunkTag>();
    for (const [path, { request }] of this.#served)
      if (request.chunks !== undefined) chunkTags.set(path, request.chunks.tag);
    const options = { ...this.#connectionOptions, messageBytesMax, chunkTags };
    const started = new ServerThreads(threads, options, this.#onCall);
    this.#listener.handOver = (accepted) => started.take(accepted);
    this.#threads = started;
  }

  /** Listens on a Unix socket. */
  async listenAt(path: string): Promise<void> {
    await this.#listener.listenAt(path).catch((error: Error) => {
      throw new RockpoolError("UNAVAILABLE", `Cannot listen on ${path}: ${error.message}`);
    });
  }

  close(graceMs: number): Promise<void> {
    this.#closing ??= this.#shutDown(graceMs);
    return this.#closing;
  }

  async #shutDown(graceMs: number): Promise<void> {
    const closed = Promise.all([this.#listener.drain(), this.#threads?.drain()]).then(() => {});
    await this.#runner.idle(graceMs);
    for (const end of [...this.#attendants]) end();
    await orTimeout(closed, Math.min(graceMs, GOODBYE_MS));
    this.#listener.destroy();
    this.#threads?.destroy();
    await orTimeout(closed, GOODBYE_MS);
  }

  #onRequest(stream: Http2Stream, fields: readonly Field[], origin: Origin): StreamHandler | null {
    if (!isGrpc(fields)) return plainAnswer(stream, fields);
    const { messageBytesMax } = this.#options;
    const chunkTag = this.#served.get(fieldOf(fields, ":path") ?? "")?.request.chunks?.tag;
    let opened: GrpcStream | null = null;
    const open = (handler: CallHandler) => {
      opened = new GrpcStream(stream, handler, { messageBytesMax, chunkTag });
      return opened;
    };
    this.#onCall(open, fields, origin);
    return opened;
  }

  readonly #onCall: OnCall = (open, fields, origin) => {
    const path = fieldOf(fields, ":path") ?? "";
    const served = this.#served.get(path);
    const { request, response } = served ?? NO_CODECS;
    const call = new H2Call(open, fields, { origin, request, response });
    if (served === undefined || fieldOf(fields, ":method") !== "POST")
      call.finish({
        code: STATUS_CODES.UNIMPLEMENTED,
        details: `The server does not implement the method ${path.slice(0, 200)}`,
      });
    else this.#serve(call, served);
  };

  #serve(call: H2Call, served: Served): void {
    const { method, isAuthenticated } = served;
    const { path } = method.shape;
    const { requests, out } = call;
    const end = () => requests.cut(new RockpoolError("UNAVAILABLE", "The server is shutting down"));
    const isAttendant = method.kind === "bidi" && !isAuthenticated;
    if (isAttendant) this.#attendants.add(end);
    const work = async (context: CallContext): Promise<void> => {
      if (method.kind === "unary") {
        const handle = method.handle as unknown as UnaryHandler<unknown, unknown>;
        await REST_OF_READ;
        const request = requests.onlyNow() ?? (await requests.only());
        // The login may have ended between the call's headers and its message.
        if (isAuthenticated) this.#options.authenticator.callerOf(call.channelId, call.remote);
        const answer = handle(request, context);
        out.send(answer instanceof Promise ? await answer : answer);
      } else if (method.kind === "serverStream") {
        const handle = method.handle as unknown as ServerStreamHandler<unknown, unknown>;
        await handle(await requests.only(), out, context);
      } else {
        const handle = method.handle as unknown as BidiHandler<unknown, unknown>;
        await handle(requests, out, context);
      }
    };
    void this.#runner.run(path, served, call, work, !isAttendant).then((status) => {
      if (isAttendant) this.#attendants.delete(end);
      call.finish(status);
    });
  }
}
