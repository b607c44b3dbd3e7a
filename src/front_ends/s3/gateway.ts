/**
 * The S3 service on a port: checks who sends a request, runs it as that user, and sends the answer.
 *
 * Bytes pass in both directions at the pace of the slower side. A client that waits for permission
 * to send a body (`Expect: 100-continue`) gets it only when the body is wanted.
 * @module
 */

import { randomUUID } from "node:crypto";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { Semaphores } from "../../base/world/concurrency.ts";
import { onHangUp } from "../../base/world/hang_up.ts";
import { HeaderCache } from "../../base/world/header_cache.ts";
import { nodeCan } from "../../base/world/node_internals.ts";
import { settlesWithin } from "../../base/world/waiting.ts";
import type { FileSystem } from "../../client/file_system.ts";
import type { UserClients } from "../../client/user_clients.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { serveOnThreads } from "../../data_plane/http_threads.ts";
import {
  guard,
  PLAIN_REFUSAL,
  type ServerTls,
  type TlsAcceptor,
  trustOf,
} from "../../network/tls/acceptor.ts";
import { Connections } from "../web/connections.ts";
import { withQueryHeaders } from "./auth/query_headers.ts";
import { checkSignature, isSigned, type SignatureRules, type Signer } from "./auth/signature.ts";
import { checkSignatureV2, isSignedV2, withSignedHeaders } from "./auth/signature_v2.ts";
import { Body } from "./body.ts";
import { BucketLayouts } from "./bucket_layout.ts";
import { type Authenticated, checkHeaderValue, type S3Reply } from "./call.ts";
import type { OpenHashes } from "./checksums/body_hashes.ts";
import { corsHeaders, corsRulesOf, preflight } from "./cors.ts";
import { S3Error, s3ErrorOf } from "./errors.ts";
import { readForm } from "./form_data.ts";
import { KnownLocks } from "./known_locks.ts";
import { LeasedFiles } from "./leased_files.ts";
import { Objects } from "./objects.ts";
import { handlerOf } from "./operations.ts";
import { authenticateForm, isFormUpload } from "./post_object.ts";
import { checkProtections, ENCRYPTION_HEADER, type ProtectionRules } from "./protection.ts";
import { receivedBody } from "./received_body.ts";
import { headersOfBody, parseRequest, type S3Request } from "./request.ts";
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
const WARNINGS_MAX = 1000;
const DEFAULT_REGION = "us-east-1";

export type S3GatewayEvent =
  | {
      readonly kind: "s3Request";
      readonly operation: string;
      readonly status: number;
      readonly user: string;
      readonly tookMs: number;
    }
  /** A write has succeeded without a protection that it asked for. */
  | { readonly kind: "s3HeaderIgnored"; readonly bucket: string; readonly header: string }
  | { readonly kind: "s3Failed"; readonly operation: string; readonly error: unknown };

export type OtherPages = {
  readonly isFor: (incoming: IncomingMessage) => boolean;
  readonly answer: (incoming: IncomingMessage, response: ServerResponse) => Promise<void>;
};

