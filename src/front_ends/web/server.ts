/**
 * The web server of a process: pages, JSON, and file transfers in both directions.
 *
 * No request can block the process, and no number of connections can block new clients. The sizes
 * of headers, URLs and bodies, the number of connections, and silence are limited. Transfers wait
 * for slow readers. An error in a page becomes a 500 without details. Other sites cannot frame the
 * pages, guess their content types, or run scripts in them.
 * @module
 */

import { isUtf8 } from "node:buffer";
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from "node:http";
import type { Socket } from "node:net";
import { type Duplex, Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { onHangUp, pollSockets } from "../../base/world/hang_up.ts";
import { peerUid } from "../../base/world/peer_account.ts";
import { guard, PLAIN_REFUSAL, type ServerTls, trustOf } from "../../network/tls/acceptor.ts";
import { Connections } from "./connections.ts";
import { IncomingRequest } from "./incoming_request.ts";

export type WebRequest = {
  readonly method: "GET" | "POST";
  /** The method as it was sent. `method` has GET for HEAD, and for a preflight of edge files. */
  readonly verb?: string;
  /** The decoded path, without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** The query as it was sent, with its question mark; "" for none. */
  readonly search: string;
  readonly headers: IncomingHttpHeaders;
  /**
   * The body of a POST. If it is not read to its end, the connection is closed. Its readers must
   * limit its size.
   */
  readonly body: Readable;
  /** "host:port" of the client. */
  readonly peer: string;
  readonly isEncrypted: boolean;
  /** The client has the cluster's key, or one of its certificates. */
  readonly isMember: boolean;
  /** The account that owns the connection; null for one from another host. */
  readonly peerUid?: () => Promise<number | null>;
  /** The client is no administrator, so the answer must name no file. */
  readonly isAnonymous?: boolean;
  /** Fires when the client is gone. */
  readonly signal: AbortSignal;
  /**
   * Exempts the connection from the port's limit until the answer has ended, because the handler
   * limits such requests itself. @param release is called then
   */
  readonly meter?: (release: () => void) => void;
  /** Closes the connection, also in the middle of the answer. */
  readonly disconnect?: () => void;
};

/** A body that is produced while it is sent. */
export type WebPieces = {
  /** Each piece may reuse the memory of the one before. */
  readonly pieces: AsyncIterable<Uint8Array | readonly Uint8Array[]>;
  /** Always called once, even if nothing was read. */
  readonly close: () => Promise<void>;
};

export type WebReply = {
  readonly status: number;
  /** Null: `headers` has it, or the answer has none. */
  readonly contentType: string | null;
  readonly body: string | Uint8Array | Readable | WebPieces;
  /** Length of a stream, if known. */
  readonly lengthBytes?: number;
  /**
   * Sends a stream in chunks instead of with its length, where the client knows them. Python's
   * urllib3 before version 2 notices a cut only so.
   */
  readonly isChunked?: boolean;
  readonly headers?: Readonly<Record<string, string>>;
};

/** @returns null when there is no such page */
export type WebHandler = (request: WebRequest) => WebReply | null | Promise<WebReply | null>;

export type WebServerOptions = {
  readonly bindHost: string;
  /** 0: any free port. */
  readonly port: number;
  readonly handle: WebHandler;
  /** Left out: no connection is encrypted. */
  readonly tls?: ServerTls | undefined;
  /** Called when a page fails. The client only sees "500". */
  readonly onError: (path: string, error: unknown) => void;
  /** Handles requests for a WebSocket. If left out, they are answered like any other request. */
  readonly onUpgrade?: (request: IncomingMessage, socket: Duplex, head: Buffer) => void;
};

export interface WebServer {
  readonly port: number;
  close(): Promise<void>;
}

const URL_LENGTH_MAX = 8192;
/** More than all file transfers that masters and workers serve at once. */
const PAGE_CONNECTIONS_MAX = 256;
/**
 * New connections, and those of edge clients between their answers. They hold little memory, and a
 * site's visitors come in bursts.
 */
const WAITING_CONNECTIONS_MAX = 2048;
const EDGE_URL = /^\/edge([/?]|$)/;
/** Time limit for the head of a request. */
const HEADERS_TIMEOUT_MS = 10_000;
/** How often that limit is checked. */
const HEADERS_CHECK_MS = 2_000;
/** Time limit for a small body that is read as a whole. */
const BODY_TIMEOUT_MS = 10_000;
/**
 * A connection without any transfer for this long is closed: the client is gone or far too slow.
 */
const SILENCE_MAX_MS = 60_000;
/** Edge platforms and load balancers keep connections, and each new one costs round trips. */
const KEEP_ALIVE_MS = 60_000;
/** The only paths that pages of other origins may ask about with OPTIONS. */
const PREFLIGHT_PATHS = "/edge/files/";
/** Time for a refused client to read the reason. */
const REFUSED_LINGER_MS = 1_000;
/** A document runs no script, loads nothing, and is not framed. */
export const NO_CONTENT_POLICY = "default-src 'none'; frame-ancestors 'none'; sandbox";
const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  "cache-control": "no-store",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
  "content-security-policy": NO_CONTENT_POLICY,
};

