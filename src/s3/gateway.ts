/**
 * The S3 service on a port: checks who sends a request, runs it as that user, and sends the answer.
 *
 * Bytes pass in both directions at the pace of the slower side. A client that waits for permission
 * to send a body (`Expect: 100-continue`) gets it only when the body is wanted.
 * @module
 */
import { randomBytes } from "node:crypto";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { quiet } from "../client/context.ts";
import type { UserClients } from "../client/user_clients.ts";
import { messageOf, RockpoolError } from "../common/errors.ts";
import { Semaphore } from "../common/semaphore.ts";
import { type Door, guard, PLAIN_REFUSAL, type ServerTls, standingOf } from "../tls/door.ts";
import { Connections } from "../web/connections.ts";
import { onHangUp } from "../world/hang_up.ts";
import { Body } from "./body.ts";
import type { OpenHashes } from "./body_hashes.ts";
import { checkHeaderValue, type S3Call, type S3Reply } from "./call.ts";
import { S3Error, s3ErrorOf } from "./errors.ts";
import { KnownLocks } from "./known_locks.ts";
import { Objects } from "./objects.ts";
import { handlerOf } from "./operations.ts";
import { withQueryHeaders } from "./query_headers.ts";
import { receivedBody } from "./received_body.ts";
import { headersOfBody, parseRequest, type S3Request } from "./request.ts";
import { checkSignature, isSigned, type SignatureRules, type Signer } from "./signature.ts";
import { SmallObjects } from "./small_objects.ts";
import { Uploads } from "./uploads.ts";
import { XML_HEAD, xmlError } from "./xml.ts";

const CONNECTIONS_MAX = 1024;
const HEADERS_TIMEOUT_MS = 10_000;
const KEEP_ALIVE_MS = 60_000;
/** How long a stop waits for the requests that it has cut off. */
const CLEAN_UP_MS = 3000;
/** How long the rest of a refused body is read, so that its sender sees the reason. */
const REFUSED_MS = 10_000;
const DEFAULT_REGION = "us-east-1";

export type S3GatewayEvent =
  | {
      readonly kind: "s3Request";
      readonly operation: string;
      readonly status: number;
      readonly user: string;
      readonly tookMs: number;
    }
  | { readonly kind: "s3Failed"; readonly operation: string; readonly error: unknown };

export type OtherPages = {
  readonly isFor: (incoming: IncomingMessage) => boolean;
  readonly answer: (incoming: IncomingMessage, response: ServerResponse) => Promise<void>;
};

export type S3GatewayOptions = {
  readonly bindHost: string;
  /** 0: any free port. */
  readonly port: number;
  /** Left out: no connection is encrypted. */
  readonly tls?: ServerTls | undefined;
  /** Names of this service below which buckets may stand in the host name. */
  readonly domains: readonly string[];
  /** The user for requests without a signature; null: they are refused. */
  readonly anonymousUser: string | null;
  readonly rules: () => Omit<SignatureRules, "nowMs">;
  readonly clients: UserClients;
  /** Computes the hashes of large bodies. */
  readonly hashLarge: OpenHashes;
  /** Other pages on the same port. */
  readonly pages?: OtherPages | undefined;
  readonly nowMs: () => number;
  readonly onEvent: (event: S3GatewayEvent) => void;
};

type Pieces = AsyncIterable<Uint8Array | string>;

export type S3Counters = { requests: number; receivedBytes: number; sentBytes: number };

/** A reader of the body that asks for it first when the client waits for that. */
async function* bodyOf(
  incoming: IncomingMessage,
  response: ServerResponse,
  isAwaited: boolean,
  counters: S3Counters,
): AsyncGenerator<Uint8Array> {
  if (isAwaited) response.writeContinue();
  for await (const bytes of receivedBody(incoming)) {
    counters.receivedBytes += bytes.length;
    yield bytes;
  }
}

/** Header values are sent as Latin-1, and clients read them as UTF-8. */
function headerValue(name: string, value: string | number): string | number {
  if (typeof value === "number") return value;
  checkHeaderValue(name, value);
  return /[^ -~\t]/.test(value) ? Buffer.from(value, "utf8").toString("latin1") : value;
}

/** Resolves when the memory of the bytes may be used again, or the client is gone. */
function written(response: ServerResponse, piece: Uint8Array | string): Promise<void> {
  const { socket } = response.req;
  return new Promise((resolve) => {
    const done = () => {
      socket.off("close", done);
      resolve();
    };
    socket.on("close", done);
    response.write(piece, done);
  });
}

