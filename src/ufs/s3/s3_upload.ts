/**
 * Writes a file to S3: a small one in one call, a larger one in parts. Parts are sent in parallel
 * while the next is filled, as far as the memory budget allows (upload_budget.ts).
 *
 * Nothing is visible before `commit`. After `abort`, or a failed `commit`, no parts are left in the
 * store that would cost money.
 * @module
 */

import { setMaxListeners } from "node:events";
import { backoffMs } from "../../base/common/backoff.ts";
import { ignoring, RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { NO_HEADERS, type ObjectHeaders } from "../../base/common/object_headers.ts";
import type { StagedUpload } from "../../base/common/staging.ts";
import { retry, settlesWithin } from "../../base/world/waiting.ts";
import { Payload } from "../../data_plane/payload.ts";
import { StoreError } from "../store_error.ts";
import {
  TEMPORARY_PREFIX,
  type UfsConfirming,
  type UfsPrefix,
  type UfsStaging,
  type UfsStatus,
  type UfsWriter,
  type UploadOrder,
} from "../under_file_system.ts";
import type { ObjectBucket, S3Part } from "./s3_client.ts";
import { copyPrefix } from "./s3_copy.ts";
import { S3Error } from "./s3_errors.ts";
import { blamingHeaders } from "./s3_header_fields.ts";
import { folderOf } from "./s3_keys.ts";
import { ifAbsent, makeOnce, newMaker } from "./s3_making.ts";
import type { Original } from "./s3_types.ts";
import { UploadBody } from "./upload_body.ts";
import type { UploadBudget } from "./upload_budget.ts";

/** Size of the first parts; S3's minimum is 5 MiB. */
export const PART_BYTES = 8 * 1024 * 1024;
/** Parts are kept in memory until they are sent. */
const PART_BYTES_MAX = 1024 ** 3;
const PARTS_OF_ONE_SIZE = 1000;
const PARTS_MAX = 10_000;

/**
 * Size of a part. The length of the file is not known, and S3 takes at most 10,000 parts. So the
 * size doubles after every PARTS_OF_ONE_SIZE parts, and a file may have 3.9 TiB.
 * @param partCount number of parts before it
 */
export function partBytesAt(partCount: number): number {
  const doublings = Math.floor(partCount / PARTS_OF_ONE_SIZE);
  return Math.min(PART_BYTES_MAX, PART_BYTES * 2 ** doublings);
}

/** Parts of one file that are sent at once. Leaves connections and memory for other files. */
const IN_FLIGHT_MAX = 12;
/** Time that running parts get to end when the upload is cancelled. After it they are cut off. */
const ABORT_GRACE_MS = 2000;

/** As long as clients retry by default. */
const OUTAGE = { limitMs: 120_000, minMs: 200, maxMs: 2000 };

export type Finish = UfsConfirming &
  Pick<UfsStaging, "encryption" | "begin" | "outlastsOutage"> & {
    /** Whether an existing object is replaced. If not, `commit` fails with `refusal`. */
    readonly replaces: boolean;
    readonly headers?: ObjectHeaders;
    readonly refusal: () => RockpoolError;
    /**
     * Status of the file, once it is written.
     * @param maker the word that is stored with it
     * @param etag that of a new object; "" when no answer has told it
     */
    readonly status: (maker: string, etag: string) => Promise<UfsStatus>;
  };

type Running = {
  /** The object that the parts become. */
  readonly key: string;
  readonly uploadId: string;
  readonly done: Set<Promise<void>>;
};

export class S3Writer implements UfsWriter {
  readonly #bucket: ObjectBucket;
  readonly #key: string;
  readonly #budget: UploadBudget;
  readonly #finish: Finish;
  readonly #maker: string;
  readonly #cut = new AbortController();
  readonly #parts: S3Part[] = [];
  #upload: Running | null = null;
  /** The part that is being filled. */
  #body = new UploadBody();
  #partCount = 0;
  #failure: { readonly error: unknown } | null = null;
  #isOpen = true;
  #etag = "";

  constructor(
    bucket: ObjectBucket,
    key: string,
    budget: UploadBudget,
    finish: Finish,
    maker = newMaker(),
  ) {
    this.#maker = maker;
    this.#bucket = bucket;
    this.#key = key;
    this.#budget = budget;
    this.#finish = finish;
    // Each part in flight listens, which is no leak.
    setMaxListeners(0, this.#cut.signal);
  }

  get #partBytes(): number {
    return this.#bucket.traits.equalPartBytes ?? partBytesAt(this.#partCount);
  }

  /** Cuts off the parts in flight when a signal fires, and sends no more. */
  failOn(signal: AbortSignal): void {
    signal.throwIfAborted();
    signal.addEventListener("abort", () => {
      this.#failure ??= { error: signal.reason };
      this.#cut.abort();
    });
  }

  /** See `UfsStagingWriter.reuse`. After a failure, the written parts replace the copied ones. */
  async reuse(prefix: UfsPrefix): Promise<boolean> {
    invariant(this.#upload === null && this.#body.length === 0, "a prefix comes first");
    this.#upload = await this.#begin();
    this.#parts.push(...(await copyPrefix(this.#bucket, this.#upload, prefix)));
    this.#partCount = this.#parts.length;
    return this.#partCount > 0;
  }

  async write(bytes: Uint8Array, crcs: Uint32Array | null = null): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      if (this.#failure !== null) throw this.#failure.error;
      if (this.#body.length === this.#partBytes) await this.#send();
      using piece = Payload.of(bytes, crcs).slice(at, at + this.#partBytes - this.#body.length);
      this.#body.add(piece.bytes, piece.crcs);
      at += piece.length;
    }
  }

  /**
   * Begins an upload in parts. Where its last call would replace an existing object, the parts get
   * a temporary name, and the object is then copied under the condition that its name is free.
   */
  async #begin(): Promise<Running> {
    const isDirect = this.#finish.replaces || this.#bucket.traits.completesInPlace;
    const key = isDirect
      ? this.#key
      : `${folderOf(this.#key)}${TEMPORARY_PREFIX}upload.${this.#maker}`;
    const { encryption, headers = NO_HEADERS, begin } = this.#finish;
    const order = { path: `/${key}`, key: this.#maker, headers, encryption: encryption?.asked };
    const uploadId =
      (await begin?.(order, this.#cut.signal)) ?? (await beginUpload(this.#bucket, key, order));
    return { key, uploadId, done: new Set() };
  }

  /** See `UfsStaging.outlastsOutage`. */
  #persistently<T>(request: () => Promise<T>, signal: AbortSignal | null): Promise<T> {
    if (this.#finish.outlastsOutage !== true) return request();
    const untilMs = performance.now() + OUTAGE.limitMs;
    const retryIf = (error: unknown) => isOutage(error) && performance.now() < untilMs;
    const delayMs = (attempt: number) => backoffMs(attempt, OUTAGE);
    return retry({ attemptsMax: Infinity, retryIf, delayMs, signal }, request);
  }

  /** Sends the filled buffer as a part. Resolves when there is memory for the next one. */
  async #send(): Promise<void> {
    this.#upload ??= await this.#persistently(() => this.#begin(), this.#cut.signal);
    const { key, uploadId, done } = this.#upload;
    while (done.size >= IN_FLIGHT_MAX) await Promise.race(done);
    if (this.#failure !== null) throw this.#failure.error;
    if (this.#partCount === PARTS_MAX)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `${this.#bucket.uri}/${this.#key} would have more than ${PARTS_MAX} parts, the most that S3 takes`,
        "Write it in several files",
      );
    this.#partCount += 1;
    const body = this.#body;
    const part = { uploadId, number: this.#partCount, bytes: body };
    this.#body = new UploadBody();
    const { signal } = this.#cut;
    const upload = () =>
      this.#bucket.uploadPart(key, part, signal, this.#finish.encryption?.onConfirmed);
    const sent: Promise<void> = this.#persistently(upload, signal)
      .then(
        (made) => void this.#parts.push(made),
        (error: unknown) => {
          this.#failure ??= { error };
        },
      )
      .finally(() => {
        body.release();
        done.delete(sent);
      });
    done.add(sent);
    while (done.has(sent) && !this.#budget.tryReserve(body.length, sent)) await Promise.race(done);
  }

  async commit(): Promise<UfsStatus> {
    this.#isOpen = false;
    try {
      if (this.#upload === null)
        await this.#put(this.#body.flat()).finally(() => this.#body.release());
      else await this.#complete();
    } catch (error) {
      await this.#abandon().catch(() => {}); // the first error is the one to report
      throw error;
    }
    return this.#finish.status(this.#maker, this.#etag);
  }

  /** Ends the writer like `commit`, but leaves the upload's completion to the caller. */
  async stage(): Promise<StagedUpload> {
    const { key, uploadId, parts } = await this.#sendRest();
    this.#isOpen = false;
    return { kind: "upload", path: `/${key}`, uploadId, etags: parts.map(({ etag }) => etag) };
  }

  async #put(bytes: Uint8Array): Promise<void> {
    const { replaces, confirm, headers = NO_HEADERS } = this.#finish;
    if (replaces)
      return this.#bucket.put(this.#key, bytes, confirm, headers).catch(blamingHeaders(headers));
    await confirm?.();
    await this.#makeNew(async () => {
      this.#etag = await ifAbsent(this.#bucket, this.#key, (over) =>
        this.#bucket.putNew(this.#key, bytes, this.#maker, over, headers),
      );
    });
  }

  async #makeNew(make: () => Promise<void>): Promise<void> {
    const made = await makeOnce(this.#bucket, this.#key, make, this.#maker);
    if (made === "exists") throw this.#finish.refusal();
  }

  async #sendRest() {
    if (this.#body.length > 0 || this.#partCount === 0) await this.#send();
    invariant(this.#upload !== null, "an upload has a part");
    const { key, uploadId, done } = this.#upload;
    await Promise.all(done);
    if (this.#failure !== null) throw this.#failure.error;
    const parts = this.#parts.toSorted((left, right) => left.number - right.number);
    return { key, uploadId, parts };
  }

  async #complete(): Promise<void> {
    const { key, uploadId, parts } = await this.#sendRest();
    const upload = { uploadId, parts, maker: this.#maker };
    await this.#finish.confirm?.();
    if (this.#finish.replaces) return void (await this.#bucket.complete(this.#key, upload));
    if (key !== this.#key) return this.#completeByCopy(key, upload);
    await this.#completeNew(upload);
  }

  /** After a conflict S3 never completes the same upload, and only the caller has the bytes. */
  async #completeNew(upload: Parameters<ObjectBucket["complete"]>[1]): Promise<void> {
    let isVoid = false;
    await this.#makeNew(async () => {
      try {
        this.#etag = await ifAbsent(this.#bucket, this.#key, (replaces) =>
          this.#bucket.complete(this.#key, { ...upload, replaces }),
        );
      } catch (error) {
        isVoid = error instanceof S3Error && error.code === "ConditionalRequestConflict";
        if (!isVoid) throw error;
      }
    });
    if (!isVoid) return;
    const there = await this.#bucket.head(this.#key);
    // The conflict was with an earlier attempt, whose answer was lost.
    if (there?.maker === this.#maker) return;
    if (there !== null) throw this.#finish.refusal();
    throw new StoreError(
      "ABORTED",
      `Cannot write ${this.#bucket.uri}/${this.#key}: the store has discarded the upload, since another program changed that key meanwhile`,
      "Write the file again",
      false,
    );
  }

  async #completeByCopy(
    from: string,
    upload: Parameters<ObjectBucket["complete"]>[1],
  ): Promise<void> {
    await this.#bucket.complete(from, upload);
    try {
      const made = (await this.#bucket.head(from)) ?? { etag: "", lengthBytes: 0 };
      await this.#makeNew(() => this.#copyNew(from, made));
    } finally {
      // Its name is hidden, and the file does not depend on it.
      await this.#bucket.remove(from).catch(() => {});
    }
  }

  /** The store's client repeats a copy whose answer was lost, and then finds the first one's. */
  async #copyNew(from: string, original: Original): Promise<void> {
    try {
      this.#etag = await this.#bucket.copyWhole(from, this.#key, original, "nothing");
    } catch (error) {
      if ((await this.#bucket.head(this.#key))?.maker !== this.#maker) throw error;
    }
  }

  async abort(): Promise<void> {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    await this.#abandon();
  }

  async #abandon(): Promise<void> {
    this.#body.release();
    if (this.#upload === null) return;
    const { key, uploadId, done } = this.#upload;
    if (!(await settlesWithin(Promise.all(done), ABORT_GRACE_MS))) this.#cut.abort();
    await Promise.all(done);
    const abandon = () => this.#bucket.abandon(key, uploadId);
    await abandon().catch((error: unknown) => {
      if (this.#finish.outlastsOutage !== true || !isOutage(error)) throw error;
      // If that fails too, the parts are left to the lifecycle rules of the bucket.
      this.#persistently(abandon, null).catch(ignoring());
    });
  }
}

/** @returns the id of the upload */
export async function beginUpload(
  bucket: ObjectBucket,
  key: string,
  { key: maker, headers, encryption }: UploadOrder,
): Promise<string> {
  const encrypted = encryption && (await bucket.beginEncrypted?.(key, maker, encryption, headers));
  return encrypted ?? bucket.begin(key, maker, headers);
}

function isOutage(error: unknown): boolean {
  return error instanceof StoreError && error.status === "UNAVAILABLE";
}
