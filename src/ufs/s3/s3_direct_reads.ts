/**
 * Sends GETs, HEADs and listings past the SDK (s3_template.ts).
 *
 * The SDK still decides everything: a read that it has completed is the template for the next ones.
 * Any unexpected answer drops the template, so the SDK repeats that request, and does all retrying
 * and error handling.
 * @module
 */
import type { ListObjectsV2CommandInput, S3Client } from "@aws-sdk/client-s3";
import type { ResponseHead } from "../http_answers.ts";
import { bare, type Listed, queryOf } from "./s3_listing.ts";
import { rowsDigestOf, scanListing } from "./s3_listing_xml.ts";
import { type OnModeChange, StoreFeature } from "./s3_mode.ts";
import type { ResultOf, ValuesOf } from "./s3_operations.ts";
import type { Pin, PlacedRange } from "./s3_pinned_read.ts";
import { endsListingsEarly, serverOf } from "./s3_short_listings.ts";
import { onAccepted, signedBy, type Template, type Templates } from "./s3_template.ts";

const READ_COMMAND = /^(GetObject|HeadObject|ListObjectsV2)Command$/;
const THROTTLED = [429, 503];

/** Each read resolves to null when the SDK must send the request. */
export class DirectReads {
  readonly #onRequest: () => void;
  #template: Template | null = null;
  #lists = true;
  readonly #inPlace: StoreFeature;

  constructor(
    client: S3Client,
    templates: Templates,
    onRequest = () => {},
    onModeChange?: OnModeChange,
  ) {
    this.#inPlace = new StoreFeature("directRanges", onModeChange);
    this.#onRequest = onRequest;
    onAccepted(client, READ_COMMAND, (sent, key, response) => {
      if (endsListingsEarly(serverOf(response))) this.#lists = false;
      this.#template ??= templates.of(sent, key);
    });
  }

  /** Receives a range of one version in place. @returns how many of its first bytes have come */
  async getInto(key: string, { into, first, etag }: PlacedRange, pin: Pin): Promise<number> {
    const template = this.#template;
    if (template === null || !this.#inPlace.isUsed) return 0;
    const { signal, lengthBytes, onRetried } = pin;
    const span = `${first}-${first + into.length - 1}`;
    const conditions = { range: `bytes=${span}`, "if-match": `"${etag}"` };
    const read = { method: "GET", key, query: "x-id=GetObject", headers: conditions } as const;
    const signed = await signedBy(template, read).catch(() => null);
    if (signed === null) return 0;
    const range = `bytes ${span}/${lengthBytes}`;
    // RFC 9110 lets a server answer a range that covers the whole object with 200.
    const isWhole = into.length === lengthBytes;
    const accepts = ({ status, isHttp10, headers }: ResponseHead) => {
      if (THROTTLED.includes(status)) onRetried();
      // Each range of a store that answers in chunks, or by HTTP/1.0, would be requested twice.
      if (status === 0 || isHttp10 || (status === 206 && !headers.has("content-length")))
        this.#inPlace.avoid("a range in chunks, or by HTTP/1.0");
      const isRange = status === 200 ? isWhole : headers.get("content-range") === range;
      if (!isRange || bare(headers.get("etag")) !== etag) return false;
      pin.onHeaders?.(headers);
      return true;
    };
    const { target, headers } = signed;
    const expects = { 206: { etag, "content-range": range }, ...(isWhole && { 200: { etag } }) };
    const request = { target, headers, signal, expects, onSend: this.#onRequest };
    const answer = await template.ranges.get(request, into);
    const count = answer.head !== null && accepts(answer.head) ? answer.count : 0;
    if (count === 0 && signal?.aborted !== true) this.#template = null;
    if (count === into.length && answer.crcs !== undefined) pin.onCrcs?.(answer.crcs);
    return count;
  }

  head(key: string): Promise<ResultOf<"head">> {
    return this.#read("head", [key]);
  }

  /** Null also where only the SDK lists. */
  lookUp(key: string, listsAhead: boolean): Promise<ResultOf<"lookUp">> | null {
    return this.#lists ? this.#read("lookUp", [key, listsAhead]) : null;
  }

  async list(input: ListObjectsV2CommandInput): Promise<Listed | null> {
    const xml = this.#lists ? await this.#read("list", [queryOf(input)]) : null;
    const listed = xml && scanListing(xml, input);
    if (xml !== null && listed === null) this.#template = null;
    return listed;
  }

  async pageDigest(input: ListObjectsV2CommandInput): Promise<string | null> {
    const xml = this.#lists ? await this.#read("list", [queryOf(input)]) : null;
    return (xml && rowsDigestOf(xml)) ?? null;
  }

  async #read<Name extends "head" | "list" | "lookUp">(
    name: Name,
    values: ValuesOf<Name>,
  ): Promise<ResultOf<Name> | null> {
    if (this.#template === null) return null;
    try {
      const result: ResultOf<Name> = await this.#template.small.run(name, values);
      if (result === null || result === "noObject") this.#template = null;
      return result;
    } catch {
      this.#template = null; // the SDK's own attempt reports what is wrong
      return null;
    }
  }
}
