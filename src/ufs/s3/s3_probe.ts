/**
 * Tests one kind of condition on a hidden object, which is deleted afterwards.
 *
 * That takes several changes of one key in a row, which R2 and Google limit to one a second. So
 * each request waits out throttling: a probe that began anew would meet the same limit.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { isFinal } from "../store_error.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import type { ObjectBucket } from "./s3_client.ts";
import { S3Error } from "./s3_errors.ts";
import { newMaker } from "./s3_making.ts";
import { despiteThrottling } from "./s3_throttling.ts";
import type { BucketTraits, ConditionKind, Support } from "./s3_traits.ts";
import type { Replaces } from "./s3_types.ts";

const CONTENT = Uint8Array.of(0);
const MAKER = "probe";
const OTHER = { etag: "0".repeat(32), lengthBytes: CONTENT.length };

type Findings = BucketTraits["conditions"];

/** Sends requests whose conditions do not hold, until the store fails to reject one. */
async function supportOf(...violations: readonly (() => Promise<unknown>)[]): Promise<Support> {
  for (const violate of violations)
    try {
      await violate();
      return "unreliable";
    } catch (error) {
      if (isRockpoolError(error, "UNIMPLEMENTED")) return "refused";
      if (!(error instanceof S3Error) || error.http !== 412) throw error;
    }
  return "enforced";
}

export class S3Probe {
  readonly #bucket: ObjectBucket;
  readonly #key: string;
  readonly #onThrottled: () => void;

  constructor(bucket: ObjectBucket, prefix: string, onThrottled: () => void) {
    this.#bucket = bucket;
    this.#key = `${prefix}${TEMPORARY_PREFIX}probe.${newMaker()}`;
    this.#onThrottled = onThrottled;
  }

  /** @returns the support of that kind, and of any other that has shown on the way */
  async run(kind: ConditionKind): Promise<Findings> {
    const etag = await this.#put("anything");
    try {
      if (kind === "create") return await this.#create();
      return { [kind]: await (kind === "version" ? this.#version(etag) : this.#completion()) };
    } catch (error) {
      if (isFinal(error)) return { [kind]: "unreliable" };
      throw error;
    } finally {
      await this.#discard(this.#key);
    }
  }

  async #create(): Promise<Findings> {
    const create = await supportOf(() => this.#put("nothing"));
    // One more request saves most such stores their second probe.
    const deletesAny = await this.#deletesAny().catch(() => false);
    return deletesAny ? { create, version: "unreliable" } : { create };
  }

  async #version(etag: string): Promise<Support> {
    if (await this.#deletesAny()) return "unreliable";
    await this.#put({ etag }); // some stores reject a true condition, too
    const from = `${this.#key}.source`;
    const source = { ...OTHER, etag: await this.#put("anything", from) };
    const copyOver = (replaces: Replaces) => () =>
      this.#send(() => this.#bucket.copyWhole(from, this.#key, source, replaces));
    return supportOf(() => this.#put(OTHER), copyOver("nothing"), copyOver(OTHER)).finally(() =>
      this.#discard(from),
    );
  }

  #completion(): Promise<Support> {
    const [bucket, key] = [this.#bucket, this.#key];
    const completeOver = (replaces: Replaces) => async () => {
      const uploadId = await this.#send(() => bucket.begin(key, MAKER));
      try {
        const part = { uploadId, number: 1, bytes: CONTENT };
        const { signal } = new AbortController();
        const parts = [await this.#send(() => bucket.uploadPart(key, part, signal))];
        await this.#send(() => bucket.complete(key, { uploadId, parts, maker: MAKER, replaces }));
      } finally {
        await this.#send(() => bucket.abandon(key, uploadId));
      }
    };
    return supportOf(completeOver("nothing"), completeOver(OTHER));
  }

  #put(replaces: Replaces, key = this.#key): Promise<string> {
    return this.#send(() => this.#bucket.putNew(key, CONTENT, MAKER, replaces));
  }

  #deletesAny(): Promise<boolean> {
    return this.#send(() => this.#bucket.removeOnce(this.#key, OTHER.etag));
  }

  /** If the store refuses, the object stays hidden. */
  async #discard(key: string): Promise<void> {
    await Promise.allSettled([this.#send(() => this.#bucket.remove(key))]);
  }

  #send<T>(request: () => Promise<T>): Promise<T> {
    return despiteThrottling(request, this.#onThrottled);
  }
}
