/**
 * Decides which requests may read or change something over the web port. Allowed are programs, and
 * pages that this process itself served.
 *
 * A browser is logged in by its cookie, or by its account. So pages of other sites that it shows
 * must be unable to read or change anything. Browsers do not let such a page read answers from
 * another origin, or send the accepted content types without asking first, which is refused. The
 * page's site is visible in `Origin` and `Sec-Fetch-Site`, and in `Host` if it directs its own name
 * to our address.
 * @module
 */
import { isIP } from "node:net";
import { FOR_ANYBODY, plainText, type WebReply, type WebRequest } from "./server.ts";

export type ActionGuard = {
  /** `rockpool.web.actions.enabled`. */
  readonly isEnabled: boolean;
  /** Names of this process, without ports. IP addresses and localhost are always allowed. */
  readonly allowedHosts: () => readonly string[];
};

const CONTENT_TYPES = ["application/json", "application/octet-stream"];

/** Host and port of an authority; null when it is invalid. */
function partsOf(authority: string): { readonly name: string; readonly host: string } | null {
  try {
    const { hostname, host, username } = new URL(`http://${authority}`);
    if (username !== "" || authority.includes("/")) return null;
    return { name: plainName(hostname.replace(/^\[|\]$/g, "")), host };
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}

/** Removes a final dot, which only marks a name as complete. */
const plainName = (name: string) => name.toLowerCase().replace(/\.$/, "");

export function originHost(origin: string): string | null {
  return /^https?:\/\//.test(origin)
    ? (partsOf(origin.replace(/^https?:\/\//, ""))?.host ?? null)
    : null;
}

/**
 * Checks the `Host` header. Returns the host if it is a name of this process, and otherwise the
 * reason for a refusal.
 */
export function hostOf(
  header: string | undefined,
  guard: Pick<ActionGuard, "allowedHosts">,
): { readonly host: string } | { readonly refusal: string; readonly status: 400 | 403 } {
  const here = partsOf(header ?? "");
  if (here === null) return { refusal: "The request has no host", status: 400 };
  const isKnown =
    isIP(here.name) !== 0 ||
    here.name === "localhost" ||
    guard.allowedHosts().some((name) => plainName(name) === here.name);
  if (isKnown) return { host: here.host };
  return {
    refusal: `Nobody told this process that it is ${here.name}: add the name to rockpool.web.allowed.hosts`,
    status: 403,
  };
}

/**
 * Checks that every request must pass.
 * @returns the refusal as a reply; null when the request is allowed
 */
export function nameRefusal({ headers, path }: WebRequest, guard: ActionGuard): WebReply | null {
  // Browsers always send a host, so a request without one comes from a program.
  if (headers.host === undefined || FOR_ANYBODY.includes(path)) return null;
  const here = hostOf(headers.host, guard);
  return "refusal" in here ? plainText(here.status, here.refusal) : null;
}

/**
 * Checks for requests that change something. @returns the refusal as a reply; null when the request
 * is allowed
 */
export function refusalOf(request: WebRequest, guard: ActionGuard): WebReply | null {
  const { method, headers } = request;
  if (!guard.isEnabled)
    return plainText(403, "Actions over the web are off (rockpool.web.actions.enabled=false)");
  if (method !== "POST") return { ...plainText(405, "Use POST"), headers: { allow: "POST" } };
  const contentType = (headers["content-type"] ?? "").split(";", 1)[0]?.trim().toLowerCase() ?? "";
  if (!CONTENT_TYPES.includes(contentType))
    return plainText(415, `Send a content-type of ${CONTENT_TYPES.join(" or ")}`);
  const here = hostOf(headers.host, guard);
  if ("refusal" in here) return plainText(here.status, here.refusal);
  return isForeign(request, here.host)
    ? plainText(403, "Only pages of this process may do that")
    : null;
}

/** True for requests of web pages that this process did not serve. */
export function isForeign({ headers }: WebRequest, host: string): boolean {
  const site = headers["sec-fetch-site"];
  const { origin } = headers;
  return (
    (site !== undefined && site !== "same-origin") ||
    (origin !== undefined && originHost(origin) !== host)
  );
}
