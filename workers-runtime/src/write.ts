/**
 * Changes files: writes small ones as a whole, removes and renames.
 *
 * Removing, renaming and replacing carry the id of their operation, by which the masters recognise
 * a repeated request, so they are retried. Writing a new file without `overwrite` is sent only once.
 * If the connection breaks, it is unknown whether the file exists, and the call fails with UNKNOWN.
 * @module
 */
import { FRAME } from "../../src/edge/frame.ts";
import type { EdgeStatus } from "../../src/edge/words.ts";
import type { RockpoolClient } from "./client.ts";
import { EdgeError } from "./edge_error.ts";
import { documentOf } from "./session.ts";

export type WriteOptions = { readonly overwrite?: boolean; readonly signal?: AbortSignal };

type Content = string | ArrayBuffer | ArrayBufferView;

/** The memory of the content. The elements of most typed arrays are longer than a byte. */
function bytesOf(content: Content): Uint8Array {
  if (typeof content === "string") return new TextEncoder().encode(content);
  if (content instanceof ArrayBuffer) return new Uint8Array(content);
  if (ArrayBuffer.isView(content))
    return new Uint8Array(content.buffer, content.byteOffset, content.byteLength);
  throw new EdgeError("INVALID_ARGUMENT", "The content is neither a string nor bytes");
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
  { overwrite = false, signal }: WriteOptions = {},
): Promise<EdgeStatus> {
  const bytes = bytesOf(content);
  const { length } = bytes;
  // The same for every try. Undefined fields are not sent.
  const operation = overwrite ? operationOf() : undefined;
  let furthest = 0;
  return client.retried(async (session, patience) => {
    const { windowBytes, frameBytes } = await session.welcomed;
    let credit = windowBytes;
    let at = 0;
    let isSent = false;
    let id = 0;
    /** A master also sends CREDIT, of 0, while it gets bytes over a slow link. */
    let creditCount = 0;
    const pump = () => {
      while (!isSent && (credit > 0 || length === at)) {
        const end = Math.min(at + Math.min(frameBytes, credit), length);
        isSent = end === length;
        session.send(FRAME.data, id, 0, bytes.subarray(at, end), isSent);
        credit -= end - at;
        at = end;
      }
    };
    const begun = (given: number) => {
      id = given;
      pump();
    };
    const request = { op: "write", path, length, overwrite, operation };
    try {
      for await (const frame of session.frames(request, 0, patience, begun)) {
        if (frame.type === FRAME.reply) return documentOf<EdgeStatus>(frame);
        credit += frame.argument;
        pump();
        const progress = at + ++creditCount;
        if (progress > furthest) patience.wait();
        furthest = Math.max(furthest, progress);
      }
    } catch (error) {
      const isTooLate = error === patience.signal.reason && !signal?.aborted;
      if (!overwrite && (error === session.failure || isTooLate))
        throw new EdgeError("UNKNOWN", `Nobody says whether ${path} was written`, "Look for it");
      throw error;
    }
    throw new EdgeError("INTERNAL", `No answer to writing ${path}`);
  }, signal);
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
