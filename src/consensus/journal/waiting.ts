/**
 * Proposals and reads that wait for the journal on the main thread.
 *
 * A proposal goes from `queued` (this turn of the event loop) to `requested` (sent to the journal
 * thread) to `accepted` (in the log, with an index and a term). It is answered when the entry with
 * that index and term is applied. The end of a leadership rejects all of them; later answers are
 * ignored.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { LogIndex, Term } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { ENTRY_BYTES_MAX, PROPOSALS_MAX } from "../../base/common/limits.ts";
import { bundle } from "./api/bundle.ts";
import { ENTRY_KINDS, type Packed, pack, unpackInto } from "./api/journal_protocol.ts";
import type { ProposalTimes } from "./api/journal_system.ts";
import { GroupSize } from "./group_size.ts";

/**
 * Requests that may be on their way at once. Later proposals wait and go together: each request
 * costs messages to the journal thread and to every other master, whatever is in it. With two, the
 * next one is on its way while the last one is applied.
 */
const REQUESTS_MAX = 2;
/** Limit for the payloads of waiting proposals. PROPOSALS_MAX alone would allow 16 GiB. */
const PROPOSAL_BYTES_MAX = 64 * 1024 * 1024;

type Proposal<R> = {
  readonly payload: Uint8Array;
  readonly stopwatch: Stopwatch | null;
  readonly resolve: (result: R) => void;
  readonly reject: (error: RockpoolError) => void;
};

/** Measures where one proposal spends its time, if the caller asked for that. */
type Stopwatch = { readonly times: ProposalTimes; readonly addedMs: number; sentMs: number };

/** A single proposal is sent as a "command"; several at once share "commands" entries. */
type EntryKind = "command" | "commands";

/** Consecutive entries of one term. */
export type OwnRange = {
  readonly firstIndex: LogIndex;
  readonly count: number;
  readonly term: Term;
};

/** Consecutive entries; `kinds` holds codes of {@link ENTRY_KINDS}. */
export type OwnEntries = {
  readonly payloads: readonly Uint8Array[];
  readonly kinds: readonly number[];
};

/**
 * Proposals that were sent together. Their bytes stay until all are applied, since the journal
 * thread does not send them back.
 */
type Request<R> = {
  readonly entryKind: EntryKind;
  /** The payloads of its entries. */
  readonly packed: Packed;
  /** `ends[i]` counts the proposals in entries 0 to i. */
  readonly ends: readonly number[];
  /** Number of entries that no later leadership has replaced, as far as is known. */
  count: number;
  /** Empty once nobody waits for them. */
  proposals: readonly Proposal<R>[];
  /** How many proposals are answered; they are answered in order. */
  answered: number;
  firstIndex: LogIndex;
  term: Term;
};

export class WaitingProposals<R> {
  readonly #nowMs: () => number;
  readonly #group = new GroupSize();
  #queued: Proposal<R>[] = [];
  #requested = new Map<number, Request<R>>();
  /** Sorted by index. */
  #accepted: Request<R>[] = [];
  #requestId = 0;
  #count = 0;
  #bytes = 0;

  /** @param nowMs a monotonic clock, only used for proposals whose time is measured */
  constructor(nowMs: () => number = () => 0) {
    this.#nowMs = nowMs;
  }

