/**
 * Predicts a job's next reads from those that it has made in a directory, and in the file. Pure.
 *
 * Only reads pay for predictions, which bounds the waste when a job changes its pattern:
 *
 * - Each large file that is read earns one prediction that another is read in the same way.
 * - Each byte that is read of a small file earns the prefetch of one byte of other files. So a
 *   sample fetches at most twice its bytes, and under a third of a shuffled epoch's reads wait.
 * - By the same rule, each footer that is read of a large file earns the prefetch of another one.
 * @module
 */
import { LONG_RUN_BYTES, SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import type { FileStatus } from "../file_status.ts";

const MiB = 1024 * 1024;
/** Longer first reads are no header or footer. */
const PART_BYTES_MAX = SMALL_FILE_BYTES / 2;
/** As many programs may open files at once. */
const EXAMPLES_MAX = 64;
const BATCH_READS = 8;
/** A sample of a page. A random tenth of a dataset stays four standard deviations below it. */
const SAMPLE = { share: 1 / 8, extraCount: 16 };
/** So many of a batch's reads have found their files prefetched. A sample finds about one. */
const IN_ORDER_HITS = 6;
/** Unread files that hide the round trips of a fast reader. */
const IN_ORDER_LEAD = 32;
/** The kernel leaves out cached pages, and its parallel requests may come in another order. */
const GAP_BYTES_MAX = { ahead: MiB, behind: 4 * MiB };
/** So many short reads make a run long, too: each costs a request. */
const LONG_RUN_READS = 64;
/** `done`: it was read, or needs no prefetch. */
const STATE = { untouched: 0, prefetched: 1, done: 2 } as const;

export function isColdAndSmall({ isPersisted, lengthBytes, blocks }: FileStatus): boolean {
  const isCold = isPersisted && blocks.length === 1 && blocks[0]?.locations.length === 0;
  return isCold && lengthBytes <= SMALL_FILE_BYTES;
}

export function isLargeAndCold({ isPersisted, lengthBytes, blocks }: FileStatus): boolean {
  return isPersisted && lengthBytes > SMALL_FILE_BYTES && blocks[0]?.locations.length === 0;
}

/** In the order of their names. */
type Files = { readonly length: number; at(position: number): FileStatus | undefined };

/** Likely files are worth a place in the queue of a busy worker. */
export type Hint = {
  readonly files: readonly FileStatus[];
  readonly isLikely: boolean;
  /** Only so many of the last bytes of large files. Without it, small files as a whole. */
  readonly footerBytes?: number;
};

export const NO_HINT: Hint = { files: [], isLikely: false };

/** The credit that a file's read earns and its prefetch spends; null for another kind of file. */
const COSTS = {
  smallFiles: (file: FileStatus) => (isColdAndSmall(file) ? file.lengthBytes : null),
  footers: (file: FileStatus) => (isLargeAndCold(file) ? 1 : null),
};

/** Chooses the small files or the footers to prefetch, in one page of a directory. */
export class PrefetchPlan {
  readonly #files: Files;
  readonly #costOf: (file: FileStatus) => number | null;
  readonly #states: Uint8Array;
  #credit = 0;
  #readCount = 0;
  /** Files that are prefetched and not read yet. */
  #leadCount = 0;
  #batch = { cost: 0, hitCost: 0, hitCount: 0 };

  constructor(files: Files, kind: keyof typeof COSTS = "smallFiles") {
    this.#files = files;
    this.#costOf = COSTS[kind];
    this.#states = new Uint8Array(files.length).fill(STATE.untouched);
  }

  /** @returns the files to prefetch now; they follow the one that is read */
  noteRead(position: number): Hint {
    const state = this.#states[position] ?? STATE.done;
    if (state === STATE.done) return NO_HINT;
    this.#states[position] = STATE.done;
    const candidate = this.#candidateAt(position);
    if (candidate === null) return NO_HINT;
    this.#batch.cost += candidate.cost;
    if (state === STATE.prefetched) {
      this.#batch.hitCount += 1;
      this.#batch.hitCost += candidate.cost;
    }
    return ++this.#readCount % BATCH_READS === 0 ? this.#endBatch(position) : NO_HINT;
  }

  #endBatch(position: number): Hint {
    const { cost, hitCost, hitCount } = this.#batch;
    this.#batch = { cost: 0, hitCost: 0, hitCount: 0 };
    this.#leadCount -= hitCount;
    const isEpoch = this.#readCount > SAMPLE.share * this.#files.length + SAMPLE.extraCount;
    const isInOrder = hitCount >= IN_ORDER_HITS;
    // A prefetched file that is read was no waste, so its credit can be spent again.
    const needsLead = isEpoch || (isInOrder && this.#leadCount < IN_ORDER_LEAD);
    this.#credit += cost + (needsLead ? hitCost : 0);
    const files = this.#spendAfter(position, (needsLead ? 2 : 1) * BATCH_READS);
    this.#leadCount += files.length;
    return { files, isLikely: isEpoch || isInOrder };
  }

  #candidateAt(position: number): { readonly file: FileStatus; readonly cost: number } | null {
    const file = this.#files.at(position);
    if (file?.isLeased !== true) return null;
    const cost = this.#costOf(file);
    return cost === null ? null : { file, cost };
  }

  #spendAfter(read: number, triesMax: number): FileStatus[] {
    const batch: FileStatus[] = [];
    const { length } = this.#files;
    for (let step = 1, tries = 0; step < length && tries < triesMax; step++) {
      const position = (read + step) % length;
      if (this.#states[position] !== STATE.untouched) continue;
      const candidate = this.#candidateAt(position);
      if (candidate === null) this.#states[position] = STATE.done;
      else tries += 1;
      if (candidate === null || candidate.cost > this.#credit) continue;
      this.#states[position] = STATE.prefetched;
      this.#credit -= candidate.cost;
      batch.push(candidate.file);
    }
    return batch;
  }
}

/** The bytes that the reader of a large file is predicted to begin with. */
export type Prediction =
  | {
      readonly kind: "part";
      readonly startBytes: number;
      readonly lengthBytes: number;
      /** Only a small share of the other bytes will be read. */
      readonly isSample?: boolean;
    }
  | { readonly kind: "whole" };

/** The reads of one large file. */
type Example = {
  readonly directory: string;
  readonly lengthBytes: number;
  first: { readonly startBytes: number; readonly lengthBytes: number } | null;
  readBytes: number;
  /** It is closed, or was read whole. */
  isFinished: boolean;
  /** The kernel may have served some of its reads, so it shows a pattern only if read whole. */
  readonly isReopened: boolean;
};

type LargeFile = Pick<FileStatus, "path" | "lengthBytes" | "blockSizeBytes">;

const directoryOf = ({ path }: LargeFile) => path.slice(0, path.lastIndexOf("/"));

function newExample(file: LargeFile, isReopened: boolean): Example {
  const [directory, lengthBytes] = [directoryOf(file), file.lengthBytes];
  return { directory, lengthBytes, first: null, readBytes: 0, isFinished: false, isReopened };
}

/** A file that is first read at byte 0 is no sample: its reader may be on the way to the end. */
function isSample({ first, readBytes, lengthBytes }: Example): boolean {
  return first !== null && first.startBytes > 0 && readBytes <= SAMPLE.share * lengthBytes;
}

/** Null unless the first read was of a footer. */
function footerBytesOf({ first, lengthBytes }: Example): number | null {
  const restBytes = lengthBytes - (first?.startBytes ?? 0);
  return restBytes <= PART_BYTES_MAX ? restBytes : null;
}

function predictedBy(example: Example, file: LargeFile): Prediction | null {
  const { first, lengthBytes, readBytes } = example;
  if (first === null) return null;
  const footerBytes = footerBytesOf(example);
  if (footerBytes !== null) {
    const footer = { startBytes: file.lengthBytes - footerBytes, lengthBytes: footerBytes };
    return { kind: "part", ...footer, isSample: example.isFinished && isSample(example) };
  }
  if (first.startBytes > 0) return null;
  // A worker begins with the whole first block.
  const isPaidFor = Math.min(file.lengthBytes, file.blockSizeBytes) <= 2 * readBytes;
  if (readBytes >= lengthBytes && isPaidFor) return { kind: "whole" };
  return first.lengthBytes <= PART_BYTES_MAX ? { kind: "part", ...first } : null;
}

/** Predicts how large, uncached files are read: whole, or from a header or a footer. */
export class LargeFilePatterns {
  readonly #open = new WeakMap<object, Example>();
  /** Those that have not been spent, the newest last. */
  readonly #examples: Example[] = [];

  /** @param key names this open in `noteRead` and `noteEnd` */
  noteOpen(key: object, file: LargeFile): Prediction | null {
    this.#open.set(key, newExample(file, false));
    const [example] = this.#examples.splice(this.#exampleFor(file), 1);
    return example === undefined ? null : predictedBy(example, file);
  }

  /** The same for a file of which the kernel may have pages. @returns whether it is read whole */
  noteReopen(key: object, file: LargeFile): boolean {
    this.#open.set(key, newExample(file, true));
    const at = this.#exampleFor(file);
    const example = this.#examples.at(at);
    const isWhole = example !== undefined && predictedBy(example, file)?.kind === "whole";
    if (isWhole) this.#examples.splice(at, 1);
    return isWhole;
  }

  /** Whether a small share of a file is predicted to be read. Spends no example. */
  isSampled(file: LargeFile): boolean {
    const example = this.#examples.at(this.#exampleFor(file));
    return example !== undefined && isSample(example);
  }

  /** A directory without an example takes the newest, since tables have few files in each. */
  #exampleFor(file: LargeFile): number {
    const directory = directoryOf(file);
    return this.#examples.findLastIndex((one) => one.directory === directory);
  }

  /** @returns the length of the footer, if this is a file's first read and begins one; else null */
  noteRead(key: object, startBytes: number, wantedBytes: number): number | null {
    const example = this.#open.get(key);
    if (example === undefined || startBytes >= example.lengthBytes) return null;
    const lengthBytes = Math.min(wantedBytes, example.lengthBytes - startBytes);
    const isFirst = example.first === null;
    example.readBytes += lengthBytes;
    example.first ??= { startBytes, lengthBytes };
    const isWhole = example.readBytes >= example.lengthBytes;
    const isShown = example.isReopened ? isWhole : isFirst;
    if (isShown && this.#examples.push(example) > EXAMPLES_MAX) this.#examples.shift();
    if (isWhole) this.noteEnd(key);
    return isFirst && isShown ? footerBytesOf(example) : null;
  }

  noteEnd(key: object): void {
    const example = this.#open.get(key);
    if (example === undefined) return;
    this.#open.delete(key);
    example.isFinished = true;
    // Its reader is about to open the next file, while newer examples are unfinished.
    const at = this.#examples.indexOf(example);
    if (at >= 0) this.#examples.push(...this.#examples.splice(at, 1));
  }
}

/**
 * Decides when adjacent reads of a file are worth a stream.
 *
 * A stream fetches over 10 MiB, however soon its reader stops. A run from the start of a file
 * mostly goes on to its end, except in a sample. A run after a seek is often a column's chunk, and
 * the kernel splits even one unaligned read into several.
 */
export class ReadRun {
  /** As predicted, until a run gets a stream. */
  #isSample: boolean;
  #startBytes = Infinity;
  #endBytes = Infinity;
  /** Before `#endBytes` after a short step back. */
  #lastEndBytes = Infinity;
  #readCount = 0;
  #hasSeek = false;

  constructor(prediction?: Prediction) {
    this.#isSample = prediction?.kind === "part" && prediction.isSample === true;
  }

  /** @returns whether a stream should begin at this read */
  noteRead(startBytes: number, endBytes: number): boolean {
    const gapBytes = startBytes - this.#endBytes;
    const isNear = gapBytes <= GAP_BYTES_MAX.ahead && gapBytes >= -GAP_BYTES_MAX.behind;
    const isForward = gapBytes >= 0 || startBytes === this.#lastEndBytes;
    this.#lastEndBytes = endBytes;
    this.#hasSeek ||= !isNear && this.#readCount > 0;
    if (!isNear || startBytes <= this.#startBytes) {
      [this.#startBytes, this.#endBytes, this.#readCount] = [startBytes, endBytes, 1];
      return false;
    }
    this.#endBytes = Math.max(this.#endBytes, endBytes);
    if (!isForward) return false;
    this.#readCount += 1;
    const isLong =
      (this.#startBytes === 0 && !(this.#isSample && this.#hasSeek)) ||
      this.#readCount > LONG_RUN_READS ||
      startBytes - this.#startBytes >= LONG_RUN_BYTES;
    if (isLong) this.#isSample = false;
    return isLong;
  }
}
