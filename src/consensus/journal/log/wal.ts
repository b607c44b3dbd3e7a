/**
 * The write-ahead log: Raft's term, vote and entries on disk, with group commit.
 *
 * - One write is in flight at a time. Entries appended meanwhile make the next batch: one write,
 *   one fdatasync. No timer delays a batch.
 * - The descriptor of a batch is written with the next batch, or alone when the log falls idle.
 * - A batch is acknowledged once a second page witnesses it: its copy (batch_copy.ts), or else its
 *   descriptor, which is then written at once.
 * - A change of the commit index alone is written with the next batch or descriptor.
 * - Nothing is overwritten: a truncation is a record, and recovery follows it. The mark
 *   (wal_mark.ts) says where the log begins. Older segments are removed as a whole.
 * - A failed write or fdatasync is never repeated (wal_failure.ts says why). A full disk makes the
 *   log read-only; every other failure is fatal.
 *
 * Formats: record.ts, wal_mark.ts. Recovery: wal_recovery.ts. Raft reads entries synchronously: new
 * ones from memory (the usual case), old ones with a blocking read of the segment, which only a
 * peer far behind or a restart needs.
 * @module
 */
import { join } from "node:path";
import type { LogIndex, Term } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { BATCH_BYTES_MAX } from "../../../base/common/limits.ts";
import { Timer as Stopwatch } from "../../../base/telemetry/timer.ts";
import type { Timer } from "../../../base/world/ports.ts";
import { encodeMembership } from "../../raft/membership.ts";
import type {
  Entry,
  HardState,
  MembershipAt,
  Position,
  RaftStorage,
  Snapshot,
} from "../../raft/messages.ts";
import { BatchChain } from "./batch_chain.ts";
import { ScriptBatchCodec } from "./batch_codec.ts";
import { restoreNewestBatch } from "./batch_copy.ts";
import type { ConfigEntries } from "./config_entries.ts";
import { DescriptorWriter } from "./descriptor_writer.ts";
import { type EntryIndex, placeOf, splitPlace } from "./entry_index.ts";
import {
  type DiskMs,
  type JournalFile,
  SyncError,
  type WritePart,
  writeDurably,
} from "./file_system.ts";
import { OldEntries } from "./old_entries.ts";
import { batchBytes, type SegmentIdentity } from "./record.ts";
import { Scrubber } from "./scrubber.ts";
import { dataOffsetOf, writeIdentity } from "./segment_file.ts";
import { SegmentList } from "./segment_list.ts";
import { SpareSegment } from "./spare_segment.ts";
import { fatalFailure, WalError, type WalFailure, writeFailure } from "./wal_failure.ts";
import { isAtLeast, MARK_FILE, type MarkFile, type WalMark } from "./wal_mark.ts";
import type { WalOptions } from "./wal_options.ts";
import { type RecoveredWal, recoverWal } from "./wal_recovery.ts";
import { applyRecovery } from "./wal_repair.ts";
import { type Batch, WriteQueue } from "./write_queue.ts";

/** Idle time before a descriptor is written alone. Longer than a client pauses between changes. */
const IDLE_MS = 50;
/** How often a full disk is checked for space. */
const SPARE_RETRY_MS = 5000;
type Segment = {
  readonly file: JournalFile;
  readonly identity: SegmentIdentity;
  offsetBytes: number;
};

export class Wal implements RaftStorage {
  /** Durations of the newest flushes, for metrics. */
  readonly flushTimes = new Stopwatch(128);
  readonly #options: WalOptions;
  readonly #index: EntryIndex;
  readonly #configs: ConfigEntries;
  readonly #marks: MarkFile;
  readonly #old: OldEntries;
  readonly #chain: BatchChain;
  #hardState: HardState;
  #promised: Position | null;
  #snapshot: Snapshot | null = null;
  readonly #queue = new WriteQueue();
  #current: Segment | null = null;
  readonly #spare: SpareSegment;
  #sequence: number;
  readonly #segments: SegmentList;
  readonly #scrubber: Scrubber;
  readonly #descriptor: DescriptorWriter;
  #running: Promise<void> | null = null;
  /** Trims, resets and changes of the mark run one after the other in this chain. */
  #upkeep: Promise<void> = Promise.resolve();
  #isTrimming = false;
  #isResetting = false;
  #isKicked = false;
  #finished = 0;
  #state: "open" | "closing" | "failed" = "open";
  #idleTimer: Timer | null = null;
  /** When the last write ended. */
  #writtenMs = Number.NEGATIVE_INFINITY;