  /**
   * Rejects with RESOURCE_EXHAUSTED when too many proposals wait, and with INVALID_ARGUMENT when
   * the payload is too large for one entry.
   */
  add(payload: Uint8Array, times?: ProposalTimes): Promise<R> {
    if (payload.length > ENTRY_BYTES_MAX)
      return Promise.reject(
        new RockpoolError(
          "INVALID_ARGUMENT",
          `A command of ${payload.length} B is larger than the ${ENTRY_BYTES_MAX} B of one journal entry`,
          "Split the request: shorter lists, smaller extended attributes",
        ),
      );
    if (this.#count >= PROPOSALS_MAX || this.#bytes + payload.length > PROPOSAL_BYTES_MAX)
      return Promise.reject(
        new RockpoolError(
          "RESOURCE_EXHAUSTED",
          `${this.#count} changes of ${this.#bytes} B wait for the journal already`,
          "Send fewer requests at a time",
        ),
      );
    this.#count += 1;
    this.#group.note(this.#count);
    this.#bytes += payload.length;
    const addedMs = times === undefined ? 0 : this.#nowMs();
    const stopwatch = times === undefined ? null : { times, addedMs, sentMs: addedMs };
    return new Promise((resolve, reject) => {
      this.#queued.push({ payload, stopwatch, resolve, reject });
    });
  }

  /** Whether enough are queued that their round need not wait for more. */
  get isGathered(): boolean {
    return this.#group.isReached(this.#queued.length);
  }

  /** Whether proposals wait that should be sent now. */
  get isDue(): boolean {
    if (this.#queued.length === 0) return false;
    let count = 0;
    for (const { proposals } of this.#requested.values()) if (proposals.length > 0) count += 1;
    for (const { proposals } of this.#accepted) if (proposals.length > 0) count += 1;
    return count < REQUESTS_MAX;
  }

  /**
   * The proposals that were added since the last call, as one request; null when there are none.
   */
  takeQueued(): {
    readonly requestId: number;
    readonly entryKind: EntryKind;
    readonly payloads: Packed;
  } | null {
    if (this.#queued.length === 0) return null;
    if (!this.isGathered) this.#group.missed();
    const proposals = this.#queued;
    this.#queued = [];
    this.#requestId += 1;
    const requestId = this.#requestId;
    const commands: Uint8Array[] = [];
    for (const { payload } of proposals) commands.push(payload);
    const entryKind = commands.length === 1 ? "command" : "commands";
    const { packed, ends } =
      entryKind === "command" ? { packed: pack(commands), ends: [1] } : bundle(commands);
    this.#requested.set(requestId, {
      entryKind,
      packed,
      ends,
      count: ends.length,
      proposals,
      answered: 0,
      firstIndex: 0,
      term: 0,
    });
    for (const { stopwatch } of proposals) if (stopwatch !== null) stopwatch.sentMs = this.#nowMs();
    return { requestId, entryKind, payloads: packed };
  }

  accepted(requestId: number, firstIndex: LogIndex, term: Term): void {
    const request = this.#requested.get(requestId);
    if (request === undefined) return;
    this.#requested.delete(requestId);
    this.#replacedFrom(firstIndex);
    request.firstIndex = firstIndex;
    request.term = term;
    this.#accepted.push(request);
  }

  /**
   * A later leadership appends at `index`, so earlier accepted entries from there on are gone.
   * Nobody waits for them any more.
   */
  #replacedFrom(index: LogIndex): void {
    for (let last = this.#accepted.at(-1); last !== undefined; last = this.#accepted.at(-1)) {
      last.count = Math.min(last.count, index - last.firstIndex);
      if (last.count > 0) return;
      this.#accepted.pop();
    }
  }

  refused(requestId: number, error: RockpoolError): void {
    const request = this.#requested.get(requestId);
    if (request === undefined) return;
    this.#requested.delete(requestId);
    this.#end(request, () => error);
  }

  /** The payloads and kinds of accepted entries that are not all applied yet. */
  entriesOf({ firstIndex, count, term }: OwnRange): OwnEntries {
    const payloads: Uint8Array[] = [];
    const kinds: number[] = [];
    for (const request of this.#accepted) {
      const next = firstIndex + payloads.length;
      if (payloads.length === count || request.firstIndex > next) break;
      const at = next - request.firstIndex;
      const countMax = Math.min(count - payloads.length, request.count - at);
      if (request.term === term && countMax > 0) unpackInto(payloads, request.packed, at, countMax);
      while (kinds.length < payloads.length) kinds.push(ENTRY_KINDS[request.entryKind]);
    }
    invariant(payloads.length === count, "what was accepted is kept until it is applied");
    return { payloads, kinds };
  }

  /**
   * The next command of the entry at `index` is applied. If that entry has another term, the
   * proposals' own entry was replaced.
   * @param committedMs when this thread learned that it is committed
   */
  applied(
    index: LogIndex,
    term: Term,
    result: R,
    overwritten: () => RockpoolError,
    committedMs = 0,
  ): void {
    for (let head = this.#accepted[0]; head !== undefined; head = this.#accepted[0]) {
      if (index < head.firstIndex) return;
      const at = index - head.firstIndex;
      if (at < head.count) {
        const begin = head.ends[at - 1] ?? 0;
        const end = head.ends[at] ?? 0;
        // The entries before this one were replaced by another leader's no-ops, for which this is
        // never called.
        this.#rejectUntil(head, begin, overwritten);
        if (head.term !== term) this.#rejectUntil(head, end, overwritten);
        else if (head.answered < end) this.#answer(head, result, committedMs);
        if (at < head.count - 1 || head.answered < end) return;
      }
      this.#accepted.shift();
      this.#end(head, overwritten);
      if (at < head.count) return;
    }
  }

  /** Resolves the next proposal, if somebody waits for it. */
  #answer(request: Request<R>, result: R, committedMs: number): void {
    const proposal = request.proposals[request.answered];
    request.answered += 1;
    if (proposal === undefined) return;
    this.#release(proposal);
    const { stopwatch } = proposal;
    if (stopwatch !== null) this.#stop(stopwatch, committedMs);
    proposal.resolve(result);
  }

  #rejectUntil(request: Request<R>, end: number, error: () => RockpoolError): void {
    for (; request.answered < end; request.answered += 1) {
      const proposal = request.proposals[request.answered];
      if (proposal !== undefined) this.#reject(proposal, error());
    }
  }

