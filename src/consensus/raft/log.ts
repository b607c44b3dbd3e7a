/**
 * The log as the core sees it: the storage's entries, followed by a tail of entries that were
 * appended but not yet passed to the shell to be persisted. It tracks four positions:
 *
 *     handed out to apply <= min(commit, durable)      commit <= last      durable <= last
 *
 * The storage may trim applied entries at any time. An installed snapshot replaces the whole log. A
 * log that was damaged on disk (see `RaftStorage.promised`) ends before the last entry that this
 * node has acknowledged. Until it has reached that position again, elections treat it as if it
 * still did.
 *
 * Guarantees: committed entries are never overwritten; the commit index never decreases; entries
 * are applied once, in order, and only when they are durable here, so that after a crash the state
 * machine is never ahead of the log.
 * @module
 */
import type { LogIndex, Term } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { Memberships } from "./memberships.ts";
import type { Entry, MembershipAt, Position, RaftStorage, Snapshot } from "./messages.ts";

/** Approximate size of an entry's index, term, kind and framing. */
const ENTRY_OVERHEAD_BYTES = 32;

/** The size of an entry for limits in bytes. */
export function entryBytes(entry: Entry): number {
  return entry.payload.byteLength + ENTRY_OVERHEAD_BYTES;
}

/**
 * Whether `one` is at least as up to date as `other`. Thesis 3.6.1: the later last term wins, then
 * the longer log.
 */
function isAtOrBehind(one: Position, other: Position): boolean {
  return one.term > other.term || (one.term === other.term && one.index >= other.index);
}

/**
 * Entries that are being persisted; `stillValidThrough` decreases when a later batch overwrites
 * some of them.
 */
type Batch = { readonly last: Position; stillValidThrough: LogIndex };

export class RaftLog {
  readonly #storage: RaftStorage;
  /** Entries that were not yet passed to the shell; they may overwrite entries of the storage. */
  #tail: Entry[] = [];
  /** Batches that were passed to the shell and are not yet reported as durable, oldest first. */
  #batches: Batch[] = [];
  #lastIndex: LogIndex;
  #lastTerm: Term;
  #commitIndex: LogIndex;
  #durableIndex: LogIndex;
  #handedOutIndex: LogIndex;
  #memberships: Memberships;
  #promised: Position | null;

