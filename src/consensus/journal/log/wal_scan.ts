/**
 * Reads the segments of a log: the batches that continue the chain, where the chain ends, and what
 * is known about the rest. It decides nothing and writes nothing; see wal_recovery.ts.
 *
 * A batch is known to have been durable when a descriptor says so, when it is complete, or when a
 * later one was begun.
 * @module
 */
import { join } from "node:path";
import { DecodeError } from "../../../base/common/bytes.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { LogIndex } from "../../../base/common/ids.ts";
import type { HardState, Membership, Position } from "../../raft/messages.ts";
import { ConfigEntries } from "./config_entries.ts";
import { EntryIndex, placeOf } from "./entry_index.ts";
import type { JournalFileSystem } from "./file_system.ts";
import {
  BATCH_HEAD_BYTES,
  type BatchHead,
  type Crc32c,
  DESCRIPTORS_OFFSET,
  decodeDescriptor,
  readBatchHeadAt,
  type SegmentIdentity,
  WAL_PAGE_BYTES,
  type WalRecord,
} from "./record.ts";
import {
  type BatchVisitor,
  type ChainPoint,
  dataOffsetOf,
  endOfBytes,
  holdsBatches,
  listSegments,
  readIdentity,
  readWholeBatch,
  scanBatches,
  segmentName,
  startOf,
  unreadableRecord,
} from "./segment_file.ts";
import { type SegmentBytes, SegmentWindow, type WindowBuffer } from "./segment_window.ts";
import { isAtLeast, type LogStart, mergeStates, type WalMark, type WalOwner } from "./wal_mark.ts";

export type Walk = {
  readonly fileSystem: JournalFileSystem;
  readonly folder: string;
  readonly owner: WalOwner;
  readonly crc32c: Crc32c;
  /** Shared by all segments, which are read one after the other. */
  readonly window: WindowBuffer;
};

/**
 * used: begun, with a readable identity. lost: begun, but its identity is unreadable. unused: never
 * begun.
 */
export type FoundSegment = {
  readonly sequence: number;
  readonly path: string;
  readonly sizeBytes: number;
} & (
  | { readonly kind: "used"; readonly identity: SegmentIdentity }
  | { readonly kind: "lost" }
  | { readonly kind: "unused"; readonly isBlank: boolean }
);

type UsedSegment = Extract<FoundSegment, { kind: "used" }>;

/** The place where the chain breaks although more batches must have followed. */
export type Hole = {
  readonly path: string;
  readonly sequence: number;
  readonly offsetBytes: number;
  readonly why: string;
};

export function withSegment<T>(walk: Walk, path: string, act: (segment: SegmentBytes) => T): T {
  const file = walk.fileSystem.openSync(path, "read");
  try {
    return act(new SegmentWindow(file, walk.window));
  } finally {
    file.close();
  }
}

export function pathOfSegment(folder: string, sequence: number): string {
  return join(folder, segmentName(sequence));
}

/**
 * @throws RockpoolError FAILED_PRECONDITION when a segment belongs to another journal or has
 * another format
 */
export function findSegments(walk: Walk): readonly FoundSegment[] {
  return listSegments(walk.fileSystem, walk.folder).map((sequence) => {
    const path = pathOfSegment(walk.folder, sequence);
    return withSegment(walk, path, (segment) => lookAt(walk, segment, path, sequence));
  });
}

function lookAt(walk: Walk, segment: SegmentBytes, path: string, sequence: number): FoundSegment {
  const { sizeBytes } = segment;
  const identity = identityOf(walk, segment, path);
  if (identity?.sequence === sequence) return { sequence, path, sizeBytes, kind: "used", identity };
  // Batches are written only after the identity is durable. So if the head of a segment is blank,
  // all of it is.
  const headBytes = Math.min(dataOffsetOf(sizeBytes) + WAL_PAGE_BYTES, sizeBytes);
  if (endOfBytes(segment, 0, headBytes) === 0)
    return { sequence, path, sizeBytes, kind: "unused", isBlank: true };
  const isLost = identity !== null || holdsBatches(segment, walk.owner.incarnation, walk.crc32c);
  if (isLost) return { sequence, path, sizeBytes, kind: "lost" };
  return { sequence, path, sizeBytes, kind: "unused", isBlank: false };
}

