/**
 * Lets a standby pass requests on to the leader, for a load balancer in front of all masters.
 * @module
 */
import { once } from "node:events";
import { type IncomingHttpHeaders, type IncomingMessage, request as send } from "node:http";
import { dial, type Encryption } from "../../network/tls/dial.ts";
import { FOR_ANYBODY, type WebHandler, type WebReply, type WebRequest } from "./server.ts";

/** Two masters may take each other for the leader for a moment. */
export const FORWARDED = "x-rockpool-forwarded";
const HOP_BY_HOP = new Set(["connection", "keep-alive", "transfer-encoding", "upgrade", "expect"]);

export type Forwarding = {
  /** "host:port" of the leader's web port; null to answer here. */
  readonly target: () => string | null;
  readonly tls: () => Encryption;
};

function endToEnd(headers: IncomingHttpHeaders): Record<string, string> {
  const kept = Object.entries(headers).filter(([name]) => !HOP_BY_HOP.has(name));
  return Object.fromEntries(kept.map(([name, value]) => [name, String(value)]));
}

async function forward(request: WebRequest, target: string, tls: Encryption): Promise<WebReply> {
  const { method, path, search, headers, body, signal } = request;
  const colon = target.lastIndexOf(":");
  const address = {
    host: target.slice(0, colon).replace(/^\[|\]$/g, ""),
    port: Number(target.slice(colon + 1)),
  };
  const outgoing = send({
    method,
    signal,
    path: encodeURI(path) + search,
    headers: { ...endToEnd(headers), [FORWARDED]: "1" },
    createConnection: () => dial(address, tls),
  });
  outgoing.on("error", () => undefined); // once the answer has begun, its body reports it
  body.pipe(outgoing);
  const [answer] = (await once(outgoing, "response")) as [IncomingMessage];
  const contentType = answer.headers["content-type"] ?? "application/octet-stream";
  return {
    status: answer.statusCode ?? 502,
    contentType,
    body: answer,
    headers: endToEnd(answer.headers),
  };
}

/**
 * Forwards what `handle` refuses with 503. The leader trusts this master, so the login must be
 * checked before, and requests without one stay here.
 */
export function forwardingToLeader(handle: WebHandler, { target, tls }: Forwarding): WebHandler {
  return async (request) => {
    const leader =
      FORWARDED in request.headers || request.isAnonymous || FOR_ANYBODY.includes(request.path)
        ? null
        : target();
    const reply = await handle(request);
    if (leader === null || reply?.status !== 503) return reply;
    return forward(request, leader, tls()).catch(() => reply);
  };
}
