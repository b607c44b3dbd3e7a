/**
 * The bytes that an append or a patch changes, and how they make up each new block.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type { DeriveBlockRequestInit, EditedRange } from "../../network/proto/gen/edits.ts";

/** Bytes that need not be in memory. Replicas and retries read them again. */
export type ContentSource = {
  readonly lengthBytes: number;
  read(positionBytes: number, lengthBytes: number): Promise<Uint8Array>;
};
export type Content = string | Uint8Array | ContentSource;

export type Patch = {
  /** Drops the old bytes from here on, before the writes. */
  readonly truncateBytes?: number | undefined;
  /** They must not overlap. Gaps behind the end of the file become zeros. */
  readonly writes?: readonly { readonly offsetBytes: number; readonly content: Content }[];
  /** The final length, as for ftruncate(2). Default: as long as old bytes and writes need. */
  readonly lengthBytes?: number | undefined;
  /** Without `lengthBytes`: a shorter file is extended with zeros, as by fallocate(2). */
  readonly lengthMinBytes?: number | undefined;
};

type Write = EditedRange & { readonly source: ContentSource };

export type Change = {
  readonly truncateBytes: number | undefined;
  readonly lengthMinBytes: number;
  /** Whether offsets count from the end of the file. */
  readonly isFromEnd: boolean;
  /** Sorted, disjoint, and none empty. */
  readonly writes: readonly Write[];
};

const endOf = ({ offsetBytes, lengthBytes }: EditedRange) => offsetBytes + lengthBytes;

function invalid(message: string, remedy: string): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", message, remedy);
}

function checkCount(name: string, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0)
    throw invalid(`Bad ${name}: "${value}"`, "Give a whole number from 0 on");
}

function sourceOf(content: Content): ContentSource {
  const given = typeof content === "string" ? Buffer.from(content) : content;
  if (ArrayBuffer.isView(given)) {
    const bytes = new Uint8Array(given.buffer, given.byteOffset, given.byteLength);
    return { lengthBytes: bytes.length, read: async (at, count) => bytes.subarray(at, at + count) };
  }
  if (typeof given?.read !== "function" || given.lengthBytes === undefined)
    throw invalid("Bad content", "Give a string, a Uint8Array, or { lengthBytes, read }");
  checkCount("lengthBytes", given.lengthBytes);
  return given;
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function patchChange({
  truncateBytes,
  lengthBytes,
  lengthMinBytes = 0,
  writes = [],
  ...rest
}: Patch): Change {
  const [unknown] = Object.keys(rest);
  if (unknown !== undefined)
    throw invalid(`A patch has no field ${unknown}`, "Give writes, truncateBytes or lengthBytes");
  checkCount("truncateBytes", truncateBytes ?? 0);
  checkCount("lengthBytes", lengthBytes ?? 0);
  checkCount("lengthMinBytes", lengthMinBytes);
  const endBytes = lengthBytes ?? Infinity;
  const clipped = writes.map(({ offsetBytes, content }): Write => {
    checkCount("offsetBytes", offsetBytes);
    const source = sourceOf(content);
    return {
      offsetBytes,
      lengthBytes: Math.min(source.lengthBytes, endBytes - offsetBytes),
      source,
    };
  });
  const sorted = clipped
    .filter((write) => write.lengthBytes > 0)
    .sort((a, b) => a.offsetBytes - b.offsetBytes);
  const overlap = sorted.find((one, at) => endOf(one) > (sorted[at + 1]?.offsetBytes ?? Infinity));
  if (overlap !== undefined)
    throw invalid(`The write at ${overlap.offsetBytes} overlaps the next one`, "Merge them first");
  const keptBytes = Math.min(truncateBytes ?? Infinity, endBytes);
  return {
    truncateBytes: keptBytes === Infinity ? undefined : keptBytes,
    lengthMinBytes: lengthBytes ?? lengthMinBytes,
    isFromEnd: false,
    writes: sorted,
  };
}

export function appendChange(content: Content): Change {
  return { ...patchChange({ writes: [{ offsetBytes: 0, content }] }), isFromEnd: true };
}

/** Few ranges that touch the same blocks as the writes: no block fits into the gaps they close. */
export function rangesOf({ writes }: Change, blockSizeBytes: number): EditedRange[] {
  const ranges: { offsetBytes: number; lengthBytes: number }[] = [];
  for (const { offsetBytes, lengthBytes } of writes) {
    const last = ranges.at(-1);
    if (last === undefined || offsetBytes - endOf(last) >= blockSizeBytes)
      ranges.push({ offsetBytes, lengthBytes });
    else last.lengthBytes = offsetBytes + lengthBytes - last.offsetBytes;
  }
  return ranges;
}

/** The messages that make up a block, for a file that had `baseLengthBytes` before. */
export async function* segmentsOf(
  { writes, isFromEnd, truncateBytes = Infinity }: Change,
  baseLengthBytes: number,
  block: EditedRange,
): AsyncGenerator<DeriveBlockRequestInit, void> {
  const keptBytes = Math.min(baseLengthBytes, truncateBytes);
  let at = block.offsetBytes;
  for (const { offsetBytes, lengthBytes, source } of writes) {
    const start = offsetBytes + (isFromEnd ? baseLengthBytes : 0);
    const [from, to] = [Math.max(start, at), Math.min(start + lengthBytes, endOf(block))];
    if (from >= to) continue;
    yield* unwritten(at, from, keptBytes);
    yield* written(source, from - start, to - start);
    at = to;
  }
  yield* unwritten(at, endOf(block), keptBytes);
}

function* unwritten(from: number, to: number, keptBytes: number) {
  const zerosFrom = Math.max(from, Math.min(to, keptBytes));
  if (zerosFrom > from) yield { copiedBytes: zerosFrom - from };
  if (to > zerosFrom) yield { zeroBytes: to - zerosFrom };
}

async function* written(source: ContentSource, from: number, to: number) {
  for (let at = from; at < to; at += CHUNK_BYTES) {
    const wanted = Math.min(CHUNK_BYTES, to - at);
    const data = await source.read(at, wanted);
    if (data.length !== wanted)
      throw invalid(
        `The content has ${data.length} bytes at ${at}, not ${wanted}`,
        "Keep it unchanged until the call has ended",
      );
    yield { data };
  }
}
