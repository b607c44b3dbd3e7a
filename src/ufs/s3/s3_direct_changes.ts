/**
 * Sends small PUTs and single DELETEs past the SDK (s3_template.ts).
 *
 * Unlike reads, most changes cannot simply be sent again. So one is left to the SDK only if it was
 * not sent, or was rejected in a way that may blame its form. Any other failure is thrown as the
 * SDK would throw it.
 * @module
 */
import type { PutObjectCommandInput, S3Client } from "@aws-sdk/client-s3";
import type { Asking, Dispatcher } from "./s3_dispatcher.ts";
import { errorOfAnswer, errorOfStatus, isPassingError } from "./s3_errors.ts";
import { type OnModeChange, StoreFeature } from "./s3_mode.ts";
import type { ChangeResult } from "./s3_operations.ts";
import { onAccepted, type Template, type Templates } from "./s3_template.ts";
import type { Original } from "./s3_types.ts";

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

type Method = "PUT" | "DELETE";
type Failed = Exclude<ChangeResult, string>;

export class DirectChanges {
  /** Each change would be sent twice to a store that takes only those of the SDK. */
  readonly #direct: StoreFeature;
  /** By method. */
  readonly #learned = new Map<string, Template | null>();
  #refusalCount = 0;

  constructor(clients: readonly S3Client[], templates: Templates, onModeChange?: OnModeChange) {
    this.#direct = new StoreFeature("directChanges", onModeChange);
    for (const client of clients)
      onAccepted(client, /^(Put|Delete)ObjectCommand$/, (sent, key) => {
        this.#learned.set(sent.method, templates.of(sent, key, client.config));
      });
  }

  /** @returns the etag; "" when the store tells none */
  async put(input: PutInput, body: Uint8Array, how: Changing, bySdk: () => Promise<string>) {
    const headers = headersOf(input);
    const result = headers && (await this.#for("PUT")?.run("put", [input.Key, headers, body], how));
    return this.#settle("PUT", result ?? null, how, bySdk);
  }

  /** @param ifMatch null: any version */
  async remove(key: string, ifMatch: string | null, how: Changing, bySdk: () => Promise<void>) {
    const result = await this.#for("DELETE")?.run("remove", [key, ifMatch], how);
    await this.#settle("DELETE", result ?? null, how, bySdk);
  }

  /** Looks at an object, and removes it if it is this version. @returns false if it surely stays */
  async removeIfUnchanged(key: string, ifMatch: string | null, version: Original, how: Asking) {
    const { etag, lengthBytes } = version;
    const small = this.#for("DELETE");
    const result = await small?.run("removeIfUnchanged", [key, ifMatch, etag, lengthBytes], how);
    if (typeof result === "string") return true;
    if (result === null || result === undefined || isRefusal(result)) return false;
    if ("status" in result && result.status >= 300 && result.status < 500) return false;
    throw errorOf(result);
  }

  #for(method: Method): Dispatcher | undefined {
    return this.#direct.isUsed ? this.#learned.get(method)?.small : undefined;
  }

  #settle<T>(method: Method, result: ChangeResult | null, how: Changing, bySdk: () => Promise<T>) {
    if (result === null) return bySdk();
    if (typeof result !== "string") return this.#recover(method, result, how, bySdk);
    this.#refusalCount = 0;
    return result;
  }

  async #recover<T>(method: Method, failed: Failed, how: Changing, bySdk: () => Promise<T>) {
    const error = errorOf(failed);
    // Changes that fail at the same time count once.
    const isFirst = isRefusal(failed) && this.#learned.delete(method);
    const blamesForm = isRefusal(failed) && !isPassingError(error);
    if (!blamesForm && how.isRepeatable !== true) throw error;
    const result = await bySdk();
    if (blamesForm && isFirst && ++this.#refusalCount >= REFUSALS_MAX) this.#direct.avoid(error);
    return result;
  }
}

function isRefusal(failed: Failed): boolean {
  return "status" in failed && REFUSALS.includes(failed.status);
}

function errorOf(failed: Failed): Error {
  if ("code" in failed) return Object.assign(new Error(failed.message), { code: failed.code });
  return failed.status >= 300 ? errorOfStatus(failed.status, failed.body) : errorOfAnswer("");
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
