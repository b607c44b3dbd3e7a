/**
 * Checks the answer to a GET that no HEAD has preceded. Some stores ignore its condition or its
 * range, unpack the object, or keep the etag of a file that has grown.
 * @module
 */
import { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import type { GetObjectCommandOutput } from "@aws-sdk/client-s3";
import { RockpoolError } from "../../base/common/errors.ts";
import type { RawHeaders } from "./s3_header_fields.ts";
import { bare } from "./s3_listing.ts";

export type Pin = {
  /** The length of the whole object. */
  readonly lengthBytes: number;
  readonly signal: AbortSignal | undefined;
  /** Called when the SDK has needed more than one attempt. It does not tell why. */
  readonly onRetried: () => void;
  /** Gets the headers of an answer that has confirmed the version. It may throw to refuse that. */
  readonly onHeaders?: (headers: RawHeaders) => void;
  /** See `ReadListener`. */
  readonly onCrcs?: ((crcs: Uint32Array) => void) | undefined;
};

/** A range of one version, and the memory that it fills. */
export type PlacedRange = {
  readonly into: Uint8Array;
  readonly first: number;
  readonly etag: string;
};

export type PinnedAnswer = Pick<
  GetObjectCommandOutput,
  "ETag" | "ContentRange" | "ContentLength" | "$metadata"
> & { readonly Body?: unknown };

type Asked = {
  readonly range: { readonly first: number; readonly last: number } | null;
  readonly etag: string | null;
};

/** @throws RockpoolError FAILED_PRECONDITION unless etag, range and length are those asked for */
export function pinnedBody(
  answer: PinnedAnswer,
  { range, etag }: Asked,
  pin: Pin,
  name: string,
): Readable {
  const { Body, ETag, ContentRange, ContentLength, $metadata } = answer;
  if (!(Body instanceof Readable)) throw new Error("an answer without a body");
  if (($metadata.attempts ?? 1) > 1) pin.onRetried();
  const { first, last } = range ?? { first: 0, last: pin.lengthBytes - 1 };
  const isRange =
    ContentRange === undefined
      ? first === 0 && ContentLength === pin.lengthBytes
      : ContentRange === `bytes ${first}-${last}/${pin.lengthBytes}`;
  if (isRange && bare(ETag) === etag) {
    try {
      if (Body instanceof IncomingMessage) pin.onHeaders?.(Object.entries(Body.headers));
      return Body;
    } catch (error) {
      Body.destroy();
      throw error;
    }
  }
  Body.destroy();
  throw unconfirmed(name);
}

/** For an answer with another etag than its object's, which may be the page of a proxy. */
export function requireLength(answer: PinnedAnswer, lengthBytes: number | undefined, name: string) {
  const { Body, ContentRange, ContentLength } = answer;
  if (ContentRange !== undefined || ContentLength === lengthBytes) return;
  if (Body instanceof Readable) Body.destroy();
  throw unconfirmed(name);
}

function unconfirmed(name: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `The store has not confirmed the version of ${name}`,
    "Read it again",
  );
}