export const json = (value: unknown, status = 200): WebReply => ({
  status,
  contentType: "application/json; charset=utf-8",
  body: `${JSON.stringify(value)}\n`,
});
export const plainText = (status: number, body: string): WebReply => ({
  status,
  contentType: "text/plain; charset=utf-8",
  body: `${body}\n`,
});
export const redirect = (location: string): WebReply => ({
  ...plainText(302, `See ${location}`),
  headers: { location },
});

/**
 * Paths for load balancers, which may use any host name and need no TLS. They only show the health
 * and the leader.
 */
export const FOR_ANYBODY: readonly string[] = ["/healthz", "/livez", "/leader"];

/**
 * The answer to a request without TLS at a port that requires it; null when it is served anyway.
 * Browsers are sent to the encrypted page.
 */
function plainRefusal({ socket, headers, method, url }: IncomingMessage, path: string) {
  if (trustOf(socket) !== "refused" || FOR_ANYBODY.includes(path)) return null;
  if (method === "POST" || headers.host === undefined) return plainText(403, PLAIN_REFUSAL);
  return { ...redirect(`https://${headers.host}${url}`), status: 307 };
}

/** The decoded path of a request; null when it is invalid. */
export function pathOf(url: string): string | null {
  const raw = url.split(/[?#]/, 1)[0] ?? "";
  if (!raw.startsWith("/")) return null;
  try {
    const path = decodeURIComponent(raw);
    return path.includes("\0") ? null : path;
  } catch (error) {
    if (error instanceof URIError) return null;
    throw error;
  }
}

/**
 * Reads a small body as a whole.
 * @throws RockpoolError INVALID_ARGUMENT when it is larger than `bytesMax`; DEADLINE_EXCEEDED when
 * it does not end in time
 */
export async function readBytes(
  body: Readable,
  bytesMax: number,
  timeoutMs = BODY_TIMEOUT_MS,
): Promise<Buffer> {
  const tooSlow = new RockpoolError(
    "DEADLINE_EXCEEDED",
    "The body does not end",
    "Send it at once",
  );
  const timer = setTimeout(() => body.destroy(tooSlow), timeoutMs);
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      length += chunk.length;
      if (length > bytesMax)
        throw new RockpoolError(
          "INVALID_ARGUMENT",
          `The body is larger than ${bytesMax} bytes`,
          "Send less",
        );
      chunks.push(chunk);
    }
  } finally {
    clearTimeout(timer);
  }
  return Buffer.concat(chunks);
}

/** As {@link readBytes}, as text. */
export async function readBody(
  body: Readable,
  bytesMax: number,
  timeoutMs = BODY_TIMEOUT_MS,
): Promise<string> {
  return (await readBytes(body, bytesMax, timeoutMs)).toString("utf8");
}

/**
 * Other bytes are decoded as U+FFFD, so that different paths would name one file.
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function requireUtf8(bytes: Uint8Array): void {
  if (!isUtf8(bytes))
    throw new RockpoolError("INVALID_ARGUMENT", "The request is not UTF-8", "Send paths in UTF-8");
}

/** A path in the query. @throws RockpoolError INVALID_ARGUMENT for escapes that are not UTF-8 */
export function pathParameter({ query, search }: WebRequest, name = "path"): string {
  for (const [escapes] of search.matchAll(/(%[0-9a-f]{2})+/gi))
    requireUtf8(Buffer.from(escapes.replaceAll("%", ""), "hex"));
  return query.get(name) ?? "";
}

const peerUids = new WeakMap<Socket, Promise<number | null>>();

function uidOf({ remoteAddress, remotePort, localAddress, localPort }: Socket) {
  return peerUid({ peer: `${remoteAddress}:${remotePort}`, local: `${localAddress}:${localPort}` });
}

