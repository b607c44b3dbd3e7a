/**
 * `GET /edge/files/PATH`: a file for any HTTP client. The token is in `Authorization`, or in the
 * query of a link.
 * @module
 */
import type { Span } from "../../base/common/byte_ranges.ts";
import { isRockpoolError, type RockpoolError } from "../../base/common/errors.ts";
import { NO_CONTENT_POLICY, plainText, type WebReply, type WebRequest } from "../web/server.ts";
import { FILES_PATH } from "./frame.ts";
import {
  type Answer,
  answerOf,
  HTTP_STATUSES,
  headersOf,
  preflightHeaders,
  selectionOf,
} from "./http_rules.ts";
import { Overloaded } from "./memory_budget.ts";
import type { OpenRead } from "./open_read.ts";
import type { EdgeCounters } from "./ports.ts";
import type { CallTarget } from "./single_calls.ts";
import { bearerOf } from "./tokens.ts";

const PLAYED_TYPE = /^(audio|video)\/[\w.-]+(;[^,]*)?$/i;
/** A browser's player loads its URL again, which a sandbox would make a foreign one. */
const PLAYER_POLICY = "default-src 'none'; media-src 'self'; frame-ancestors 'none'";

type Deps = {
  readonly target: () => CallTarget;
  readonly counters: EdgeCounters;
};

/** @param first the read that has come with the head; it is used if it has the first span */
async function* bodyOf(
  { body }: Answer,
  first: OpenRead,
  reopen: (span: Span) => Promise<OpenRead>,
  { counters }: Deps,
) {
  let unused: OpenRead | null = first;
  for (const part of body) {
    if (typeof part === "string") {
      yield Buffer.from(part);
      continue;
    }
    const fits = unused?.head.offset === part.offset && unused.head.length === part.length;
    const read: OpenRead = fits && unused ? unused : await reopen(part);
    unused = null;
    try {
      for await (const chunk of read.chunks) {
        counters.bytesSent += chunk.bytes.length;
        yield chunk.bytes;
      }
    } finally {
      await read.close();
    }
  }
}

export async function fileReply(request: WebRequest, deps: Deps): Promise<WebReply> {
  const { verb = request.method, headers, query, signal } = request;
  if (verb === "OPTIONS") {
    const allowed = preflightHeaders(headers["access-control-request-headers"]);
    return { status: 204, contentType: "text/plain", body: "", headers: allowed };
  }
  if (verb === "POST")
    return { ...plainText(405, "Files are read with GET"), headers: { allow: "GET, HEAD" } };
  const token = query.get("token") ?? bearerOf(headers);
  const caller = { token, isForwarded: false, signal, disconnect: () => request.disconnect?.() };
  const path = request.path.slice(FILES_PATH.length);
  const select = selectionOf(verb, (name) => headers[name]);
  const { calls } = deps.target();
  const open = () => calls.read(caller, { op: "read", path, select, headers: true });
  // The first try may be what shows that the file has changed in its store.
  const first = await open().catch((error: unknown) => {
    if (isRockpoolError(error, "ABORTED")) return open();
    throw error;
  });
  const { status, version = "" } = first.head;
  const reopen = (span: Span) =>
    calls.read(caller, { op: "read", path, id: status.id, version, ...span });
  const described: Record<string, string> = headersOf(first.head);
  // Shared caches know nothing of permissions, nor of a link's expiry.
  described["cache-control"] = first.head.lacksHeaders ? "no-store" : "private, no-cache";
  const isPlayed = PLAYED_TYPE.test(described["content-type"] ?? "");
  described["content-security-policy"] = isPlayed ? PLAYER_POLICY : NO_CONTENT_POLICY;
  const answer = answerOf(select, status, described);
  return {
    status: answer.code,
    contentType: null,
    body: { pieces: bodyOf(answer, first, reopen, deps), close: first.close },
    headers: answer.headers,
  };
}

/** Names no paths and no owners, since links are public. @param isOwn the message has neither */
export function fileFailure(error: RockpoolError, isOwn: boolean): WebReply {
  const [code, text] = HTTP_STATUSES[error.status] ?? [502, "Bad gateway"];
  if (error.status === "UNAUTHENTICATED")
    return { ...plainText(401, error.message), headers: { "www-authenticate": "Bearer" } };
  const reply = plainText(code, isOwn || error instanceof Overloaded ? error.message : text);
  return code === 503 ? { ...reply, headers: { "retry-after": "1" } } : reply;
}
