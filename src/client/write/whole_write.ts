/**
 * Writes a file whose bytes are all at hand.
 * @module
 */
import { finished } from "node:stream/promises";
import { RockpoolError } from "../../common/errors.ts";
import { closed, mayBeThere } from "./closed.ts";
import type { FileOutStream } from "./file_out_stream.ts";

/** @throws RockpoolError INVALID_ARGUMENT before the file is created, when the content is none */
export async function writeContent(
  create: () => Promise<FileOutStream>,
  content: string | Uint8Array,
  signal: AbortSignal | undefined,
): Promise<void> {
  // A stream takes `undefined` for an empty file.
  if (typeof content !== "string" && !ArrayBuffer.isView(content))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "The content of a file must be a string or a Uint8Array",
      "Wrap an ArrayBuffer in a Uint8Array; write a stream with createFile",
    );
  const out = await create();
  out.end(content);
  try {
    await finished(out);
  } catch (error) {
    await closed(out);
    const isGivenUp = signal?.aborted === true;
    if (isGivenUp && out.fate === "complete") return;
    throw isGivenUp && out.fate === "unknown" ? mayBeThere(out.status.path) : error;
  }
}