  constructor(options: WalOptions, recovered: RecoveredWal, marks: MarkFile) {
    const { index, tail, segments, end } = recovered;
    this.#options = options;
    this.#index = index;
    this.#configs = recovered.configs;
    this.#marks = marks;
    const { crc32c, batches = new ScriptBatchCodec(crc32c) } = options;
    this.#old = new OldEntries(options.fileSystem, options.folder, crc32c, index, batches);
    this.#hardState = recovered.hardState;
    this.#promised = recovered.mark.promised;
    const position = { index: index.lastIndex, term: index.lastTerm() };
    const { chain, batchNumber } = tail;
    const last = { chain, batchNumber, position };
    this.#chain = new BatchChain(options.owner.incarnation, batches, last);
    this.#sequence = tail.sequence;
    this.#segments = new SegmentList(options.fileSystem, options.folder, segments);
    this.#scrubber = new Scrubber(options, () => this.#segments.closed(marks.mark.start));
    this.#descriptor = new DescriptorWriter(options.crc32c, end?.batchNumber ?? 0);
    const identity = segments.at(-1);
    if (identity !== undefined && end !== null) {
      const file = options.fileSystem.openSync(
        this.#segments.pathOf(identity.sequence),
        "readWrite",
      );
      this.#old.adopt(identity.sequence, file);
      this.#current = { file, identity, offsetBytes: end.lastBatchOffset };
      // The last batch's descriptor may be missing.
      if (recovered.lastBatch.length > 0)
        this.#noteDurable(this.#current, recovered.lastBatch.length);
    }
    const { spare } = recovered;
    this.#spare = new SpareSegment(
      {
        ...options,
        retryMs: options.spareRetryMs ?? SPARE_RETRY_MS,
        onNoSpace: (path) => options.onEvent({ kind: "noSpaceForNextSegment", path }),
        onFailure: (error, path) => this.#handle(writeFailure(error, path)),
      },
      spare === null
        ? null
        : options.fileSystem.openSync(this.#segments.pathOf(spare), "readWrite"),
    );
    this.#armIdle();
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  memberships(): readonly MembershipAt[] {
    return this.#configs.memberships();
  }

  promised(): Position | null {
    return this.#promised;
  }

  /** The snapshot that was set last; null when it ends before the log begins. */
  snapshot(): Snapshot | null {
    return this.#snapshot !== null && this.#snapshot.index >= this.firstIndex() - 1
      ? this.#snapshot
      : null;
  }

  /** Sets the checkpoint that can be given to peers. */
  setSnapshot(snapshot: Snapshot | null): void {
    this.#snapshot = snapshot;
  }

  firstIndex(): LogIndex {
    return this.#index.firstIndex;
  }

  lastIndex(): LogIndex {
    return this.#index.lastIndex;
  }

  /** Every entry up to here is on stable storage. */
  durableIndex(): LogIndex {
    return this.#index.durableIndex;
  }

  termOf(index: LogIndex): Term | undefined {
    return this.#index.termOf(index);
  }

  /** Sequence of the segment that is being written; 0 before the first write. */
  get sequence(): number {
    return this.#sequence;
  }

  /** Changes with each operation that the disk finishes; null while the disk has nothing to do. */
  get progress(): number | null {
    return this.#running === null ? null : this.#finished;
  }

  entries(from: LogIndex, to: LogIndex, bytesMax: number): readonly Entry[] {
    try {
      return this.#old.entries(from, to, bytesMax);
    } catch (error) {
      if (error instanceof WalError) this.#failWith(error.failure);
      throw error;
    }
  }

  /**
   * Persists a hard state and entries. The entries are readable here at once. `done` is called when
   * this call's data and all earlier data is durable, but never during this call.
   */
  append(hardState: HardState | null, entries: readonly Entry[], done: () => void): void {
    if (this.#state !== "open") return;
    invariant(!this.#isResetting, "nothing is appended while the log is reset");
    let mustWrite = false;
    const committed = this.#hardState.commitIndex;
    if (hardState !== null) {
      const old = this.#hardState;
      invariant(hardState.term >= old.term, "the term never falls");
      mustWrite = hardState.term !== old.term || hardState.vote !== old.vote;
      this.#hardState = hardState;
    }
    const first = entries[0];
    if (first !== undefined && first.index <= this.#index.lastIndex) {
      invariant(first.index > committed, "committed entries are never replaced");
      this.#index.truncateFrom(first.index);
      this.#configs.truncateFrom(first.index);
      const previousTerm = this.#index.lastTerm();
      this.#queue.push({ kind: "truncateFrom", index: first.index, previousTerm });
    }
    for (const entry of entries) {
      this.#index.append(entry);
      if (entry.kind === "config") this.#configs.append(entry);
    }
    if (first !== undefined) this.#queue.push({ kind: "entries", entries });
    this.#queue.push({ kind: "done", done, mustWrite });
    this.#kick();
  }

  /** Raises the commit index, which causes no write of its own. */
  noteCommit(commitIndex: LogIndex): void {
    const { term, vote } = this.#hardState;
    if (this.#state === "open") this.#hardState = { term, vote, commitIndex };
  }

  /** Writes a batch even if nothing has changed. Resolves when it is durable. */
  writeState(): Promise<void> {
    return new Promise((done) => {
      this.#queue.push({ kind: "done", done, mustWrite: true });
      this.#kick();
    });
  }

  #kick(): void {
    if (this.#running !== null || this.#isKicked || this.#state !== "open") return;
    this.#isKicked = true;
    // Waits for the end of the turn, so that everything appended in it makes one batch.
    queueMicrotask(() => {
      this.#isKicked = false;
      if (this.#running !== null || this.#state !== "open") return;
      void this.#launch(this.#run());
    });
  }

  /** Runs one disk operation at a time. `work` must handle its own failures. */
  #launch(work: Promise<void>): Promise<void> {
    const running = work.finally(() => {
      this.#running = null;
      if (!this.#queue.isEmpty) this.#kick();
    });
    this.#running = running;
    return running;
  }

  async #run(): Promise<void> {
    /** Of batches that wait for their descriptor, which any write brings. */
    let held: Batch["callbacks"] = [];
    try {
      while ((!this.#queue.isEmpty || held.length > 0) && this.#state === "open") {
        const batch = this.#queue.take(this.#batchBytesMax());
        if (batch.items.length > 0 || batch.mustWrite) await this.#writeBatch(batch);
        else if (!this.#descriptor.isWitnessed) await this.#flushDescriptor();
        // After a failure or a close during the write, nobody is told that the data is durable.
        if (this.#state !== "open") return;
        for (const done of held) done();
        held = this.#descriptor.isWitnessed ? [] : batch.callbacks;
        if (held.length === 0) for (const done of batch.callbacks) done();
      }
      if (this.#state === "open") this.#armIdle();
    } catch (error) {
      this.#handle(error);
    }
  }

  /** Batches leave the timer running, which is cheaper than setting it anew for each. */
  #armIdle(delayMs = IDLE_MS): void {
    if (!this.#descriptor.isWaiting || this.#idleTimer !== null) return;
    const { timers, clock } = this.#options;
    const finished = this.#finished;
    this.#idleTimer = timers.after(delayMs, () => {
      this.#idleTimer = null;
      // A reset may be about to close the segment's file.
      if (this.#running !== null || this.#isResetting || this.#state !== "open") return;
      if (this.#finished === finished) void this.#launch(this.#flushDescriptor());
      else this.#armIdle(Math.max(0, this.#writtenMs + IDLE_MS - clock.monotonicMs()));
    });
  }

  async #flushDescriptor(): Promise<void> {
    const segment = this.#current;
    if (segment === null) return;
    const parts = this.#descriptor.takeTwice(segment.identity, this.#stateToWrite());
    if (parts.length === 0) return;
    try {
      await this.#writeDurably(segment, parts);
    } catch (error) {
      this.#handle(error);
    }
  }

  #batchBytesMax(): number {
    const capacity = this.#options.segmentBytes - dataOffsetOf(this.#options.segmentBytes);
    return Math.min(BATCH_BYTES_MAX, Math.floor(capacity / 2));
  }

  async #writeBatch(batch: Batch): Promise<void> {
    const sizeBytes = batchBytes(batch.recordsBytes);
    let segment = this.#current;
    if (segment === null || segment.offsetBytes + sizeBytes > segment.identity.segmentBytes)
      segment = await this.#roll();
    const capacity = segment.identity.segmentBytes - segment.identity.dataOffset;
    invariant(sizeBytes <= capacity, "a batch fits into a segment");
    const { sequence } = segment.identity;
    const begin = segment.offsetBytes;
    const state = this.#stateToWrite();
    const bytes = this.#chain.compose(batch.items, batch, state, (entry, at) => {
      // The index may hold a newer entry by now. Its place is set when its own batch is written.
      if (this.#index.termOf(entry.index) === entry.term)
        this.#index.setPlace(entry.index, placeOf(sequence, begin + at));
    });
    const part = { bytes, positionBytes: begin };
    await this.#writeDurably(segment, this.#descriptor.partsFor(segment.identity, state, part));
    this.#noteDurable(segment, bytes.length);
  }

  #noteDurable(segment: Segment, lengthBytes: number): void {
    const { chain, batchNumber, position } = this.#chain;
    this.#descriptor.note({
      incarnation: this.#options.owner.incarnation,
      sequence: segment.identity.sequence,
      batchNumber,
      offsetBytes: segment.offsetBytes,
      lengthBytes,
      chain,
      lastIndex: position.index,
      lastTerm: position.term,
    });
    segment.offsetBytes += lengthBytes;
    // Entries that a queued truncation drops do not count as durable: a crash may replace them.
    this.#index.markDurable(Math.min(position.index, this.#queue.firstVoid() - 1));
    this.#checkPromise();
  }

  /** Ends the repair once the durable log has reached the promised position. */
  #checkPromise(): void {
    const promised = this.#promised;
    const index = this.durableIndex();
    if (promised === null || !isAtLeast({ index, term: this.termOf(index) ?? 0 }, promised)) return;
    this.#promised = null;
    this.#options.onEvent({ kind: "repaired", ...promised });
    // Not awaited: until the mark is durable, a restart finds the promise kept again.
    void this.#maintain(() => this.#updateMark({ promised: null }));
  }

