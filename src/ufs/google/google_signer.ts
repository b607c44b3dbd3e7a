/**
 * Signs requests to Google Cloud Storage: with a token of a Google account, or with an HMAC key.
 * @module
 */
import { createHash, createHmac } from "node:crypto";
import { uriEncode } from "../../base/common/uri_encode.ts";
import { cachedTokens } from "../access_tokens.ts";
import type { StoreRequest } from "../s3/s3_dialect.ts";
import { googleLogin } from "./google_login.ts";

export type GoogleCredentials =
  | { readonly kind: "hmac"; readonly accessKeyId: string; readonly secret: string }
  /** A service account's key, a user's login, or a workload identity federation. */
  | { readonly kind: "file"; readonly path: string }
  /** Application Default Credentials, such as the identity of the VM or pod. */
  | { readonly kind: "default" };

const ALGORITHM = "GOOG4-HMAC-SHA256";
const UNSIGNED = "UNSIGNED-PAYLOAD";
/** Headers that proxies do not change. */
const SIGNED = /^(host|content-type|content-md5|x-goog-.*)$/;

export function googleSigner(
  credentials: GoogleCredentials,
): (request: StoreRequest) => Promise<void> {
  if (credentials.kind === "hmac")
    return async (request) => signByKey(request, credentials, new Date());
  const path = credentials.kind === "file" ? credentials.path : null;
  const token = cachedTokens(() => googleLogin(path));
  return async ({ headers }) => {
    // The SDK has signed with a key that does not exist.
    for (const name of ["x-goog-date", "x-goog-content-sha256"]) delete headers[name];
    headers["authorization"] = `Bearer ${await token()}`;
  };
}

const hmac = (key: string | Uint8Array, text: string) =>
  createHmac("sha256", key).update(text).digest();

function canonicalQuery(query: StoreRequest["query"] = {}): string {
  return Object.entries(query)
    .flatMap(([name, value]) =>
      [value ?? ""].flat().map((one) => [uriEncode(name), uriEncode(one)]),
    )
    .map(([name, value]) => `${name}=${value}`)
    .sort()
    .join("&");
}

/** The signature of version 4: Amazon's, with Google's names. */
function signByKey(
  request: StoreRequest,
  { accessKeyId, secret }: Extract<GoogleCredentials, { readonly kind: "hmac" }>,
  now: Date,
): void {
  const { method, path, query, headers } = request;
  const timestamp = now.toISOString().replace(/[-:]|\.\d+/g, "");
  const scope = [timestamp.slice(0, 8), "auto", "storage", "goog4_request"];
  headers["x-goog-date"] = timestamp;
  headers["x-goog-content-sha256"] = UNSIGNED; // Content-MD5, which is signed, covers the body
  const signed = Object.entries(headers)
    .map(([name, value]) => [name.toLowerCase(), value.trim().replace(/ +/g, " ")] as const)
    .filter(([name]) => SIGNED.test(name))
    .sort(([one], [other]) => (one < other ? -1 : 1));
  const names = signed.map(([name]) => name).join(";");
  const lines = signed.map(([name, value]) => `${name}:${value}\n`).join("");
  const canonical = [method, path, canonicalQuery(query), lines, names, UNSIGNED].join("\n");
  const digest = createHash("sha256").update(canonical).digest("hex");
  const key = scope.reduce<string | Buffer>((made, part) => hmac(made, part), `GOOG4${secret}`);
  const signature = hmac(key, [ALGORITHM, timestamp, scope.join("/"), digest].join("\n"));
  const credential = `${accessKeyId}/${scope.join("/")}`;
  headers["authorization"] =
    `${ALGORITHM} Credential=${credential}, SignedHeaders=${names}, Signature=${signature.toString("hex")}`;
}
