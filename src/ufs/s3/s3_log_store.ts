/**
 * Keeps a log's objects in a bucket of S3, or of a compatible store that honours `If-None-Match:
 * *`.
 *
 * When the answer to a `create` is lost, a random word in the object's metadata tells who made it:
 * see s3_making.ts.
 *
 * A large object is uploaded in parts. The condition is on the last call, which joins them to the
 * object.
 * @module
 */

import { type FileHandle, open } from "node:fs/promises";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { retry } from "../../base/world/waiting.ts";
import { storeRetries } from "../attempts.ts";
import { requireLogName } from "../log_name.ts";
import type { LogStore } from "../log_store.ts";
import { probeLogStore } from "../log_store_probe.ts";
import { copyToFile, SequentialReader } from "../sequential_reader.ts";
import { S3Bucket, type S3Part } from "./s3_client.ts";
import { type Made, makeOnce } from "./s3_making.ts";
import type { S3Options } from "./s3_types.ts";

/** Size of the parts of a large object. S3 takes 10,000 parts, so a checkpoint may have 320 GB. */
const PART_BYTES = 32 * 1024 * 1024;
const AT_ONCE_MAX_BYTES = 8 * 1024 * 1024;
/** Attempts to read a small object. */
const ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 30;
/** No new attempt begins after this time, because the leader waits for the result. */
const SETTLE_MAX_MS = 12_000;
/** Attempts that the SDK makes of a repeatable call. Few, since this module also tries again. */
const CALLS_MAX = 2;
/**
 * Longest silence of the server while it reads or writes small objects. The time configured for
 * files may be longer than a leader can wait.
 */
const SILENCE_MAX_MS = 5000;

export class S3LogStore implements LogStore {
  readonly uri: string;
  readonly #bucket: S3Bucket;
  /** For large objects, with a longer time limit: joining many parts takes a store long. */
  readonly #files: S3Bucket;
  readonly #prefix: string;

  /** @param folder absolute path within the bucket */
  constructor(folder: string, options: S3Options) {
    const { silenceMaxMs = SILENCE_MAX_MS, attemptsMax = CALLS_MAX } = options;
    this.#bucket = new S3Bucket({
      ...options,
      silenceMaxMs: Math.min(SILENCE_MAX_MS, silenceMaxMs),
      attemptsMax: Math.min(CALLS_MAX, attemptsMax),
    });
    this.#files = new S3Bucket(options);
    const key = folder.replace(/^\/+|\/+$/g, "");
    this.#prefix = key === "" ? "" : `${key}/`;
    this.uri = `${this.#bucket.uri}/${key}`;
  }

  #key(name: string): string {
    requireLogName(name);
    return `${this.#prefix}${name}`;
  }

  create(name: string, bytes: Uint8Array): Promise<Made> {
    const key = this.#key(name);
    return makeOnce(this.#bucket, key, (maker) => this.#bucket.putNew(key, bytes, maker));
  }

  async createFromFile(name: string, localPath: string): Promise<Made> {
    const key = this.#key(name);
    const file = await open(localPath, "r");
    try {
      const { size } = await file.stat();
      if (size > AT_ONCE_MAX_BYTES)
        return await makeOnce(this.#bucket, key, (maker) =>
          this.#upload(key, { file, size }, maker),
        );
      const bytes = await file.readFile();
      return await makeOnce(this.#bucket, key, (maker) => this.#bucket.putNew(key, bytes, maker));
    } finally {
      await file.close();
    }
  }

  async #upload(
    key: string,
    { file, size }: { readonly file: FileHandle; readonly size: number },
    maker: string,
  ): Promise<void> {
    const uploadId = await this.#files.begin(key, maker);
    try {
      const parts: S3Part[] = [];
      const { signal } = new AbortController(); // an upload of a checkpoint is never cut off
      for (let at = 0; at < size; at += PART_BYTES) {
        const bytes = await readAll(file, at, Math.min(PART_BYTES, size - at));
        const part = { uploadId, number: parts.length + 1, bytes };
        parts.push(await this.#files.uploadPart(key, part, signal));
      }
      await this.#files.complete(key, { uploadId, parts, maker, replaces: "nothing" });
    } catch (error) {
      // Removes the uploaded parts, which would cost money. A cancelled upload can never become an
      // object.
      await this.#files.abandon(key, uploadId).catch(() => {});
      throw error;
    }
  }

  async read(name: string): Promise<Uint8Array | null> {
    const key = this.#key(name);
    const deadlineMs = performance.now() + SETTLE_MAX_MS;
    const retries = storeRetries(ATTEMPTS_MAX, PAUSE_MIN_MS);
    const retryIf = (error: unknown) => performance.now() <= deadlineMs && retries.retryIf(error);
    return retry({ ...retries, retryIf }, () =>
      this.#whole(key).catch((error: unknown) => {
        if (isNothing(error)) return null;
        throw this.#bucket.readError(key, error);
      }),
    );
  }

  /** Reads a whole object. @throws Error also when the stream breaks */
  async #whole(key: string): Promise<Uint8Array> {
    const chunks: Buffer[] = [];
    for await (const chunk of await this.#bucket.get(key)) chunks.push(chunk);
    return Buffer.concat(chunks);
  }

  async readToFile(name: string, localPath: string): Promise<boolean> {
    const key = this.#key(name);
    const object = await this.#files.head(key);
    if (object === null) return false;
    const reader = new SequentialReader({
      lengthBytes: object.lengthBytes,
      fingerprint: object.etag,
      open: (first, end) => this.#files.get(key, { first, last: end - 1 }, object.etag),
      errorOf: (error) => this.#bucket.readError(key, error),
    });
    await copyToFile(reader, object.lengthBytes, localPath);
    return true;
  }

  async list(folder: string, after = ""): Promise<readonly string[]> {
    const prefix = `${this.#key(folder)}/`;
    const names: string[] = [];
    const behind = after === "" ? "" : `${prefix}${after}`;
    for await (const { objects } of this.#bucket.list(prefix, { after: behind }))
      for (const { key } of objects) names.push(key.slice(prefix.length));
    return names.filter((name) => name > after).sort();
  }

  async remove(name: string): Promise<void> {
    await this.#bucket.remove(this.#key(name));
  }

  async probe(): Promise<void> {
    await probeLogStore(this);
  }
}

/** Whether the object is missing. A missing bucket is another error. */
function isNothing(error: unknown): boolean {
  return isRockpoolError(error, "NOT_FOUND");
}

async function readAll(file: FileHandle, positionBytes: number, count: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(count);
  for (let at = 0; at < count;) {
    const { bytesRead } = await file.read(bytes, at, count - at, positionBytes + at);
    if (bytesRead === 0)
      throw new RockpoolError("DATA_LOSS", "A file became shorter while it was copied", "");
    at += bytesRead;
  }
  return bytes;
}