async function replyTo(
  incoming: IncomingMessage,
  own: Pick<WebRequest, "signal" | "meter" | "disconnect">,
  options: Pick<WebServerOptions, "handle" | "onError">,
): Promise<WebReply> {
  const { url = "", method = "" } = incoming;
  const isPreflight = method === "OPTIONS" && url.startsWith(PREFLIGHT_PATHS);
  if (method !== "GET" && method !== "HEAD" && method !== "POST" && !isPreflight)
    return {
      ...plainText(405, "Only GET, HEAD and POST are served here"),
      headers: { allow: "GET, HEAD, POST" },
    };
  if (url.length > URL_LENGTH_MAX) return plainText(414, "The URL is too long");
  const path = pathOf(url);
  if (path === null) return plainText(400, "The URL cannot be read");
  const refusal = plainRefusal(incoming, path);
  if (refusal !== null) return refusal;
  const at = url.indexOf("?");
  const { remoteAddress = "", remotePort = 0 } = incoming.socket;
  const trust = trustOf(incoming.socket);
  try {
    const reply = await options.handle({
      method: method === "POST" ? "POST" : "GET",
      verb: method,
      path,
      query: new URLSearchParams(at < 0 ? "" : url.slice(at + 1)),
      search: at < 0 ? "" : url.slice(at),
      headers: incoming.headers,
      body: incoming,
      peer: `${remoteAddress}:${remotePort}`,
      isEncrypted: trust === "member" || trust === "encrypted",
      isMember: trust === "member",
      peerUid: () => peerUids.getOrInsertComputed(incoming.socket, uidOf),
      ...own,
    });
    return reply ?? plainText(404, "There is no such page");
  } catch (error) {
    if (own.signal.aborted) return plainText(499, "The client is gone");
    options.onError(path, error);
    return plainText(500, "The page failed; the log says why");
  }
}

/**
 * Sends pieces one at a time. The next one is requested only after the previous one was written.
 */
async function pour(
  pieces: WebPieces["pieces"],
  response: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  let settle = () => {};
  const written = () => settle();
  // A write's callback is not always called once the connection is broken.
  signal.addEventListener("abort", written);
  for await (const piece of pieces) {
    if (!signal.aborted)
      await new Promise<void>((resolve) => {
        settle = resolve;
        const parts = piece instanceof Uint8Array ? [piece] : piece;
        if (parts.length === 0) resolve();
        for (const [at, part] of parts.entries())
          response.write(part, at === parts.length - 1 ? written : undefined);
      });
    // The socket must not go on sending a piece whose memory is reused.
    if (signal.aborted) return void response.destroy();
  }
  response.end();
}

async function sendStream(
  body: Readable | WebPieces,
  isHead: boolean,
  response: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  // Sends the headers at once, since a worker may take a while for the first bytes.
  if (!isHead) response.flushHeaders();
  if (body instanceof Readable) {
    if (!isHead) return pipeline(body, response, { signal });
    body.destroy();
    response.end();
    return;
  }
  try {
    if (isHead) response.end();
    else await pour(body.pieces, response, signal);
  } finally {
    await body.close();
  }
}

async function send(
  reply: WebReply,
  incoming: IncomingMessage,
  response: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  const { status, contentType, body, lengthBytes, headers } = reply;
  const bytes = typeof body === "string" ? Buffer.from(body, "utf8") : body;
  const isWhole = bytes instanceof Uint8Array;
  const isChunked = reply.isChunked === true && incoming.httpVersion === "1.1";
  const streamBytes = isChunked ? undefined : lengthBytes;
  const length = isWhole ? bytes.length : streamBytes;
  // The rest of an unread body would be taken for the next request, or would never end.
  const isUnread = !incoming.complete;
  response.writeHead(status, {
    ...SECURITY_HEADERS,
    ...(contentType === null ? {} : { "content-type": contentType }),
    ...(length === undefined ? {} : { "content-length": length }),
    ...(isUnread || status === 405 ? { connection: "close" } : {}),
    ...headers,
  });
  const isHead = incoming.method === "HEAD";
  if (isWhole) response.end(isHead ? undefined : bytes);
  else await sendStream(bytes, isHead, response, signal);
}

/**
 * Answers one request, also of a server that has other pages of its own.
 * @param exempt takes the connection out of the port's limit, and returns what puts it back
 */
