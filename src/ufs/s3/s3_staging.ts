/**
 * Writes an object in two steps, without a copy: a worker stages it, and the leader publishes it
 * with one conditional request (common/staging.ts).
 * @module
 */

import { createHash } from "node:crypto";
import { ENCRYPTION, type ObjectHeaders } from "../../base/common/object_headers.ts";
import type { Staged, StagedObject } from "../../base/common/staging.ts";
import { mustResend } from "../../base/common/staging.ts";
import { copyOf } from "../../base/kernels/copy_bytes.ts";
import type {
  Publishable,
  PutOrder,
  UfsPrefix,
  UfsPublishing,
  UfsStagingWriter,
} from "../under_file_system.ts";
import { type Precondition, permits, soleVersionOf } from "../version.ts";
import { isUnknownCall, type ObjectBucket } from "./s3_client.ts";
import type { S3Conditions } from "./s3_conditions.ts";
import { PART_BYTES_MIN } from "./s3_copy_notes.ts";
import { S3Error } from "./s3_errors.ts";
import { blamingHeaders } from "./s3_header_fields.ts";
import { exists, IN_THE_WAY } from "./s3_keys.ts";
import { fileOf } from "./s3_known.ts";
import { bare } from "./s3_listing.ts";
import { ifAbsent } from "./s3_making.ts";
import type { Support } from "./s3_traits.ts";
import type { Replaces, S3Object } from "./s3_types.ts";

/** Keeps a small object in memory, and passes a larger one to another writer. */
export class InlineWriter implements UfsStagingWriter {
  readonly #bytesMax: number | null;
  readonly #open: () => Promise<UfsStagingWriter>;
  readonly #pieces: Uint8Array[] = [];
  #lengthBytes = 0;
  #large: UfsStagingWriter | null = null;

  /** @param bytesMax null: even an empty object is passed on */
  constructor(bytesMax: number | null, open: () => Promise<UfsStagingWriter>) {
    this.#bytesMax = bytesMax;
    this.#open = open;
  }

