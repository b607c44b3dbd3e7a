/**
 * The edge routes of masters and workers that use plain HTTP (docs/reference/edge_protocol.md).
 *
 * `POST /edge` carries one call of the edge client, with checksums. It has the WebSocket's URL, so
 * proxies pass it, and needs no preflight in browsers. `GET /edge/files/PATH` serves all others.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { copyOf } from "../../base/kernels/copy_bytes.ts";
import { readBytes, type WebHandler, type WebReply, type WebRequest } from "../web/server.ts";
import { stretchesOf } from "./chunks.ts";
import { fileFailure, fileReply } from "./file_route.ts";
import { type Crc, EDGE_PATH, FILES_PATH } from "./frame.ts";
import { EXPOSED_HEADERS } from "./http_rules.ts";
import type { MemoryBudget } from "./memory_budget.ts";
import type { OpenRead } from "./open_read.ts";
import { parseSingleCall } from "./parse_request.ts";
import type { EdgeCounters, EdgeGatewayEvent } from "./ports.ts";
import { type CallTarget, failureOf, publicError } from "./single_calls.ts";
import { documentStretch, STRETCHES_TYPE } from "./stretches.ts";
import { bearerOf } from "./tokens.ts";

const CALL_BYTES_MAX = 32 * 1024;
/** Shorter answers are joined, and leave in one write. */
const JOINED_BYTES_MAX = 64 * 1024;

export type RouteDeps = {
  readonly target: () => CallTarget;
  readonly memory: MemoryBudget;
  readonly crc: Crc;
  readonly counters: EdgeCounters;
  /** Checks `Host` and `Origin`. @returns why the request is refused; null when it is allowed */
  readonly refusalOf: (headers: WebRequest["headers"]) => string | null;
  readonly allowsAllOrigins: boolean;
  readonly onEvent: (event: EdgeGatewayEvent) => void;
};

const stretchesReply = (body: WebReply["body"]): WebReply => ({
  ...{ status: 200, contentType: STRETCHES_TYPE, body },
  headers: { "cache-control": "no-store, no-transform" },
});

async function* bodyOf(first: Uint8Array, { chunks }: OpenRead, { counters }: RouteDeps) {
  yield [first];
  for await (const chunk of chunks) {
    counters.bytesSent += chunk.bytes.length;
    if (chunk.crcs !== null) counters.bytesWithStoredChecksums += chunk.bytes.length;
    yield stretchesOf(chunk);
  }
}

async function callReply(web: WebRequest, body: Buffer, deps: RouteDeps): Promise<WebReply> {
  const { crc } = deps;
  const call = parseSingleCall(body, crc);
  const { request, token = bearerOf(web.headers), isForwarded = false } = call;
  const caller = { token, isForwarded, signal: web.signal, disconnect: () => web.disconnect?.() };
  const { calls, routing } = deps.target();
  if (request.op === "status") {
    const result = await calls.status(caller, request.path);
    return stretchesReply(documentStretch({ ...routing, result }, crc));
  }
  const read = await calls.read(caller, request);
  const { head, close } = read;
  const pieces = bodyOf(documentStretch({ ...routing, result: head }, crc), read, deps);
  if (head.places === undefined && head.length > JOINED_BYTES_MAX)
    return stretchesReply({ pieces, close });
  try {
    const parts: Uint8Array[] = [];
    for await (const some of pieces) parts.push(copyOf(...some));
    return stretchesReply(Buffer.concat(parts));
  } finally {
    await close();
  }
}

/** Lets the page that sent a request read its answer. */
export function withCors(reply: WebReply, origin: string | undefined): WebReply {
  const cors = origin !== undefined && {
    "access-control-allow-origin": origin,
    "access-control-expose-headers": EXPOSED_HEADERS,
  };
  return { ...reply, headers: { ...reply.headers, ...cors, vary: "origin" } };
}

/** Tags such as `<script>` send no `Origin`, so any page could load the anonymous user's files. */
function forOwnPages(reply: WebReply, { query, headers }: WebRequest): WebReply {
  if ((query.get("token") ?? bearerOf(headers)) !== null) return reply;
  return { ...reply, headers: { ...reply.headers, "cross-origin-resource-policy": "same-origin" } };
}

export function edgeRoutes(deps: RouteDeps): WebHandler {
  const { counters, onEvent } = deps;
  const serve = async (request: WebRequest, isCall: boolean): Promise<WebReply> => {
    const { headers, peer } = request;
    const reason = deps.refusalOf(headers);
    counters.requests++;
    try {
      if (reason !== null) {
        onEvent({ kind: "edgeRefused", peer, reason });
        throw new RockpoolError("PERMISSION_DENIED", reason);
      }
      // Until its request is whole, a connection stays under the port's limit, which evicts it.
      const body = isCall ? await readBytes(request.body, CALL_BYTES_MAX) : null;
      request.meter?.(deps.memory.forConnection());
      return await (body ? callReply(request, body, deps) : fileReply(request, deps));
    } catch (thrown) {
      if (request.signal.aborted) throw thrown;
      counters.failures++;
      const error = publicError(thrown, (cause) =>
        onEvent({ kind: "edgeFailed", peer, error: cause }),
      );
      if (!isCall) return fileFailure(error, reason !== null);
      const answer = { ...deps.target().routing, failure: failureOf(error) };
      return stretchesReply(documentStretch(answer, deps.crc));
    }
  };
  return (request) => {
    const isCall = request.path === EDGE_PATH && request.method === "POST";
    if (!isCall && !request.path.startsWith(`${FILES_PATH}/`)) return null;
    // A page of another origin may read why it is refused, which is all that it gets.
    return serve(request, isCall)
      .then((reply) => (isCall || deps.allowsAllOrigins ? reply : forOwnPages(reply, request)))
      .then((reply) => withCors(reply, request.headers.origin));
  };
}
