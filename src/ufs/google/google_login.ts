/**
 * Gets access tokens for Google Cloud Storage from google-auth-library, which is loaded on demand.
 * @module
 */

import { createPrivateKey } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { AuthClient, GoogleAuth, JWTInput } from "google-auth-library";
import { decodeValues } from "../../base/common/decode_text.ts";
import { messageOf } from "../../base/common/errors.ts";
import { type AccessToken, LOGIN_TIMEOUT_MS } from "../access_tokens.ts";
import { StoreError } from "../store_error.ts";

const SCOPE = "https://www.googleapis.com/auth/devstorage.read_write";
const DEFAULT_TOKEN_URL = "https://oauth2.googleapis.com/token";
/** Assumed when the provider states no expiry. */
const LIFETIME_MS = 3_600_000;

type CredentialFile = JWTInput & { readonly token_uri?: string };

/**
 * @param path a credential file, read for each token so that it can be rotated; null for
 * Application Default Credentials, such as the identity of the VM or pod
 * @throws StoreError, always a passing one: changes wait until the login works again
 */
export async function googleLogin(path: string | null): Promise<AccessToken> {
  const { GoogleAuth } = await import("google-auth-library");
  const source = path ?? "the environment";
  const auth = new GoogleAuth({
    scopes: [SCOPE],
    projectId: "-", // buckets need none, and the library would run gcloud to find it
    clientOptions: { transporterOptions: { timeout: LOGIN_TIMEOUT_MS } },
  });
  const client = await (path === null ? auth.getClient() : clientOfFile(auth, path)).catch(
    (error: unknown) => {
      throw unusable(source, error);
    },
  );
  try {
    const { token } = await client.getAccessToken();
    if (!token) throw new Error("the response has no access token");
    return { text: token, expiresMs: client.credentials.expiry_date ?? Date.now() + LIFETIME_MS };
  } catch (error) {
    throw loginFailed(source, error);
  }
}

async function clientOfFile(auth: GoogleAuth, path: string): Promise<AuthClient> {
  const file: CredentialFile = JSON.parse(decodeValues(await readFile(path), path));
  if (file.private_key !== undefined) createPrivateKey(file.private_key); // throws unless it is PEM
  const client = auth.fromJSON(file, { transporterOptions: { timeout: LOGIN_TIMEOUT_MS } });
  // The library ignores `token_uri`, by which a key file names a private endpoint.
  const url = new URL(file.token_uri ?? DEFAULT_TOKEN_URL);
  client.transporter.interceptors.request.add({
    resolved: async (request) =>
      request.url.href === DEFAULT_TOKEN_URL ? { ...request, url } : request,
  });
  return client;
}

function unusable(source: string, error: unknown): StoreError {
  // The parser's message quotes the file.
  const reason = error instanceof SyntaxError ? "the file is not JSON" : messageOf(error);
  return new StoreError(
    "INVALID_ARGUMENT",
    `The Google credentials in ${source} cannot be used: ${reason}`,
    "Give the VM or pod a service account, set fs.gcs.credential.path to a JSON credential file, or set fs.gcs.accessKeyId and fs.gcs.secretAccessKey to an HMAC key",
    true,
  );
}

function loginFailed(source: string, error: unknown): StoreError {
  const status = error instanceof Error && "status" in error ? Number(error.status) : 0;
  const isRefused = status >= 400 && status < 500 && status !== 429;
  return new StoreError(
    isRefused ? "PERMISSION_DENIED" : "UNAVAILABLE",
    `No token for the Google credentials in ${source}: ${messageOf(error)}`,
    isRefused
      ? "Check that the service account and its key or identity binding are valid, and the clock of this machine"
      : "It is tried again; check the connection to Google's token service",
    true,
  );
}
