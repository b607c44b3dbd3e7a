/**
 * The options of a bucket and the data of its objects, for s3_client.ts and the modules below it.
 * @module
 */

import type { HttpProxy } from "../http_proxy.ts";
import type { S3Dialect } from "./s3_dialect.ts";
import type { MountEncryption } from "./s3_encryption.ts";
import type { S3ListedObject } from "./s3_listing.ts";
import type { OnModeChange } from "./s3_mode.ts";

export type S3Options = MountEncryption & {
  readonly bucket: string;
  /** How the store differs from Amazon's; null: not at all. */
  readonly dialect?: S3Dialect | null;
  /** URL of the store; null for Amazon S3. */
  readonly endpoint?: string | null;
  /** Null: taken from the environment. A store that names another region is believed. */
  readonly region?: string | null;
  /** Null: found by the AWS chain (environment, files, the machine's role). */
  readonly credentials?: { readonly accessKeyId: string; readonly secretAccessKey: string } | null;
  /** Sends requests without a signature, as public buckets allow. */
  readonly isAnonymous?: boolean;
  /** Left out: that of the environment, if any. */
  readonly proxy?: HttpProxy | undefined;
  /** URLs are http://endpoint/bucket/key instead of http://bucket.endpoint/key. */
  readonly isPathStyle?: boolean;
  /** The endpoint is a custom domain of the bucket: URLs are http://endpoint/key. */
  readonly isBucketEndpoint?: boolean;
  /** Accepts the charges of a bucket whose requesters pay. */
  readonly paysRequests?: boolean;
  /** Attempts of a call that fails, including the first. */
  readonly attemptsMax?: number;
  readonly socketsMax?: number;
  /** Called for each HTTP request, including retries. */
  readonly onRequest?: (() => void) | undefined;
  readonly onModeChange?: OnModeChange | undefined;
  /** A call fails when the server sends nothing for this long. */
  readonly silenceMaxMs?: number;
  /** False for stores that cannot remove many objects in one call. */
  readonly removesInBulk?: boolean;
  /** Larger objects are copied in parts of this size; 1 GiB when not given. */
  readonly copyPartBytes?: number;
};

/** The metadata that has the word of an object's writer. */
export const MAKER = "rockpool-maker";

export type S3Object = S3ListedObject & {
  /** The random word that `putNew` or an upload stored with the object, to recognise it. */
  readonly maker: string | null;
  /** Etags that the same bytes had before they were moved. Callers must compare lengths, too. */
  readonly formerEtags: readonly string[];
  /** Also those that a later write may have outdated. Only for a rename to find its own copies. */
  readonly notedEtags: readonly string[];
  /** The hold that forbids its removal, if the store tells it: "a lease", for example. */
  readonly heldBy?: string | undefined;
  /** Whether reads give other bytes than those that are stored, such as unpacked ones. */
  readonly isRecoded?: boolean;
  /** See s3_links.ts. */
  readonly isLink?: true;
};

/** The version of an object that is to be copied. */
export type Original = Pick<S3Object, "etag" | "lengthBytes">;

/**
 * What a new object may replace: nothing, the object with this etag, or anything. Stores that do
 * not know the condition replace anything.
 */
export type Replaces = "nothing" | "anything" | { readonly etag: string };

export type ObjectHeads = { readonly uri: string; head(key: string): Promise<S3Object | null> };
