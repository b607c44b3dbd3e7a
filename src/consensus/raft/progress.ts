/**
 * The leader's view of one peer, and flow control for it.
 *
 * - probe: the matching position of the logs is not known; the leader sends one append at a time
 *   and waits for its answer.
 * - replicate: the position is known; appends are sent without waiting for answers, within a window
 *   of entries and bytes. After a rejection, or the death of the peer, the mode is probe again.
 * - snapshot: the peer needs trimmed entries, and was offered a snapshot. It gets only heartbeats
 *   until it acknowledges an entry, or its process dies. The offer is repeated, since it may be
 *   lost.
 *
 * When an answer is missing and nothing was sent for the time of a heartbeat, a message may be
 * lost, or the peer's disk slow. In probe mode the append is then repeated with one entry; in
 * replicate mode an empty append finds out. Both are cheap, however long the peer takes.
 *
 * Invariant: matchIndex < nextIndex. During a leadership, matchIndex decreases only when the peer
 * reports that it lost entries.
 * @module
 */
import type { LogIndex, MemberId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { entryBytes } from "./log.ts";
import type { Entry, RaftConfig, RaftStatus } from "./messages.ts";

type Window = Pick<
  RaftConfig,
  "inflightEntriesMax" | "inflightBytesMax" | "heartbeatTicks" | "electionTicksMax"
>;
type Mode = RaftStatus["progress"][number]["mode"];
type InFlight = { readonly lastIndex: LogIndex; readonly entries: number; readonly bytes: number };

export class Progress {
  readonly id: MemberId;
  /** The leader's tick at which the peer was last heard; minus infinity when it was never heard. */
  heardTick = Number.NEGATIVE_INFINITY;
  /** The newest read context that the peer has confirmed in this term. */
  readContext = 0;
  /** The commit index in the last append to the peer. */
  toldCommitIndex: LogIndex = 0;

  readonly #window: Window;
  #matchIndex: LogIndex = 0;
  #nextIndex: LogIndex;
  #mode: Mode = "probe";
  /** In probe mode: whether an append is waiting for its answer. */
  #isProbeOut = false;
  /** In probe mode: whether the last append got no answer, and is being repeated. */
  #isProbeRepeated = false;
  /** Whether sent entries may be lost, so that an empty append is needed to find out. */
  #isCheckDue = false;
  #lastSentTick = 0;
  #inflight: InFlight[] = [];
  #inflightEntries = 0;
  #inflightBytes = 0;

  constructor(id: MemberId, nextIndex: LogIndex, window: Window) {
    this.id = id;
    this.#nextIndex = nextIndex;
    this.#window = window;
  }

  get matchIndex(): LogIndex {
    return this.#matchIndex;
  }
  get nextIndex(): LogIndex {
    return this.#nextIndex;
  }
  get mode(): Mode {
    return this.#mode;
  }
  get isReplicating(): boolean {
    return this.#mode === "replicate";
  }
  /** Whether an append should be sent even without entries. */
  get isEmptyAppendDue(): boolean {
    return this.#isCheckDue || (this.#mode === "probe" && !this.#isProbeOut);
  }

  /**
   * How much may be sent now: 0 entries while a probe waits for its answer, or the window is full.
   */
  capacity(): { readonly entries: number; readonly bytes: number } {
    const { inflightEntriesMax: entriesMax, inflightBytesMax: bytesMax } = this.#window;
    if (this.#mode === "snapshot") return { entries: 0, bytes: 0 };
    if (this.#mode === "probe") {
      const most = this.#isProbeRepeated ? 1 : entriesMax;
      return { entries: this.#isProbeOut ? 0 : most, bytes: bytesMax };
    }
    const bytes = bytesMax - this.#inflightBytes;
    return { entries: bytes > 0 ? entriesMax - this.#inflightEntries : 0, bytes };
  }

  /** Records that `entries` were sent at `nextIndex`. */
  sent(entries: readonly Entry[], tick: number): void {
    this.#lastSentTick = tick;
    this.#isCheckDue = false;
    if (this.#mode === "probe") {
      this.#isProbeOut = true;
      return;
    }
    const last = entries.at(-1);
    if (last === undefined) return;
    const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
    this.#inflight.push({ lastIndex: last.index, entries: entries.length, bytes });
    this.#inflightEntries += entries.length;
    this.#inflightBytes += bytes;
    this.#nextIndex = last.index + 1;
  }

  /** The peer has all entries through `matchIndex`. */
  accepted(matchIndex: LogIndex): void {
    // An old answer says nothing about a later probe at a higher position.
    if (matchIndex < this.#matchIndex) return;
    this.#matchIndex = matchIndex;
    this.#nextIndex = Math.max(this.#nextIndex, matchIndex + 1);
    if (this.#mode !== "replicate") {
      this.#mode = "replicate";
      this.#nextIndex = matchIndex + 1;
      this.#forgetSent();
    }
    let freed = 0;
    for (const sent of this.#inflight) {
      if (sent.lastIndex > matchIndex) break;
      this.#inflightEntries -= sent.entries;
      this.#inflightBytes -= sent.bytes;
      freed += 1;
    }
    this.#inflight.splice(0, freed);
    invariant(this.#inflightEntries >= 0, "the window never holds less than nothing");
  }

  /** Whether a rejection refers to the current state; false for an answer to an older message. */
  isRejectionCurrent(rejectedIndex: LogIndex): boolean {
    if (rejectedIndex <= this.#matchIndex || this.#mode === "snapshot") return false;
    return this.#mode === "replicate" || rejectedIndex === this.#nextIndex - 1;
  }

  /** Whether the peer rejects a probe at its match: its disk has come back from an old image. */
  hasForgotten(rejectedIndex: LogIndex): boolean {
    const isProbeAtMatch = this.#mode === "probe" && this.#nextIndex - 1 === this.#matchIndex;
    return isProbeAtMatch && rejectedIndex === this.#matchIndex;
  }

  /** The peer does not have `rejectedIndex`; the logs may match through `candidateIndex`. */
  rejected(rejectedIndex: LogIndex, candidateIndex: LogIndex): void {
    const candidate = Math.min(rejectedIndex - 1, candidateIndex);
    // In replicate mode the match is known, so only later entries were lost.
    const known = this.#mode === "replicate" ? this.#matchIndex : candidate;
    this.#probeFrom(Math.max(known, this.#matchIndex) + 1);
  }

  /** Records the offer of a snapshot. */
  offered(tick: number): void {
    this.#probeFrom(this.#matchIndex + 1);
    this.#mode = "snapshot";
    this.#lastSentTick = tick;
  }

  /** Whether the offer must be repeated, since it may be lost, or the snapshot no longer exist. */
  isOfferDue(tick: number): boolean {
    return this.#mode === "snapshot" && tick - this.#lastSentTick >= this.#window.electionTicksMax;
  }

  /** The peer's log was damaged or put back, and ends before entries that it had acknowledged. */
  damaged(candidateIndex: LogIndex): void {
    this.#matchIndex = 0;
    this.toldCommitIndex = 0;
    this.#probeFrom(candidateIndex + 1);
  }

  /**
   * The peer answered a heartbeat, so messages that were sent long before have either arrived or
   * are lost.
   */
  heartbeatAnswered(tick: number): void {
    if (tick - this.#lastSentTick < this.#window.heartbeatTicks) return;
    this.#isProbeRepeated = this.#isProbeOut;
    this.#isProbeOut = false;
    this.#isCheckDue = this.#inflight.length > 0;
  }

  /** The peer's process has ended, so messages that were not answered are lost. */
  lost(): void {
    this.#probeFrom(this.#matchIndex + 1);
  }

  #probeFrom(nextIndex: LogIndex): void {
    this.#mode = "probe";
    this.#nextIndex = nextIndex;
    this.#forgetSent();
  }

  #forgetSent(): void {
    this.#isProbeOut = false;
    this.#isProbeRepeated = false;
    this.#isCheckDue = false;
    this.#inflight = [];
    this.#inflightEntries = 0;
    this.#inflightBytes = 0;
  }
}