  /**
   * The hard state to write. Its commit index stops at the durable entries: later ones on the disk
   * may be replaced by a queued truncation, and must not count as committed after a crash.
   */
  #stateToWrite(): HardState {
    const commitIndex = Math.min(this.#hardState.commitIndex, this.#index.durableIndex);
    return { ...this.#hardState, commitIndex };
  }

  async #writeDurably({ file, identity }: Segment, parts: readonly WritePart[]): Promise<void> {
    const { clock } = this.#options;
    const begunMs = clock.monotonicMs();
    let diskMs: DiskMs;
    try {
      diskMs = await writeDurably(file, parts);
    } catch (error) {
      const path = this.#segments.pathOf(identity.sequence);
      if (error instanceof SyncError) throw fatalFailure(path, "fdatasync", error.cause);
      throw writeFailure(error, path);
    }
    this.#writtenMs = clock.monotonicMs();
    this.flushTimes.record(diskMs ?? this.#writtenMs - begunMs);
    this.#finished += 1;
  }

  /** Begins the next segment, which has been prepared. */
  async #roll(): Promise<Segment> {
    const { segmentBytes, owner, crc32c } = this.#options;
    const sequence = this.#sequence + 1;
    const path = this.#segments.pathOf(sequence);
    const { position, chain, batchNumber } = this.#chain;
    const identity: SegmentIdentity = {
      ...owner,
      dataOffset: dataOffsetOf(segmentBytes),
      sequence,
      firstIndex: position.index + 1,
      previousTerm: position.term,
      previousChain: chain,
      segmentBytes,
      firstBatchNumber: batchNumber + 1,
    };
    let segment: Segment;
    try {
      const file = await this.#spare.take(sequence);
      this.#old.adopt(sequence, file);
      segment = { file, identity, offsetBytes: identity.dataOffset };
      await writeIdentity(file, identity, crc32c);
    } catch (error) {
      throw writeFailure(error, path);
    }
    await this.#writeDurably(segment, []);
    await this.#updateMark({ lastSequence: sequence, hardState: this.#stateToWrite() });
    this.#current = segment;
    this.#sequence = sequence;
    this.#segments.push(identity);
    this.#options.onEvent({ kind: "segmentBegun", path, firstIndex: identity.firstIndex });
    // Runs in the background and handles its own failures.
    void this.#spare.begun(sequence);
    return segment;
  }