  rejectAll(error: () => RockpoolError): void {
    const queued = this.#queued;
    this.#queued = [];
    // The bytes stay, because the entries may still be committed.
    for (const request of [...this.#accepted, ...this.#requested.values()])
      this.#end(request, error);
    for (const proposal of queued) this.#reject(proposal, error());
  }

  /** Rejects the proposals that have no answer yet. */
  #end(request: Request<R>, error: () => RockpoolError): void {
    const { proposals, answered } = request;
    request.proposals = [];
    for (let at = answered; at < proposals.length; at++) {
      const proposal = proposals[at];
      if (proposal !== undefined) this.#reject(proposal, error());
    }
  }

  #stop({ times, addedMs, sentMs }: Stopwatch, committedMs: number): void {
    const knownMs = Math.max(committedMs, sentMs);
    times.queueMs += sentMs - addedMs;
    times.journalMs += knownMs - sentMs;
    times.applyMs += Math.max(0, this.#nowMs() - knownMs);
  }

  #release({ payload }: Proposal<R>): void {
    this.#count -= 1;
    this.#bytes -= payload.length;
  }

  #reject(proposal: Proposal<R>, error: RockpoolError): void {
    this.#release(proposal);
    proposal.reject(error);
  }
}

type Reader = {
  readonly resolve: () => void;
  readonly reject: (error: RockpoolError) => void;
};

export class WaitingReads {
  readonly #group = new GroupSize();
  #queued: Reader[] = [];
  /** By the context that was sent to Raft's core. */
  #asked = new Map<number, readonly Reader[]>();
  /** Confirmed reads that wait until their index is applied. */
  #confirmed: { readonly index: LogIndex; readonly readers: readonly Reader[] }[] = [];
  #context = 0;
  #count = 0;

  /** Rejects with RESOURCE_EXHAUSTED when too many reads wait. */
  add(): Promise<void> {
    if (this.#count >= PROPOSALS_MAX)
      return Promise.reject(
        new RockpoolError(
          "RESOURCE_EXHAUSTED",
          `${this.#count} reads wait for the journal already`,
          "Send fewer requests at a time",
        ),
      );
    this.#count += 1;
    this.#group.note(this.#count);
    return new Promise((resolve, reject) => {
      this.#queued.push({ resolve, reject });
    });
  }

  /** Whether enough are queued that their round need not wait for more. */
  get isGathered(): boolean {
    return this.#group.isReached(this.#queued.length);
  }

  /**
   * Whether reads wait that should be asked for now. While a quorum is being asked, later ones
   * wait, and then go together: a round costs messages to all masters, however many reads it is
   * for.
   */
  get isDue(): boolean {
    return this.#queued.length > 0 && this.#asked.size === 0;
  }

  /** A new context for the reads added since the last call; null when there are none. */
  takeQueued(): number | null {
    if (this.#queued.length === 0) return null;
    if (!this.isGathered) this.#group.missed();
    this.#context += 1;
    this.#asked.set(this.#context, this.#queued);
    this.#queued = [];
    return this.#context;
  }

  /** A quorum has confirmed the context. Its readers may go on once `index` is applied. */
  confirmed(context: number, index: LogIndex): void {
    const readers = this.#asked.get(context);
    if (readers === undefined) return;
    this.#asked.delete(context);
    this.#confirmed.push({ index, readers });
  }

  applied(throughIndex: LogIndex): void {
    if (this.#confirmed.length === 0) return;
    const due = this.#confirmed.filter(({ index }) => index <= throughIndex);
    this.#confirmed = this.#confirmed.filter(({ index }) => index > throughIndex);
    for (const { readers } of due)
      for (const reader of readers) {
        this.#count -= 1;
        reader.resolve();
      }
  }

  aborted(contexts: readonly number[], error: () => RockpoolError): void {
    for (const context of contexts) {
      const readers = this.#asked.get(context) ?? [];
      this.#asked.delete(context);
      this.#reject(readers, error);
    }
  }

  rejectAll(error: () => RockpoolError): void {
    const readers = [
      ...[...this.#asked.values()].flat(),
      ...this.#confirmed.flatMap((confirmed) => confirmed.readers),
      ...this.#queued,
    ];
    this.#asked.clear();
    this.#confirmed = [];
    this.#queued = [];
    this.#reject(readers, error);
  }

  #reject(readers: readonly Reader[], error: () => RockpoolError): void {
    for (const reader of readers) {
      this.#count -= 1;
      reader.reject(error());
    }
  }
}
