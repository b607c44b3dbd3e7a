/**
 * Calls to one bucket of S3, or of a store that speaks its protocol.
 *
 * - The AWS SDK is loaded with the first bucket. It repeats failed calls where that is safe, after
 *   growing, random pauses.
 * - Calls that must not be repeated (`putNew`, `removeMany`, `complete` with a condition) are made
 *   once. Their callers find out what happened when an answer is lost.
 * - A `confirm` is called each time that a change is sent.
 * - Failures are RockpoolErrors (s3_errors.ts) that name the location and never a credential.
 * @module
 */

import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type {
  CopyObjectCommandInput,
  CreateMultipartUploadCommandInput,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { cannotEncrypt, type ServerEncryption, usesKms } from "../../base/common/encryption.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import {
  NO_HEADERS,
  type ObjectHeaders,
  TAG_COUNT,
  TAGGING,
  taggingOf,
} from "../../base/common/object_headers.ts";
import { orNull } from "../../base/common/or_null.ts";
import type { Confirm, UfsConfirming } from "../under_file_system.ts";
import { copyAnnotation, listAnnotations } from "./s3_annotations.ts";
import {
  etagsIn,
  fieldsForCopy,
  fitsMetadata,
  type Look,
  lookAt,
  notesForCopy,
  PART_BYTES_MIN,
  storageClassOf,
} from "./s3_copy_notes.ts";
import type { Changing, PutInput } from "./s3_direct_changes.ts";
import { encryptionFields, encryptionMark, ownEncryptionOf } from "./s3_encryption.ts";
import { errorOfObject, rangeIgnored, S3Error, s3Error } from "./s3_errors.ts";
import { blamingHeaders, headerFields, nullIfRefused } from "./s3_header_fields.ts";
import {
  corrected,
  type HeadedObject,
  needsCorrection,
  nullIfUnlisted,
  objectOf,
} from "./s3_heads.ts";
import { BodyIntegrity } from "./s3_integrity.ts";
import { bare, isAfter, type Listed, lastOf, pageOf, type S3Page } from "./s3_listing.ts";
import { confirmed, type Loaded, load } from "./s3_loading.ts";
import { StoreFeature } from "./s3_mode.ts";
import type { Found } from "./s3_operations.ts";
import { type Pin, type PlacedRange, pinnedBody, requireLength } from "./s3_pinned_read.ts";
import { listByProxy } from "./s3_proxied_listings.ts";
import { withReason } from "./s3_reason.ts";
import { removeOneVersion } from "./s3_removal.ts";
import { confirmOfCopy, copyOfVersion, requireOriginal, requireVersion } from "./s3_repeats.ts";
import { type BucketTraits, traitsOf } from "./s3_traits.ts";
import { MAKER, type Original, type Replaces, type S3Object, type S3Options } from "./s3_types.ts";
import { UploadBody } from "./upload_body.ts";

export type S3Part = { readonly number: number; readonly etag: string };

export type NewPart = {
  readonly uploadId: string;
  readonly number: number;
  readonly bytes: Uint8Array | UploadBody;
};

/** What under stores need of a bucket. Other stores of objects offer the same. */
export type ObjectBucket = Omit<
  S3Bucket,
  | "beginCopy"
  | "look"
  | "tags"
  | "putTags"
  | "lookBeforeCopy"
  | "noteWithoutKey"
  | "copyAnnotations"
  | "copyPart"
  | "attemptsMax"
  | "beginEncrypted"
  | "getInto"
  | "pageDigest"
  | "lookUp"
  | "removeIfUnchanged"
> &
  Partial<
    Pick<
      S3Bucket,
      | "attemptsMax"
      | "noteWithoutKey"
      | "copyPart"
      | "beginEncrypted"
      | "getInto"
      | "pageDigest"
      | "lookUp"
      | "removeIfUnchanged"
    >
  >;

/** An object to remove: in any version when `etag` is null; "" when it was listed without one. */
export type Removal = { readonly key: string; readonly etag: string | null };

export type Sending = UfsConfirming & { readonly signal?: AbortSignal };

type CopyFields = Partial<CopyObjectCommandInput>;

