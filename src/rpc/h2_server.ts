/**
 * Serves service tables over gRPC, with the HTTP/2 engine of src/h2.
 * @module
 */
import { RockpoolError, STATUS_CODES } from "../common/errors.ts";
import { fieldOf } from "../h2/fields.ts";
import { encodeFields } from "../h2/hpack.ts";
import { Http2Listener } from "../h2/listener.ts";
import { WINDOW_BYTES_DEFAULT } from "../h2/settings.ts";
import type { Origin, SocketOptions } from "../h2/socket.ts";
import type { Field } from "../h2/static_table.ts";
import type { Http2Stream, StreamHandler } from "../h2/stream.ts";
import {
  type CallRules,
  CallRunner,
  cannotListen,
  type RpcServerOptions,
  within,
} from "./call_runner.ts";
import { H2Call } from "./h2_call.ts";
import { MessageMemory } from "./message_assembler.ts";
import type {
  BidiHandler,
  CallContext,
  Method,
  RpcServer,
  ServerStreamHandler,
  ServiceTable,
  UnaryHandler,
} from "./service.ts";

/**
 * Maximum number of streams per connection. Each login occupies one as long as its client lives,
 * and hundreds of logins may share a connection.
 */
const STREAMS_MAX = 4096;
/** Netty never sends DATA frames above 64 KiB, even if it may. */
const FRAME_BYTES_MAX = 128 * 1024;
const FIELDS_BYTES_MAX = 16 * 1024;
const CONNECTION_WINDOW_BYTES_MIN = 1024 * 1024;
const CONNECTION_WINDOW_BYTES_MAX = 32 * 1024 * 1024;
const WATCH_MS = 1000;
const HELLO_MS = 10_000;
const FRAME_MS = 60_000;
const IDLE_MS = 10 * 60_000;
/** How long connections may take to end after the last call. */
const GOODBYE_MS = 500;

type Served = CallRules & {
  readonly method: Method;
  readonly decode: (bytes: Uint8Array) => unknown;
  readonly encode: (message: unknown) => Uint8Array;
};

/** For calls of unknown methods, which are refused before a message is read. */
const NO_CODEC: Pick<Served, "decode" | "encode"> = {
  decode: (bytes) => bytes,
  encode: () => new Uint8Array(0),
};

/** Awaited so that the frames behind the headers, mostly the whole request, are received. */
const REST_OF_READ = Promise.resolve();

const PLAIN = [{ name: "content-type", value: "text/plain" }];
const PLAIN_OK = encodeFields([{ name: ":status", value: "200" }, ...PLAIN]);
const PLAIN_REFUSAL = encodeFields([{ name: ":status", value: "415" }, ...PLAIN]);

/** The windows, sizes and timeouts of a server's connections. */
export function serverLimits(
  options: Pick<RpcServerOptions, "windowBytes" | "keepalive">,
): Pick<SocketOptions, "connection" | "patience"> {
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
      maxFrameSize: FRAME_BYTES_MAX,
      maxHeaderListSize: FIELDS_BYTES_MAX,
    },
    patience: {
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
  readonly #memory: MessageMemory;
  readonly #served = new Map<string, Served>();
  /** Functions that end the long-lived streams (logins). */
  readonly #attendants = new Set<() => void>();
  #closing: Promise<void> | null = null;

  constructor(options: RpcServerOptions) {
    this.#options = options;
    this.#runner = new CallRunner(options);
    this.#memory = options.requestMemory ?? new MessageMemory();
    this.#listener = new Http2Listener({
      ...serverLimits(options),
      relays: options.relays,
      watchMs: WATCH_MS,
      tls: options.tls,
      onRequest: (...request) => this.#onRequest(...request),
    });
  }

  addService(table: ServiceTable): void {
    for (const method of table.methods) {
      const { path, request, response } = method.shape;
      const needsLogin = table.authenticatedPaths?.includes(path) === true;
      this.#served.set(path, {
        method,
        isAuthenticated: table.isAuthenticated || needsLogin,
        isForMembers: table.isForMembers === true,
        // A cast, because tables drop the types of messages. `unary`, `serverStream` and `bidi`
        // make sure that shape and handler agree.
        decode: request.decode as (bytes: Uint8Array) => unknown,
        encode: response.encode as (message: unknown) => Uint8Array,
      });
    }
  }

  async listen(host: string, port: number): Promise<number> {
    try {
      return await this.#listener.listen(host, port);
    } catch (error) {
      const address = `${host.includes(":") ? `[${host}]` : host}:${port}`;
      throw error instanceof Error ? cannotListen(address, error) : error;
    }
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
    const closed = this.#listener.drain();
    await this.#runner.idle(graceMs);
    for (const end of [...this.#attendants]) end();
    await within(Math.min(graceMs, GOODBYE_MS), closed);
    this.#listener.destroy();
    await within(GOODBYE_MS, closed);
  }

  #onRequest(stream: Http2Stream, fields: readonly Field[], origin: Origin): StreamHandler {
    const contentType = fieldOf(fields, "content-type");
    if (contentType?.startsWith("application/grpc") !== true) return plainAnswer(stream, fields);
    const path = fieldOf(fields, ":path") ?? "";
    const served = this.#served.get(path);
    const { messageBytesMax } = this.#options;
    const { decode, encode } = served ?? NO_CODEC;
    const call = new H2Call(stream, fields, {
      origin,
      messageBytesMax,
      memory: served?.method.kind === "bidi" ? this.#memory : null,
      decode,
      encode,
    });
    if (served === undefined || fieldOf(fields, ":method") !== "POST")
      call.finish({
        code: STATUS_CODES.UNIMPLEMENTED,
        details: `The server does not implement the method ${path.slice(0, 200)}`,
      });
    else this.#serve(call, served);
    return call;
  }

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
        if (isAuthenticated) this.#options.authenticator.callerOf(call.channelId);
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

/** Answers requests that are not gRPC: from browsers, and from tests of HTTP/2. */
function plainAnswer(stream: Http2Stream, fields: readonly Field[]): StreamHandler {
  return {
    fields: () => {},
    data: (bytes) => stream.credit(bytes.length),
    end: () => {
      stream.sendFields(fieldOf(fields, ":path") === "/" ? PLAIN_OK : PLAIN_REFUSAL, false);
      stream.sendData(Buffer.from("This port speaks gRPC.\n"), true);
    },
    sent: () => {},
    cut: () => stream.reset(),
  };
}