export async function answer(
  incoming: IncomingMessage,
  response: ServerResponse,
  options: Pick<WebServerOptions, "handle" | "onError">,
  exempt?: () => () => void,
): Promise<void> {
  const aborter = new AbortController();
  const { socket } = incoming;
  const gone = () => {
    if (!response.writableFinished) aborter.abort();
  };
  onHangUp(incoming, response, gone);
  response.on("close", gone);
  // The response to a pipelined request does not notice the end of its connection.
  socket.once("close", gone);
  // HTTP allows a body here, but it is not used.
  if (incoming.method !== "POST") incoming.resume();
  else await pollSockets();
  const ends: (() => void)[] = [];
  const meter = (release: () => void) => void ends.push(release, exempt?.() ?? (() => {}));
  const disconnect = () => void socket.destroy();
  const reply = await replyTo(incoming, { signal: aborter.signal, meter, disconnect }, options);
  try {
    await send(reply, incoming, response, aborter.signal);
  } catch (error) {
    // The headers were already sent, so the client can only see that the body is incomplete.
    if (!aborter.signal.aborted) options.onError(incoming.url?.split("?")[0] ?? "", error); // a query may hold a token
    response.destroy();
  } finally {
    socket.off("close", gone);
    for (const end of ends) end();
  }
}

function listen(server: Server, options: WebServerOptions): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      const taken = error.code === "EADDRINUSE";
      reject(
        new RockpoolError(
          "UNAVAILABLE",
          `Cannot listen on web port ${options.bindHost}:${options.port}: ${taken ? "the port is taken" : messageOf(error)}`,
          "End the program that has the port, or set another web port",
        ),
      );
    });
    server.listen(options.port, options.bindHost, () => {
      const address = server.address();
      resolve(typeof address === "object" && address !== null ? address.port : options.port);
    });
  });
}

/**
 * Refuses a request to upgrade a connection, and closes the connection soon, even if the client
 * does not.
 * @param status such as "404 Not Found"
 */
export function refuseUpgrade(socket: Duplex, status: string, reason = ""): void {
  const body = reason === "" ? "" : `${reason}\n`;
  socket.resume(); // unread data would cause a reset, and the answer would get lost
  socket.end(
    `HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-type: text/plain; charset=utf-8\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  );
  const timer = setTimeout(() => socket.destroy(), REFUSED_LINGER_MS);
  timer.unref();
  socket.once("end", () => socket.destroy());
  socket.once("close", () => clearTimeout(timer));
}

/** @throws RockpoolError UNAVAILABLE when the port is taken */
export async function startWebServer(options: WebServerOptions): Promise<WebServer> {
  const pages = new Connections(PAGE_CONNECTIONS_MAX, () => performance.now());
  const waiting = new Connections(WAITING_CONNECTIONS_MAX, () => performance.now());
  const forget = (socket: Socket) => {
    pages.forget(socket);
    waiting.forget(socket);
  };
  const server = createServer(
    {
      IncomingMessage: IncomingRequest,
      requestTimeout: 0, // an upload may take any time; only silence ends it
      headersTimeout: HEADERS_TIMEOUT_MS,
      connectionsCheckingInterval: HEADERS_CHECK_MS,
      keepAliveTimeout: KEEP_ALIVE_MS,
    },
    (incoming, response) => {
      const { socket } = incoming;
      const isEdge = EDGE_URL.test(incoming.url ?? "");
      const [connections, others] = isEdge ? [waiting, pages] : [pages, waiting];
      others.forget(socket);
      connections.include(socket);
      connections.begin(socket);
      response.once("close", () => connections.end(socket));
      void answer(incoming, response, options, () => connections.exempt(socket));
    },
  );
  server.on("connection", (socket) => {
    socket.setMaxListeners(0); // each request that waits on the socket adds a listener
    waiting.include(socket);
    socket.once("close", () => forget(socket));
  });
  server.setTimeout(SILENCE_MAX_MS);
  const { onUpgrade } = options;
  if (onUpgrade !== undefined)
    server.on("upgrade", (request, socket, head) => {
      forget(request.socket);
      // Node has removed its own listener. Without one, a reset by the client would end the
      // process.
      socket.on("error", () => socket.destroy());
      if (trustOf(socket) === "refused") refuseUpgrade(socket, "403 Forbidden", PLAIN_REFUSAL);
      else onUpgrade(request, socket, head);
    });
  server.on("clientError", (_, socket) => {
    if (socket.writable) socket.end("HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n");
    else socket.destroy();
  });
  const { tls } = options;
  const acceptor =
    tls === undefined
      ? null
      : guard(server, { tls, protocols: ["http/1.1"], waitingMax: WAITING_CONNECTIONS_MAX });
  const port = await listen(server, options);
  return {
    port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        acceptor?.close();
        server.closeAllConnections();
      }),
  };
}