function identityOf(walk: Walk, segment: SegmentBytes, path: string): SegmentIdentity | null {
  try {
    const identity = readIdentity(segment.read(0, 2 * WAL_PAGE_BYTES), walk.crc32c);
    if (identity !== null) checkOwner(walk.owner, identity, path);
    return identity;
  } catch (cause) {
    if (!(cause instanceof DecodeError)) throw cause;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Journal file ${path} cannot be read by this version: ${cause.message}`,
      "Start the version of the program that wrote the journal, or a newer one",
      { cause },
    );
  }
}

/** @throws RockpoolError FAILED_PRECONDITION when a file belongs to another journal */
export function checkOwner(owner: WalOwner, found: WalOwner, path: string): void {
  const isOurs =
    found.memberId === owner.memberId &&
    found.incarnation === owner.incarnation &&
    found.groupId === owner.groupId;
  if (isOurs) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Journal file ${path} belongs to another journal than the folder it lies in`,
    "Remove the file if it was copied here by mistake, or point alluxio.master.journal.folder at the right folder",
  );
}

/** Sound records contradict each other or the begin of the log. */
export class MisfitError extends Error {
  override readonly name = "MisfitError";
}

/**
 * The content of the log, built up record by record. Entries before the log's begin are skipped.
 */
export class Replay {
  readonly index: EntryIndex;
  readonly configs: ConfigEntries;
  readonly #begin: Position;
  /**
   * Entries whose term is lower than that of the log's begin followed an entry that was replaced.
   * This is the index of the last one read; null for none. A later truncation drops them.
   */
  #voidThrough: LogIndex | null = null;
  /** The newest term and vote in the mark and in all heads read so far. */
  hardState: HardState;
  /** The highest commit index in the heads read so far. */
  commitIndex = 0;

  constructor(mark: WalMark, founders: Membership, cacheBytesMax: number) {
    this.index = new EntryIndex(cacheBytesMax);
    this.configs = new ConfigEntries(founders);
    this.#begin = mark.begin;
    this.index.reset(mark.begin.index + 1, mark.begin.term);
    this.configs.reset(mark.begin.index, mark.membership);
    this.hardState = mark.hardState;
  }

  position(): Position {
    return { index: this.index.lastIndex, term: this.index.lastTerm() };
  }

  visitor(path: string, sequence: number): BatchVisitor {
    return {
      record: (record, offsetBytes) => this.#record(record, path, sequence, offsetBytes),
      batch: (head) => this.#batch(head, path),
    };
  }

  #record(record: WalRecord, path: string, sequence: number, offsetBytes: number): void {
    const { index, configs } = this;
    if (record.kind === "truncateFrom") {
      if (this.#voidThrough !== null)
        this.#voidThrough = record.index > this.#begin.index + 1 ? record.index - 1 : null;
      const from = Math.max(record.index, index.firstIndex);
      if (from > index.lastIndex) return;
      index.truncateFrom(from);
      configs.truncateFrom(from);
    } else if (record.kind === "entry") {
      const { entry } = record;
      if (entry.index <= this.#begin.index) return;
      const isOlder = entry.term < this.#begin.term && index.lastIndex === this.#begin.index;
      if (isOlder || this.#voidThrough !== null) {
        this.#voidThrough = entry.index;
        return;
      }
      if (entry.index !== index.lastIndex + 1 || entry.term < index.lastTerm())
        throw new MisfitError(`${path}: entry ${entry.index} follows upon ${index.lastIndex}`);
      index.appendRecovered(entry.index, entry.term, placeOf(sequence, offsetBytes));
      this.#config(record, path, offsetBytes);
    }
  }

  #config(
    { entry }: Extract<WalRecord, { kind: "entry" }>,
    path: string,
    offsetBytes: number,
  ): void {
    try {
      this.configs.append(entry);
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause;
      throw unreadableRecord(path, offsetBytes, cause);
    }
  }

  #batch(head: BatchHead, path: string): void {
    const { index, term } = this.position();
    const isBehind = head.lastIndex > this.#begin.index && this.#voidThrough === null;
    const isFit = isBehind
      ? head.lastIndex === index && head.lastTerm === term
      : index === this.#begin.index;
    if (!isFit)
      throw new MisfitError(`${path}: a batch ends at ${head.lastIndex}, and the log at ${index}`);
    this.hardState = mergeStates(this.hardState, head.hardState);
    this.commitIndex = Math.max(this.commitIndex, head.hardState.commitIndex);
  }
}

/**
 * The segments that were read, the end of the last one, and the hole at which reading stopped, if
 * any.
 */
