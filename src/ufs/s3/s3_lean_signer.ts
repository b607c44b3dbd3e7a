/**
 * Signs requests by AWS Signature Version 4. The SDK's signer takes several times the CPU,
 * since it clones the request and hashes asynchronously.
 * @module
 */
import { createHash, createHmac } from "node:crypto";

export type Credentials = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
};
/** Path and query are in canonical form, and the names of headers in lower case. */
export type LeanRequest = {
  readonly method: "GET" | "HEAD" | "PUT";
  readonly path: string;
  readonly query: string;
  readonly headers: Record<string, string>;
};

export const BODY_HASH = "x-amz-content-sha256";
const ALGORITHM = "AWS4-HMAC-SHA256";
const sha256 = (text: string) => createHash("sha256").update(text).digest("hex");
const hmac = (key: string | Buffer, text: string) => createHmac("sha256", key).update(text);
const NO_BODY = sha256("");

export class LeanSigner {
  readonly #region: string;
  #derived = { secret: "", scope: "", key: "" as string | Buffer };

  constructor(region: string) {
    this.#region = region;
  }

  /** Adds the signature to the request's headers, which have the hash of a body already. */
  sign({ method, path, query, headers }: LeanRequest, credentials: Credentials, nowMs: number) {
    const { accessKeyId, secretAccessKey, sessionToken } = credentials;
    const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, "");
    const scope = `${time.slice(0, 8)}/${this.#region}/s3/aws4_request`;
    headers["x-amz-date"] = time;
    headers[BODY_HASH] ??= NO_BODY;
    if (sessionToken) headers["x-amz-security-token"] = sessionToken;
    const names = Object.keys(headers)
      .filter((name) => name !== "user-agent")
      .sort();
    const lines = names.map((name) => `${name}:${headers[name]}\n`).join("");
    const signed = names.join(";");
    const digest = sha256(
      `${method}\n${path}\n${query}\n${lines}\n${signed}\n${headers[BODY_HASH]}`,
    );
    const key = this.#keyFor(secretAccessKey, scope);
    const signature = hmac(key, `${ALGORITHM}\n${time}\n${scope}\n${digest}`).digest("hex");
    headers["authorization"] =
      `${ALGORITHM} Credential=${accessKeyId}/${scope}, SignedHeaders=${signed}, Signature=${signature}`;
  }

  #keyFor(secret: string, scope: string): string | Buffer {
    if (this.#derived.secret !== secret || this.#derived.scope !== scope) {
      let key: string | Buffer = `AWS4${secret}`;
      for (const part of scope.split("/")) key = hmac(key, part).digest();
      this.#derived = { secret, scope, key };
    }
    return this.#derived.key;
  }
}