export const REMOVED_AT_ONCE_MAX = 1000;
/** Begins the mark of a multipart copy. */
export const COPY_MAKER = "copy-";
const LISTED_AT_ONCE = 1000;
const KEYLESS_ETAGS_MAX = 100_000;

export class S3Bucket {
  readonly uri: string;
  readonly traits: BucketTraits;
  readonly #options: S3Options;
  readonly #loaded: Promise<Loaded>;
  /** Null until the SDK is loaded. */
  #ready: Loaded | null = null;
  readonly #secrets: readonly string[];
  readonly #integrity: Readonly<Record<"objects" | "parts", BodyIntegrity>>;
  readonly #copyConditions: StoreFeature;
  readonly #removalConditions: StoreFeature;
  /** False once a copy of the same bytes had another etag. */
  #areEtagsDigests = true;
  /** An object with a KMS key never has the ETag of one without, since only that is a digest. */
  readonly #keylessEtags = new BoundedMap<string, true>(KEYLESS_ETAGS_MAX);

  constructor(options: S3Options) {
    this.#options = options;
    this.traits = traitsOf(options.dialect?.scheme ?? "s3", options.endpoint ?? "");
    this.uri = `${options.dialect?.scheme ?? "s3"}://${options.bucket}`;
    const { accessKeyId = "", secretAccessKey = "" } = options.credentials ?? {};
    // Only tests have shorter ones. Masking those would make messages unreadable.
    this.#secrets = [secretAccessKey, accessKeyId].filter(({ length }) => length > 3);
    const integrityOf = (subject: string) =>
      new BodyIntegrity((options.dialect ?? null) === null, subject, options.onModeChange);
    this.#integrity = { objects: integrityOf("object"), parts: integrityOf("part") };
    this.#copyConditions = new StoreFeature("copyConditions", options.onModeChange);
    this.#removalConditions = new StoreFeature("removalConditions", options.onModeChange);
    this.#loaded = load(options);
    const onLoaded = (loaded: Loaded) => {
      this.#ready = loaded;
    };
    this.#loaded.then(onLoaded, () => {}); // thrown by each call
  }

  /** See S3Options. */
  get attemptsMax(): number | undefined {
    return this.#options.attemptsMax;
  }