export type ReadLog = {
  readonly used: readonly SegmentIdentity[];
  readonly end: ChainPoint | null;
  readonly hole: Hole | null;
};

/**
 * Follows the chain from the place that the mark names until it ends or breaks. `survey` examines
 * the bytes after that.
 * @throws MisfitError when sound records contradict each other; RockpoolError DATA_LOSS when a
 * record is unknown
 */
export function readLog(
  walk: Walk,
  mark: WalMark,
  found: readonly FoundSegment[],
  replay: Replay,
): ReadLog {
  const used: SegmentIdentity[] = [];
  let end: ChainPoint | null = null;
  const last = lastBegun(mark, found);
  for (let sequence = mark.start.sequence; sequence <= last; sequence++) {
    const path = pathOfSegment(walk.folder, sequence);
    const segment = found.find((each) => each.sequence === sequence);
    const previous = used.at(-1);
    const reason = unreadable(segment);
    if (segment?.kind !== "used")
      return { used, end, hole: { path, sequence, offsetBytes: 0, why: reason } };
    if (previous !== undefined && end !== null && !continues(segment.identity, end))
      return { used, end, hole: brokenChain(walk, previous, end, segment.identity) };
    const start = used.length === 0 ? scanStartOf(mark.start, segment) : startOf(segment.identity);
    end = withSegment(walk, path, (bytes) =>
      scanBatches(
        bytes,
        path,
        walk.owner.incarnation,
        start,
        walk.crc32c,
        replay.visitor(path, sequence),
      ),
    );
    used.push(segment.identity);
  }
  return { used, end, hole: null };
}

function lastBegun(mark: WalMark, found: readonly FoundSegment[]): number {
  return found.findLast(({ kind }) => kind !== "unused")?.sequence ?? mark.start.sequence - 1;
}

function unreadable(segment: FoundSegment | undefined): string {
  if (segment === undefined) return "the file is missing";
  return segment.kind === "unused"
    ? "there is nothing in it"
    : "both copies of its identity are unreadable";
}

function scanStartOf(start: LogStart, { identity }: UsedSegment) {
  if (start.offsetBytes === 0) return startOf(identity);
  const { offsetBytes, chain, batchNumber } = start;
  return { offsetBytes, previousChain: chain, firstBatchNumber: batchNumber };
}

function continues(identity: SegmentIdentity, end: ChainPoint): boolean {
  return identity.previousChain === end.chain && identity.firstBatchNumber === end.batchNumber + 1;
}

/**
 * A segment is begun only when every batch before it is durable, so the missing batches were
 * acknowledged.
 */
function brokenChain(
  walk: Walk,
  previous: SegmentIdentity,
  end: ChainPoint,
  next: SegmentIdentity,
): Hole {
  return {
    path: pathOfSegment(walk.folder, previous.sequence),
    sequence: previous.sequence,
    offsetBytes: end.offsetBytes,
    why: `segment ${next.sequence} begins with batch ${next.firstBatchNumber}, and batch ${end.batchNumber} is the last one readable`,
  };
}

/** A batch that was durable, and the last entry of the log at that time. */
export type KnownBatch = { readonly batchNumber: number; readonly position: Position };

/** The last series of complete batches in which each continues the one before. */
export type Run = { readonly start: LogStart; readonly lastBatchNumber: number };

export type Survey = {
  readonly newest: KnownBatch | null;
  /**
   * The newest position by Raft's comparison. It can differ from `newest` when leftovers of a
   * repair have higher batch numbers.
   */
  readonly highest: Position | null;
  /** The newest term and vote in any head or descriptor. */
  readonly hardState: HardState;
  readonly run: Run | null;
};

type OpenRun = {
  readonly start: LogStart;
  lastBatchNumber: number;
  chain: number;
  sequence: number;
  endOffset: number;
};

/** Finds all batches and descriptors from a place on, whether or not they continue the chain. */
export class NewestBatchFinder {
  readonly #walk: Walk;
  #newest: KnownBatch | null = null;
  #highest: Position | null = null;
  #hardState: HardState;
  #run: OpenRun | null = null;

  constructor(walk: Walk, hardState: HardState) {
    this.#walk = walk;
    this.#hardState = hardState;
  }

