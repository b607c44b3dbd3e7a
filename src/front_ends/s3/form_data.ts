/**
 * Reads `multipart/form-data` (RFC 7578) as S3 does: small fields, then the part `file` as a
 * stream. Parts after the file are ignored, so a form is authorized before its file is read.
 * @module
 */
import { invalidArgument, S3Error } from "./errors.ts";

/** Bounds all that precedes the file, which anybody may send. */
const FIELDS_BYTES_MAX = 64 * 1024;

/** By their names in lower case. */
export type FormFields = ReadonlyMap<string, string>;

export type Form = {
  readonly fields: FormFields;
  /** Without its folders. */
  readonly fileName: string;
  /** Each piece has memory of its own. Fails when the form is cut off. */
  readonly file: AsyncIterable<Uint8Array>;
};

/** Splits a stream at delimiters, which may span its pieces. */
class Scanner {
  readonly #source: AsyncIterator<Uint8Array>;
  /** The line break makes the first boundary look like all others. */
  #pending = Buffer.from("\r\n");
  #textBytes = 0;

  constructor(source: AsyncIterator<Uint8Array>) {
    this.#source = source;
  }

  /** Yields the bytes before the delimiter, and skips that. */
  async *until(delimiter: string): AsyncGenerator<Uint8Array> {
    const length = Buffer.byteLength(delimiter);
    for (;;) {
      const at = this.#pending.indexOf(delimiter);
      const end = at >= 0 ? at : Math.max(0, this.#pending.length - length + 1);
      if (end > 0) yield new Uint8Array(this.#pending.subarray(0, end));
      if (at >= 0) {
        this.#pending = this.#pending.subarray(at + length);
        return;
      }
      const { done, value } = await this.#source.next();
      if (done === true) throw new S3Error("MalformedPOSTRequest");
      this.#pending = Buffer.concat([this.#pending.subarray(end), value]);
    }
  }

  async textUntil(delimiter: string): Promise<string> {
    const pieces: Uint8Array[] = [];
    for await (const piece of this.until(delimiter)) {
      this.#textBytes += piece.length;
      if (this.#textBytes > FIELDS_BYTES_MAX)
        throw new S3Error("MaxPostPreDataLengthExceededError");
      pieces.push(piece);
    }
    return Buffer.concat(pieces).toString();
  }

  /** As `until`, and then drops the rest of the stream. */
  async *lastUntil(delimiter: string): AsyncGenerator<Uint8Array> {
    yield* this.until(delimiter);
    while ((await this.#source.next()).done !== true);
  }
}

/** A parameter of a header such as `form-data; name="key"`. */
function parameterOf(header: string, wanted: string): string | undefined {
  for (const [, name = "", quoted, bare] of header.matchAll(/;\s*(\w+)=(?:"([^"]*)"|([^;\s]*))/g))
    if (name.toLowerCase() === wanted) return quoted ?? bare;
  return undefined;
}

/**
 * Reads a form up to its file. The caller closes the source.
 * @throws S3Error MalformedPOSTRequest, MaxPostPreDataLengthExceededError, InvalidArgument
 */
export async function readForm(
  contentType: string,
  source: AsyncIterator<Uint8Array>,
): Promise<Form> {
  const boundary = parameterOf(contentType, "boundary") ?? "";
  if (boundary === "") throw new S3Error("MalformedPOSTRequest");
  const delimiter = `\r\n--${boundary}`;
  const scanner = new Scanner(source);
  const fields = new Map<string, string>();
  await scanner.textUntil(delimiter);
  for (;;) {
    const head = await scanner.textUntil("\r\n\r\n");
    const disposition = /^content-disposition:.*/im.exec(head)?.[0] ?? "";
    const name = parameterOf(disposition, "name")?.toLowerCase();
    if (name === undefined) throw new S3Error("MalformedPOSTRequest");
    if (name === "file") {
      const fileName = parameterOf(disposition, "filename")?.split(/[/\\]/).at(-1) ?? "";
      return { fields, fileName, file: scanner.lastUntil(delimiter) };
    }
    if (fields.has(name)) throw invalidArgument(name, "", `The form has the field ${name} twice.`);
    fields.set(name, await scanner.textUntil(delimiter));
  }
}