  /** See `StoreClock.offsetMs`. */
  async clockOffsetMs(): Promise<number | null> {
    return (await this.#loaded).clock.offsetMs;
  }

  /** Data of an object. Null when the object or the bucket is missing: S3 does not say which. */
  async head(key: string): Promise<S3Object | null> {
    const found = (await this.#ready?.reads?.head(key)) ?? (await this.#headBySdk(key));
    if (found === null || found === "missing") return null;
    return needsCorrection(found) ? corrected(this, key, found) : found;
  }

  #headBySdk(key: string): Promise<HeadedObject | null> {
    const head = this.#call(`look at ${this.#at(key)}`, async (loaded) =>
      objectOf((await lookAt(loaded, this.#key(key))).found),
    );
    const checked = head.catch((error: unknown) => nullIfUnlisted(this, key, error));
    return orNull(withReason(checked, () => this.list(key, { atOnce: 1 })));
  }

  /**
   * As `head`, and a listing below the key if it has no object, in one step of the request thread.
   * @param listsAhead whether both requests leave at once
   * @returns null when the caller must ask for each
   */
  async lookUp(key: string, listsAhead: boolean): Promise<Found | null> {
    const found = (await this.#ready?.reads?.lookUp(key, listsAhead)) ?? null;
    if (found === null || typeof found === "string" || !needsCorrection(found)) return found;
    return (await corrected(this, key, found)) ?? "noObject";
  }

  /**
   * Reads an object as a stream.
   * @param range first and last byte, both included; null for all
   * @param etag fails with FAILED_PRECONDITION when the object no longer has this etag
   * @param pin for a read that no HEAD has preceded
   */
  async get(
    key: string,
    range: { readonly first: number; readonly last: number } | null = null,
    etag: string | null = null,
    pin: Pin | null = null,
  ): Promise<Readable> {
    return this.#call(`read ${this.#at(key)}`, async ({ sdk, client }) => {
      const command = new sdk.GetObjectCommand({
        ...this.#key(key),
        ...(range === null ? {} : { Range: `bytes=${range.first}-${range.last}` }),
        ...(etag === null ? {} : { IfMatch: `"${etag}"` }),
      });
      let answer = await client.send(command, pin?.signal ? { abortSignal: pin.signal } : {});
      if (pin !== null) return pinnedBody(answer, { range, etag }, pin, this.#at(key));
      // Some stores ignore the condition. A proxy may change an etag, so the store is asked again.
      if (etag !== null && !(answer.ETag ?? "").includes(etag)) {
        // First: readers that each hold a connection and wait for a second one may never get it.
        if (answer.Body instanceof Readable) answer.Body.destroy();
        const { lengthBytes } = (await requireVersion(this, key, etag)) ?? {};
        answer = await client.send(command);
        requireLength(answer, lengthBytes, this.#at(key));
      }
      const { Body, ContentRange, $metadata } = answer;
      if (!(Body instanceof Readable)) throw new Error("an answer without a body");
      const isFromStart = ContentRange === undefined && $metadata.httpStatusCode === 200;
      if (!isFromStart || range === null || range.first === 0) return Body;
      Body.destroy();
      throw rangeIgnored(this.#at(key), range.first);
    });
  }

  /** See `DirectReads.getInto`. The caller fetches the rest by `get`. */
  getInto(key: string, range: PlacedRange, pin: Pin): Promise<number> {
    return this.#call(
      `read ${this.#at(key)}`,
      async ({ reads }) => reads?.getInto(key, range, pin) ?? 0,
    );
  }

  /** The text of a small object; null when there is none. */
  async readSmall(key: string): Promise<string | null> {
    const stream = await orNull(this.get(key));
    if (stream === null) return null;
    return text(stream).catch((error: unknown) => {
      throw this.readError(key, error);
    });
  }

  async put(
    key: string,
    bytes: Uint8Array,
    confirm?: Confirm,
    headers = NO_HEADERS,
  ): Promise<void> {
    const input = { ...this.#key(key), ...this.#sealed(), ...headerFields(headers, this.traits) };
    await this.#put("write", input, bytes, { confirm, isRepeatable: true });
  }

  /** @returns the etag; "" when the store tells none */
  #put(verb: string, input: PutInput, bytes: Uint8Array, how: Changing): Promise<string> {
    const { confirm, signal, isRepeatable = false } = how;
    const integrity = this.#integrity.objects;
    return this.#call(`${verb} ${this.#at(input.Key)}`, ({ sdk, client, once, changes }) => {
      const send = (command: PutObjectCommand) =>
        (isRepeatable ? client : once).send(
          confirmed(command, confirm),
          signal && { abortSignal: signal },
        );
      const bySdk = async () => {
        const { ETag } = await integrity.send(
          bytes,
          (body, prepared) => send(prepared(new sdk.PutObjectCommand({ ...input, ...body }))),
          isRepeatable,
        );
        return bare(ETag);
      };
      return integrity.isSmall(bytes) ? changes.put(input, bytes, how, bySdk) : bySdk();
    });
  }

  /**
   * Makes an object, by default unless the key exists. The call is made only once.
   * @returns its etag; "" when the store tells none
   * @throws S3Error 412 when the key exists; 409 when somebody is making it now; UNAVAILABLE when
   * the object may have been made
   */
  async putNew(
    key: string,
    bytes: Uint8Array,
    maker: string,
    replaces: Replaces = "nothing",
    headers = NO_HEADERS,
    sending: Sending = {},
  ): Promise<string> {
    const fields = headerFields(headers, this.traits);
    const input = {
      ...this.#key(key),
      ...this.#sealed(),
      ...conditionOf(replaces),
      ...fields,
      Metadata: { ...fields.Metadata, [MAKER]: maker },
    };
    return this.#put("make", input, bytes, sending);
  }

  /**
   * Copies an object of up to 5 GiB. Readers of `to` see all of it or nothing.
   * @param seen the result of `lookBeforeCopy`, if the caller has it
   * @returns the copy's etag; "" when the store tells none
   * @throws S3Error 412 when `to` has another object, perhaps made by this copy when an answer was
   * lost; 409 when it is being made now; OriginalChanged
   */
  async copyWhole(
    from: string,
    to: string,
    original: Original,
    replaces: Replaces,
    confirm?: Confirm,
    seen?: Look | null,
  ): Promise<string> {
    const { etag } = original;
    const notesBy = (look: Look): CopyFields => {
      const notes = notesForCopy(look, etag);
      return notes === null ? {} : { ...notes, MetadataDirective: "REPLACE" };
    };
    const look = seen === undefined ? await this.lookBeforeCopy(from, original) : seen;
    const own = look === null ? undefined : ownEncryptionOf(look);
    const changes = this.#changesEtag(etag) || usesKms(own);
    const renews =
      look !== null &&
      original.lengthBytes > PART_BYTES_MIN &&
      etagsIn(look.found).formerEtags.length > 0;
    const isNoted = look !== null && (changes || renews);
    const StorageClass = look === null ? undefined : storageClassOf(look);
    const copy = (notes: CopyFields, over: Replaces) => {
      const confirmEach = confirmOfCopy(this, to, over, confirm);
      return this.#copyOver(over, (onTarget) =>
        copyOfVersion(this, { key: from, etag }, (onOriginal) =>
          this.#copy(
            from,
            to,
            { ...this.#sealed(own), StorageClass, ...notes, ...onTarget, ...onOriginal },
            confirmEach,
          ),
        ),
      ).catch(blamingHeaders(NO_HEADERS, own));
    };
    const made = await copy(isNoted ? notesBy(look) : {}, replaces);
    if (own === undefined && StorageClass === undefined) this.noteWithoutKey(made);
    if (isNoted || made === etag || made === "") return made;
    // Etags here are no digests of the bytes, as with encryption by keys: this copy lacks its note.
    const again = await this.#look(from, etag);
    this.#areEtagsDigests = false;
    return copy(notesBy(again), { etag: made }).catch((error: unknown) => {
      // The bytes have their new name, even if the store refuses the note.
      if (
        isRockpoolError(error, "PERMISSION_DENIED") ||
        isRockpoolError(error, "RESOURCE_EXHAUSTED")
      )
        return made;
      throw error;
    });
  }

  /** Null, without a request, where the copy needs nothing from the original's metadata. */
  async lookBeforeCopy(from: string, { etag, lengthBytes }: Original): Promise<Look | null> {
    // A large object may be the copy of one in parts, whose former etags need a new time.
    const mayNeedNotes = this.#changesEtag(etag) || lengthBytes > PART_BYTES_MIN;
    // Listings do not tell, and a copy without the key would expose the bytes.
    const mayHaveKey = this.traits.hasKms && this.#keylessEtags.get(etag) === undefined;
    return mayNeedNotes || mayHaveKey ? this.#look(from, etag) : null;
  }

  /** Spares the copies of an object a HEAD: it has no KMS key or storage class of its own. */
  noteWithoutKey(etag: string): void {
    if (this.traits.hasKms && etag !== "") this.#keylessEtags.set(etag, true);
  }

  /** Does nothing where the store has no annotations, or does not list them. Can be repeated. */
  async copyAnnotations(from: string, to: string, toEtag: string): Promise<void> {
    if (!this.traits.hasAnnotations) return;
    const [source, what] = [this.#key(from), `copy the annotations of ${this.#at(from)}`];
    const target = { ...this.#key(to), ObjectIfMatch: toEtag === "" ? undefined : `"${toEtag}"` };
    const listing = this.#call(what, (loaded) => listAnnotations(loaded, source));
    for (const name of (await orNull(listing).catch(nullIfRefused)) ?? [])
      await this.#call(what, (loaded) => copyAnnotation(loaded, name, source, target));
  }

  /** Sends a copy with the condition on its new name, or without where the store refuses that. */
  async #copyOver(
    replaces: Replaces,
    send: (condition: CopyFields) => Promise<string>,
  ): Promise<string> {
    if (replaces !== "anything" && this.#copyConditions.isUsed)
      try {
        return await send(conditionOf(replaces));
      } catch (error) {
        if (!isUnknownCall(error)) throw error;
        const made = await send({});
        // It was the condition that the store refused. Some know only the one for new objects.
        if (replaces === "nothing") this.#copyConditions.avoid(error);
        return made;
      }
    return send({});
  }

  /** Whether a copy of the object gets another etag: the object came in parts, or is encrypted. */
  #changesEtag(etag: string): boolean {
    return etag.includes("-") || !this.#areEtagsDigests;
  }

  async #copy(from: string, to: string, more: CopyFields, confirm?: Confirm): Promise<string> {
    const input = { ...this.#key(to), ...more, CopySource: this.#source(from) };
    const { CopyObjectResult } = await this.#call(
      `copy ${this.#at(from)} to ${this.#at(to)}`,
      ({ sdk, client }) => client.send(confirmed(new sdk.CopyObjectCommand(input), confirm)),
    );
    return bare(CopyObjectResult?.ETag);
  }

  /** @throws RockpoolError NOT_FOUND */
  look(key: string): Promise<Look> {
    const look = this.#call(`look at ${this.#at(key)}`, (loaded) => lookAt(loaded, this.#key(key)));
    return withReason(look, () => this.list(key, { atOnce: 1 }));
  }

  /** Null when the store has no tags or no such object, or does not show them. */
  async tags(key: string): Promise<ReadonlyMap<string, string> | null> {
    if (!this.traits.hasTags) return null;
    const asked = this.#call(`read the tags of ${this.#at(key)}`, ({ sdk, client }) =>
      client.send(new sdk.GetObjectTaggingCommand(this.#key(key))),
    );
    const found = await orNull(asked).catch(nullIfRefused);
    return found?.TagSet
      ? new Map(found.TagSet.map(({ Key = "", Value = "" }) => [Key, Value]))
      : null;
  }

  async putTags(key: string, tags: ReadonlyMap<string, string>): Promise<void> {
    const Tagging = { TagSet: Array.from(tags, ([Key, Value]) => ({ Key, Value })) };
    await this.#call(`tag ${this.#at(key)}`, ({ sdk, client }) =>
      client.send(new sdk.PutObjectTaggingCommand({ ...this.#key(key), Tagging })),
    );
  }

  /** Looks at the original of a copy. @throws OriginalChanged */
  async #look(key: string, etag: string): Promise<Look> {
    const look = await this.look(key);
    requireOriginal(this.#at(key), etag, bare(look.found.ETag));
    return look;
  }

  /** Begins an upload that will be a copy of an object, with its metadata and own encryption. */
  async beginCopy(from: string, etag: string, to: string, maker: string): Promise<string> {
    const look = await this.#look(from, etag);
    const tags = Number(look.headers[TAG_COUNT]) > 0 ? await this.tags(from) : null;
    const headers = tags === null ? NO_HEADERS : new Map([[TAGGING, taggingOf(tags)]]);
    const fields = notesForCopy(look, etag) ?? fieldsForCopy(look);
    const own = ownEncryptionOf(look);
    const kept = { ...fields, ...this.#sealed(own), StorageClass: storageClassOf(look) };
    return this.begin(to, maker, headers, kept).catch(blamingHeaders(NO_HEADERS, own));
  }

  /**
   * Copies a range of an object's bytes, `first` and `last` included, into an upload.
   * @returns the part's etag; "" when the store gives none
   */
  async copyPart(
    from: string,
    to: string,
    part: {
      readonly uploadId: string;
      readonly number: number;
      readonly first: number;
      readonly last: number;
      /** The range is the whole source. Amazon takes no range of a small one. */
      readonly isWhole?: boolean;
      /** The source's ETag. Left out: any version is copied. */
      readonly etag?: string;
    },
  ): Promise<string> {
    const { CopyPartResult } = await this.#call(
      `copy ${this.#at(from)} to ${this.#at(to)}`,
      ({ sdk, client }) =>
        client.send(
          new sdk.UploadPartCopyCommand({
            ...this.#key(to),
            UploadId: part.uploadId,
            PartNumber: part.number,
            CopySource: this.#source(from),
            CopySourceIfMatch: part.etag && `"${part.etag}"`,
            CopySourceRange: part.isWhole ? undefined : `bytes=${part.first}-${part.last}`,
          }),
        ),
    );
    return CopyPartResult?.ETag ?? "";
  }

  #source(key: string): string {
    return `${this.#options.bucket}/${key}`.split("/").map(encodeURIComponent).join("/");
  }

  /** Removes an object. No error when there is none. */
  async remove(key: string, confirm?: Confirm): Promise<void> {
    await this.#delete(key, undefined, { confirm, isRepeatable: true });
  }

  /** No error when there is no such object. */
  #delete(key: string, IfMatch: string | undefined, how: Changing): Promise<unknown> {
    const removal = this.#call(`remove ${this.#at(key)}`, ({ sdk, client, once, changes }) =>
      changes.remove(key, IfMatch ?? null, how, async () => {
        const command = new sdk.DeleteObjectCommand({ ...this.#key(key), IfMatch });
        await (how.isRepeatable ? client : once).send(confirmed(command, how.confirm));
      }),
    );
    return orNull(removal);
  }

  /**
   * Removes an object if it still has this etag. On stores that do not know the condition, the etag
   * is only checked just before.
   * @returns false when the object has another etag
   */
  async removeVersion(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    const object = await this.head(key);
    if (object === null) return true;
    return object.etag === etag && this.removeSeen(key, etag, confirm);
  }

  /**
   * As `removeVersion`, in one step of the request thread, which is not repeated.
   * @returns false when nothing was removed, for whatever reason
   */
  removeIfUnchanged(key: string, version: Original, confirm?: Confirm): Promise<boolean> {
    const ifMatch = this.#removalConditions.isUsed ? `"${version.etag}"` : null;
    return this.#call(`remove ${this.#at(key)}`, ({ changes }) =>
      changes.removeIfUnchanged(key, ifMatch, version, { confirm }),
    );
  }

  /** As `removeVersion`, for an object that the caller has just looked at. */
  removeSeen(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    return removeOneVersion(this, key, etag, () => this.removeOnce(key, etag, confirm), confirm);
  }

  /** As `removeSeen`, by one request that is not repeated. */
  async removeOnce(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    const ask = (ifMatch?: string) => this.#delete(key, ifMatch, { confirm }).then(() => true);
    if (this.#removalConditions.isUsed && etag !== "")
      try {
        return await ask(`"${etag}"`);
      } catch (error) {
        if (error instanceof S3Error && error.http === 412) return false;
        if (!isUnknownCall(error)) throw error;
        await ask();
        this.#removalConditions.avoid(error);
        return true;
      }
    return ask();
  }

  /**
   * Removes objects by one call, which is made once; see S3Remover, which repeats it.
   * @param objects at most REMOVED_AT_ONCE_MAX
   * @returns keys of objects that stay, since they have another etag
   */
  async removeMany(objects: readonly Removal[], confirm?: Confirm): Promise<readonly string[]> {
    const what = `remove ${objects.length} objects from ${this.#at(objects[0]?.key ?? "")} on`;
    const Objects = objects.map(({ key: Key, etag }) =>
      etag === null || etag === "" ? { Key } : { Key, ETag: `"${etag}"` },
    );
    const input = { Bucket: this.#options.bucket, Delete: { Objects, Quiet: true } };
    const { Errors = [] } = await this.#call(what, ({ sdk, once }) =>
      once.send(confirmed(new sdk.DeleteObjectsCommand(input), confirm)),
    );
    const isReplaced = ({ Code }: { readonly Code?: string | undefined }) =>
      Code === "PreconditionFailed" || Code === "ConditionalRequestConflict";
    const failed = Errors.find((one) => one.Code !== "NoSuchKey" && !isReplaced(one));
    if (failed === undefined) return Errors.filter(isReplaced).map(({ Key = "" }) => Key);
    throw this.#error(`remove ${this.#at(failed.Key ?? "")}`, errorOfObject(failed));
  }

  /**
   * Lists keys that begin with a prefix, page by page, in the store's order (byte order).
   * @param after only keys that come after this one
   * @param isFlat also lists keys below the next "/"
   */
  async *list(
    prefix: string,
    {
      after = "",
      isFlat = false,
      atOnce = LISTED_AT_ONCE,
    }: { readonly after?: string; readonly isFlat?: boolean; readonly atOnce?: number } = {},
  ): AsyncGenerator<S3Page> {
    const asked = this.#listing(prefix, atOnce, isFlat);
    let token: string | undefined;
    const tokens = new Set<string>();
    /** Key after which to go on, for stores that know only the first version of this call. */
    let marker: string | null = null;
    for (;;) {
      const page: Listed = await this.#call(
        `list ${this.#at(prefix)}`,
        async ({ sdk, client, reads, templates }) => {
          if (marker !== null)
            return client.send(new sdk.ListObjectsCommand({ ...asked, Marker: marker }));
          const input = { ...asked, StartAfter: after || undefined, ContinuationToken: token };
          if (reads !== null && templates.isProxied)
            return listByProxy(client, new sdk.ListObjectsV2Command(input));
          return (await reads?.list(input)) ?? client.send(new sdk.ListObjectsV2Command(input));
        },
      );
      const { objects, prefixes } = pageOf(page);
      // Such stores also ignore StartAfter.
      const isBehind = (key: string) => after === "" || isAfter(key, after);
      yield {
        objects: objects.filter(({ key }) => isBehind(key)),
        prefixes: prefixes.filter(isBehind),
        isLast: page.IsTruncated !== true,
        ...(page.digest !== undefined && { digest: page.digest }),
      };
      if (page.IsTruncated !== true) return;
      token = page.NextContinuationToken;
      const isCircle = token !== undefined && tokens.has(token);
      if (token !== undefined) tokens.add(token);
      if (token !== undefined && marker === null && !isCircle) continue;
      const last = lastOf([...objects.map(({ key }) => key), ...prefixes]);
      if (isCircle || last === null || (marker !== null && !isAfter(last, marker)))
        throw new RockpoolError(
          "UNIMPLEMENTED",
          `Cannot list ${this.#at(prefix)} beyond "${last ?? ""}": the store says that there is more, and does not give it`,
          "Use a store that gives long listings page by page",
        );
      marker = last;
    }
  }

  /** The digest that the first page of `list` would have, if that can be told cheaply. */
  pageDigest(prefix: string, after: string): Promise<string | null> {
    const input = {
      ...this.#listing(prefix, LISTED_AT_ONCE, false),
      StartAfter: after || undefined,
    };
    return this.#call(`list ${this.#at(prefix)}`, async ({ sdk, client, reads, templates }) => {
      if (!templates.isProxied) return reads?.pageDigest(input) ?? null;
      return (await listByProxy(client, new sdk.ListObjectsV2Command(input))).digest ?? null;
    });
  }

