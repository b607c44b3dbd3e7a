/**
 * Logins on the web ports for those who have the cluster key, as `purpose.expiry.HMAC-SHA256`.
 *
 * A command signs a link. Links end up in terminals and logs, so they last only minutes, and a
 * browser exchanges one for a session.
 * @module
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import { type ClusterKey, clusterKeyIn } from "./cluster_key.ts";

const LINK_MINUTES = 10;
/** How long a browser stays logged in by a link or a password. */
export const SESSION_MS = 12 * 3_600_000;

type Purpose = "link" | "session";

function signed(purpose: Purpose, expiresMs: number, { webSecret }: ClusterKey): string {
  const text = `${purpose}.${Math.floor(expiresMs)}`;
  return `${text}.${createHmac("sha256", webSecret).update(text).digest("base64url")}`;
}

/** @param base the URL of a web port. @returns no line for an account without the key */
export function loginLines(folder: string, base: string, nowMs = Date.now()): readonly string[] {
  const key = clusterKeyIn(folder);
  if (key === null) return [];
  const link = signed("link", nowMs + LINK_MINUTES * 60_000, key);
  return [`Log in to the web UI, within ${LINK_MINUTES} minutes: ${base}/login?link=${link}`];
}

export const withoutLoginLines = (text: string) =>
  text.replace(/^Log in to the web UI, .*\n/gm, "");

export class OwnerLogins {
  readonly #folder: string;
  readonly #nowMs: () => number;

  /** @param folder that of the cluster key */
  constructor(folder: string, nowMs: () => number) {
    this.#folder = folder;
    this.#nowMs = nowMs;
  }

  /** @returns null for a link that is wrong, or too old */
  sessionFor(link: string): string | null {
    const key = this.#signerOf("link", link);
    return key && signed("session", this.#nowMs() + SESSION_MS, key);
  }

  isSession(token: string): boolean {
    return this.#signerOf("session", token) !== null;
  }

  #signerOf(purpose: Purpose, token: string): ClusterKey | null {
    const expiresMs = Number(token.split(".")[1]);
    const key = expiresMs > this.#nowMs() ? clusterKeyIn(this.#folder) : null;
    if (key === null) return null;
    const [given, right] = [Buffer.from(token), Buffer.from(signed(purpose, expiresMs, key))];
    return given.length === right.length && timingSafeEqual(given, right) ? key : null;
  }
}
