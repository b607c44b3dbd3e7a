/**
 * Sends GETs, HEADs and listings past the SDK (s3_template.ts).
 *
 * The SDK still decides everything: a read that it has completed is the template for the next ones.
 * Any unexpected answer drops the template, so the SDK repeats that request, and does all retrying
 * and error handling.
 * @module
 */
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import { buffer } from "node:stream/consumers";
import type {
  HeadObjectCommandOutput,
  ListObjectsV2CommandInput,
  S3Client,
} from "@aws-sdk/client-s3";
import { uriEncode } from "../../base/common/uri_encode.ts";
import type { ResponseHead, WholeAnswer } from "../http_answers.ts";
import type { StoreClock } from "../store_clock.ts";
import { bare, type Listed } from "./s3_listing.ts";
import { parseListing, rowsDigestOf } from "./s3_listing_xml.ts";
import { type OnModeChange, StoreFeature } from "./s3_mode.ts";
import type { Pin, PlacedRange } from "./s3_pinned_read.ts";
import { endsListingsEarly, serverOf } from "./s3_short_listings.ts";
import { type SmallRequest, signed } from "./s3_signer.ts";
import { type ObjectRequest, onAccepted, type Template, type Templates } from "./s3_template.ts";

const READ_COMMAND = /^(GetObject|HeadObject|ListObjectsV2)Command$/;
const METADATA = "x-amz-meta-";
const THROTTLED = [429, 503];

/** Each read resolves to null when the SDK must send the request. */
export class DirectReads {
  readonly #templates: Templates;
  readonly #clock: StoreClock;
  readonly #onRequest: () => void;
  #template: Template | null = null;
  #lists = true;
  readonly #inPlace: StoreFeature;

  constructor(
    client: S3Client,
    templates: Templates,
    clock: StoreClock,
    onRequest = () => {},
    onModeChange?: OnModeChange,
  ) {
    this.#inPlace = new StoreFeature("directRanges", onModeChange);
    this.#onRequest = onRequest;
    this.#templates = templates;
    this.#clock = clock;
    onAccepted(client, READ_COMMAND, (sent, key, response) => {
      if (endsListingsEarly(serverOf(response))) this.#lists = false;
      this.#template ??= templates.of(sent, key);
    });
  }

  /** Receives a range of one version in place. @returns how many of its first bytes have come */
  async getInto(key: string, { into, first, etag }: PlacedRange, pin: Pin): Promise<number> {
    const template = this.#template;
    if (!template?.direct || !this.#inPlace.isUsed) return 0;
    const { signal, lengthBytes, onRetried } = pin;
    const span = `${first}-${first + into.length - 1}`;
    const conditions = { range: `bytes=${span}`, "if-match": `"${etag}"` };
    const read = { method: "GET", key, query: "x-id=GetObject", headers: conditions } as const;
    const filled = await this.#templates.filled(template, read).catch(() => null);
    if (filled === null) return 0;
    const range = `bytes ${span}/${lengthBytes}`;
    const accepts = ({ status, isHttp10, headers }: ResponseHead) => {
      if (THROTTLED.includes(status)) onRetried();
      // Each range of a store that answers in chunks, or by HTTP/1.0, would be requested twice.
      if (status === 0 || isHttp10 || (status === 206 && !headers.has("content-length")))
        this.#inPlace.avoid("a range in chunks, or by HTTP/1.0");
      const isRange = headers.get("content-range") === range;
      if (!isRange || bare(headers.get("etag")) !== etag) return false;
      pin.onHeaders?.(headers);
      return true;
    };
    const { target, headers } = signed(filled, null);
    const expects = { etag, "content-range": range };
    const request = { target, headers, signal, expects, onSend: this.#onRequest };
    const answer = await template.direct.ranges.get(request, into);
    const count = answer.head !== null && accepts(answer.head) ? answer.count : 0;
    if (count === 0 && signal?.aborted !== true) this.#template = null;
    if (count === into.length && answer.crcs !== undefined) pin.onCrcs?.(answer.crcs);
    return count;
  }

  head(key: string): Promise<HeadObjectCommandOutput | "missing" | null> {
    return this.#read({ method: "HEAD", key, query: "" }, (answer) =>
      answer.status === 404 ? "missing" : objectOf(answer),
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
    return this.#read({ method: "GET", key: "", query: queryOf(input) }, (answer) =>
      answer.status !== 200 || endsListingsEarly(answer.headers.get("server"))
        ? null
        : interpret(answer.body),
    );
  }

  async #read<T>(read: ObjectRequest, interpret: (answer: WholeAnswer) => T | null) {
    const template = this.#template;
    if (template === null) return null;
    const askedMs = Date.now();
    try {
      const request = await this.#templates.filled(template, read);
      this.#onRequest();
      const answer = await (template.direct?.small.ask(request) ?? askByAgent(template, request));
      if (answer !== null && "status" in answer) {
        this.#clock.note(Date.parse(answer.headers.get("date") ?? ""), askedMs);
        const result = interpret(answer);
        if (result !== null) return result;
      }
    } catch {
      // The SDK's own attempt reports what is wrong.
    }
    this.#template = null;
    return null;
  }
}

/** Only the SDK's agent knows the way through a proxy. */
async function askByAgent({ connection }: Template, request: SmallRequest): Promise<WholeAnswer> {
  const { target: path, headers } = signed(request, null);
  const send = connection.protocol === "https:" ? httpsRequest : httpRequest;
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const sent = send({ ...connection, method: request.method, path, headers }, resolve);
    sent
      .on("error", reject)
      .on("timeout", () => sent.destroy())
      .end();
  });
  return {
    status: response.statusCode ?? 0,
    headers: new Map(Object.entries(response.headers).map(([name, text]) => [name, `${text}`])),
    body: await buffer(response),
  };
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
function objectOf({ status, headers }: WholeAnswer): HeadObjectCommandOutput | null {
  const LastModified = new Date(headers.get("last-modified") ?? "");
  if (status !== 200 || Number.isNaN(LastModified.getTime())) return null;
  const Metadata: Record<string, string> = {};
  for (const [name, value] of headers)
    if (name.startsWith(METADATA)) Metadata[name.slice(METADATA.length)] = value;
  const length = headers.get("content-length");
  const ContentLength = length === undefined ? undefined : Number(length);
  const [ETag, VersionId] = [headers.get("etag"), headers.get("x-amz-version-id")];
  return { ETag, ContentLength, LastModified, VersionId, Metadata, $metadata: {} };
}
