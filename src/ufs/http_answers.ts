/**
 * Reads the answer to one HTTP/1.1 request from the bytes of its connection (http_connection.ts).
 * @module
 */
import { invariant } from "../base/common/invariant.ts";
import { copyBytes } from "../base/kernels/copy_bytes.ts";
import { Payload } from "../data_plane/payload.ts";

const LINE_END = "\r\n";
export const HEAD_END = "\r\n\r\n";
const HEAD_BYTES_MAX = 16 * 1024;
/** Several times the longest page of a listing. */
const WHOLE_BYTES_MAX = 16 * 1024 * 1024;
const STATUS_LINE = /^HTTP\/1\.([01]) (\d{3})(?: |$)/;
const CHUNK_SIZE = /^[0-9a-f]{1,8}(?=$|[; ])/i;
const NO_BYTES: Buffer = Buffer.alloc(0);

export type ResponseHead = {
  /** 0 for any other protocol than HTTP/1.x. */
  readonly status: number;
  readonly isHttp10: boolean;
  readonly headers: ReadonlyMap<string, string>;
};

/** The answers whose body is taken: by status, the texts that their headers must contain. */
export type Expected = Readonly<Record<number, Readonly<Record<string, string>>>>;

export type WholeAnswer = Pick<ResponseHead, "status" | "headers"> & { readonly body: Buffer };

/** "refused": the rest is not wanted, or cannot be understood. */
export type Progress = "more" | "done" | "refused";

export abstract class AnswerReader {
  head: ResponseHead | null = null;
  #headBytes = NO_BYTES;

  /** @param more borrowed */
  take(more: Buffer): Progress {
    if (this.head !== null) return this.takeBody(more);
    const bytes = joined(this.#headBytes, more);
    const end = bytes.indexOf(HEAD_END);
    this.#headBytes = end < 0 ? Buffer.from(bytes) : NO_BYTES;
    if (end < 0) return bytes.length < HEAD_BYTES_MAX ? "more" : "refused";
    const head = parseHead(bytes.toString("latin1", 0, end));
    const rest = bytes.subarray(end + HEAD_END.length);
    if (head.status >= 100 && head.status < 200) return this.take(rest);
    this.head = head;
    return this.accepts(head) ? this.takeBody(rest) : "refused";
  }

  /** Whether the server closes the connection after this answer. */
  get isLast(): boolean {
    return (
      this.head?.isHttp10 === true || /close/i.test(this.head?.headers.get("connection") ?? "")
    );
  }

  /** Whether the body has no other end than that of the connection. */
  get endsWithClose(): boolean {
    return false;
  }

  /** The memory into which the next bytes may be received; null for any. */
  buffer(): Buffer | null {
    return null;
  }

  protected abstract accepts(head: ResponseHead): boolean;
  protected abstract takeBody(bytes: Buffer): Progress;
}

/** Takes only the plainest body: with the expected head and length, and no encoding. */
export class PlacedReader extends AnswerReader {
  count = 0;
  readonly #expected: Expected;
  readonly #into: Buffer;

  constructor(expected: Expected, into: Uint8Array) {
    super();
    this.#expected = expected;
    this.#into = Payload.of(into).bytes;
  }

  override buffer(): Buffer | null {
    return this.head === null ? null : this.#into.subarray(this.count);
  }

  protected accepts({ status, isHttp10, headers }: ResponseHead): boolean {
    const isPlain =
      headers.get("content-length") === `${this.#into.length}` && !headers.has("transfer-encoding");
    const texts = this.#expected[status];
    if (texts === undefined || isHttp10 || !isPlain) return false;
    return Object.entries(texts).every(([name, text]) => headers.get(name)?.includes(text));
  }

