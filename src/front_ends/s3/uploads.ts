/**
 * Uploads in parts. Their state is in the namespace, so any gateway can go on with them:
 *
 *     /bucket/.rockpool-s3-upload-<id>/       a directory for each upload, removed after a week
 *         00001, 00002, …                     its parts
 *
 * The id begins with the time, so that uploads of one key sort by it. The directory has the
 * attributes that the object will have (`attributes.ts`), and `rockpool.s3.upload` with a JSON
 * object: `v` (1), `key`, `sum` (the checksum's algorithm), `type` (the checksum's type),
 * `private` (true with that ACL) and `encrypted` (true if the store is to encrypt it). With KMS,
 * the object also has `kms` (a `ServerEncryption`), and is in `rockpool.s3.upload.kms` instead.
 *
 * A gateway may die after it has given the object its name and before it removes the upload.
 * Therefore it first notes in `rockpool.s3.over` the id of the file that the object takes the place
 * of (0: of none). If a client repeats the end of the upload, and another object is there by then,
 * that one is newer and stays. A refusal takes the note back.
 *
 * A completion names its object only while its random bytes are in `rockpool.s3.turn`, so one that
 * was held up cannot name it a second time. The first one to have joined the parts writes them. One
 * that finds a turn when it begins takes it at once, since the holder may have died.
 * @module
 */

import { randomBytes } from "node:crypto";
import { join } from "node:path/posix";
import { type ServerEncryption, SSE_S3, usesKms } from "../../base/common/encryption.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import { orNull } from "../../base/common/or_null.ts";
import { sleep } from "../../base/world/waiting.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { SeenPath } from "../../client/master_options.ts";
import { STAYS } from "../../client/options.ts";
import {
  decodeAttributes,
  encodeAttributes,
  type ObjectAttributes,
  PART_RUNS_MAX,
  runsOf,
} from "./attributes.ts";
import {
  ALGORITHMS,
  algorithmOf,
  type Checksum,
  type ChecksumAlgorithm,
  type ChecksumType,
  compositeChecksum,
  DEFAULT_ALGORITHM,
  type Digest,
  multipartEtag,
  wrongChecksum,
} from "./checksums/digests.ts";
import { checkWrite, type WriteCondition } from "./conditions.ts";
import { S3Error } from "./errors.ts";
import { type Objects, objectOf, type StoredObject, type Written } from "./objects.ts";
import { directoryMode, hasPrivateFile } from "./protection.ts";
import { type Publication, publish } from "./publish.ts";
import { isPartName, UPLOAD_ID, UPLOAD_PREFIX, UPLOAD_TTL_MS } from "./upload_names.ts";

const ATTRIBUTE = "rockpool.s3.upload";
const KMS_ATTRIBUTE = "rockpool.s3.upload.kms";
const OVER = "rockpool.s3.over";
const TURN = "rockpool.s3.turn";
const NO_TURN = Buffer.alloc(0);
const PART_BYTES_MIN = 5 * 1024 * 1024;
const END_PAUSE_MS = 250;
/** Looks at an upload that another completion is ending: 5 s of such pauses. */
const END_LOOKS_MAX = 20;
/** After these errors, an object is sure not to have its name. */
const REFUSALS = [
  "PERMISSION_DENIED",
  "FAILED_PRECONDITION",
  "INVALID_ARGUMENT",
  "RESOURCE_EXHAUSTED",
] as const;
export const PARTS_MAX = 10_000;

export type UploadChecksum = { readonly algorithm: ChecksumAlgorithm; readonly type: ChecksumType };

export type Upload = {
  readonly id: string;
  readonly key: string;
  readonly path: string;
  readonly status: FileStatus;
  readonly attributes: ObjectAttributes;
  /** Null: the client has asked for none. */
  readonly checksum: UploadChecksum | null;
  readonly isPrivate: boolean;
  readonly encryption: ServerEncryption | undefined;
};

export type Part = {
  readonly number: number;
  readonly object: StoredObject;
};

/** A part as the client lists it at the end. */
export type WantedPart = { readonly number: number; readonly etag: string };

export type Completion = {
  readonly parts: readonly WantedPart[];
  readonly condition: WriteCondition;
  /** What the client expects of the whole object. */
  readonly wantedChecksum: string | null;
  readonly wantedLengthBytes: number | null;
  /** Compares the parts' checksums with those that the client has listed. */
  readonly check: (upload: Upload, parts: readonly Part[]) => void;
  readonly signal: AbortSignal;
};