  constructor(storage: RaftStorage, appliedIndex: LogIndex) {
    this.#storage = storage;
    this.#lastIndex = storage.lastIndex();
    this.#memberships = new Memberships(storage.memberships());
    this.#promised = storage.promised();
    // Applied entries were committed, though the commit index on disk may be older.
    const commitIndex = Math.max(
      storage.hardState.commitIndex,
      appliedIndex,
      this.#memberships.provenCommitIndex,
    );
    const isWhole = commitIndex <= this.#lastIndex;
    invariant(isWhole || this.#promised !== null, "the log on disk reaches its commit index");
    invariant(appliedIndex <= this.#lastIndex, "what was applied is in the log");
    invariant(appliedIndex >= storage.firstIndex() - 1, "the log begins behind what was applied");
    this.#commitIndex = Math.min(commitIndex, this.#lastIndex);
    this.#memberships.committed(this.#commitIndex);
    this.#memberships.check();
    this.#durableIndex = this.#lastIndex;
    this.#handedOutIndex = appliedIndex;
    const lastTerm = storage.termOf(this.#lastIndex);
    invariant(lastTerm !== undefined, "the storage knows the term of its last entry");
    this.#lastTerm = lastTerm;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }
  get lastTerm(): Term {
    return this.#lastTerm;
  }
  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }
  /**
   * The last position that is known to be committed; 0 and 0 when there is none, or while the
   * storage is being replaced.
   */
  get committed(): Position {
    const term = this.termOf(this.#commitIndex);
    return term === undefined ? { index: 0, term: 0 } : { index: this.#commitIndex, term };
  }
  /** Entries up to this index survive a crash of this node, and are not being overwritten. */
  get durableIndex(): LogIndex {
    return this.#durableIndex;
  }

  /** The current membership. Changes always create a new object. */
  get membershipAt(): MembershipAt {
    return this.#memberships.inForce;
  }
  /** Whether the log has a membership that is not known to be committed. */
  get isMembershipPending(): boolean {
    return this.#memberships.isPending;
  }
  /** Whether this node lost entries that it has acknowledged, and has not got them again. */
  get isRepairing(): boolean {
    return this.#promised !== null && !isAtOrBehind(this.#last(), this.#promised);
  }
  snapshot(): Snapshot | null {
    return this.#storage.snapshot();
  }

  #last(): Position {
    return { index: this.#lastIndex, term: this.#lastTerm };
  }

  /**
   * The term of an entry; undefined after the end of the log, and for trimmed entries except the
   * last one.
   */
  termOf(index: LogIndex): Term | undefined {
    if (index === this.#lastIndex) return this.#lastTerm;
    if (index > this.#lastIndex) return undefined;
    const tailBegin = this.#tail[0]?.index;
    if (tailBegin !== undefined && index >= tailBegin) return this.#tail[index - tailBegin]?.term;
    return this.#storage.termOf(index);
  }

  has(index: LogIndex, term: Term): boolean {
    return this.termOf(index) === term;
  }

  /**
   * Whether a log with this last entry has everything that this node has acknowledged, so that its
   * owner may lead.
   */
  isUpToDate(lastIndex: LogIndex, lastTerm: Term): boolean {
    const other = { index: lastIndex, term: lastTerm };
    return (
      isAtOrBehind(other, this.#last()) &&
      (this.#promised === null || isAtOrBehind(other, this.#promised))
    );
  }

  /** Whether this log lacks a committed position, so that its owner may not lead. */
  isBehind(position: Position): boolean {
    return !isAtOrBehind(this.#last(), position);
  }

  /**
   * Whether an entry of another log contradicts a committed one. Terms never fall within a log, so
   * those of trimmed entries are at most the first known one.
   */
  isContradictedBy({ index, term }: Position): boolean {
    if (index > this.#commitIndex) return false;
    const known = this.termOf(index);
    if (known !== undefined) return known !== term;
    return term > (this.termOf(this.#storage.firstIndex() - 1) ?? term);
  }

  /**
   * The last position at or before `index` whose term is at most `term`: entries after it cannot
   * match a log that has `term` at `index`, so a whole conflicting term is skipped in one step. The
   * search ends at trimmed entries, whose term is unknown.
   */
  lastIndexWithTermUpTo(term: Term, index: LogIndex): LogIndex {
    let at = Math.min(index, this.#lastIndex);
    for (;;) {
      const termAt = this.termOf(at);
      if (termAt === undefined || termAt <= term) return at;
      at -= 1;
    }
  }

  /**
   * Entries from `from` on: at least one if there are any, then as many as fit. May return fewer at
   * the boundary between storage and tail.
   */
  entries(from: LogIndex, limits: { countMax: number; bytesMax: number }): readonly Entry[] {
    const to = Math.min(this.#lastIndex + 1, from + limits.countMax);
    if (from >= to) return [];
    const tailBegin = this.#tail[0]?.index ?? this.#lastIndex + 1;
    if (from < tailBegin)
      return this.#storage.entries(from, Math.min(to, tailBegin), limits.bytesMax);
    const found: Entry[] = [];
    let bytes = 0;
    for (const entry of this.#tail.slice(from - tailBegin, to - tailBegin)) {
      bytes += entryBytes(entry);
      if (found.length > 0 && bytes > limits.bytesMax) break;
      found.push(entry);
    }
    return found;
  }

  /**
   * Appends entries that follow a matching position. Entries that the log already has are kept;
   * from the first difference on, the old ones are replaced.
   */
  append(entries: readonly Entry[]): void {
    let at = 0;
    for (const entry of entries) {
      if (entry.index > this.#lastIndex || this.termOf(entry.index) !== entry.term) break;
      at += 1;
    }
    const first = entries[at];
    if (first === undefined) return;
    if (first.index <= this.#lastIndex) this.#truncateFrom(first.index);
    for (; at < entries.length; at += 1) {
      const entry = entries[at];
      invariant(entry?.index === this.#lastIndex + 1, "entries follow one another");
      invariant(entry.term >= this.#lastTerm, "terms never fall within a log");
      this.#tail.push(entry);
      if (entry.kind === "config") this.#memberships.appended(entry);
      this.#lastIndex = entry.index;
      this.#lastTerm = entry.term;
    }
  }

  /**
   * The caller must append entries at once, so that the log never stays shorter without a newer
   * term.
   */
  #truncateFrom(index: LogIndex): void {
    invariant(index > this.#commitIndex, "a committed entry is never overwritten");
    const lastTerm = this.termOf(index - 1);
    invariant(lastTerm !== undefined, "the entry before the first conflict is in the log");
    const tailBegin = this.#tail[0]?.index;
    if (tailBegin !== undefined) this.#tail.length = Math.max(0, index - tailBegin);
    for (const batch of this.#batches)
      batch.stillValidThrough = Math.min(batch.stillValidThrough, index - 1);
    this.#memberships.truncatedFrom(index);
    this.#durableIndex = Math.min(this.#durableIndex, index - 1);
    this.#lastIndex = index - 1;
    this.#lastTerm = lastTerm;
  }

  /** Raises the commit index to `index`; never lowers it. */
  commitTo(index: LogIndex): void {
    invariant(index <= this.#lastIndex, "what is committed is in the log");
    this.#commitIndex = Math.max(this.#commitIndex, index);
    this.#memberships.committed(this.#commitIndex);
    this.#memberships.check();
  }

  /** Called when the storage begins after this snapshot and has no entries. */
  reset(snapshot: Snapshot): void {
    const { index, term, membership } = snapshot;
    const storage = this.#storage;
    invariant(this.#tail.length === 0, "all entries were handed out before a log is replaced");
    invariant(index > this.#commitIndex, "a snapshot never takes a log back");
    invariant(storage.lastIndex() === index, "a log that was replaced ends at the snapshot");
    invariant(storage.termOf(index) === term, "a log that was replaced begins at the snapshot");
    this.#batches = [];
    this.#lastIndex = index;
    this.#lastTerm = term;
    this.#commitIndex = index;
    this.#durableIndex = index;
    this.#handedOutIndex = index;
    this.#memberships = new Memberships([{ index, membership }]);
    this.#promised = storage.promised();
  }

  /** Returns the tail, to be persisted; from now on the storage must have these entries. */
  takeTail(): readonly Entry[] {
    const taken = this.#tail;
    if (taken.length === 0) return [];
    this.#batches.push({
      last: { index: this.#lastIndex, term: this.#lastTerm },
      stillValidThrough: this.#lastIndex,
    });
    this.#tail = [];
    return taken;
  }

  /**
   * Called when a batch and all earlier ones are durable. Batches are identified by their order: if
   * the same (index, term) was written, overwritten and written again, the first call does not
   * confirm the last batch (the overwriting may have reached the disk without the rest).
   */
  persisted(through: Position): void {
    this.#promised = this.#storage.promised();
    const at = this.#batches.findIndex(
      ({ last }) => last.index === through.index && last.term === through.term,
    );
    if (at < 0) return;
    for (const batch of this.#batches.splice(0, at + 1))
      this.#durableIndex = Math.max(this.#durableIndex, batch.stillValidThrough);
    invariant(this.#durableIndex <= this.#lastIndex, "what is durable is in the log");
  }

  /**
   * The last entry that may be applied, if it has increased since the last call; otherwise null.
   */
  takeCommitted(): LogIndex | null {
    const through = Math.min(this.#commitIndex, this.#durableIndex);
    if (through <= this.#handedOutIndex) return null;
    this.#handedOutIndex = through;
    return through;
  }
}
