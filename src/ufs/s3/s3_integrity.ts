/**
 * Protects the body of an upload without hashing it on the main thread, as the SDK would twice.
 *
 * The store gets the CRC-32C that has come with the bytes, and so checks their whole way. But some
 * stores ignore it. So the payload is signed, with a SHA-256 from another thread, unless the
 * connection has TLS and the store's answers echo the CRC. A store that refuses the CRC gets the
 * SDK's own checksum, or else none; the signature then protects the body.
 * @module
 */
import { Readable, type Writable } from "node:stream";
import { messageOf } from "../../base/common/errors.ts";
import { FALLBACK_MS, type OnModeChange, StoreMode } from "./s3_mode.ts";
import { BODY_HASH } from "./s3_signer.ts";
import { UploadBody } from "./upload_body.ts";

export const UNSIGNED_PAYLOAD = "UNSIGNED-PAYLOAD";
/** For shorter bodies the SDK's hashes cost less than the rest of the request. */
const BODY_BYTES_MIN = 256 * 1024;
/** BadDigest is no refusal: the store has got other bytes than their checksum stands for. */
const REFUSALS = /^(InvalidArgument|InvalidRequest|NotImplemented)$/;

const CHECKSUM_HEADER = /^x-amz-(checksum-|sdk-checksum-)/;

/** "sdk": the checksum of the SDK's own choice. */
type Checksum = "crc32c" | "sdk" | "none";
type Way = { readonly checksum: Checksum; readonly isUnsigned: boolean };
/** "unproven": signed until the store echoes a CRC. "signed": whatever it echoes. */
type Signing = "unproven" | "unsigned" | "signed";
type Request = { protocol: string; headers: Record<string, string>; body: unknown };
type Middleware = <A extends { request: unknown }, R>(
  next: (args: A) => Promise<R>,
) => (args: A) => Promise<R>;
type Command = {
  readonly middlewareStack: {
    add(middleware: Middleware, place: { readonly step: "build"; readonly priority: "low" }): void;
    add(
      middleware: Middleware,
      place: { readonly step: "deserialize"; readonly priority: "high" },
    ): void;
  };
};

/** The fields of a PutObject or UploadPart that describe its body. */
export type BodyFields = {
  readonly Body: Buffer;
  readonly ContentLength?: number;
  readonly ChecksumCRC32C?: string;
};
/** Makes the command with these fields, passes it through `prepared`, and sends it. */
type Send<R> = (fields: BodyFields, prepared: <C extends Command>(command: C) => C) => Promise<R>;
type Answer = { readonly ChecksumCRC32C?: string | undefined };

/** One for objects and one for parts, since a store may treat them differently. */
export class BodyIntegrity {
  readonly #isS3: boolean;
  readonly #checksum: StoreMode<Checksum>;
  readonly #signing: StoreMode<Signing>;

  /** @param isS3 false for a dialect, whose stores know neither CRC-32C nor unsigned payloads */
  constructor(isS3: boolean, subject = "object", onChange?: OnModeChange) {
    this.#isS3 = isS3;
    this.#checksum = new StoreMode(`${subject}Checksum`, isS3 ? "crc32c" : "sdk", onChange);
    this.#signing = new StoreMode<Signing>(`${subject}Payload`, "unproven", onChange);
  }

  /** Whether a body may go with a CRC-32C and a signature that are computed in one go. */
  isSmall({ length }: Uint8Array): boolean {
    return length < BODY_BYTES_MIN && this.#checksum.value === "crc32c";
  }

  /** Whether a payload with a CRC-32C may be unsigned over TLS. */
  get mayBeUnsigned(): boolean {
    return this.#signing.value === "unsigned";
  }