  survey(found: readonly FoundSegment[], from: { sequence: number; offsetBytes: number }): Survey {
    const segments = found.filter(
      ({ kind, sequence }) => kind !== "unused" && sequence >= from.sequence,
    );
    for (const [at, segment] of segments.entries()) {
      // The bytes after the end that the next segment names were given up in a repair.
      const next = segments[at + 1];
      const endNumber =
        next?.kind === "used" ? next.identity.firstBatchNumber : Number.POSITIVE_INFINITY;
      const offsetBytes = segment.sequence === from.sequence ? from.offsetBytes : 0;
      if (segment.kind === "used") this.#identity(segment.identity);
      withSegment(this.#walk, segment.path, (bytes) => {
        this.#descriptors(bytes, segment, endNumber);
        this.#batches(bytes, segment, offsetBytes, endNumber);
      });
    }
    const run = this.#run;
    return {
      newest: this.#newest,
      highest: this.#highest,
      hardState: this.#hardState,
      run: run && { start: run.start, lastBatchNumber: run.lastBatchNumber },
    };
  }

  #know(batchNumber: number, position: Position): void {
    if (batchNumber > (this.#newest?.batchNumber ?? 0)) this.#newest = { batchNumber, position };
    if (this.#highest === null || isAtLeast(position, this.#highest)) this.#highest = position;
  }

  /** A segment is begun only when every batch before it is durable. */
  #identity({ firstBatchNumber, firstIndex, previousTerm }: SegmentIdentity): void {
    this.#know(firstBatchNumber - 1, { index: firstIndex - 1, term: previousTerm });
  }

  #descriptors(bytes: SegmentBytes, segment: FoundSegment, endNumber: number): void {
    const { owner, crc32c } = this.#walk;
    const endOffset =
      segment.kind === "used" ? segment.identity.dataOffset : dataOffsetOf(bytes.sizeBytes);
    for (let at = DESCRIPTORS_OFFSET; at < endOffset; at += WAL_PAGE_BYTES) {
      const descriptor = decodeDescriptor(bytes.read(at, WAL_PAGE_BYTES), crc32c);
      if (descriptor === null || descriptor.incarnation !== owner.incarnation) continue;
      const { sequence, batchNumber, lastIndex, lastTerm, hardState } = descriptor;
      if (sequence !== segment.sequence || batchNumber >= endNumber) continue;
      this.#know(batchNumber, { index: lastIndex, term: lastTerm });
      this.#hardState = mergeStates(this.#hardState, hardState);
    }
  }

  #batches(bytes: SegmentBytes, segment: FoundSegment, offsetBytes: number, endNumber: number) {
    const { owner, crc32c } = this.#walk;
    const dataOffset = segment.kind === "used" ? segment.identity.dataOffset : DESCRIPTORS_OFFSET;
    let at = Math.max(dataOffset, offsetBytes);
    while (at < bytes.sizeBytes) {
      const head = readBatchHeadAt(bytes.read(at, BATCH_HEAD_BYTES), 0, owner.incarnation, crc32c);
      if (head === null || head.batchNumber >= endNumber) {
        at += WAL_PAGE_BYTES;
        continue;
      }
      this.#hardState = mergeStates(this.#hardState, head.hardState);
      // A batch is begun only when the one before it is durable.
      this.#know(head.batchNumber - 1, { index: head.previousIndex, term: head.previousTerm });
      if (readWholeBatch(bytes, at, head, crc32c) === null) {
        at += WAL_PAGE_BYTES;
        continue;
      }
      this.#know(head.batchNumber, { index: head.lastIndex, term: head.lastTerm });
      this.#extendRun(segment, head, at);
      at += BATCH_HEAD_BYTES + head.bodyBytes;
    }
  }

  #extendRun(segment: FoundSegment, head: BatchHead, offsetBytes: number): void {
    if (segment.kind !== "used") {
      this.#run = null;
      return;
    }
    const { sequence, identity } = segment;
    let run = this.#run;
    const isAdjacent =
      run?.sequence === sequence
        ? run.endOffset === offsetBytes
        : run?.sequence === sequence - 1 && offsetBytes === identity.dataOffset;
    const isNext =
      run?.chain === head.previousChain && run.lastBatchNumber + 1 === head.batchNumber;
    if (run === null || !isAdjacent || !isNext) {
      const { previousChain, batchNumber } = head;
      const start = { sequence, offsetBytes, chain: previousChain, batchNumber };
      run = { start, lastBatchNumber: 0, chain: 0, sequence, endOffset: 0 };
      this.#run = run;
    }
    run.lastBatchNumber = head.batchNumber;
    run.chain = head.chain;
    run.sequence = sequence;
    run.endOffset = offsetBytes + BATCH_HEAD_BYTES + head.bodyBytes;
  }
}
