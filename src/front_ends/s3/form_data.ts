/**
 * Reads `multipart/form-data` (RFC 7578) as S3 does: small fields, then the part `file` as a
 * stream. Parts after the file are ignored, so a form is authorized before its file is read.
 * @module
 */
import type { Readable } from "node:stream";
import type { BusboyInstance } from "@fastify/busboy";
import { yieldToEvents } from "../../base/world/waiting.ts";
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

const malformed = () => new S3Error("MalformedPOSTRequest");

async function parserFor(contentType: string): Promise<BusboyInstance> {
  // Bundled, a CommonJS package has only a default export.
  const { Busboy } = (await import("@fastify/busboy")).default;
  try {
    return new Busboy({
      headers: { "content-type": contentType },
      isPartAFile: (name) => name?.toLowerCase() === "file",
    });
  } catch (error) {
    throw error instanceof TypeError ? error : malformed(); // it has no boundary
  }
}

/**
 * Reads a form up to its file. The source is read only on demand, and the caller closes it.
 * @throws S3Error MalformedPOSTRequest, MaxPostPreDataLengthExceededError, InvalidArgument
 */
export async function readForm(
  contentType: string,
  source: AsyncIterator<Uint8Array>,
): Promise<Form> {
  const parser = await parserFor(contentType);
  const fields = new Map<string, string>();
  const files: { readonly name: string; readonly stream: Readable }[] = [];
  const failures: S3Error[] = [];
  const pieces: Uint8Array[] = [];
  parser.on("error", () => failures.push(malformed()));
  parser.on("field", (given: string | undefined, value) => {
    const name = given?.toLowerCase();
    if (files.length > 0) return;
    if (name === undefined) failures.push(malformed());
    else if (!fields.has(name)) fields.set(name, value);
    else failures.push(invalidArgument(name, "", `The form has the field ${name} twice.`));
  });
  parser.on("file", (_, stream, name: string | undefined) => {
    stream.on("error", () => failures.push(malformed())).resume();
    if (files.push({ name: name ?? "", stream }) === 1)
      stream.on("data", (piece: Buffer) => pieces.push(new Uint8Array(piece)));
  });
  /** @returns the number of bytes that the parser has got */
  const feed = async () => {
    const { done, value } = await source.next();
    if (done === true) throw malformed();
    parser.write(Buffer.from(value)); // its memory is used again
    await yieldToEvents();
    if (failures.length > 0) throw failures[0];
    return value.length;
  };
  async function* contentOf(stream: Readable) {
    for (; !stream.readableEnded; await feed()) yield* pieces.splice(0);
    yield* pieces;
    while ((await source.next()).done !== true);
  }
  for (let readBytes = 0; ;) {
    readBytes += await feed();
    const [file] = files;
    const fieldsBytes = file ? Buffer.byteLength([...fields].flat().join("")) : readBytes;
    if (fieldsBytes > FIELDS_BYTES_MAX) throw new S3Error("MaxPostPreDataLengthExceededError");
    if (file) return { fields, fileName: file.name, file: contentOf(file.stream) };
  }
}