export type S3GatewayOptions = ProtectionRules & {
  readonly bindHost: string;
  /** 0: any free port. */
  readonly port: number;
  /** Left out: no connection is encrypted. */
  readonly tls?: ServerTls | undefined;
  /** Names of this service below which buckets may stand in the host name. */
  readonly domains: readonly string[];
  /** The user for requests without a signature; null: they are refused. */
  readonly anonymousUser: string | null;
  /** The user who reads the CORS rules of buckets, since they apply before a sender is known. */
  readonly serviceUser: string;
  readonly rules: () => Omit<SignatureRules, "nowMs">;
  /** Whether mounted S3 buckets are served under their own names, too. */
  readonly servesMountedBuckets?: boolean;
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
  #acceptor: Pick<TlsAcceptor, "close"> | null = null;
  readonly #serving = new Set<Promise<void>>();
  readonly #smallObjects = new SmallObjects();
  readonly #warned = new BoundedMap<string, true>(WARNINGS_MAX);
  readonly #knownLocks = new KnownLocks();
  readonly #headerCache = new HeaderCache();
  readonly #leases: LeasedFiles;
  readonly #layouts: BucketLayouts | undefined;
  readonly #mutexes = new Semaphores<string>(1);

  constructor(options: S3GatewayOptions) {
    this.#options = options;
    this.#leases = new LeasedFiles(options.clients, options.serviceUser);
    this.#layouts = options.servesMountedBuckets === true ? new BucketLayouts() : undefined;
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
  }

  /** @returns the port. @throws RockpoolError UNAVAILABLE when it is taken */
  async listen(): Promise<number> {
    const { bindHost, port, tls } = this.#options;
    const { threadPool } = dataPlane();
    const protocols = ["http/1.1"];
    if (threadPool !== null && nodeCan("passSockets"))
      this.#acceptor = serveOnThreads(this.#server, threadPool, { tls, protocols });
    else if (tls !== undefined) this.#acceptor = guard(this.#server, { tls, protocols });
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
      this.#acceptor?.close();
      this.#server.closeAllConnections();
    });
    // Their clients remove what is half written.
    await settlesWithin(Promise.all(this.#serving), CLEAN_UP_MS);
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
    const requestId = randomUUID().replaceAll("-", "").slice(16).toUpperCase();
    response.setHeader("x-amz-request-id", requestId);
    let user = "";
    const source = bodyOf(incoming, response, isAwaited, this.counters);
    try {
      if (trustOf(incoming.socket) === "refused") throw new S3Error("AccessDenied", PLAIN_REFUSAL);
      const { domains, anonymousUser, clients } = this.#options;
      const sent = parseRequest(method, url, incoming.rawHeaders, domains);
      const cors = await this.#corsOf(sent);
      for (const [name, value] of cors) response.setHeader(name, headerValue(name, value));
      if (method === "OPTIONS") await this.#send(preflight(sent, cors), incoming, response);
      else {
        const authenticated = isFormUpload(sent)
          ? await this.#authenticateForm(sent, source, incoming)
          : this.#authenticate(sent, source);
        user = authenticated.accessKey?.user ?? anonymousUser ?? "";
        await clients.use(user, async (files) =>
          this.#send(await this.#run(authenticated, user, files, signal), incoming, response),
        );
      }
    } catch (error) {
      await source.return(undefined); // a form is refused in the middle of its body
      await this.#refuse(error, { incoming, response, operation, requestId, signal });
    }
    const { statusCode: status } = response;
    const tookMs = Math.round(performance.now() - startedMs);
    this.#options.onEvent({ kind: "s3Request", operation, status, user, tookMs });
  }

  async #run(
    { request, body, accessKey, handler }: Authenticated,
    user: string,
    files: FileSystem,
    signal: AbortSignal,
  ): Promise<S3Reply> {
    const { nowMs } = this.#options;
    const ignored = checkProtections(request, this.#options);
    const claimed: Record<string, string> = {};
    const bypass = request.headers.get("x-amz-bypass-governance-retention");
    const objects = new Objects(files, {
      user,
      overridesLocks: bypass?.toLowerCase() === "true",
      nowMs,
      signal,
      knownLocks: this.#knownLocks,
      onEncrypted: (algorithm) => {
        if (algorithm !== null) claimed[ENCRYPTION_HEADER] = algorithm;
        if (
          algorithm === null ||
          algorithm !== (request.headers.get(ENCRYPTION_HEADER) ?? algorithm)
        )
          this.#warn(request, ENCRYPTION_HEADER);
      },
      layouts: this.#layouts,
      leases: this.#leases,
    });
    const reply = await handler({
      request,
      body,
      bucket: request.bucket ?? "",
      key: request.key ?? "",
      user,
      isAnonymous: accessKey === null,
      objects,
      uploads: new Uploads(objects, nowMs),
      smallObjects: this.#smallObjects,
      headerCache: this.#headerCache,
      nowMs: nowMs(),
      region: this.#options.rules().region ?? DEFAULT_REGION,
      inTurn: (key, work) => this.#mutexes.run(key, work),
      signal,
    });
    for (const header of ignored) this.#warn(request, header);
    return ENCRYPTION_HEADER in claimed
      ? { ...reply, headers: { ...reply.headers, ...claimed } }
      : reply;
  }

  /** Once for each bucket and header. */
  #warn(request: S3Request, header: string): void {
    const bucket = request.bucket ?? "";
    const key = `${bucket}/${header}`;
    if (this.#warned.get(key)) return;
    this.#warned.set(key, true);
    this.#options.onEvent({ kind: "s3HeaderIgnored", bucket, header });
  }

  /** Errors have these headers, too, so that a web page can read them. */
  async #corsOf(request: S3Request): Promise<ReadonlyMap<string, string>> {
    const { bucket, headers } = request;
    if (bucket === null || !headers.has("origin")) return new Map();
    const { clients, serviceUser } = this.#options;
    const rules = await clients.use(serviceUser, (files) =>
      corsRulesOf(files, this.#layouts, bucket),
    );
    return corsHeaders(rules, request);
  }

  #authenticate(sent: S3Request, source: AsyncIterable<Uint8Array>): Authenticated {
    const signer = this.#signerOf(sent);
    const signed = isSignedV2(sent) ? withSignedHeaders(sent) : sent;
    const request = withQueryHeaders(signed);
    const body = new Body(headersOfBody(signed), signer, source, this.#options.hashLarge);
    return { accessKey: signer?.key ?? null, request, body, handler: handlerOf(request) };
  }

  async #authenticateForm(
    sent: S3Request,
    source: AsyncIterator<Uint8Array>,
    { socket }: IncomingMessage,
  ): Promise<Authenticated> {
    // The fields stand for headers: an unknown sender gets no more time for them.
    const timer = setTimeout(() => socket.destroy(), HEADERS_TIMEOUT_MS);
    const contentType = sent.headers.get("content-type") ?? "";
    const form = await readForm(contentType, source).finally(() => clearTimeout(timer));
    return authenticateForm(sent, form, {
      rules: this.#rules(),
      scheme: trustOf(socket) === "plain" ? "http" : "https",
      hashLarge: this.#options.hashLarge,
    });
  }

  #rules(): SignatureRules {
    return { ...this.#options.rules(), nowMs: this.#options.nowMs() };
  }

  /** Null: the request is anonymous, and may be. */
  #signerOf(request: S3Request): Signer | null {
    if (isSignedV2(request)) return checkSignatureV2(request, this.#rules());
    if (isSigned(request)) return checkSignature(request, this.#rules());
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
}
