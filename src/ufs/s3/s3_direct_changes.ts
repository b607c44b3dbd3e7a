/**
 * Sends small PUTs and single DELETEs past the SDK (s3_template.ts).
 *
 * Unlike reads, most changes cannot simply be sent again. So one is left to the SDK only if it was
 * not sent, or was rejected in a way that may blame its form. Any other failure is thrown as the
 * SDK would throw it.
 * @module
 */
import type { PutObjectCommandInput, S3Client } from "@aws-sdk/client-s3";
import type { WholeAnswer } from "../http_answers.ts";
import type { Failure } from "../http_connection.ts";
import type { Asking } from "../http_pool.ts";
import { errorOfAnswer, errorOfStatus, isPassingError, isProxyPage } from "./s3_errors.ts";
import { bare } from "./s3_listing.ts";
import { type OnModeChange, StoreFeature } from "./s3_mode.ts";
import { type ObjectRequest, onAccepted, type Template, type Templates } from "./s3_template.ts";

/** The SDK follows a bucket to its region, and finds a checksum that the store takes. */
const REFUSALS = [301, 307, 400, 403, 405, 411, 501];
/** One may have a passing cause, such as a changed policy. */
const REFUSALS_MAX = 2;

/** The fields of a PutObject that are sent as they are. One with any other is left to the SDK. */
const HEADER_OF_FIELD: Readonly<Record<string, string>> = {
  ContentType: "content-type",
  CacheControl: "cache-control",
  ContentDisposition: "content-disposition",
  ContentEncoding: "content-encoding",
  ContentLanguage: "content-language",
  IfMatch: "if-match",
  IfNoneMatch: "if-none-match",
  Tagging: "x-amz-tagging",
  ServerSideEncryption: "x-amz-server-side-encryption",
  SSEKMSKeyId: "x-amz-server-side-encryption-aws-kms-key-id",
  SSEKMSEncryptionContext: "x-amz-server-side-encryption-context",
  BucketKeyEnabled: "x-amz-server-side-encryption-bucket-key-enabled",
} satisfies { [Field in keyof PutObjectCommandInput]?: string };

export type Changing = Asking & {
  /** Whether the SDK may send it again after any failure. Default: false. */
  readonly isRepeatable?: boolean;
};
export type PutInput = Omit<PutObjectCommandInput, "Body"> & { readonly Key: string };

export class DirectChanges {
  readonly #templates: Templates;
  readonly #onRequest: () => void;
  /** Each change would be sent twice to a store that takes only those of the SDK. */
  readonly #direct: StoreFeature;
  /** By method. */
  readonly #learned = new Map<string, Template | null>();
  #refusalCount = 0;

  constructor(
    clients: readonly S3Client[],
    templates: Templates,
    onRequest = () => {},
    onModeChange?: OnModeChange,
  ) {
    this.#templates = templates;
    this.#onRequest = onRequest;
    this.#direct = new StoreFeature("directChanges", onModeChange);
    for (const client of clients)
      onAccepted(client, /^(Put|Delete)ObjectCommand$/, (sent, key) => {
        this.#learned.set(sent.method, templates.of(sent, key, client.config));
      });
  }

  /** @returns the etag; "" when the store tells none */
  put(input: PutInput, asking: Changing, bySdk: () => Promise<string>): Promise<string> {
    const headers = headersOf(input);
    if (headers === null) return bySdk();
    const request = { method: "PUT", key: input.Key, query: "x-id=PutObject", headers } as const;
    return this.#send(request, asking, bySdk, (answer) => bare(answer.headers.get("etag")));
  }

  /** @param ifMatch left out: any version */
  remove(key: string, ifMatch: string | undefined, asking: Changing, bySdk: () => Promise<void>) {
    const headers = ifMatch === undefined ? {} : { "if-match": ifMatch };
    const request = { method: "DELETE", key, query: "x-id=DeleteObject", headers } as const;
    return this.#send(request, asking, bySdk, () => {});
  }

  async #send<T>(
    request: ObjectRequest,
    asking: Changing,
    bySdk: () => Promise<T>,
    resultOf: (answer: WholeAnswer) => T,
  ): Promise<T> {
    const template = this.#learned.get(request.method);
    if (!template?.direct || !this.#direct.isUsed) return bySdk();
    const filled = await this.#templates.filled(template, request);
    const outcome = await template.direct.small.ask(filled, asking);
    if (outcome === null) return bySdk();
    this.#onRequest();
    if ("status" in outcome && isSuccess(outcome)) {
      this.#refusalCount = 0;
      return resultOf(outcome);
    }
    const error = errorOf(outcome);
    const isRefusal = "status" in outcome && REFUSALS.includes(outcome.status);
    // Changes that fail at the same time count once.
    const isFirst = isRefusal && this.#learned.delete(request.method);
    const blamesForm = isRefusal && !isPassingError(error);
    if (!blamesForm && asking.isRepeatable !== true) throw error;
    const result = await bySdk();
    if (blamesForm && isFirst && ++this.#refusalCount >= REFUSALS_MAX) this.#direct.avoid(error);
    return result;
  }
}

function isSuccess({ status, headers, body }: WholeAnswer): boolean {
  return status < 300 && !isProxyPage(headers) && !isLateError(body);
}

/** A store may fail after it has sent the status 200. The SDK takes that for a 503. */
function isLateError(body: Buffer): boolean {
  return body.toString().trimEnd().endsWith("</Error>");
}

function errorOf(outcome: WholeAnswer | Failure): Error {
  if ("code" in outcome) return Object.assign(new Error(outcome.message), { code: outcome.code });
  const { status, body } = outcome;
  if (status >= 300) return errorOfStatus(status, body.toString());
  return isLateError(body) ? errorOfStatus(503, body.toString()) : errorOfAnswer("");
}

function headersOf({ Bucket: _, Key: __, Metadata = {}, ...fields }: PutInput) {
  const headers: Record<string, string> = { "content-type": "application/octet-stream" };
  for (const [field, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    const name = HEADER_OF_FIELD[field];
    if (name === undefined) return null;
    headers[name] = String(value);
  }
  for (const [name, value] of Object.entries(Metadata))
    headers[`x-amz-meta-${name.toLowerCase()}`] = value;
  return headers;
}
