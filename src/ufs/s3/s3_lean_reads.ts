/**
 * Sends GETs, HEADs and listings past the SDK's middleware, which costs more CPU than a small
 * object's transfer.
 *
 * The SDK still decides everything: a read that it has completed is the template for the next ones.
 * Any unexpected answer drops the template, so the SDK repeats that request, and does all retrying
 * and error handling.
 * @module
 */
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import type {
  HeadObjectCommandOutput,
  ListObjectsV2CommandInput,
  S3Client,
} from "@aws-sdk/client-s3";
import { uriEncode } from "../../base/common/uri_encode.ts";
import type { ResponseHead } from "../lean_connection.ts";
import type { StoreClock } from "../store_clock.ts";
import { bare, type Listed } from "./s3_listing.ts";
import { parseListing, rowsDigestOf } from "./s3_listing_xml.ts";
import { type OnModeChange, StoreFeature } from "./s3_mode.ts";
import type { Pin, PlacedRange } from "./s3_pinned_read.ts";
import { endsListingsEarly } from "./s3_short_listings.ts";
import { type ObjectRequest, type Sent, type Template, Templates } from "./s3_template.ts";

const READ_COMMAND = /^(GetObject|HeadObject|ListObjectsV2)Command$/;
const METADATA = "x-amz-meta-";
const THROTTLED = [429, 503];

/** Each read resolves to null when the SDK must send the request. */
export class LeanReads {
  readonly #templates: Templates;
  readonly #clock: StoreClock;
  readonly #onRequest: () => void;
  #template: Template | null = null;
  #lists = true;
  readonly #inPlace: StoreFeature;

  constructor(
    client: S3Client,
    clock: StoreClock,
    onRequest = () => {},
    onModeChange?: OnModeChange,
  ) {
    this.#inPlace = new StoreFeature("directRanges", onModeChange);
    this.#onRequest = onRequest;
    this.#templates = new Templates(client);
    this.#clock = clock;
    client.middlewareStack.add(
      (next, { commandName = "" }) =>
        async (args) => {
          const result = await next(args);
          if (endsListingsEarly(result.response)) this.#lists = false;
          if (READ_COMMAND.test(commandName))
            this.#template ??= this.#templates.of(
              args.request as Sent,
              (args.input as { Key?: string }).Key,
            );
          return result;
        },
      { step: "deserialize", name: "templateLearner", priority: "high" },
    );
  }

  /** Receives a range of one version in place. @returns how many of its first bytes have come */
  async getInto(key: string, { into, first, etag }: PlacedRange, pin: Pin): Promise<number> {
    const template = this.#template;
    if (!template?.direct || !this.#inPlace.isUsed) return 0;
    const { signal, lengthBytes, onRetried } = pin;
    const span = `${first}-${first + into.length - 1}`;
    const conditions = { range: `bytes=${span}`, "if-match": `"${etag}"` };
    const read = { method: "GET", key, query: "x-id=GetObject", headers: conditions } as const;
    const signed = await this.#templates.signed(template, read).catch(() => null);
    if (signed === null) return 0;
    const range = `bytes ${span}/${lengthBytes}`;
    const accepts = ({ status, headers }: ResponseHead) => {
      if (THROTTLED.includes(status)) onRetried();
      // Each range of a store that answers in chunks, or by HTTP/1.0, would be requested twice.
      if (status === 0 || (status === 206 && !headers.has("content-length")))
        this.#inPlace.avoid("a range in chunks, or by HTTP/1.0");
      const isRange = headers.get("content-range") === range;
      if (!isRange || bare(headers.get("etag")) !== etag) return false;
      pin.onHeaders?.(headers);
      return true;
    };
    const { target, headers } = signed;
    const expects = { etag, "content-range": range };
    const request = { target, headers, signal, expects, onSend: this.#onRequest };
    const answer = await template.direct.get(request, into);
    const count = answer.head !== null && accepts(answer.head) ? answer.count : 0;
    if (count === 0 && signal?.aborted !== true) this.#template = null;
    if (count === into.length && answer.crcs !== undefined) pin.onCrcs?.(answer.crcs);
    return count;
  }

  head(key: string): Promise<HeadObjectCommandOutput | "missing" | null> {
    return this.#read({ method: "HEAD", key, query: "" }, (response) =>
      response.resume().statusCode === 404 ? "missing" : objectOf(response),
    );
  }

  list(input: ListObjectsV2CommandInput): Promise<Listed | null> {
    return this.#list(input, (body) => {
      const listed = parseListing(body.toString());
      return listed && Object.assign(listed, { digest: rowsDigestOf(body) });
    });
  }

  pageDigest(input: ListObjectsV2CommandInput): Promise<string | undefined | null> {
    return this.#list(input, rowsDigestOf);
  }

  async #list<T>(input: ListObjectsV2CommandInput, interpret: (body: Buffer) => T | null) {
    if (!this.#lists) return null;
    return this.#read({ method: "GET", key: "", query: queryOf(input) }, async (response) => {
      if (response.statusCode !== 200 || endsListingsEarly(response)) return null;
      return interpret(Buffer.concat(await response.toArray()));
    });
  }

  async #read<T>(
    read: ObjectRequest,
    interpret: (response: IncomingMessage) => Promise<T | null> | T | null,
  ): Promise<T | null> {
    if (this.#template === null) return null;
    const askedMs = Date.now();
    try {
      const response = await this.#send(this.#template, read);
      this.#clock.note(Date.parse(response.headers.date ?? ""), askedMs);
      const answer = await interpret(response);
      if (answer !== null) return answer;
      response.destroy();
    } catch {
      // The SDK's own attempt reports what is wrong.
    }
    this.#template = null;
    return null;
  }

  async #send(template: Template, read: ObjectRequest): Promise<IncomingMessage> {
    const { connection } = template;
    const { method } = read;
    const { target, headers } = await this.#templates.signed(template, read);
    this.#onRequest();
    const send = connection.protocol === "https:" ? httpsRequest : httpRequest;
    return new Promise((resolve, reject) => {
      const request = send({ ...connection, method, path: target, headers }, resolve);
      request
        .on("error", reject)
        .on("timeout", () => request.destroy())
        .end();
    });
  }
}

/** In the order of the names, as a signature needs it. */
function queryOf(input: ListObjectsV2CommandInput): string {
  return Object.entries({
    "continuation-token": input.ContinuationToken,
    delimiter: input.Delimiter,
    "encoding-type": input.EncodingType,
    "list-type": 2,
    "max-keys": input.MaxKeys,
    prefix: input.Prefix,
    "start-after": input.StartAfter,
  })
    .flatMap(([name, value]) => (value === undefined ? [] : `${name}=${uriEncode(String(value))}`))
    .join("&");
}

/** Null for an answer that does not describe an object, such as the page of a proxy. */
function objectOf({ statusCode, headers }: IncomingMessage): HeadObjectCommandOutput | null {
  const { etag: ETag, "content-length": length, "last-modified": modified = "" } = headers;
  const LastModified = new Date(modified);
  if (statusCode !== 200 || Number.isNaN(LastModified.getTime())) return null;
  const Metadata: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers))
    if (name.startsWith(METADATA)) Metadata[name.slice(METADATA.length)] = String(value);
  const ContentLength = length === undefined ? undefined : Number(length);
  const VersionId = headers["x-amz-version-id"]?.toString();
  return { ETag, ContentLength, LastModified, VersionId, Metadata, $metadata: {} };
}
