/**
 * The body of a request: decoded, counted, and checked against everything that the client has said
 * of it while it passes.
 * @module
 */

import {
  checkPayloadHash,
  isChunkedPayload,
  isPayloadHash,
  SIGNED_CHUNKS,
  UNSIGNED_PAYLOAD,
  UNSIGNED_TRAILER,
} from "./auth/payload_hash.ts";
import type { Signer } from "./auth/signature.ts";
import {
  type BodyHashes,
  type HashName,
  hashHere,
  type OpenHashes,
} from "./checksums/body_hashes.ts";
import {
  ALGORITHMS,
  algorithmOf,
  type Checksum,
  type ChecksumAlgorithm,
  DEFAULT_ALGORITHM,
  type Digest,
  hashNameOf,
  isChecksumValue,
  wrongChecksum,
} from "./checksums/digests.ts";
import { decodeChunked } from "./chunked.ts";
import { S3Error } from "./errors.ts";
import type { S3Request } from "./request.ts";

type Headers = S3Request["headers"];

/** What a client says about the checksum of a body. */
type ChecksumClaim = {
  readonly algorithm: ChecksumAlgorithm;
  /** Null: it follows the body. */
  readonly value: string | null;
};

const invalidHeader = (name: string) =>
  new S3Error("InvalidRequest", `Value for ${name} header is invalid.`);

const CHECKSUM = /^x-amz-checksum-(?!type$|mode$|algorithm$)/;

/** Reads the checksum headers. @returns null when there are none */
export function checksumClaim(headers: Headers): ChecksumClaim | null {
  const given = [...headers].filter(([name]) => CHECKSUM.test(name));
  const trailers = trailerNames(headers);
  if (given.length + trailers.length > 1)
    throw new S3Error(
      "InvalidRequest",
      "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.",
    );
  const [name, value] = given[0] ?? [trailers[0], null];
  const wanted = headers.get("x-amz-sdk-checksum-algorithm") ?? "";
  if (name === undefined) {
    if (wanted === "") return null;
    throw new S3Error(
      "InvalidRequest",
      "x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer headers were found.",
    );
  }
  const algorithm = algorithmOf(name.replace(/^x-amz-checksum-/, ""));
  if (algorithm === null)
    throw new S3Error(
      "InvalidRequest",
      value === null
        ? "The value specified in the x-amz-trailer header is not supported"
        : "The algorithm type you specified in x-amz-checksum- header is invalid.",
    );
  if (wanted !== "" && algorithmOf(wanted) !== algorithm)
    throw invalidHeader("x-amz-sdk-checksum-algorithm");
  if (value !== null && !isChecksumValue(algorithm, value)) throw invalidHeader(name);
  return { algorithm, value };
}

function trailerNames(headers: Headers): readonly string[] {
  return (headers.get("x-amz-trailer") ?? "")
    .split(",")
    .map((name) => name.trim().toLowerCase())
    .filter((name) => name !== "");
}

function contentMd5(headers: Headers): string | null {
  const value = headers.get("content-md5");
  if (value === undefined) return null;
  const bytes = Buffer.from(value, "base64");
  if (bytes.length === 16 && bytes.toString("base64") === value) return bytes.toString("hex");
  throw new S3Error("InvalidDigest", null, { "Content-MD5": value });
}

const lengthOf = (text: string | undefined) =>
  text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : null;

export type BodyFacts = {
  readonly lengthBytes: number;
  /** Hexadecimal digits. */
  readonly md5: string;
  readonly checksum: Checksum;
};

/** Hashing so many bytes takes longer than asking another thread. */
const LARGE_BYTES_MIN = 1024 * 1024;

/** The body of one request. It can be read once. */
export class Body {
  /** Null: the client does not say. */
  readonly lengthBytes: number | null;
  readonly claim: ChecksumClaim | null;
  readonly #source: AsyncIterable<Uint8Array>;
  readonly #signer: Signer | null;
  readonly #headers: Headers;
  readonly #payloadHash: string;
  readonly #openLarge: OpenHashes;
  #facts: BodyFacts | null = null;

