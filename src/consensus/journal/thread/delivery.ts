/**
 * Sends committed entries from the log to the main thread, up to a limit ahead of what is applied,
 * and keeps the position of the state. Entries that the main thread proposed itself are not sent
 * back; it only gets their index and term, which identify an entry.
 * @module
 */
import type { LogIndex, Term } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import type { RaftStorage, StatePosition } from "../../raft/messages.ts";
import { type FromThread, packEntries } from "../api/journal_protocol.ts";

/** Size of one message of committed entries, and how many such messages may be unapplied. */
const DELIVER_BYTES_MAX = 1024 * 1024;
const DELIVERIES_MAX = 8;

/** Consecutive entries that the main thread has proposed; it knows their index. */
type OwnRun = { readonly firstIndex: LogIndex; lastIndex: LogIndex; readonly term: Term };

export class Delivery {
  readonly #post: (message: FromThread) => void;
  /** Position of the state. */
  #position: StatePosition = { index: 0, term: 0, membership: null };
  #delivered: StatePosition = this.#position;
  /** Last positions of the deliveries that the main thread has not applied yet. */
  #waiting: StatePosition[] = [];
  /** The main thread's own entries that are not delivered yet. */
  #own: OwnRun[] = [];

  constructor(post: (message: FromThread) => void) {
    this.#post = post;
  }

  get position(): StatePosition {
    return this.#position;
  }

  get deliveredIndex(): LogIndex {
    return this.#delivered.index;
  }

  /** The state is at `position`, and no delivery is pending. */
  restart(position: StatePosition): void {
    this.#position = position;
    this.#delivered = position;
    this.#waiting = [];
    // The main thread may have dropped the payloads of entries that it has applied.
    this.#own = [];
  }

  /**
   * The main thread has proposed these entries. It is told their index before any later message.
   */
  proposed(firstIndex: LogIndex, count: number, term: Term): void {
    const lastIndex = firstIndex + count - 1;
    const run = this.#own.at(-1);
    if (run?.term === term && run.lastIndex === firstIndex - 1) run.lastIndex = lastIndex;
    else this.#own.push({ firstIndex, lastIndex, term });
  }

  send(log: Pick<RaftStorage, "entries" | "termOf">, committed: LogIndex): void {
    while (this.#delivered.index < committed && this.#waiting.length < DELIVERIES_MAX) {
      const from = this.#delivered.index + 1;
      if (this.#sendOwn(log, from, committed)) continue;
      const entries = log.entries(from, committed + 1, DELIVER_BYTES_MAX);
      const last = entries.at(-1);
      invariant(last !== undefined, "committed entries are in the log");
      const config = entries.findLast(({ kind }) => kind === "config");
      const { index, term } = last;
      const membership = config?.payload ?? this.#delivered.membership;
      this.#sent({ index, term, membership });
      this.#post({ kind: "committed", entries: packEntries(entries) });
    }
  }

  /** @returns false when the first entry is not the main thread's own */
  #sendOwn(log: Pick<RaftStorage, "termOf">, from: LogIndex, committed: LogIndex): boolean {
    const [run] = this.#own;
    if (run === undefined || run.firstIndex > from) return false;
    const index = Math.min(run.lastIndex, committed);
    const { term } = run;
    // Terms never fall along the log, so if both ends have this term, all entries between do.
    const isTheSame = log.termOf(from) === term && log.termOf(index) === term;
    if (isTheSame) {
      this.#sent({ index, term, membership: this.#delivered.membership });
      this.#post({ kind: "committedOwn", firstIndex: from, count: index - from + 1, term });
    } else this.#own.shift();
    return isTheSame;
  }

  #sent(position: StatePosition): void {
    this.#delivered = position;
    this.#waiting.push(position);
    while ((this.#own[0]?.lastIndex ?? Number.POSITIVE_INFINITY) <= position.index)
      this.#own.shift();
  }

  /** Everything through `index` is applied. */
  applied(index: LogIndex): void {
    for (let [first] = this.#waiting; first !== undefined && first.index <= index;) {
      this.#position = first;
      this.#waiting.shift();
      [first] = this.#waiting;
    }
  }
}
