/**
 * Copies an object of any size within a bucket. The new key appears only when the copy is complete.
 *
 * - The store copies a large object in parts. If it cannot, this process reads the parts and writes
 *   them. The same goes for an object with the mark of an encryption (s3_encryption.ts).
 * - All parts are of one version: the object is checked before the first part and after the last.
 * - `.rockpool.tmp.copy.<digest of both keys>` beside the new key holds the upload's id, so that
 *   the next attempt can cancel the upload of a killed process.
 * @module
 */

import { createHash } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { RockpoolError } from "../../base/common/errors.ts";
import { mapLimited } from "../../base/world/concurrency.ts";
import { isFinal } from "../store_error.ts";
import { type Confirm, TEMPORARY_PREFIX, type UfsPrefix } from "../under_file_system.ts";
import { compareVersion } from "../version.ts";
import {
  COPY_MAKER,
  isUnknownCall,
  type ObjectBucket,
  type S3Bucket,
  type S3Part,
} from "./s3_client.ts";
import { PART_BYTES_MIN } from "./s3_copy_notes.ts";
import { hasEncryptionMark } from "./s3_encryption.ts";
import { fileOf } from "./s3_known.ts";
import { type OnModeChange, StoreFeature } from "./s3_mode.ts";
import { OriginalChanged, requireOriginal, requireVersion } from "./s3_repeats.ts";
import type { Original, Replaces, S3Object } from "./s3_types.ts";

/**
 * Size of the parts that the store copies. S3 allows 5 GiB; but most stores send nothing while they
 * copy, so larger parts could exceed the time limit of a silent call.
 */
const PART_BYTES = 1024 ** 3;
/**
 * Size of the parts that this process copies, two at a time in memory. Huge objects have larger
 * ones, since S3 takes at most 10,000 parts.
 */
const READ_PART_BYTES = 32 * 1024 * 1024;
const PARTS_MAX = 10_000;
const READ_AT_ONCE = 2;
/** MD5 of no bytes: the etag of a part when the store has ignored the order to copy into it. */
const EMPTY_ETAG = "d41d8cd98f00b204e9800998ecf8427e";

type Range = { readonly number: number; readonly first: number; readonly last: number };

function rangesOf(lengthBytes: number, partBytes: number): readonly Range[] {
  return Array.from({ length: Math.ceil(lengthBytes / partBytes) }, (_, at) => ({
    number: at + 1,
    first: at * partBytes,
    last: Math.min(lengthBytes, (at + 1) * partBytes) - 1,
  }));
}

/** Some stores, such as versitygw, read a version out of this key, and copy another object. */
function isMisread(key: string): boolean {
  return key.includes("?versionId=");
}

/** Key of the object that holds the id of a copy's upload. */
function noteOf(from: string, to: string): string {
  const digest = createHash("sha256").update(`${from}\0${to}`).digest("hex").slice(0, 32);
  return `${to.slice(0, to.lastIndexOf("/") + 1)}${TEMPORARY_PREFIX}copy.${digest}`;
}

export class S3Copier {
  readonly #bucket: S3Bucket;
  readonly #partBytes: number;
  readonly #partCopies: StoreFeature;

  /** @param partBytes objects larger than this are copied in parts of this size */
  constructor(bucket: S3Bucket, partBytes: number = PART_BYTES, onModeChange?: OnModeChange) {
    this.#partCopies = new StoreFeature("partCopies", onModeChange);
    this.#bucket = bucket;
    this.#partBytes = partBytes;
  }

  /**
   * @returns the etag of the copy; "" when the store tells none
   * @throws RockpoolError NOT_FOUND when `from` does not exist; see S3Bucket.copyWhole
   */
  async copy(
    from: string,
    to: string,
    found: Original,
    replaces: Replaces,
    confirm?: Confirm,
  ): Promise<string> {
    if (found.lengthBytes <= this.#partBytes && !isMisread(from)) {
      const look = await this.#bucket.lookBeforeCopy(from, found);
      if (look === null || !hasEncryptionMark(look))
        return this.#bucket.copyWhole(from, to, found, replaces, confirm, look);
    }
    return this.#copyInParts(from, to, found, replaces, confirm);
  }