  /**
   * @param signer null: the request is anonymous
   * @param source its pieces belong to this body, which frees their memory after their use
   * @param openLarge computes the hashes of large bodies
   * @throws S3Error when headers about the body contradict each other
   */
  constructor(
    headers: Headers,
    signer: Signer | null,
    source: AsyncIterable<Uint8Array>,
    openLarge: OpenHashes = hashHere,
  ) {
    this.#openLarge = openLarge;
    const payloadHash = signer?.payloadHash ?? headers.get("x-amz-content-sha256");
    this.#payloadHash = payloadHash ?? UNSIGNED_PAYLOAD;
    this.#headers = headers;
    this.#signer = signer;
    this.#source = source;
    this.#checkKind();
    const name = this.#isChunked ? "x-amz-decoded-content-length" : "content-length";
    this.lengthBytes = lengthOf(headers.get(name));
    if (this.#isChunked && this.lengthBytes === null) throw new S3Error("MissingContentLength");
    this.claim = checksumClaim(headers);
  }

  get #isChunked(): boolean {
    return isChunkedPayload(this.#payloadHash);
  }

  #checkKind(): void {
    const kind = this.#payloadHash;
    checkPayloadHash(kind);
    if (this.#signer?.chunks === null && kind.startsWith(SIGNED_CHUNKS))
      throw new S3Error("InvalidRequest", "Signed chunks need a signature of version 4.");
    if (this.#signer === null && kind.startsWith(SIGNED_CHUNKS))
      throw new S3Error(
        "InvalidRequest",
        "Anonymous requests don't support this x-amz-content-sha256 value. Please use UNSIGNED-PAYLOAD or STREAMING-UNSIGNED-PAYLOAD-TRAILER.",
      );
  }

  /** What was computed; known when `chunks` has ended without an error. */
  get facts(): BodyFacts {
    if (this.#facts === null) throw new S3Error("IncompleteBody");
    return this.#facts;
  }

  async *#pieces(hashes: BodyHashes): AsyncGenerator<Uint8Array> {
    for await (const piece of this.#source) {
      yield piece;
      const release = hashes.release(piece);
      if (release !== undefined) await release;
    }
  }

  #decoded(
    source: AsyncIterable<Uint8Array>,
    onTrailer: (name: string, value: string) => void,
  ): AsyncIterable<Uint8Array> {
    if (!this.#isChunked) return source;
    return decodeChunked(source, {
      signer: this.#payloadHash === UNSIGNED_TRAILER ? null : (this.#signer?.chunks ?? null),
      lengthBytes: this.lengthBytes ?? 0,
      trailerNames: trailerNames(this.#headers),
      onTrailer,
    });
  }

  /**
   * The bytes, without their encoding for the transfer. The last step checks them, so a reader must
   * not publish anything before the end.
   * @param algorithm the checksum to compute when the client names none
   * @throws S3Error when the body is incomplete or differs from what was said of it
   */
  async *chunks(
    algorithm: ChecksumAlgorithm = DEFAULT_ALGORITHM,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const claim = this.claim ?? { algorithm, value: null };
    const sumName = hashNameOf(claim.algorithm);
    const names: readonly HashName[] = [
      "md5",
      ...(isPayloadHash(this.#payloadHash) ? (["sha256"] as const) : []),
      ...(sumName === null ? [] : [sumName]),
    ];
    const isLarge = (this.lengthBytes ?? Infinity) >= LARGE_BYTES_MIN;
    const hashes = await (isLarge ? this.#openLarge : hashHere)(new Set(names));
    try {
      yield* this.#checked(claim, hashes);
    } finally {
      hashes.close();
    }
  }

  async *#checked(claim: ChecksumClaim, hashes: BodyHashes): AsyncGenerator<Uint8Array> {
    const wantedMd5 = contentMd5(this.#headers);
    const sumName = hashNameOf(claim.algorithm);
    const sum: Digest | null = sumName === null ? ALGORITHMS[claim.algorithm].open() : null;
    let wantedSum = claim.value;
    let lengthBytes = 0;
    const decoded = this.#decoded(this.#pieces(hashes), (name, value) => {
      if (!isChecksumValue(claim.algorithm, value))
        throw new S3Error("InvalidRequest", `Value for ${name} trailing header is invalid.`);
      wantedSum = value;
    });
    for await (const bytes of decoded) {
      hashes.add(bytes);
      sum?.update(bytes);
      lengthBytes += bytes.length;
      yield bytes;
    }
    if (this.lengthBytes !== null && lengthBytes !== this.lengthBytes)
      throw new S3Error("IncompleteBody");
    const found = await hashes.finish();
    const digestOf = (name: HashName) => found.get(name) ?? Buffer.alloc(0);
    const hash = digestOf("sha256").toString("hex");
    if (isPayloadHash(this.#payloadHash) && hash !== this.#payloadHash.toLowerCase())
      throw new S3Error("XAmzContentSHA256Mismatch", null, {
        ClientComputedContentSHA256: this.#payloadHash,
        S3ComputedContentSHA256: hash,
      });
    const digest = digestOf("md5");
    if (wantedMd5 !== null && wantedMd5 !== digest.toString("hex"))
      throw new S3Error("BadDigest", null, {
        CalculatedDigest: digest.toString("base64"),
        ExpectedDigest: wantedMd5,
      });
    const value = (sumName === null ? sum?.digest() : digestOf(sumName))?.toString("base64") ?? "";
    if (wantedSum !== null && wantedSum !== value) throw wrongChecksum(claim.algorithm);
    this.#facts = {
      lengthBytes,
      md5: digest.toString("hex"),
      checksum: { algorithm: claim.algorithm, value, type: "FULL_OBJECT" },
    };
  }

  /** The whole body as text. @throws S3Error MaxMessageLengthExceeded */
  async text(bytesMax: number): Promise<string> {
    const parts: Uint8Array[] = [];
    let lengthBytes = 0;
    for await (const bytes of this.chunks()) {
      lengthBytes += bytes.length;
      if (lengthBytes > bytesMax)
        throw new S3Error("MaxMessageLengthExceeded", null, { MaxMessageLengthBytes: bytesMax });
      parts.push(Buffer.from(bytes)); // its memory is used again
    }
    return Buffer.concat(parts).toString("utf8");
  }
}
