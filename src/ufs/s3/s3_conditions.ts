/**
 * Finds out which conditions a bucket enforces. Many stores accept one and ignore it, so it
 * replaces the check before a change only once the store has rejected a request that violates it.
 *
 * Each kind is probed when it is first needed, on a hidden object that is deleted afterwards.
 * @module
 */
import { isRockpoolError } from "../../common/errors.ts";
import { isFinal } from "../store_error.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import type { ObjectBucket, Replaces } from "./s3_client.ts";
import { S3Error } from "./s3_errors.ts";
import { newMaker } from "./s3_making.ts";
import type { ConditionKind, Support } from "./s3_traits.ts";

const CONTENT = Uint8Array.of(0);
const MAKER = "probe";
/** Until a probe is repeated whose object the store has refused. */
const RETRY_MS = 600_000;
const OTHER = { etag: "0".repeat(32), lengthBytes: CONTENT.length };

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

export class S3Conditions {
  readonly #bucket: ObjectBucket;
  readonly #prefix: string | null;
  readonly #known: Partial<Record<ConditionKind, Support | Promise<Support>>>;

  #retryAtMs = 0;

  /** @param prefix of the probes' keys; null: nothing is probed */
  constructor(bucket: ObjectBucket, prefix: string | null) {
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#known = { ...bucket.traits.conditions };
  }

  async enforces(kind: ConditionKind): Promise<boolean> {
    return (await this.support(kind)) === "enforced";
  }

  async support(kind: ConditionKind): Promise<Support> {
    if (this.#prefix === null || performance.now() < this.#retryAtMs)
      return this.#known[kind] ?? "unreliable";
    this.#known[kind] ??= this.#probe(kind).catch((error: unknown) => {
      delete this.#known[kind];
      if (isFinal(error)) this.#retryAtMs = performance.now() + RETRY_MS;
      return "unreliable"; // the change reports what is wrong
    });
    return this.#known[kind];
  }

  async #probe(kind: ConditionKind): Promise<Support> {
    const key = `${this.#prefix}${TEMPORARY_PREFIX}probe.${newMaker()}`;
    const etag = await this.#bucket.putNew(key, CONTENT, MAKER, "anything");
    try {
      if (kind === "create") return await this.#probeCreate(key);
      return await (kind === "version"
        ? this.#probeVersion(key, etag)
        : this.#probeCompletion(key));
    } catch (error) {
      if (isFinal(error)) return "unreliable";
      throw error;
    } finally {
      await this.#discard(key);
    }
  }

  /** If the store refuses, the object stays hidden. */
  async #discard(key: string): Promise<void> {
    await Promise.allSettled([this.#bucket.remove(key)]);
  }

  async #probeCreate(key: string): Promise<Support> {
    const support = await supportOf(() => this.#bucket.putNew(key, CONTENT, MAKER));
    // One more request saves most such stores their second probe.
    const deletesAny = await this.#bucket.removeOnce(key, OTHER.etag).catch(() => false);
    if (deletesAny) this.#known.version ??= "unreliable";
    return support;
  }

  async #probeVersion(key: string, etag: string): Promise<Support> {
    const bucket = this.#bucket;
    if (await bucket.removeOnce(key, OTHER.etag)) return "unreliable";
    await bucket.putNew(key, CONTENT, MAKER, { etag }); // some stores reject a true condition, too
    const from = `${key}.source`;
    const source = { ...OTHER, etag: await bucket.putNew(from, CONTENT, MAKER, "anything") };
    return supportOf(
      () => bucket.putNew(key, CONTENT, MAKER, OTHER),
      () => bucket.copyWhole(from, key, source, "nothing"),
      () => bucket.copyWhole(from, key, source, OTHER),
    ).finally(() => this.#discard(from));
  }

  #probeCompletion(key: string): Promise<Support> {
    const bucket = this.#bucket;
    const completeOver = (replaces: Replaces) => async () => {
      const uploadId = await bucket.begin(key, MAKER);
      try {
        const part = { uploadId, number: 1, bytes: CONTENT };
        const parts = [await bucket.uploadPart(key, part, new AbortController().signal)];
        await bucket.complete(key, { uploadId, parts, maker: MAKER, replaces });
      } finally {
        await bucket.abandon(key, uploadId);
      }
    };
    return supportOf(completeOver("nothing"), completeOver(OTHER));
  }
}