  async #copyInParts(
    from: string,
    to: string,
    found: Original,
    replaces: Replaces,
    confirm?: Confirm,
  ): Promise<string> {
    const object = await this.#existing(from);
    const place = `${this.#bucket.uri}/${from}`;
    requireOriginal(place, found.etag, object.etag);
    const note = noteOf(from, to);
    const left = await this.#bucket.readSmall(note);
    if (left !== null) await this.#bucket.abandon(to, left);
    const maker = COPY_MAKER + object.etag;
    const uploadId = await this.#bucket.beginCopy(from, object.etag, to, maker);
    let made: string;
    try {
      await this.#bucket.put(note, Buffer.from(uploadId));
      const parts = await this.#copyParts(from, to, uploadId, object);
      const now = await this.#existing(from);
      if (now.etag !== object.etag || now.lastModifiedMs !== object.lastModifiedMs)
        throw new OriginalChanged(place);
      // The caller may rely on the conditions of copies, which say nothing of those of uploads.
      if (replaces !== "anything" && object.lengthBytes <= PART_BYTES_MIN)
        await requireVersion(this.#bucket, to, replaces === "nothing" ? undefined : replaces.etag);
      const upload = { uploadId, parts, maker };
      made = await this.#bucket
        .complete(to, { ...upload, replaces }, confirm)
        .catch((error: unknown) => {
          if (replaces === "anything" || !isUnknownCall(error)) throw error;
          return this.#bucket.complete(to, upload, confirm);
        });
      await this.#requireShown(from, to, { etag: made, maker });
    } catch (error) {
      const undo = this.#bucket.abandon(to, uploadId).then(() => this.#bucket.remove(note));
      await undo.catch(() => {}); // the first error is the one to report; the note stays for the next attempt
      throw error;
    }
    await this.#bucket.remove(note);
    await this.#bucket.copyAnnotations(from, to, made);
    return made;
  }

  /** Precedes the removal of an original whose copy an earlier attempt has made. */
  async finishCopy(from: string, to: string, etag: string): Promise<void> {
    if (etag.includes("-")) await this.#bucket.copyAnnotations(from, to, etag);
  }

  /**
   * With versions suspended, SeaweedFS joins the parts and goes on showing an older version of the
   * key. The original must stay then.
   */
  async #requireShown(
    from: string,
    to: string,
    { etag, maker }: Pick<S3Object, "etag" | "maker">,
  ): Promise<void> {
    const there = await this.#bucket.head(to);
    if (there?.maker === maker || (etag !== "" && there?.etag === etag)) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot move ${this.#bucket.uri}/${from}: the store does not show the copy at /${to}`,
      "Others may have changed that name. If the bucket's versions are suspended, enable them",
    );
  }

  async #existing(key: string): Promise<S3Object> {
    const object = await this.#bucket.head(key);
    if (object !== null) return object;
    throw new RockpoolError("NOT_FOUND", `${this.#bucket.uri}/${key} does not exist`, "");
  }

  async #copyParts(
    from: string,
    to: string,
    uploadId: string,
    object: S3Object,
  ): Promise<readonly S3Part[]> {
    if (this.#partCopies.isUsed && object.lengthBytes > 0 && !isMisread(from))
      try {
        const parts: S3Part[] = [];
        const isWhole = object.lengthBytes <= this.#partBytes;
        for (const range of rangesOf(object.lengthBytes, this.#partBytes)) {
          const etag = await this.#bucket.copyPart(from, to, { uploadId, ...range, isWhole });
          if (etag === "" || etag === EMPTY_ETAG)
            throw new RockpoolError("UNIMPLEMENTED", "It copied nothing", "");
          parts.push({ number: range.number, etag });
        }
        return parts;
      } catch (error) {
        // Google Cloud Storage and others do not know this call.
        if (!isUnknownCall(error)) throw error;
        this.#partCopies.avoid(error);
      }
    return this.#sendParts(from, to, uploadId, object);
  }

  /** Reads each part of the object's version `etag`, and uploads it with a checksum. */
  async #sendParts(
    from: string,
    to: string,
    uploadId: string,
    { lengthBytes, etag }: S3Object,
  ): Promise<readonly S3Part[]> {
    const cut = new AbortController();
    if (lengthBytes === 0) {
      const part = { uploadId, number: 1, bytes: Buffer.alloc(0) };
      return [await this.#bucket.uploadPart(to, part, cut.signal)];
    }
    const least = Math.ceil(lengthBytes / PARTS_MAX);
    const partBytes = Math.max(least, Math.min(READ_PART_BYTES, this.#partBytes));
    return mapLimited(rangesOf(lengthBytes, partBytes), READ_AT_ONCE, async (range) => {
      try {
        const bytes = await readRange(this.#bucket, from, range, etag);
        const part = { uploadId, number: range.number, bytes };
        return await this.#bucket.uploadPart(to, part, cut.signal);
      } catch (error) {
        cut.abort();
        throw error;
      }
    });
  }
}

/** Reads a range of one version of an object, `first` and `last` included. */
export async function readRange(
  bucket: Pick<S3Bucket, "get" | "readError">,
  key: string,
  { first, last }: Pick<Range, "first" | "last">,
  etag: string,
): Promise<Buffer> {
  const stream = await bucket.get(key, { first, last }, etag);
  const bytes = await buffer(stream).catch((error: unknown) => {
    throw bucket.readError(key, error);
  });
  if (bytes.length === last - first + 1) return bytes;
  throw bucket.readError(key, new Error(`${bytes.length} bytes from ${first} to ${last}`));
}

/**
 * Copies the first bytes of an object into an upload that will replace it.
 * @returns no parts when the store cannot do that, or has another version
 */
export async function copyPrefix(
  bucket: ObjectBucket,
  { key, uploadId }: { readonly key: string; readonly uploadId: string },
  { version, lengthBytes }: UfsPrefix,
): Promise<readonly S3Part[]> {
  if (bucket.traits.equalPartBytes !== null || isMisread(key)) return [];
  // The parts have equal sizes, since none of them may be small.
  const ranges = rangesOf(
    lengthBytes,
    Math.ceil(lengthBytes / Math.ceil(lengthBytes / PART_BYTES)),
  );
  const parts: S3Part[] = [];
  try {
    for (const range of ranges) {
      const etag = await bucket.copyPart?.(key, key, {
        uploadId,
        ...range,
        etag: version.ufsFingerprint,
      });
      if (!etag || etag.includes(EMPTY_ETAG)) return [];
      parts.push({ number: range.number, etag });
    }
    // Some stores ignore the condition of a part.
    const source = await bucket.head(key);
    return source !== null && compareVersion(version, fileOf(source)) === "same" ? parts : [];
  } catch (error) {
    if (isFinal(error)) return [];
    throw error;
  }
}
