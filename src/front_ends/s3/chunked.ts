/**
 * Bodies with `Content-Encoding: aws-chunked`: chunks with their lengths, with or without
 * signatures, and trailing headers.
 *
 *     400;chunk-signature=<64 digits>\r\n      or without signature:  400\r\n
 *     <1024 bytes>\r\n
 *     0;chunk-signature=<64 digits>\r\n                               0\r\n
 *     x-amz-checksum-crc32c:<value>\r\n                               the same
 *     x-amz-trailer-signature:<64 digits>\r\n
 *     \r\n
 *
 * Bytes are passed on as they arrive. A wrong signature is known at the end of its chunk, so a
 * reader must not publish anything before the end.
 * @module
 */
import { createHash, type Hash } from "node:crypto";
import { type ChunkSigner, isSame, sha256Hex } from "./auth/signature.ts";
import { S3Error } from "./errors.ts";

/** Longer than a length with its signature, and than any trailing checksum. */
const LINE_BYTES_MAX = 1024;
/** Only the last chunk may be shorter. */
const CHUNK_BYTES_MIN = 8192;
const TRAILERS_MAX = 8;
const EMPTY_HASH = sha256Hex("");
const SIGNATURE = "x-amz-trailer-signature";
const DIGITS = /^[0-9a-f]{64}$/i;

const incomplete = () => new S3Error("IncompleteBody");
const badTrailer = () => new S3Error("MalformedTrailerError");

/** Reads lines and counted bytes from a stream. */
class Reader {
  readonly #source: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** Leaves the rest of the stream to others. */
  async close(): Promise<void> {
    await this.#source.return?.();
  }

  /** False at the end of the stream. */
  async fill(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const { done, value } = await this.#source.next();
      if (done === true) return false;
      this.#rest = value;
    }
    return true;
  }

  /** Up to `max` bytes, as they arrived. @throws S3Error IncompleteBody at the end */
  async some(max: number): Promise<Uint8Array> {
    if (!(await this.fill())) throw incomplete();
    const bytes = this.#rest.subarray(0, max);
    this.#rest = this.#rest.subarray(bytes.length);
    return bytes;
  }

  /** The text up to the next line feed, without it. @throws S3Error IncompleteBody */
  async line(): Promise<string> {
    let text = "";
    for (;;) {
      if (!(await this.fill())) throw incomplete();
      const end = this.#rest.indexOf(0x0a);
      const part = this.#rest.subarray(0, end < 0 ? this.#rest.length : end);
      text += Buffer.from(part).toString("latin1");
      if (text.length > LINE_BYTES_MAX) throw incomplete();
      this.#rest = this.#rest.subarray(part.length + (end < 0 ? 0 : 1));
      if (end >= 0) return text;
    }
  }

  async endOfLine(): Promise<void> {
    if ((await this.line()) !== "\r") throw incomplete();
  }
}

/** Checks the signatures, each of which refers to the one before. */
class Signatures {
  readonly #signer: ChunkSigner;
  #previous: string;

  constructor(signer: ChunkSigner) {
    this.#signer = signer;
    this.#previous = signer.seed;
  }

  #check(kind: string, hashes: readonly string[], given: string): void {
    const { sign, timestamp, scope } = this.#signer;
    const wanted = sign([kind, timestamp, scope, this.#previous, ...hashes].join("\n"));
    if (!isSame(wanted, given)) throw new S3Error("SignatureDoesNotMatch");
    this.#previous = wanted;
  }

  chunk(hash: string, given: string): void {
    this.#check("AWS4-HMAC-SHA256-PAYLOAD", [EMPTY_HASH, hash], given);
  }

  trailer(lines: readonly string[], given: string): void {
    const text = lines.map((line) => `${line}\n`).join("");
    this.#check("AWS4-HMAC-SHA256-TRAILER", [sha256Hex(text)], given);
  }
}

export type ChunkedOptions = {
  /** Null: the chunks are not signed. */
  readonly signer: ChunkSigner | null;
  /** The value of `x-amz-decoded-content-length`. */
  readonly lengthBytes: number;
  /** Names of trailing headers that `x-amz-trailer` announces, in lower case. */
  readonly trailerNames: readonly string[];
  /** Receives the trailing headers before the stream ends. */
  readonly onTrailer: (name: string, value: string) => void;
};

function headOf(line: string, isSigned: boolean): { length: number; signature: string } {
  const pattern = isSigned
    ? /^([0-9a-f]{1,8});chunk-signature=([0-9a-f]{64})\r$/i
    : /^([0-9a-f]{1,8})\r$/i;
  const match = pattern.exec(line);
  if (match === null) throw incomplete();
  return { length: Number.parseInt(match[1] ?? "", 16), signature: match[2] ?? "" };
}

async function readTrailers(
  reader: Reader,
  signatures: Signatures | null,
  { trailerNames, onTrailer }: ChunkedOptions,
): Promise<void> {
  const lines: string[] = [];
  let signature = "";
  for (let isOver = false; !isOver;) {
    const line = (await reader.line()).replace(/\r$/, "");
    const at = line.indexOf(":");
    const name = line.slice(0, Math.max(0, at)).toLowerCase().trim();
    // Some clients write an empty line before the signature, too.
    if (line === "") isOver = signatures === null || lines.length === 0 || signature !== "";
    else if (name === SIGNATURE) signature = line.slice(at + 1).trim();
    else lines.push(line);
    if (lines.length > TRAILERS_MAX) throw badTrailer();
  }
  if (signatures !== null && lines.length > 0) {
    if (!DIGITS.test(signature)) throw incomplete();
    signatures.trailer(lines, signature);
  }
  const found = lines.map((line) => {
    const at = line.indexOf(":");
    return [
      line.slice(0, Math.max(0, at)).trim().toLowerCase(),
      line.slice(at + 1).trim(),
    ] as const;
  });
  const isAsAnnounced =
    found.length === trailerNames.length && found.every(([name]) => trailerNames.includes(name));
  if (!isAsAnnounced) throw badTrailer();
  for (const [name, value] of found) onTrailer(name, value);
}

/**
 * The bytes in the chunks.
 * @throws S3Error IncompleteBody, InvalidChunkSizeError, MalformedTrailerError,
 * SignatureDoesNotMatch
 */
export async function* decodeChunked(
  source: AsyncIterable<Uint8Array>,
  options: ChunkedOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const reader = new Reader(source);
  try {
    yield* decode(reader, options);
  } finally {
    await reader.close();
  }
}

async function* decode(
  reader: Reader,
  options: ChunkedOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const signatures = options.signer === null ? null : new Signatures(options.signer);
  let totalBytes = 0;
  let isShort = false;
  for (let number = 1; ; number++) {
    const { length, signature } = headOf(await reader.line(), signatures !== null);
    if (length > 0 && isShort)
      throw new S3Error("InvalidChunkSizeError", null, { Chunk: number, BadChunkSize: length });
    isShort = length < CHUNK_BYTES_MIN;
    const hash: Hash | null = signatures === null ? null : createHash("sha256");
    for (let left = length; left > 0;) {
      const bytes = await reader.some(left);
      hash?.update(bytes);
      left -= bytes.length;
      yield bytes;
    }
    if (hash !== null) signatures?.chunk(hash.digest("hex"), signature);
    totalBytes += length;
    if (length === 0) break;
    await reader.endOfLine();
  }
  if (totalBytes !== options.lengthBytes)
    throw new S3Error(
      "IncompleteBody",
      "You did not provide the number of bytes specified by the Content-Length HTTP header",
    );
  await readTrailers(reader, signatures, options);
  if (await reader.fill()) throw incomplete();
}
