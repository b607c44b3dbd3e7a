/**
 * A member of a test cluster, with its storage in memory.
 * @module
 */
import type { LogIndex, MemberId, Term } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { RaftCore } from "./core.ts";
import { decodeMembership, NOBODY } from "./membership.ts";
import type {
  Entry,
  HardState,
  Membership,
  MembershipAt,
  Position,
  RaftStorage,
  Ready,
  Snapshot,
} from "./messages.ts";

/** A log in memory. */
export class MemoryStorage implements RaftStorage {
  hardState: HardState = { term: 0, vote: null, commitIndex: 0 };
  /** The newest snapshot for other members. */
  newestSnapshot: Snapshot | null = null;
  promise: Position | null = null;
  #entries: Entry[] = [];
  #before: Position = { index: 0, term: 0 };
  /** The membership before the first entry, then those of config entries. */
  #memberships: MembershipAt[];
  /** The entries that were overwritten last. */
  #overwritten: readonly Entry[] = [];

  constructor(membership: Membership) {
    this.#memberships = [{ index: 0, membership }];
  }

  memberships(): readonly MembershipAt[] {
    return this.#memberships;
  }
  promised(): Position | null {
    return this.promise;
  }
  snapshot(): Snapshot | null {
    return this.newestSnapshot;
  }
  firstIndex(): LogIndex {
    return this.#before.index + 1;
  }
  lastIndex(): LogIndex {
    return this.#before.index + this.#entries.length;
  }
  terms(): readonly Term[] {
    return this.#entries.map((entry) => entry.term);
  }
  at(index: LogIndex): Entry | undefined {
    return this.#entries[index - this.firstIndex()];
  }
  termOf(index: LogIndex): Term | undefined {
    return index === this.#before.index ? this.#before.term : this.at(index)?.term;
  }

  entries(from: LogIndex, to: LogIndex, bytesMax: number): readonly Entry[] {
    const found: Entry[] = [];
    let bytes = 0;
    for (let index = from; index < to; index += 1) {
      const entry = this.at(index);
      invariant(entry !== undefined, "entries that are asked for are in the log");
      bytes += entry.payload.byteLength;
      if (found.length > 0 && bytes > bytesMax) break;
      found.push(entry);
    }
    return found;
  }

  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    invariant(first.index <= this.lastIndex() + 1, "a batch leaves no gap");
    if (first.index <= this.lastIndex())
      this.#overwritten = this.#entries.slice(first.index - this.firstIndex());
    this.#dropFrom(first.index);
    for (const entry of entries) this.#entries.push(entry);
    this.#memberships.push(...entries.flatMap(membershipAt));
    const { promise } = this;
    const last = { index: this.lastIndex(), term: this.termOf(this.lastIndex()) ?? 0 };
    if (promise !== null && isAtOrBehind(last, promise)) this.promise = null;
  }

  /** Removes entries through `index`. */
  trim(index: LogIndex): void {
    const term = this.termOf(index);
    invariant(term !== undefined, "a log is trimmed at one of its entries");
    this.#entries.splice(0, index - this.#before.index);
    this.#memberships = this.#memberships.filter(
      (_, at, all) => (all[at + 1]?.index ?? index + 1) > index,
    );
    this.#before = { index, term };
  }

  /** Makes the log begin after a snapshot, without entries. */
  resetTo({ index, term, membership }: Snapshot): void {
    this.#entries = [];
    this.#overwritten = [];
    this.#before = { index, term };
    this.#memberships = [{ index, membership }];
    if (this.promise !== null && isAtOrBehind({ index, term }, this.promise)) this.promise = null;
  }

  /** Simulates damage: entries after `index` become unreadable. */
  damage(index: LogIndex): void {
    const last = { index: this.lastIndex(), term: this.termOf(this.lastIndex()) ?? 0 };
    if (this.promise === null || !isAtOrBehind(this.promise, last)) this.promise = last;
    this.#dropFrom(index + 1);
    this.#overwritten = [];
  }

  /**
   * Simulates damage in the batch that overwrote entries last: they are in the log again.
   * @returns false when there are none after `appliedIndex`
   */
  damageOverwriting(appliedIndex: LogIndex): boolean {
    const { hardState } = this;
    const overwritten = this.#overwritten;
    const before = (overwritten[0]?.index ?? 0) - 1;
    if (before < appliedIndex) return false;
    this.damage(before);
    this.append(overwritten);
    this.hardState = { ...hardState, commitIndex: Math.min(hardState.commitIndex, before) };
    return true;
  }

  #dropFrom(index: LogIndex): void {
    this.#entries.length = index - this.firstIndex();
    this.#memberships = this.#memberships.filter((each, at) => at === 0 || each.index < index);
  }

  clone(): MemoryStorage {
    const copy = new MemoryStorage(NOBODY);
    copy.hardState = this.hardState;
    copy.newestSnapshot = this.newestSnapshot;
    copy.promise = this.promise;
    copy.#entries = [...this.#entries];
    copy.#before = this.#before;
    copy.#memberships = [...this.#memberships];
    copy.#overwritten = this.#overwritten;
    return copy;
  }
}

function membershipAt({ kind, index, payload }: Entry): MembershipAt[] {
  return kind === "config" ? [{ index, membership: decodeMembership(payload) }] : [];
}

function isAtOrBehind(one: Position, other: Position): boolean {
  return one.term > other.term || (one.term === other.term && one.index >= other.index);
}

const decoder = new TextDecoder();

export type Batch = Pick<Ready, "hardState" | "mustSync" | "entries" | "messagesAfterPersist">;

/** One node and its disk; `core` is null while its process is dead. */
export class TestNode {
  readonly id: MemberId;
  readonly founders: Membership;
  core: RaftCore | null = null;
  /** The storage that the core reads: all entries that it has passed to the shell. */
  written: MemoryStorage;
  /** The durable state, which survives a crash. */
  disk: MemoryStorage;
  pending: Batch[] = [];
  /** The commit index that is durable. */
  syncedCommitIndex: LogIndex = 0;
  /** The state machine: all entries applied since index 1. */
  appliedEntries: Entry[] = [];
  /** The snapshot that the core has requested. */
  wanted: Snapshot | null = null;
  readContext = 0;
  /** State of each read by context: waiting, released at an index, or aborted. */
  reads = new Map<number, "waiting" | "aborted" | LogIndex>();

  constructor(id: MemberId, membership: Membership) {
    this.id = id;
    this.founders = membership;
    this.disk = new MemoryStorage(membership);
    this.written = this.disk.clone();
  }

  get appliedIndex(): LogIndex {
    return this.appliedEntries.length;
  }

  /** Applied commands as text, in order. */
  get applied(): readonly string[] {
    return this.appliedEntries
      .filter((entry) => entry.kind === "command")
      .map((entry) => decoder.decode(entry.payload));
  }

  /** The membership after the last applied entry. */
  get appliedMembership(): MembershipAt {
    const first = { index: 0, membership: this.founders };
    return this.appliedEntries.flatMap(membershipAt).at(-1) ?? first;
  }

  get live(): RaftCore {
    invariant(this.core !== null, "this node lives");
    return this.core;
  }
}