  #listing(prefix: string, atOnce: number, isFlat: boolean) {
    return {
      Bucket: this.#options.bucket,
      Prefix: prefix,
      MaxKeys: atOnce,
      EncodingType: "url" as const, // XML cannot hold every name
      ...(isFlat ? {} : { Delimiter: "/" }),
    };
  }

  // — uploads in parts —

  async begin(
    key: string,
    maker: string,
    headers = NO_HEADERS,
    notes: Partial<CreateMultipartUploadCommandInput> = {},
  ): Promise<string> {
    const fields = headerFields(headers, this.traits);
    const given = { ...fields.Metadata, ...notes.Metadata };
    const marked = { ...given, [MAKER]: maker };
    // The metadata of others may leave no room. A copy is recognized by its ETag, too.
    const Metadata = maker.startsWith(COPY_MAKER) && !fitsMetadata(marked) ? given : marked;
    const input = { ...this.#key(key), ...this.#sealed(), ...fields, ...notes, Metadata };
    const { UploadId } = await this.#call(`write ${this.#at(key)}`, ({ sdk, client }) =>
      client.send(new sdk.CreateMultipartUploadCommand(input)),
    ).catch(blamingHeaders(headers));
    if (UploadId !== undefined) return UploadId;
    throw this.#error(`write ${this.#at(key)}`, new Error("the store gave no upload id"));
  }

  /** @returns null if the store cannot encrypt, and no key of KMS was asked for */
  async beginEncrypted(
    key: string,
    maker: string,
    own: ServerEncryption,
    headers?: ObjectHeaders,
  ): Promise<string | null> {
    try {
      return await this.begin(key, maker, headers, {
        ...this.#sealed(own),
        Metadata: encryptionMark(own),
      });
    } catch (error) {
      if (!usesKms(own) && isUnknownCall(error)) return null;
      // MinIO answers 404 for a key that it lacks.
      const isRefused = isUnknownCall(error) || isRockpoolError(error, "NOT_FOUND");
      if (!isRefused || !(error instanceof S3Error)) throw error;
      throw cannotEncrypt(own, `check the key, and that the store has KMS. ${error.message}`);
    }
  }

  /** @param onEncrypted gets the store's confirmation, which MinIO gives only for parts */
  async uploadPart(
    key: string,
    part: NewPart,
    signal: AbortSignal,
    onEncrypted?: (algorithm: string) => void,
  ): Promise<S3Part> {
    const { uploadId, number, bytes } = part;
    const input = { ...this.#key(key), UploadId: uploadId, PartNumber: number };
    const { ETag = "", ServerSideEncryption: algorithm } = await this.#call(
      `write ${this.#at(key)}`,
      ({ sdk, client, parts }) => {
        const bySdk = () =>
          this.#integrity.parts.send(bytes, (body, prepared) =>
            client.send(prepared(new sdk.UploadPartCommand({ ...input, ...body })), {
              abortSignal: signal,
            }),
          );
        const body = bytes instanceof UploadBody ? bytes : UploadBody.of(bytes);
        return parts.send({ key, uploadId, number, body, signal }, this.#integrity.parts, bySdk);
      },
    );
    if (algorithm !== undefined) onEncrypted?.(algorithm);
    return { number, etag: ETag };
  }

  /**
   * Joins the parts to the object. Succeeds, too, if an earlier call did so and its answer was
   * lost.
   * @param upload with a condition in `replaces` the call is made once, with the errors of `putNew`
   * @returns the object's etag; "" when it is not known
   */
  async complete(
    key: string,
    upload: {
      readonly uploadId: string;
      readonly parts: readonly S3Part[];
      readonly maker: string;
      readonly replaces?: Replaces;
    },
    confirm?: Confirm,
  ): Promise<string> {
    const { uploadId, parts, maker, replaces = "anything" } = upload;
    try {
      const { ETag } = await this.#call(`write ${this.#at(key)}`, ({ sdk, client, once }) =>
        (replaces === "anything" ? client : once).send(
          confirmed(
            new sdk.CompleteMultipartUploadCommand({
              ...this.#key(key),
              UploadId: uploadId,
              MultipartUpload: {
                Parts: parts.map(({ number, etag }) => ({ PartNumber: number, ETag: etag })),
              },
              ...conditionOf(replaces),
            }),
            confirm,
          ),
        ),
      );
      return bare(ETag);
    } catch (error) {
      if (!(error instanceof S3Error) || error.code !== "NoSuchUpload") throw error;
      if ((await this.head(key))?.maker !== maker) throw error;
      return "";
    }
  }

  /** Cancels an upload. No error when there is none. */
  async abandon(key: string, uploadId: string): Promise<void> {
    await orNull(
      this.#call(`give up writing ${this.#at(key)}`, ({ sdk, client }) =>
        client.send(new sdk.AbortMultipartUploadCommand({ ...this.#key(key), UploadId: uploadId })),
      ),
    );
  }

  #key(key: string) {
    return { Bucket: this.#options.bucket, Key: key };
  }

  #sealed(own?: ServerEncryption) {
    return encryptionFields(this.#options, own);
  }

  #at(key: string): string {
    return `${this.uri}/${key}`;
  }

  #error(what: string, error: unknown): RockpoolError {
    return s3Error(what, error, this.#secrets, this.#options.dialect?.settings);
  }

  /** Turns an error of a stream from `get` into a RockpoolError. */
  readError(key: string, error: unknown): RockpoolError {
    return this.#error(`read ${this.#at(key)}`, error);
  }

  async #call<T>(what: string, work: (loaded: Loaded) => Promise<T>): Promise<T> {
    try {
      return await work(this.#ready ?? (await this.#loaded));
    } catch (error) {
      throw this.#error(what, error);
    }
  }
}

function conditionOf(replaces: Replaces) {
  if (replaces === "anything") return {};
  return replaces === "nothing" ? { IfNoneMatch: "*" } : { IfMatch: `"${replaces.etag}"` };
}

/** Whether a store does not know a call or a condition. Stores use either status for that. */
export function isUnknownCall(error: unknown): boolean {
  return isRockpoolError(error, "UNIMPLEMENTED") || isRockpoolError(error, "INVALID_ARGUMENT");
}
