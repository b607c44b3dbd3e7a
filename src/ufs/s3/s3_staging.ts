/**
 * Writes an object in two steps, without a copy: a worker stages it, and the leader publishes it
 * with one conditional request (common/staging.ts).
 * @module
 */
import type { Staged, StagedObject, StagingWriter } from "../../common/staging.ts";
import type { UfsPublishing } from "../under_file_system.ts";
import { isUnknownCall, type ObjectBucket, type Replaces, type S3Object } from "./s3_client.ts";
import { S3Error } from "./s3_errors.ts";
import { exists, IN_THE_WAY } from "./s3_keys.ts";
import { versionOf } from "./s3_known.ts";

/** Keeps a small object in memory, and passes a larger one to another writer. */
export class InlineWriter implements StagingWriter {
  readonly #bytesMax: number;
  readonly #open: () => Promise<StagingWriter>;
  readonly #pieces: Uint8Array[] = [];
  #lengthBytes = 0;
  #large: StagingWriter | null = null;

  constructor(bytesMax: number, open: () => Promise<StagingWriter>) {
    this.#bytesMax = bytesMax;
    this.#open = open;
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#lengthBytes += bytes.length;
    if (this.#lengthBytes <= this.#bytesMax) return void this.#pieces.push(Buffer.from(bytes));
    this.#large ??= await this.#open();
    for (const piece of [...this.#pieces.splice(0), bytes]) await this.#large.write(piece);
  }

  async finish(): Promise<Staged> {
    return this.#large?.finish() ?? { kind: "inline", bytes: Buffer.concat(this.#pieces) };
  }

  async abort(): Promise<void> {
    await this.#large?.abort();
  }
}

/**
 * @param there the object that has just been seen at the key
 * @returns the new object's etag
 */
export async function publishObject(
  bucket: ObjectBucket,
  staged: StagedObject,
  { key, there }: { readonly key: string; readonly there: S3Object | null },
  { key: maker, isMeant, confirm }: UfsPublishing,
): Promise<string> {
  if (there?.maker === maker) return there.etag;
  if (there !== null && !isMeant(versionOf(there))) throw exists(`/${key}`, IN_THE_WAY);
  const request = (replaces: Replaces) => {
    if (staged.kind === "inline") return bucket.putNew(key, staged.bytes, maker, replaces);
    const parts = staged.etags.map((etag, at) => ({ number: at + 1, etag }));
    return bucket.complete(key, { uploadId: staged.uploadId, parts, maker, replaces }, confirm);
  };
  const send = async (replaces: Replaces) => {
    await confirm();
    return (await request(replaces)) || ((await bucket.head(key))?.etag ?? "");
  };
  try {
    return await send(there === null ? "nothing" : { etag: there.etag });
  } catch (error) {
    const isUnmet = error instanceof S3Error && error.http === 412;
    if (!isUnmet && (there === null || !isUnknownCall(error))) throw error;
    const now = await bucket.head(key);
    if (now?.maker === maker) return now.etag;
    if (now === null) return send("nothing");
    if (now.etag !== there?.etag) throw exists(`/${key}`, IN_THE_WAY);
    return send("anything"); // some stores refuse a condition that holds
  }
}
