/**
 * The two calls of SQS that a consumer needs, in its JSON protocol. Loaded on demand, like the SDK.
 * @module
 */
import { buffer } from "node:stream/consumers";
import { S3Client } from "@aws-sdk/client-s3";
import { SignatureV4 } from "@smithy/signature-v4";
import { RockpoolError } from "../../base/common/errors.ts";
import { accessConfig, hideNodeWarning } from "./s3_access.ts";
import { fieldAt } from "./s3_events.ts";
import { DEFAULT_REGION } from "./s3_region.ts";
import type { S3Options } from "./s3_types.ts";

export type SqsMessage = { readonly body: string; readonly receipt: string };

/** The most that SQS allows. */
const RECEIVE = { MaxNumberOfMessages: 10, WaitTimeSeconds: 20 };
const SILENCE_MAX_MS = 30_000;
const REGION_IN_HOST = /(?:^|\.)([a-z]{2}(?:-[a-z]+)+-\d+)\./;

export class SqsQueue {
  readonly #url: URL;
  /** Gives the queue the same credentials, proxy and CAs as a bucket. */
  readonly #config: S3Client["config"];
  readonly #signer: SignatureV4;

  constructor(url: URL, options: Pick<S3Options, "credentials" | "region" | "proxy">) {
    const region = REGION_IN_HOST.exec(url.hostname)?.[1] ?? options.region ?? DEFAULT_REGION;
    const access = accessConfig({
      ...options,
      bucket: "",
      endpoint: url.origin,
      isAnonymous: false,
      silenceMaxMs: SILENCE_MAX_MS,
    });
    hideNodeWarning();
    this.#url = url;
    this.#config = new S3Client({ ...access, region }).config;
    const { credentials, sha256 } = this.#config;
    this.#signer = new SignatureV4({ service: "sqs", region, credentials, sha256 });
  }

  /** Waits up to 20 s for a message. It is delivered again unless it is deleted. */
  async receive(signal: AbortSignal): Promise<readonly SqsMessage[]> {
    const messages = fieldAt(await this.#call("ReceiveMessage", RECEIVE, signal), "Messages");
    return (Array.isArray(messages) ? messages : []).map((message) => ({
      body: String(fieldAt(message, "Body")),
      receipt: String(fieldAt(message, "ReceiptHandle")),
    }));
  }

  async delete(messages: readonly SqsMessage[], signal: AbortSignal): Promise<void> {
    const Entries = messages.map(({ receipt }, at) => ({ Id: String(at), ReceiptHandle: receipt }));
    if (Entries.length > 0) await this.#call("DeleteMessageBatch", { Entries }, signal);
  }

  async #call(action: string, input: object, abortSignal: AbortSignal): Promise<unknown> {
    const { href, protocol, host, hostname, port } = this.#url;
    const request = await this.#signer.sign({
      method: "POST",
      protocol,
      hostname,
      ...(port !== "" && { port: Number(port) }),
      path: "/",
      headers: {
        host,
        "content-type": "application/x-amz-json-1.0",
        "x-amz-target": `AmazonSQS.${action}`,
      },
      body: JSON.stringify({ QueueUrl: href, ...input }),
    });
    const { response } = await this.#config.requestHandler.handle(request, { abortSignal });
    const text = (await buffer(response.body)).toString();
    if (response.statusCode === 200) return JSON.parse(text);
    // The rest of the answer may repeat the request, with its session token.
    const code = /(?:"__type":\s*"(?:[^"#]*#)?|<Code>)([\w.]+)/.exec(text)?.[1] ?? "";
    throw new RockpoolError(
      "UNAVAILABLE",
      `${href} answers ${action} with ${response.statusCode} ${code}`,
      "Check the queue's URL, and that the masters' keys allow sqs:ReceiveMessage and sqs:DeleteMessage",
    );
  }
}