  async #updateMark(change: Partial<WalMark>): Promise<void> {
    try {
      await this.#marks.update(() => change);
    } catch (error) {
      throw writeFailure(error, join(this.#options.folder, MARK_FILE));
    }
  }

  // — upkeep —

  /** Checks the next closed segment. This also happens regularly by itself. */
  scrub(): Promise<void> {
    return this.#scrubber.checkNext();
  }

  /** Runs maintenance tasks one after the other. A failure ends the log. */
  #maintain(work: () => Promise<void>): Promise<void> {
    this.#upkeep = this.#upkeep.then(async () => {
      try {
        if (this.#state === "open") await work();
      } catch (error) {
        this.#handle(error);
      }
    });
    return this.#upkeep;
  }

  /**
   * Removes segments whose entries are all at or before `index`, which the state must hold durably.
   * Does nothing while another call is under way.
   */
  async trimBefore(index: LogIndex): Promise<void> {
    if (this.#isTrimming || this.#state !== "open") return;
    this.#isTrimming = true;
    await this.#maintain(() => this.#trim(Math.min(index, this.durableIndex())));
    this.#isTrimming = false;
  }

  async #trim(index: LogIndex): Promise<void> {
    // A snapshot may have moved the begin of the log meanwhile.
    if (index < this.firstIndex()) return;
    let sequence = this.#sequenceOf(index + 1);
    let before = this.#index.lastBefore(sequence, index);
    // If entries were replaced across a segment border, the newer segment can't be read without the
    // older one: both stay.
    while (sequence > this.#segments.oldest && before + 1 !== this.#segments.firstIndexOf(sequence))
      before = this.#index.lastBefore(--sequence, index);
    if (sequence <= this.#segments.oldest) return;
    const begin = { index: before, term: this.termOf(before) ?? 0 };
    const membership = this.#configs.payloadAt(before);
    const start = {
      sequence,
      offsetBytes: 0,
      chain: this.#chain.chain,
      batchNumber: this.#chain.batchNumber,
    };
    await this.#updateMark({ begin, membership, start, hardState: this.#stateToWrite() });
    this.#index.trim(before);
    this.#configs.trim(before);
    await this.#dropBefore(sequence);
  }

  /** Sequence of the segment that holds an entry, or will. */
  #sequenceOf(index: LogIndex): number {
    if (index > this.durableIndex()) return this.#sequence;
    return splitPlace(this.#index.placeAt(index)).sequence;
  }

  async #dropBefore(sequence: number): Promise<void> {
    this.#old.forgetBefore(sequence);
    const segmentCount = await this.#segments.dropBefore(sequence);
    this.#options.onEvent({ kind: "trimmed", firstIndex: this.firstIndex(), segmentCount });
  }

  /**
   * Makes the log begin after a snapshot that the state machine holds. Later entries stay if the
   * log has the snapshot's last entry. After a crash the log is the old one or the new one. Nothing
   * may be appended until this resolves. It also resolves when the log fails.
   */
  async resetTo(snapshot: Snapshot): Promise<void> {
    while (this.#state === "open" && (this.#running !== null || !this.#queue.isEmpty))
      await (this.#running ?? this.#launch(this.#run()));
    if (this.#state !== "open") return;
    this.#isResetting = true;
    await this.#maintain(() => this.#reset(snapshot));
    this.#isResetting = false;
    if (this.#state === "open") this.#armIdle();
  }

  async #reset(snapshot: Snapshot): Promise<void> {
    const { index, term } = snapshot;
    // The log may have been trimmed past the snapshot meanwhile; its begin never moves back.
    if (index < this.firstIndex() - 1) return;
    const begin = { index, term };
    const membership = encodeMembership(snapshot.membership);
    const isHeld = this.termOf(index) === term;
    const { chain, batchNumber } = this.#chain;
    const anew = {
      start: { sequence: this.#sequence + 1, offsetBytes: 0, chain, batchNumber: batchNumber + 1 },
      lastSequence: 0,
    };
    const promised =
      this.#promised !== null && isAtLeast(snapshot, this.#promised) ? null : this.#promised;
    const change = { begin, membership, promised, hardState: this.#stateToWrite() };
    await this.#updateMark(isHeld ? change : { ...change, ...anew });
    if (this.#promised !== null && promised === null)
      this.#options.onEvent({ kind: "repaired", ...this.#promised });
    this.#promised = promised;
    const commitIndex = Math.max(this.#hardState.commitIndex, index);
    this.#hardState = { ...this.#hardState, commitIndex };
    if (isHeld) {
      this.#index.trim(index);
      this.#configs.trim(index);
    } else {
      this.#index.reset(index + 1, term);
      this.#configs.reset(index, membership);
      this.#chain.position = begin;
      this.#current = null;
      this.#descriptor.note(null);
      await this.#dropBefore(this.#sequence + 1);
    }
  }

  /** True once the next segment is prepared; false when that failed. */
  hasSpare(): Promise<boolean> {
    return this.#spare.isReady();
  }

  /** Prepares the next segment in the background. Resolves when that has succeeded or failed. */
  async prepareNext(): Promise<void> {
    if (this.#state === "open") await this.#spare.prepare(this.#sequence + 1);
  }

  #handle(error: unknown): void {
    if (!(error instanceof WalError)) throw error;
    this.#failWith(error.failure);
  }

  #failWith(failure: WalFailure): void {
    if (this.#state !== "open") return;
    this.#state = "failed";
    this.#queue.clear();
    this.#options.onFailure(failure);
  }

  /** Writes what is queued, then closes the files. */
  async close(): Promise<void> {
    while (this.#state === "open" && (this.#running !== null || !this.#queue.isEmpty))
      await (this.#running ?? this.#launch(this.#run()));
    if (this.#state === "open" && this.#descriptor.isWaiting)
      await this.#launch(this.#flushDescriptor());
    await this.abandon();
  }

  /** Closes the files without writing more, after the current operation has ended. */
  async abandon(): Promise<void> {
    if (this.#state === "open") this.#state = "closing";
    // Timers end first: a disk that hangs must not keep them running.
    this.#scrubber.stop();
    this.#idleTimer?.cancel();
    this.#idleTimer = null;
    if (this.#running !== null) await this.#running;
    await this.#upkeep;
    await this.#scrubber.close();
    await this.#spare.close();
    await this.#marks.close();
    this.#old.close();
  }
}

/**
 * Recovers the log of a folder and makes it ready for writing: drops a torn tail, moves damaged
 * segments aside, removes unfinished ones, and prepares a segment if there is none.
 * @throws RockpoolError DATA_LOSS when acknowledged bytes are lost (exit with EXIT.journalDamaged);
 * FAILED_PRECONDITION when a file belongs to another journal; and errors of the file system
 */
export async function openWal(options: WalOptions): Promise<Wal> {
  await restoreNewestBatch(options);
  const recovered = recoverWal(options);
  if (recovered.isShortened) await options.beforeShortening?.(recovered.mark.begin.index);
  const marks = await applyRecovery(options, recovered, options.onEvent);
  const wal = new Wal(options, recovered, marks);
  const prepared = wal.prepareNext();
  // Only the very first batch has to wait for a segment; later ones are prepared in the background.
  if (recovered.segments.length === 0) await prepared;
  return wal;
}
