/**
 * Checks the `Host` and `Origin` of an edge request.
 * @module
 */
import type { IncomingHttpHeaders } from "node:http";
import { EdgeKeys } from "../../base/conf/edge_keys.ts";
import { hostOf, originHost } from "../web/guard.ts";

/**
 * Why a request is refused: browsers send the origin of the page, which must be allowed; other
 * clients send none.
 */
export function edgeRefusal(
  headers: IncomingHttpHeaders,
  origins: readonly string[],
  allowedHosts: () => readonly string[],
): string | null {
  const here = hostOf(headers.host, { allowedHosts });
  if ("refusal" in here) return here.refusal;
  const { origin } = headers;
  if (origin === undefined || origins.includes("*") || origins.includes(origin)) return null;
  if (originHost(origin) === here.host) return null;
  return `Pages of ${origin} may not connect: add it to ${EdgeKeys.edgeAllowedOrigins.key}`;
}