  protected takeBody(bytes: Buffer): Progress {
    const [into, count] = [this.#into, this.count];
    if (count + bytes.length > into.length) return "refused";
    const isInPlace = bytes.buffer === into.buffer && bytes.byteOffset === into.byteOffset + count;
    if (!isInPlace) copyBytes(bytes, into, count);
    this.count += bytes.length;
    return this.count < into.length ? "more" : "done";
  }
}

/** Takes any answer, and gathers its body. */
export class WholeReader extends AnswerReader {
  readonly #isHead: boolean;
  readonly #pieces: Buffer[] = [];
  #receivedBytes = 0;
  #framing: "length" | "chunks" | "close" = "length";
  /** The bytes still to come of the body, or of its current chunk. */
  #leftBytes = 0;
  /** The next line of a chunked body. */
  #expects: "size" | "blank" | "trailer" = "size";
  #partOfLine = NO_BYTES;

  /** @param isHead whether the request was a HEAD, whose answer has no body */
  constructor(isHead: boolean) {
    super();
    this.#isHead = isHead;
  }

  answer(): WholeAnswer {
    invariant(this.head !== null, "an answer that has ended has a head");
    const { status, headers } = this.head;
    return { status, headers, body: Buffer.concat(this.#pieces) };
  }

  override get endsWithClose(): boolean {
    return this.#framing === "close";
  }

  protected accepts({ status, headers }: ResponseHead): boolean {
    if (status === 0) return false;
    if (this.#isHead || status === 204 || status === 304) return true;
    const [encoding, length] = [headers.get("transfer-encoding"), headers.get("content-length")];
    this.#framing = encoding !== undefined ? "chunks" : length === undefined ? "close" : "length";
    if (encoding !== undefined) return encoding.toLowerCase() === "chunked";
    this.#leftBytes = Number(length ?? Infinity);
    return length === undefined || /^\d+$/.test(length);
  }

  protected takeBody(bytes: Buffer): Progress {
    this.#receivedBytes += bytes.length;
    if (this.#receivedBytes > WHOLE_BYTES_MAX) return "refused";
    if (this.#framing === "chunks") return this.#takeChunks(joined(this.#partOfLine, bytes));
    if (this.#takeData(bytes).length > 0) return "refused";
    return this.#leftBytes > 0 ? "more" : "done";
  }

  /** @returns the bytes that follow */
  #takeData(bytes: Buffer): Buffer {
    const count = Math.min(bytes.length, this.#leftBytes);
    if (count > 0) this.#pieces.push(Buffer.from(bytes.subarray(0, count)));
    this.#leftBytes -= count;
    return bytes.subarray(count);
  }

  #takeChunks(bytes: Buffer): Progress {
    let rest = this.#takeData(bytes);
    for (let end = rest.indexOf(LINE_END); end >= 0; end = rest.indexOf(LINE_END)) {
      const progress = this.#takeLine(rest.toString("latin1", 0, end));
      rest = this.#takeData(rest.subarray(end + LINE_END.length));
      if (progress !== "more") return rest.length === 0 ? progress : "refused";
    }
    this.#partOfLine = Buffer.from(rest);
    return rest.length < HEAD_BYTES_MAX ? "more" : "refused";
  }

  #takeLine(line: string): Progress {
    if (this.#expects === "trailer") return line === "" ? "done" : "more";
    if (this.#expects === "blank") {
      this.#expects = "size";
      return line === "" ? "more" : "refused";
    }
    const [size] = CHUNK_SIZE.exec(line) ?? [];
    if (size === undefined) return "refused";
    this.#leftBytes = Number.parseInt(size, 16);
    this.#expects = this.#leftBytes === 0 ? "trailer" : "blank";
    return "more";
  }
}

function joined(earlier: Buffer, more: Buffer): Buffer {
  return earlier.length === 0 ? more : Buffer.concat([earlier, more]);
}

function parseHead(text: string): ResponseHead {
  const [statusLine = "", ...lines] = text.split(LINE_END);
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(":");
    const name = line.slice(0, colon).trim().toLowerCase();
    const value = line.slice(colon + 1).trim();
    headers.set(name, headers.has(name) ? `${headers.get(name)}, ${value}` : value);
  }
  const [, minor, status = 0] = STATUS_LINE.exec(statusLine) ?? [];
  return { status: Number(status), isHttp10: minor === "0", headers };
}
