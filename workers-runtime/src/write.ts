/**
 * Changes files: writes, removes and renames.
 *
 * Removing, renaming and replacing carry the id of their operation, by which the masters recognise
 * a repeated request, so they are retried. A write from a stream, with `ifMatch`, or without
 * `overwrite` is sent only once. If its connection breaks, it fails with UNKNOWN.
 * @module
 */
import type { EdgeStatus } from "../../src/front_ends/edge/words.ts";
import type { RockpoolClient } from "./client.ts";
import { EdgeError } from "./edge_error.ts";
import { type Source, Upload } from "./upload.ts";

export type WriteOptions = { readonly overwrite?: boolean; readonly signal?: AbortSignal };

export type WriteFileOptions = WriteOptions & {
  /** Replaces only the file with this ETag, or any with "*". Otherwise it fails with ABORTED. */
  readonly ifMatch?: string;
  /**
   * Stored with the file: Content-Type, Cache-Control, Content-Disposition, Content-Encoding,
   * Content-Language, Expires, and metadata as `x-amz-meta-…`.
   */
  readonly headers?: Readonly<Record<string, string>>;
};

type Content = string | ArrayBuffer | ArrayBufferView | Blob | ReadableStream<Uint8Array>;

/** The elements of most typed arrays are longer than a byte. */
function sourceOf(content: Content): Source {
  if (content instanceof ReadableStream) return content;
  if (content instanceof Blob) return content.stream();
  if (typeof content === "string") return new TextEncoder().encode(content);
  if (content instanceof ArrayBuffer) return new Uint8Array(content);
  if (ArrayBuffer.isView(content))
    return new Uint8Array(content.buffer, content.byteOffset, content.byteLength);
  throw new EdgeError(
    "INVALID_ARGUMENT",
    "The content is neither a string, bytes, a Blob nor a stream",
  );
}

const operationOf = () =>
  [...crypto.getRandomValues(new Uint8Array(16))]
    .map((byte) => byte.toString(16).padStart(2, "0"))
    .join("");

/**
 * Writes a whole file, and creates missing directories. @throws EdgeError ALREADY_EXISTS unless
 * `overwrite`
 */
export async function writeFile(
  client: RockpoolClient,
  path: string,
  content: Content,
  { overwrite = false, ifMatch, headers: given, signal }: WriteFileOptions = {},
): Promise<EdgeStatus> {
  const source = sourceOf(content);
  const length = source instanceof Uint8Array ? source.length : undefined;
  const headers = given && Object.fromEntries(new Headers(given));
  const isRepeatable = overwrite && length !== undefined && ifMatch === undefined;
  // The same for every try. Undefined fields are not sent.
  const operation = isRepeatable ? operationOf() : undefined;
  const request = { op: "write", path, length, overwrite, operation, ifMatch, headers };
  let furthest = 0;
  const isProgress = (reached: number) => {
    const isFurther = reached > furthest;
    if (isFurther) furthest = reached;
    return isFurther;
  };
  const outcome = await client.retried(async (session, deadline) => {
    const welcome = await Promise.race([deadline.gone, session.welcomed]);
    const upload = new Upload(session, welcome, deadline);
    try {
      return await upload.run(request, source, isProgress);
    } catch (error) {
      if (upload.failure) return upload.failure;
      const isTooLate = error === deadline.signal.reason && !signal?.aborted;
      if (!isRepeatable && (error === session.failure || isTooLate))
        throw new EdgeError("UNKNOWN", `Nobody says whether ${path} was written`, "Look for it");
      if (length === undefined) return { error }; // the stream is used up, so there is no retry
      throw error;
    }
  }, signal);
  if ("error" in outcome) throw outcome.error;
  return outcome;
}

export function remove(
  client: RockpoolClient,
  path: string,
  options: { readonly recursive?: boolean; readonly signal?: AbortSignal } = {},
): Promise<void> {
  const { recursive = false, signal } = options;
  return client.call({ op: "delete", path, recursive, operation: operationOf() }, signal);
}

export function rename(
  client: RockpoolClient,
  path: string,
  to: string,
  { overwrite = false, signal }: WriteOptions = {},
): Promise<void> {
  return client.call({ op: "rename", path, to, overwrite, operation: operationOf() }, signal);
}