  async reuse(prefix: UfsPrefix): Promise<boolean> {
    if (prefix.lengthBytes < PART_BYTES_MIN) return false;
    this.#large = await this.#open();
    return (await this.#large.reuse?.(prefix)) ?? false;
  }

  async write(bytes: Uint8Array, crcs?: Uint32Array | null): Promise<void> {
    this.#lengthBytes += bytes.length;
    if (this.#large === null && this.#bytesMax !== null && this.#lengthBytes <= this.#bytesMax)
      return void this.#pieces.push(copyOf(bytes));
    this.#large ??= await this.#open();
    for (const piece of this.#pieces.splice(0)) await this.#large.write(piece);
    await this.#large.write(bytes, crcs);
  }

  async finish(): Promise<Staged> {
    if (this.#bytesMax === null) this.#large ??= await this.#open();
    return this.#large?.finish() ?? { kind: "inline", bytes: Buffer.concat(this.#pieces) };
  }

  async abort(): Promise<void> {
    await this.#large?.abort();
  }
}

/** The condition that states a precondition without a look at the key; null when none does. */
export function conditionFor(precondition: Precondition): Replaces | null {
  if (precondition === true) return "anything";
  if (precondition === false || precondition.length === 0) return "nothing";
  const version = soleVersionOf(precondition);
  return version && { etag: version.ufsFingerprint };
}

function orderFor(key: string, replaces: Replaces): Omit<PutOrder, "headers"> {
  const path = `/${key}`;
  if (typeof replaces === "object") return { path, replacedEtag: replaces.etag };
  return { path, replacedEtag: replaces === "nothing" ? "" : undefined };
}

export function conditionIn({ replacedEtag: etag }: PutOrder): Replaces {
  if (etag === undefined) return "anything";
  return etag === "" ? "nothing" : { etag };
}

/** One attempt to give staged bytes their key. */
export class Publication {
  readonly #bucket: ObjectBucket;
  readonly #conditions: S3Conditions;
  readonly #staged: Publishable;
  readonly #key: string;
  readonly #options: UfsPublishing;
  readonly #headers: ObjectHeaders;

  constructor(
    bucket: ObjectBucket,
    conditions: S3Conditions,
    staged: Publishable,
    key: string,
    options: UfsPublishing,
    headers: ObjectHeaders,
  ) {
    this.#headers = headers;
    this.#bucket = bucket;
    this.#conditions = conditions;
    this.#staged = staged;
    this.#key = key;
    this.#options = options;
  }

  /**
   * @param there the object that has just been seen at the key
   * @returns the new object's etag
   */
  async over(there: S3Object | null, support: Support): Promise<string> {
    if (there?.maker === this.#options.key) return there.etag;
    const condition = this.#conditionOver(there);
    return support === "refused" ? this.#send("anything") : this.under(condition);
  }

  /** Looks at the key only if the condition fails. @returns the new object's etag */
  async under(condition: Replaces): Promise<string> {
    try {
      return await this.#send(condition);
    } catch (error) {
      const expected = typeof condition === "object" ? condition.etag : null;
      const isUnmet =
        error instanceof S3Error && (error.http === 412 || error.code === "NoSuchKey");
      if (!isUnmet && (expected === null || !isUnknownCall(error))) throw error;
      const now = await this.#bucket.head(this.#key);
      if (now?.maker === this.#options.key) return now.etag;
      const next = this.#conditionOver(now);
      // Some stores refuse a condition that holds.
      const isMisread =
        now?.etag === expected && !(isUnmet && (await this.#conditions.enforces("version")));
      return this.#send(isMisread ? "anything" : next);
    }
  }

  #conditionOver(there: S3Object | null): Replaces {
    if (there === null) return "nothing";
    if (permits(this.#options.replaces, fileOf(there))) return { etag: there.etag };
    throw exists(`/${this.#key}`, IN_THE_WAY);
  }

  async #send(condition: Replaces): Promise<string> {
    const etag = await (condition === "nothing"
      ? ifAbsent(this.#bucket, this.#key, (replaces) => this.#request(replaces))
      : this.#request(condition));
    const mayHaveKey = this.#staged.kind === "upload" || this.#headers.has(ENCRYPTION);
    if (!mayHaveKey) this.#bucket.noteWithoutKey?.(etag);
    return etag || ((await this.#bucket.head(this.#key))?.etag ?? "");
  }

  #request(replaces: Replaces): Promise<string> {
    return this.#requestWith(replaces, this.#headers).catch(blamingHeaders(this.#headers));
  }

  async #requestWith(replaces: Replaces, headers: ObjectHeaders): Promise<string> {
    const { key: maker, confirm } = this.#options;
    const staged = this.#staged;
    if (staged.kind === "held")
      return staged.put({ headers, ...orderFor(this.#key, replaces) }, confirm);
    if (staged.kind === "inline")
      return this.#bucket.putNew(this.#key, staged.bytes, maker, replaces, headers, { confirm });
    await confirm?.();
    const parts = staged.etags.map((etag, at) => ({ number: at + 1, etag }));
    const upload = { uploadId: staged.uploadId, parts, maker, replaces };
    return this.#bucket.complete(this.#key, upload, confirm).catch((error) => this.#ifVoid(error));
  }

  /** S3 never completes an upload that has met a conflict, be it with its own earlier attempt. */
  async #ifVoid(cause: unknown): Promise<string> {
    if (!(cause instanceof S3Error) || cause.code !== "ConditionalRequestConflict") throw cause;
    const there = await this.#bucket.head(this.#key);
    if (there?.maker === this.#options.key) return there.etag;
    throw mustResend(
      `The store has discarded the upload of /${this.#key}: another program was changing that key`,
    );
  }
}

/** The etag that a staged object will have if the store derives it from the bytes. */
export function expectedEtagOf(staged: StagedObject): string {
  const md5 = (bytes: Uint8Array) => createHash("md5").update(bytes).digest("hex");
  if (staged.kind === "inline") return md5(staged.bytes);
  return `${md5(Buffer.from(staged.etags.map(bare).join(""), "hex"))}-${staged.etags.length}`;
}