  /**
   * Learns from the success of a request that had a CRC-32C and TLS.
   * @returns false when nothing has protected its body
   */
  noteAnswer(wasUnsigned: boolean, isEchoed: boolean): boolean {
    if (isEchoed && this.#signing.value === "unproven")
      this.#signing.set("unsigned", "The store verifies CRC-32C");
    if (!isEchoed && this.mayBeUnsigned)
      this.#signing.set("signed", "The store has stopped echoing CRC-32C", FALLBACK_MS);
    return isEchoed || !wasUnsigned;
  }

  /** @param isRepeatable false for a request whose own success would make it fail the next time */
  async send<R extends Answer>(
    bytes: Uint8Array | UploadBody,
    send: Send<R>,
    isRepeatable = true,
  ): Promise<R> {
    const body = bytes instanceof UploadBody ? bytes : UploadBody.of(bytes);
    const first = this.#firstWay(body);
    for (let way = first, refusal = ""; ;) {
      const attempt = new Attempt(body, way);
      try {
        const result = await send(await attempt.fields(), (command) => attempt.prepare(command));
        this.#keepFallback(first, way, refusal);
        if (way.checksum !== "crc32c" || !attempt.wasSecure) return result;
        const isEchoed = result.ChecksumCRC32C === (await body.crc32c());
        if (this.noteAnswer(way.isUnsigned, isEchoed) || !isRepeatable) return result;
        way = { ...way, isUnsigned: false };
      } catch (error) {
        if (!this.#isS3) throw error;
        way = wayAfter(error, { ...way, isUnsigned: way.isUnsigned && attempt.wasSecure });
        refusal = `The store has answered: ${messageOf(error)}`;
      }
    }
  }

  #firstWay({ length }: UploadBody): Way {
    const checksum = this.#checksum.value;
    if (checksum !== "crc32c") return { checksum, isUnsigned: false };
    if (length < BODY_BYTES_MIN) return { checksum: "sdk", isUnsigned: false };
    return { checksum, isUnsigned: this.mayBeUnsigned };
  }

  /** Only a success shows that the first way was the cause of its refusal. */
  #keepFallback(first: Way, last: Way, refusal: string): void {
    if (refusal === "") return;
    if (last.checksum !== first.checksum) this.#checksum.set(last.checksum, refusal, FALLBACK_MS);
    else if (first.isUnsigned) this.#signing.set("signed", refusal, FALLBACK_MS);
  }
}

/** @throws the error, unless the way may have caused it */
function wayAfter(error: unknown, { isUnsigned, checksum }: Way): Way {
  const { name = "", $metadata } = error as {
    name?: string;
    $metadata?: { httpStatusCode?: number };
  };
  const status = $metadata?.httpStatusCode;
  const isRefusal = REFUSALS.test(name) || status === 501;
  const blamesChecksum = isRefusal && /checksum|crc/i.test(messageOf(error));
  const wantsHash = isRefusal || status === 403 || name === "XAmzContentSHA256Mismatch";
  if (isUnsigned && wantsHash && !blamesChecksum) return { isUnsigned: false, checksum };
  if (checksum === "crc32c" && isRefusal) return { isUnsigned: false, checksum: "sdk" };
  if (checksum === "sdk" && blamesChecksum) return { isUnsigned: false, checksum: "none" };
  throw error;
}

class Attempt {
  wasSecure = false;
  readonly #body: UploadBody;
  readonly #way: Way;

  constructor(body: UploadBody, way: Way) {
    this.#body = body;
    this.#way = way;
  }

  /** For "none", the CRC-32C only keeps the SDK from adding a checksum, and is removed later. */
  async fields(): Promise<BodyFields> {
    const body = this.#body;
    if (this.#way.checksum === "sdk") return { Body: body.flat() };
    // The SDK has no reason to look at it, and gets a stream each time that it sends the request.
    const Body = body as unknown as Buffer;
    return { Body, ContentLength: body.length, ChecksumCRC32C: await body.crc32c() };
  }

  prepare<C extends Command>(command: C): C {
    const isStreamed = this.#way.checksum !== "sdk";
    if (isStreamed || this.#body.length >= BODY_BYTES_MIN)
      command.middlewareStack.add(this.#sign, { step: "build", priority: "low" });
    if (isStreamed)
      command.middlewareStack.add(this.#stream, { step: "deserialize", priority: "high" });
    return command;
  }

  readonly #sign: Middleware = (next) => async (args) => {
    const { protocol, headers } = args.request as Request; // as all of the SDK's
    this.wasSecure = protocol === "https:";
    const isUnsigned = this.#way.isUnsigned && this.wasSecure;
    headers[BODY_HASH] = isUnsigned ? UNSIGNED_PAYLOAD : await this.#body.sha256();
    if (this.#way.checksum === "none")
      for (const name of Object.keys(headers)) if (CHECKSUM_HEADER.test(name)) delete headers[name];
    return next(args);
  };

  /** Runs around the parsing of the answer. */
  readonly #stream: Middleware = (next) => async (args) => {
    const body = Readable.from(this.#body.pieces.map(({ bytes }) => bytes));
    const requests: Writable[] = [];
    const pipe = (request: Writable) =>
      requests.push(request) && Readable.prototype.pipe.call(body, request);
    try {
      const request = { ...(args.request as Request), body: Object.assign(body, { pipe }) };
      return await next({ ...args, request });
    } finally {
      body.destroy();
      // After an early answer, its connection would stay busy, and send bytes that are released.
      for (const request of requests) if (!request.writableFinished) request.destroy();
    }
  };
}