export class S3Gateway {
  readonly counters: S3Counters = { requests: 0, receivedBytes: 0, sentBytes: 0 };
  readonly #options: S3GatewayOptions;
  readonly #server: Server;
  readonly #connections: Connections;
  readonly #door: Door | null;
  readonly #serving = new Set<Promise<void>>();
  readonly #smallObjects = new SmallObjects();
  readonly #knownLocks = new KnownLocks();
  readonly #turns = new Map<string, { readonly lock: Semaphore; users: number }>();

  constructor(options: S3GatewayOptions) {
    this.#options = options;
    this.#connections = new Connections(CONNECTIONS_MAX, () => performance.now());
    this.#server = createServer({
      requestTimeout: 0, // an upload may take any time
      headersTimeout: HEADERS_TIMEOUT_MS,
      keepAliveTimeout: KEEP_ALIVE_MS,
      keepAlive: true, // notices clients that have vanished
    });
    this.#server.on("connection", (socket) => {
      socket.setMaxListeners(0);
      this.#connections.add(socket);
    });
    this.#server.on("request", (incoming, response) => this.#answer(incoming, response, false));
    this.#server.on("checkContinue", (incoming, response) =>
      this.#answer(incoming, response, true),
    );
    this.#server.on("clientError", (_, socket) => {
      if (socket.writable) socket.end("HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n");
      else socket.destroy();
    });
    const { tls } = options;
    this.#door = tls === undefined ? null : guard(this.#server, { tls, protocols: ["http/1.1"] });
  }

  /** @returns the port. @throws RockpoolError UNAVAILABLE when it is taken */
  listen(): Promise<number> {
    const { bindHost, port } = this.#options;
    return new Promise((resolve, reject) => {
      this.#server.once("error", (error) =>
        reject(
          new RockpoolError(
            "UNAVAILABLE",
            `Cannot listen on S3 port ${bindHost}:${port}: ${messageOf(error)}`,
            "End the program that has the port, or set rockpool.s3.port to another one",
          ),
        ),
      );
      this.#server.listen(port, bindHost, () => {
        const address = this.#server.address();
        resolve(typeof address === "object" && address !== null ? address.port : port);
      });
    });
  }

  async close(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
      this.#door?.close();
      this.#server.closeAllConnections();
    });
    // Their clients remove what is half written.
    await quiet(Promise.all(this.#serving), CLEAN_UP_MS);
    await this.#options.clients.close();
  }

  #answer(incoming: IncomingMessage, response: ServerResponse, isAwaited: boolean): void {
    const { socket } = incoming;
    this.#connections.begin(socket);
    response.once("close", () => this.#connections.end(socket));
    const { pages } = this.#options;
    if (pages?.isFor(incoming) === true) {
      if (isAwaited) response.writeContinue();
      void pages.answer(incoming, response);
      return;
    }
    this.counters.requests += 1;
    const aborter = new AbortController();
    onHangUp(incoming, response, () => aborter.abort(new Error("the client is gone")));
    const closed = () => {
      socket.off("close", closed);
      if (!response.writableFinished) aborter.abort(new Error("the client is gone"));
    };
    response.once("close", closed);
    // The response to a pipelined request does not notice the end of its connection.
    socket.on("close", closed);
    const served = this.#serve(incoming, response, { isAwaited, signal: aborter.signal });
    this.#serving.add(served);
    void served.finally(() => this.#serving.delete(served));
  }

  async #serve(
    incoming: IncomingMessage,
    response: ServerResponse,
    { isAwaited, signal }: { readonly isAwaited: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const startedMs = performance.now();
    const { method = "", url = "" } = incoming;
    const operation = `${method} ${url.split("?")[0]}`;
    const requestId = randomBytes(8).toString("hex").toUpperCase();
    response.setHeader("x-amz-request-id", requestId);
    let user = "";
    try {
      if (standingOf(incoming.socket) === "refused")
        throw new S3Error("AccessDenied", PLAIN_REFUSAL);
      const { domains, anonymousUser, clients } = this.#options;
      const sent = parseRequest(method, url, incoming.rawHeaders, domains);
      const signer = this.#signerOf(sent);
      const request = withQueryHeaders(sent);
      user = signer?.key.user ?? anonymousUser ?? "";
      const source = bodyOf(incoming, response, isAwaited, this.counters);
      const body = new Body(headersOfBody(sent), signer, source, this.#options.hashLarge);
      await clients.use(user, async (files) => {
        const { nowMs } = this.#options;
        const bypass = request.headers.get("x-amz-bypass-governance-retention");
        const overridesLocks = bypass?.toLowerCase() === "true";
        const objects = new Objects(files, {
          ...{ user, overridesLocks, nowMs, signal },
          knownLocks: this.#knownLocks,
        });
        const reply = await handlerOf(request)({
          request,
          body,
          bucket: request.bucket ?? "",
          key: request.key ?? "",
          user,
          isAnonymous: signer === null,
          objects,
          uploads: new Uploads(objects, nowMs),
          smallObjects: this.#smallObjects,
          nowMs: nowMs(),
          region: this.#options.rules().region ?? DEFAULT_REGION,
          inTurn: (key, work) => this.#inTurn(key, work),
          signal,
        } satisfies S3Call);
        await this.#send(reply, incoming, response);
      });
    } catch (error) {
      await this.#refuse(error, { incoming, response, operation, requestId, signal });
    }
    const { statusCode: status } = response;
    const tookMs = Math.round(performance.now() - startedMs);
    this.#options.onEvent({ kind: "s3Request", operation, status, user, tookMs });
  }

  /** Null: the request is anonymous, and may be. */
  #signerOf(request: S3Request): Signer | null {
    if (isSigned(request))
      return checkSignature(request, { ...this.#options.rules(), nowMs: this.#options.nowMs() });
    const isRead = request.method === "GET" || request.method === "HEAD";
    if (this.#options.anonymousUser === null || !isRead) throw new S3Error("AccessDenied");
    return null;
  }

  async #refuse(
    thrown: unknown,
    about: {
      readonly incoming: IncomingMessage;
      readonly response: ServerResponse;
      readonly operation: string;
      readonly requestId: string;
      readonly signal: AbortSignal;
    },
  ): Promise<void> {
    const { incoming, response, operation, requestId, signal } = about;
    if (signal.aborted) return;
    const error: S3Error = s3ErrorOf(thrown);
    if (error.status >= 500)
      this.#options.onEvent({ kind: "s3Failed", operation, error: error.cause ?? error });
    // The client can only see that the answer breaks off.
    if (response.headersSent) {
      response.destroy();
      return;
    }
    const document = xmlError({
      Code: error.code,
      Message: error.message,
      ...error.details,
      Resource: (incoming.url ?? "").split("?")[0],
      RequestId: requestId,
    });
    const body = `${XML_HEAD}${document}`;
    await this.#send(
      { status: error.status, headers: { "content-type": "application/xml" }, body },
      incoming,
      response,
    );
  }

  async #send(reply: S3Reply, incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { status, headers = {}, body = "" } = reply;
    const isHead = incoming.method === "HEAD";
    const hasBody = !isHead && status !== 204 && status !== 304;
    const whole = typeof body === "string" ? Buffer.from(body) : body;
    const bytes = whole instanceof Uint8Array ? whole : null;
    const named = Object.entries(headers).map(([name, value]) => [name, headerValue(name, value)]);
    const length =
      bytes === null || isHead || !hasBody || "content-length" in headers
        ? {}
        : { "content-length": bytes.length };
    const isUnread = !incoming.complete;
    // Node closes the connection of a client that waits and was not asked for its body.
    response.writeHead(status, { ...Object.fromEntries(named), ...length });
    if (body instanceof Uint8Array) this.counters.sentBytes += body.length;
    if (!hasBody) response.end();
    else if (bytes !== null) response.end(bytes);
    else await this.#pour(body as Pieces, response);
    if (isUnread) this.#discard(incoming);
  }

  async #pour(pieces: Pieces, response: ServerResponse): Promise<void> {
    const { socket } = response.req;
    for await (const piece of pieces) {
      if (!socket.destroyed) await written(response, piece);
      if (socket.destroyed) return;
      this.counters.sentBytes += piece.length;
    }
    response.end();
  }

  /** Reads and drops the rest of a body for a while: a reset would hide the answer. */
  #discard(incoming: IncomingMessage): void {
    const timer = setTimeout(() => incoming.socket.destroy(), REFUSED_MS);
    incoming.on("error", () => undefined);
    incoming.once("close", () => clearTimeout(timer));
    incoming.once("end", () => clearTimeout(timer));
    incoming.resume();
  }

  async #inTurn<T>(key: string, work: () => Promise<T>): Promise<T> {
    const turn = this.#turns.get(key) ?? { lock: new Semaphore(1), users: 0 };
    this.#turns.set(key, turn);
    turn.users += 1;
    try {
      return await turn.lock.run(work);
    } finally {
      turn.users -= 1;
      if (turn.users === 0) this.#turns.delete(key);
    }
  }
}