/** A completion that has begun, with what was in the place of its object then. */
type Attempt = Completion & { readonly turn: Buffer; readonly place: FileStatus | null };

const noteOf = (place: FileStatus | null) => String(place?.id ?? 0);

const isFrom = (place: FileStatus | null, id: string) =>
  place?.isCompleted === true && decodeAttributes(place.xattr).uploadId === id;

function writtenOf(key: string, place: FileStatus): Written {
  const { etag, attributes } = objectOf(key, place);
  return { etag, checksum: attributes.checksum };
}

const noSuchUpload = (UploadId: string, cause?: unknown) =>
  new S3Error("NoSuchUpload", null, { UploadId }, cause);

const seenWith = ({ status: { path, id } }: Upload, turn: Buffer): SeenPath => ({
  path,
  id,
  xattr: new Map([[TURN, turn]]),
});

function uploadOf(status: FileStatus): Upload | null {
  const id = status.name.slice(UPLOAD_PREFIX.length);
  const bytes = status.xattr.get(KMS_ATTRIBUTE) ?? status.xattr.get(ATTRIBUTE);
  if (!status.name.startsWith(UPLOAD_PREFIX) || !UPLOAD_ID.test(id) || bytes === undefined)
    return null;
  const found = JSON.parse(Buffer.from(bytes).toString("utf8")) as Readonly<
    Record<string, unknown>
  >;
  const algorithm = algorithmOf(String(found["sum"] ?? ""));
  const type = found["type"] === "COMPOSITE" ? "COMPOSITE" : "FULL_OBJECT";
  const kms = found["kms"] as ServerEncryption | undefined; // as `create` has written it
  return {
    id,
    key: String(found["key"]),
    path: status.path,
    status,
    attributes: decodeAttributes(status.xattr),
    checksum: algorithm === null ? null : { algorithm, type },
    isPrivate: found["private"] === true,
    encryption: kms ?? (found["encrypted"] === true ? SSE_S3 : undefined),
  };
}

/** Whether an upload may have or have had this id. */
export const isUploadId = (text: string) => UPLOAD_ID.test(text);

const partName = (number: number) => String(number).padStart(5, "0");

export class Uploads {
  readonly #objects: Objects;
  readonly #nowMs: () => number;

  constructor(objects: Objects, nowMs: () => number) {
    this.#objects = objects;
    this.#nowMs = nowMs;
  }

