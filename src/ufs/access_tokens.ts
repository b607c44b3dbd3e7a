/**
 * Caches the OAuth access token of a cloud identity, and renews it before it expires.
 * @module
 */
import { within } from "../base/world/waiting.ts";
import { StoreError } from "./store_error.ts";

export type AccessToken = { readonly text: string; readonly expiresMs: number };

/** Timeout of a login. */
export const LOGIN_TIMEOUT_MS = 15_000;
/** Below the five minutes before expiry at which providers stop returning their cached token. */
const RENEWAL_MARGIN_MS = 180_000;
/** A token must outlast its request, and some clock skew. */
const USABLE_MIN_MS = 30_000;

/** @returns a source of tokens. Concurrent callers share one login; failures are not cached. */
export function cachedTokens(login: () => Promise<AccessToken>): () => Promise<string> {
  let token: AccessToken | null = null;
  let renewal: Promise<AccessToken> | null = null;
  const renew = () => {
    renewal ??= withTimeout(login())
      .then((renewed) => {
        token = renewed;
        return renewed;
      })
      .finally(() => {
        renewal = null;
      });
    return renewal;
  };
  return async () => {
    const leftMs = (token?.expiresMs ?? 0) - Date.now();
    if (token === null || leftMs < USABLE_MIN_MS) return (await renew()).text;
    if (leftMs < RENEWAL_MARGIN_MS) renew().catch(() => {}); // a later call tries again
    return token.text;
  };
}

/** The vendors' libraries make some requests without a timeout, and all callers would wait. */
function withTimeout(login: Promise<AccessToken>): Promise<AccessToken> {
  const message = `No token from the identity provider within ${LOGIN_TIMEOUT_MS / 1000} s`;
  const remedy = "Check the connection to it; outside the cloud, set the store's credentials";
  return within(
    login,
    LOGIN_TIMEOUT_MS,
    () => new StoreError("UNAVAILABLE", message, remedy, true),
  );
}
