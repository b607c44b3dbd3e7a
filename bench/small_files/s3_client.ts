/**
 * A small client of S3, which costs little CPU beside the servers that it measures.
 * @module
 */
import { createHmac } from "node:crypto";
import { Agent, request } from "node:http";
import { canonicalRequest, sha256Hex, signingKey } from "../../src/front_ends/s3/auth/signature.ts";
import { parseRequest } from "../../src/front_ends/s3/request.ts";

const REGION = "us-east-1";
const PAYLOAD = "UNSIGNED-PAYLOAD";

export type S3Place = {
  /** With the path below which the server has its buckets. */
  readonly endpoint: string;
  readonly accessKey: string;
  readonly secret: string;
};

export class S3Client {
  readonly #place: S3Place;
  readonly #url: URL;
  readonly #agent = new Agent({ keepAlive: true });

  constructor(place: S3Place) {
    this.#place = place;
    this.#url = new URL(place.endpoint);
  }

  #headers(method: string, path: string): Record<string, string> {
    const timestamp = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
    const day = timestamp.slice(0, 8);
    const scope = `${day}/${REGION}/s3/aws4_request`;
    const headers = {
      host: this.#url.host,
      "x-amz-content-sha256": PAYLOAD,
      "x-amz-date": timestamp,
    };
    const names = Object.keys(headers);
    const asked = parseRequest(method, path, Object.entries(headers).flat(), []);
    const hash = sha256Hex(canonicalRequest(asked, names, PAYLOAD));
    const { accessKey, secret } = this.#place;
    const signature = createHmac("sha256", signingKey(secret, [day, REGION, "s3"]))
      .update(["AWS4-HMAC-SHA256", timestamp, scope, hash].join("\n"))
      .digest("hex");
    const signed = `SignedHeaders=${names.join(";")}, Signature=${signature}`;
    const authorization = `AWS4-HMAC-SHA256 Credential=${accessKey}/${scope}, ${signed}`;
    return { ...headers, authorization };
  }

  /** @param target bucket, key and query. @returns the length of the answer */
  send(method: string, target: string, body?: Uint8Array): Promise<number> {
    const path = `${this.#url.pathname.replace(/\/$/, "")}/${target}`;
    const headers = { ...this.#headers(method, path), "content-length": body?.length ?? 0 };
    const { hostname, port } = this.#url;
    return new Promise((resolve, reject) => {
      const sent = request({ hostname, port, method, path, headers, agent: this.#agent });
      sent.once("error", reject);
      sent.once("response", (answer) => {
        let lengthBytes = 0;
        let text = "";
        const isGood = (answer.statusCode ?? 500) < 300;
        answer.on("data", (bytes: Buffer) => {
          lengthBytes += bytes.length;
          if (!isGood) text += bytes.toString();
        });
        answer.once("error", reject);
        answer.once("end", () => {
          if (isGood) resolve(lengthBytes);
          else reject(new Error(`${method} ${path}: ${answer.statusCode} ${text}`));
        });
      });
      sent.end(body);
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}
