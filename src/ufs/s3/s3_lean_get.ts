/**
 * Sends GETs past the SDK's middleware, which costs more CPU than a small object's transfer.
 *
 * The SDK still decides everything: a GET that it has completed is the template for the next ones,
 * which use its signer, credentials and connections. Anything but a success drops the template, so
 * the SDK repeats that request, and does all retrying and error handling.
 * @module
 */
import type { Readable } from "node:stream";
import type { S3Client } from "@aws-sdk/client-s3";
import { uriEncode } from "../../common/uri_encode.ts";
import type { PinnedAnswer } from "./s3_pinned_read.ts";

type Signer = Awaited<ReturnType<S3Client["config"]["signer"]>>;
type Request = Parameters<Signer["sign"]>[0];
type Response = {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Readable;
};

/** The path of `request` ends before the key. */
type Template = {
  readonly request: Request;
  readonly signer: Signer;
  readonly signingRegion: string;
};

/** Access points and directory buckets are signed in other ways. */
const PLAIN_SIGNATURE = /^AWS4-HMAC-SHA256 Credential=\S*\/\d{8}\/([^/]+)\/s3\/aws4_request/;
const CONSTANT_HEADER = /^(host|user-agent|x-amz-request-payer)$/i;
const THROTTLED = [429, 503];

function encodedKey(key: string): string {
  return uriEncode(key).replaceAll("%2F", "/");
}

export class LeanGets {
  readonly #config: S3Client["config"];
  #template: Template | null = null;

  constructor(client: S3Client) {
    this.#config = client.config;
    client.middlewareStack.add(
      (next, { commandName }) =>
        async (args) => {
          const result = await next(args);
          const isRange = (result.response as Response).statusCode === 206;
          if (commandName === "GetObjectCommand" && isRange && this.#template === null)
            await this.#learn(args.request as Request, (args.input as { Key: string }).Key);
          return result;
        },
      { step: "deserialize", name: "templateLearner", priority: "high" },
    );
  }

  async #learn(sent: Request, key: string): Promise<void> {
    const signingRegion = PLAIN_SIGNATURE.exec(sent.headers["authorization"] ?? "")?.[1];
    const suffix = encodedKey(key);
    if (signingRegion === undefined || !sent.path.endsWith(`/${suffix}`)) return;
    const constant = Object.entries(sent.headers).filter(([name]) => CONSTANT_HEADER.test(name));
    const path = sent.path.slice(0, -suffix.length);
    const request = { ...sent, path, headers: Object.fromEntries(constant) };
    this.#template = { request, signingRegion, signer: await this.#config.signer() };
  }

  /** @returns null when the SDK must send the request */
  async get(
    key: string,
    headers: Readonly<Record<string, string>>,
    { signal, onRetried }: { readonly signal: AbortSignal | undefined; onRetried(): void },
  ): Promise<PinnedAnswer | null> {
    if (this.#template === null) return null;
    const response = await this.#send(this.#template, key, headers, signal).catch(() => null);
    if (response?.statusCode === 206)
      return {
        Body: response.body,
        ETag: response.headers["etag"],
        ContentRange: response.headers["content-range"],
        ContentLength: Number(response.headers["content-length"]),
        $metadata: {},
      };
    response?.body.destroy();
    if (THROTTLED.includes(response?.statusCode ?? 0)) onRetried();
    if (signal?.aborted !== true) this.#template = null;
    return null;
  }

  async #send(
    { request, signer, signingRegion }: Template,
    key: string,
    headers: Readonly<Record<string, string>>,
    abortSignal: AbortSignal | undefined,
  ): Promise<Response> {
    const { requestHandler, systemClockOffset } = this.#config;
    const signed = await signer.sign(
      {
        ...request,
        path: request.path + encodedKey(key),
        headers: { ...request.headers, ...headers },
      },
      {
        signingRegion,
        signingService: "s3",
        signingDate: new Date(Date.now() + systemClockOffset),
      },
    );
    return (await requestHandler.handle(signed, abortSignal && { abortSignal })).response;
  }
}