  async create(
    bucket: string,
    key: string,
    attributes: Partial<ObjectAttributes>,
    checksum: UploadChecksum | null,
    { isPrivate: privacy = false, encryption }: Pick<Publication, "isPrivate" | "encryption"> = {},
  ): Promise<string> {
    // Refuses now what could not be completed.
    const { root, path } = (await this.#objects.layout(bucket)).place(key);
    // Decided now, since the parts need the same protection.
    const isPrivate =
      privacy === "kept" ? await hasPrivateFile(this.#objects.files, path) : privacy;
    const time = this.#nowMs().toString(16).padStart(12, "0");
    const id = `${time}-${randomBytes(12).toString("hex")}`;
    const about = {
      v: 1,
      key,
      sum: checksum?.algorithm,
      type: checksum?.type,
      private: isPrivate || undefined,
      encrypted: encryption !== undefined || undefined,
      kms: usesKms(encryption) ? encryption : undefined,
    };
    try {
      await this.#objects.files.createDirectory(`${root}/${UPLOAD_PREFIX}${id}`, {
        isRecursive: false,
        ...directoryMode(isPrivate),
        ttlMs: UPLOAD_TTL_MS,
        ttlAction: "DELETE",
        xattr: new Map([
          ...encodeAttributes({ ...attributes, uploadId: id }),
          [usesKms(encryption) ? KMS_ATTRIBUTE : ATTRIBUTE, Buffer.from(JSON.stringify(about))],
        ]),
      });
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) await this.#objects.bucket(bucket);
      throw error;
    }
    return id;
  }

  /** @throws S3Error NoSuchBucket, NoSuchUpload */
  async get(bucket: string, key: string, id: string): Promise<Upload> {
    if (UPLOAD_ID.test(id)) {
      const path = join(
        (await this.#objects.layout(bucket)).directory(key),
        `${UPLOAD_PREFIX}${id}`,
      );
      const status = await orNull(this.#objects.files.getStatus(path));
      const upload = status && uploadOf(status);
      if (upload?.key === key) return upload;
    }
    await this.#objects.bucket(bucket);
    throw noSuchUpload(id);
  }

  /** The bucket's uploads, by key and time. */
  async list(bucket: string): Promise<readonly Upload[]> {
    await this.#objects.bucket(bucket);
    const uploads: Upload[] = [];
    for (const path of (await this.#objects.layout(bucket)).directories)
      for await (const status of this.#objects.files.listStatus(path, {
        startAfter: UPLOAD_PREFIX,
        isStrict: false,
      })) {
        if (!status.name.startsWith(UPLOAD_PREFIX)) break;
        const upload = uploadOf(status);
        if (upload !== null) uploads.push(upload);
      }
    return uploads;
  }

  async putPart(
    upload: Upload,
    number: number,
    source: AsyncIterable<Uint8Array>,
    digests: () => Written,
    signal: AbortSignal,
  ): Promise<void> {
    try {
      await publish(this.#objects.files, {
        path: `${upload.path}/${partName(number)}`,
        root: upload.path,
        source,
        xattr: () => encodeAttributes(digests()),
        life: STAYS, // it ends with its upload
        isNew: false,
        isPrivate: upload.isPrivate,
        encryption: upload.encryption,
        signal,
      });
    } catch (error) {
      // Ended or given up meanwhile.
      throw isRockpoolError(error, "NOT_FOUND") ? noSuchUpload(upload.id, error) : error;
    }
  }

  async *parts(upload: Upload, after = 0): AsyncGenerator<Part> {
    const startAfter = after === 0 ? "" : partName(after);
    for await (const status of this.#objects.files.listStatus(upload.path, { startAfter }))
      if (isPartName(status.name) && status.isCompleted)
        yield { number: Number(status.name), object: objectOf(upload.key, status) };
  }

  async abort(upload: Upload): Promise<void> {
    await orNull(this.#objects.files.delete(upload.path, { isRecursive: true }));
  }

  /** The parts that the client wants, in its order. @throws S3Error */
  async #chosen(upload: Upload, { parts: wanted }: Completion): Promise<readonly Part[]> {
    const stored = new Map<number, Part>();
    for await (const part of this.parts(upload)) stored.set(part.number, part);
    const chosen = wanted.map(({ number, etag }) => {
      const part = stored.get(number);
      if (part !== undefined && part.object.etag === etag.replaceAll('"', "")) return part;
      throw new S3Error("InvalidPart", null, {
        UploadId: upload.id,
        PartNumber: number,
        ETag: etag,
      });
    });
    const small = chosen.slice(0, -1).find(({ object }) => object.lengthBytes < PART_BYTES_MIN);
    if (small !== undefined)
      throw new S3Error("EntityTooSmall", null, {
        ProposedSize: small.object.lengthBytes,
        MinSizeAllowed: PART_BYTES_MIN,
        PartNumber: small.number,
        ETag: small.object.etag,
      });
    return chosen;
  }

  /** The object that an upload has become; null: none, or it was replaced. */
  async resultOf(bucket: string, key: string, id: string): Promise<Written | null> {
    const place = isUploadId(id) ? await this.#objects.placeOf(bucket, key) : null;
    return place !== null && isFrom(place, id) ? writtenOf(key, place) : null;
  }

  /**
   * Checks what can be checked before the parts are joined.
   * @param found the upload as `get` has just given it
   * @returns joins them into the object, which takes as long as reading and writing them
   */
  async prepare(
    bucket: string,
    found: Upload,
    completion: Completion,
  ): Promise<() => Promise<Written>> {
    const turn = randomBytes(12);
    let upload = found;
    if (found.status.xattr.has(TURN)) {
      await this.#objects.files.setAttribute(found.path, { xattr: new Map([[TURN, turn]]) });
      upload = await this.get(bucket, found.key, found.id);
    }
    const there = await this.#objects.placeOf(bucket, upload.key);
    // A gateway may have died while it wrote the object.
    const place = there?.isCompleted === true ? there : null;
    const noted = upload.status.xattr.get(OVER);
    const isNamed = isFrom(place, upload.id);
    if (isNamed || (noted !== undefined && Buffer.from(noted).toString() !== noteOf(place)))
      return async () => {
        await this.abort(upload);
        if (place === null || !isNamed) throw noSuchUpload(upload.id);
        return writtenOf(upload.key, place);
      };
    const chosen = await this.#chosen(upload, completion);
    completion.check(upload, chosen);
    const lengths = chosen.map(({ object }) => object.lengthBytes);
    const lengthBytes = lengths.reduce((sum, length) => sum + length, 0);
    const { wantedLengthBytes, condition } = completion;
    if (wantedLengthBytes !== null && wantedLengthBytes !== lengthBytes)
      throw new S3Error(
        "InvalidRequest",
        `The provided 'x-amz-mp-object-size' header value ${wantedLengthBytes} does not match what was computed: ${lengthBytes}`,
      );
    if (condition.kind !== "none")
      checkWrite(condition, await this.#objects.find(bucket, upload.key));
    return async () => {
      let written: Written;
      try {
        written = await this.#join(bucket, upload, chosen, { ...completion, turn, place });
      } catch (error) {
        if (REFUSALS.some((status) => isRockpoolError(error, status)))
          await this.#objects.files
            .setAttribute(upload.path, { removedXattr: [OVER] })
            .catch(() => undefined); // the first error is reported
        throw error;
      }
      await this.abort(upload);
      return written;
    };
  }

  /** Gives the completion that has the turn time to end. A repeated request would take it away. */
  async waitForEnd({ path }: Upload, signal: AbortSignal): Promise<void> {
    for (let looks = 0; looks < END_LOOKS_MAX && (await this.#objects.files.exists(path)); looks++)
      await sleep(END_PAUSE_MS, { signal });
  }

  /** The upload as it must stay. @throws S3Error NoSuchUpload, ServiceUnavailable */
  async #inTurn(bucket: string, { key, id }: Upload, turn: Buffer): Promise<SeenPath> {
    const upload = await this.get(bucket, key, id);
    if (!turn.equals(upload.status.xattr.get(TURN) ?? NO_TURN))
      throw new S3Error("ServiceUnavailable", "Another request is completing this upload");
    return seenWith(upload, turn);
  }

  async #join(
    bucket: string,
    upload: Upload,
    parts: readonly Part[],
    { wantedChecksum, condition, signal, turn, place }: Attempt,
  ): Promise<Written> {
    const { algorithm, type } = upload.checksum ?? {
      algorithm: DEFAULT_ALGORITHM,
      type: "FULL_OBJECT",
    };
    const digest: Digest | null = type === "FULL_OBJECT" ? ALGORITHMS[algorithm].open() : null;
    const runs = runsOf(parts.map(({ object }) => object.lengthBytes));
    const checksum = (): Checksum =>
      digest === null
        ? compositeChecksum(
            algorithm,
            parts.map(({ object }) => object.attributes.checksum?.value ?? ""),
          )
        : { algorithm, type, value: digest.digest().toString("base64") };
    const etag = multipartEtag(parts.map(({ object }) => object.etag));
    let whole: Checksum | null = null;
    await this.#objects.put(bucket, upload.key, {
      source: this.#bytesOf(parts, digest),
      described: upload.attributes,
      attributes: async () => {
        whole = checksum();
        if (wantedChecksum !== null && wantedChecksum !== whole.value)
          throw wrongChecksum(algorithm);
        const xattr = new Map([[TURN, turn]]);
        // A condition protects newer objects by itself, and may be refused.
        if (condition.kind === "none") xattr.set(OVER, Buffer.from(noteOf(place)));
        const former = upload.status.xattr.has(TURN) ? turn : NO_TURN;
        await this.#objects.files
          .setAttribute(upload.path, { xattr }, { ifUnchanged: seenWith(upload, former) })
          .catch((error: unknown) => {
            if (!isRockpoolError(error, "ABORTED")) throw error;
            return this.#inTurn(bucket, upload, turn); // a repeated call meets its own note
          });
        return {
          ...upload.attributes,
          etag,
          checksum: whole,
          parts: runs.length > PART_RUNS_MAX ? [] : runs,
        };
      },
      isPrivate: upload.isPrivate,
      encryption: upload.encryption,
      upload: () => this.#inTurn(bucket, upload, turn),
      condition,
      signal,
    });
    return { etag, checksum: whole };
  }

  async *#bytesOf(parts: readonly Part[], digest: Digest | null): AsyncGenerator<Uint8Array> {
    for (const { object } of parts) {
      // The caller has listed it, which its directory allows to the owner only.
      const file = this.#objects.files.openKnown(object.status);
      for await (const bytes of file.chunks({ reusesMemory: true })) {
        digest?.update(bytes);
        yield bytes;
      }
    }
  }
}
