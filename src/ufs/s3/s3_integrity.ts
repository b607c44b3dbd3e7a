/**
 * Protects the body of an upload without hashing it on the main thread, as the SDK would twice.
 *
 * The store gets the CRC-32C that has come with the bytes, and so checks their whole way. Over TLS
 * the payload is unsigned; over plain HTTP another thread computes its SHA-256. A store or bucket
 * policy that refuses one of the two gets the request again without it, and all later ones, too.
 * @module
 */
import { Readable, type Writable } from "node:stream";
import { messageOf } from "../../base/common/errors.ts";
import { BODY_HASH } from "./s3_lean_signer.ts";
import { flatBytesOf, UploadBody } from "./upload_body.ts";

export const UNSIGNED_PAYLOAD = "UNSIGNED-PAYLOAD";
/** For shorter bodies the SDK's hashes cost less than the rest of the request. */
const BODY_BYTES_MIN = 256 * 1024;
/** BadDigest is no refusal: the store has got other bytes than their checksum stands for. */
const REFUSALS = /^(InvalidArgument|InvalidRequest|NotImplemented)$/;

/** Without `sendsCrc`, the SDK adds the checksum of its own choice. */
type Way = { readonly isUnsigned: boolean; readonly sendsCrc: boolean };
type Request = { protocol: string; headers: Record<string, string>; body: unknown };
type Middleware = <A extends { request: unknown }, R>(
  next: (args: A) => Promise<R>,
) => (args: A) => Promise<R>;
type Command = {
  readonly middlewareStack: {
    add(middleware: Middleware, place: { readonly step: "build" }): void;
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

export class BodyIntegrity {
  #way: Way;

  /** @param isS3 false for a dialect, whose stores know neither of the two */
  constructor(isS3: boolean) {
    this.#way = { isUnsigned: isS3, sendsCrc: isS3 };
  }

  async send<R>(bytes: Uint8Array | UploadBody, send: Send<R>): Promise<R> {
    if (bytes.length < BODY_BYTES_MIN) return send({ Body: flatBytesOf(bytes) }, (same) => same);
    const body = bytes instanceof UploadBody ? bytes : UploadBody.of(bytes);
    for (let way = this.#way, isFallback = false; ; isFallback = true) {
      const attempt = new Attempt(body, way);
      try {
        const result = await send(await attempt.fields(), (command) => attempt.prepare(command));
        if (isFallback) this.#way = way;
        return result;
      } catch (error) {
        way = wayAfter(error, { ...way, isUnsigned: attempt.wasUnsigned });
      }
    }
  }
}

/** @throws the error, unless the way may have caused it */
function wayAfter(error: unknown, { isUnsigned, sendsCrc }: Way): Way {
  const { name = "", $metadata } = error as {
    name?: string;
    $metadata?: { httpStatusCode?: number };
  };
  const status = $metadata?.httpStatusCode;
  const isRefusal = REFUSALS.test(name) || status === 501;
  const blamesCrc = !isUnsigned || /checksum|crc/i.test(messageOf(error));
  if (sendsCrc && isRefusal && blamesCrc) return { isUnsigned, sendsCrc: false };
  const wantsHash = isRefusal || status === 403 || name === "XAmzContentSHA256Mismatch";
  if (isUnsigned && wantsHash) return { isUnsigned: false, sendsCrc };
  throw error;
}

class Attempt {
  wasUnsigned = false;
  readonly #body: UploadBody;
  readonly #way: Way;

  constructor(body: UploadBody, way: Way) {
    this.#body = body;
    this.#way = way;
  }

  async fields(): Promise<BodyFields> {
    const body = this.#body;
    if (!this.#way.sendsCrc) return { Body: body.flat() };
    // The SDK has no reason to look at it, and gets a stream each time that it sends the request.
    const Body = body as unknown as Buffer;
    return { Body, ContentLength: body.length, ChecksumCRC32C: await body.crc32c() };
  }

  prepare<C extends Command>(command: C): C {
    command.middlewareStack.add(this.#sign, { step: "build" });
    if (this.#way.sendsCrc)
      command.middlewareStack.add(this.#stream, { step: "deserialize", priority: "high" });
    return command;
  }

  readonly #sign: Middleware = (next) => async (args) => {
    const { protocol, headers } = args.request as Request; // as all of the SDK's
    this.wasUnsigned = this.#way.isUnsigned && protocol === "https:";
    const hash = this.wasUnsigned ? UNSIGNED_PAYLOAD : await this.#body.sha256();
    headers[BODY_HASH] = hash;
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
