/**
 * Feeds the state machine: committed entries in slices, with other work between them, and images of
 * the state, written and installed. Nothing is applied while an image is installed.
 * @module
 */
import type { LogIndex, Term } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { APPLY_BYTES_MAX, APPLY_ENTRIES_MAX } from "../../base/common/limits.ts";
import type { Clock, Timers } from "../../base/world/ports.ts";
import type { StatePosition } from "../raft/messages.ts";
import { commandCount, unbundle } from "./api/bundle.ts";
import {
  ENTRY_KINDS,
  type Failed,
  type InstallFailed,
  type PackedEntries,
  unpack,
} from "./api/journal_protocol.ts";
import type { CommittedEntry, StateMachine } from "./api/journal_system.ts";
import { failed } from "./checkpoints/state_keeper.ts";
import type { OwnEntries, OwnRange } from "./waiting.ts";

/** The event loop is blocked no longer than this plus one slice. */
const TURN_MS = 1;

type Chunk = {
  readonly entries: Pick<PackedEntries, "firstIndex" | "terms" | "kinds">;
  readonly payloads: readonly Uint8Array[];
  readonly receivedMs: number;
  next: number;
};

export type ApplierOptions<R> = {
  readonly stateMachine: StateMachine<R>;
  readonly timers: Timers;
  readonly clock: Clock;
  /** @param receivedMs arrival time of the oldest entry in the slice */
  readonly onResult: (index: LogIndex, term: Term, result: R, receivedMs: number) => void;
  /**
   * A slice was applied.
   * @param finished last index of a delivery that is now fully applied; else null
   * @param commandCount commands applied since the previous delivery was finished
   */
  readonly onSlice: (
    through: { readonly index: LogIndex; readonly term: Term },
    finished: LogIndex | null,
    commandCount: number,
  ) => void;
  /** The state machine threw. Nothing is applied after that. */
  readonly onFailure: (error: unknown, from: LogIndex, through: LogIndex) => void;
};

/** A log entry that holds one or more commands. */
type Holder = CommittedEntry & { readonly isBundle: boolean };

function countIn(kind: number | undefined, payload: Uint8Array): number {
  if (kind === ENTRY_KINDS.commands) return commandCount(payload);
  return kind === ENTRY_KINDS.command ? 1 : 0;
}

/** @throws DecodeError when a payload is malformed */
function commandsOf(holders: readonly Holder[]): CommittedEntry[] {
  const commands: CommittedEntry[] = [];
  for (const { index, term, payload, isBundle } of holders)
    if (isBundle)
      for (const command of unbundle(payload)) commands.push({ index, term, payload: command });
    else commands.push({ index, term, payload });
  return commands;
}

export class Applier<R> {
  readonly #options: ApplierOptions<R>;
  #chunks: Chunk[] = [];
  #applied: LogIndex = 0;
  #commandCount = 0;
  #isScheduled = false;
  #state: "open" | "installing" | "stopped" = "open";

  constructor(options: ApplierOptions<R>) {
    this.#options = options;
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  /** @returns the position of the state */
  start(): StatePosition {
    const position = this.#options.stateMachine.position();
    this.#applied = position.index;
    return position;
  }

  stop(): void {
    this.#state = "stopped";
    this.#chunks = [];
  }

  add(entries: PackedEntries, receivedMs: number): void {
    this.#add({ entries, payloads: unpack(entries), receivedMs, next: 0 });
  }

  /** Adds entries of one term that this thread proposed. */
  addOwn({ firstIndex, term }: OwnRange, own: OwnEntries, receivedMs: number): void {
    const terms = new Float64Array(own.payloads.length).fill(term);
    const kinds = Uint8Array.from(own.kinds);
    const { payloads } = own;
    this.#add({ entries: { firstIndex, terms, kinds }, payloads, receivedMs, next: 0 });
  }

  #add(chunk: Chunk): void {
    this.#chunks.push(chunk);
    if (!this.#isScheduled) this.#applySome();
  }

  /** Applies slices for up to TURN_MS. Each turn of the event loop then sends their answers. */
  #applySome(): void {
    this.#isScheduled = false;
    const { clock } = this.#options;
    const beganMs = clock.monotonicMs();
    do this.#applySlice();
    while (
      this.#state === "open" &&
      this.#chunks.length > 0 &&
      clock.monotonicMs() - beganMs < TURN_MS
    );
    // The callbacks may have stopped this applier or scheduled it.
    if (this.#chunks.length > 0) this.#schedule();
  }

  /** Applies the next entries in one transaction. */
  #applySlice(): void {
    if (this.#state !== "open") return;
    const holders: Holder[] = [];
    let index = this.#applied;
    let term = 0;
    let membership: Uint8Array | null = null;
    let finished: LogIndex | null = null;
    const receivedMs = this.#chunks[0]?.receivedMs ?? 0;
    let sizeBytes = 0;
    let held = 0;
    for (let at = 0; at < APPLY_ENTRIES_MAX && sizeBytes < APPLY_BYTES_MAX; at++) {
      const chunk = this.#chunks[0];
      if (chunk === undefined) break;
      const { firstIndex, terms, kinds } = chunk.entries;
      const payload = chunk.payloads[chunk.next];
      invariant(firstIndex + chunk.next === index + 1, "entries are applied one after the other");
      invariant(payload !== undefined, "every entry has a payload");
      const kind = kinds[chunk.next];
      const count = countIn(kind, payload);
      // A bundle is never split between two transactions.
      if (held > 0 && held + count > APPLY_ENTRIES_MAX) break;
      held += count;
      index += 1;
      sizeBytes += payload.length;
      term = terms[chunk.next] ?? 0;
      const isBundle = kind === ENTRY_KINDS.commands;
      if (isBundle || kind === ENTRY_KINDS.command)
        holders.push({ index, term, payload, isBundle });
      else if (kind === ENTRY_KINDS.config) membership = payload;
      chunk.next += 1;
      if (chunk.next === chunk.payloads.length) {
        this.#chunks.shift();
        finished = index;
      }
    }
    const through = { index, term, membership };
    if (index > this.#applied) this.#apply(holders, through, finished, receivedMs);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#state !== "open") return;
    this.#isScheduled = true;
    this.#options.timers.soon(() => this.#applySome());
  }

  #apply(
    holders: readonly Holder[],
    through: StatePosition,
    finished: LogIndex | null,
    receivedMs: number,
  ): void {
    const { stateMachine, onResult, onSlice, onFailure } = this.#options;
    let entries: readonly CommittedEntry[];
    let results: readonly R[];
    try {
      entries = commandsOf(holders);
      results = stateMachine.apply(entries, through);
      invariant(results.length === entries.length, "every entry has a result");
    } catch (error) {
      this.stop();
      onFailure(error, this.#applied + 1, through.index);
      return;
    }
    this.#applied = through.index;
    for (const [at, { index, term }] of entries.entries()) {
      // The number of results equals the number of entries.
      const result = results[at] as R;
      onResult(index, term, result, receivedMs);
    }
    this.#commandCount += entries.length;
    onSlice(through, finished, this.#commandCount);
    if (finished !== null) this.#commandCount = 0;
  }

  // — images —

  async writeImage(path: string): Promise<StatePosition | Failed> {
    try {
      return await this.#options.stateMachine.writeImage(path);
    } catch (error) {
      return failed(error);
    }
  }

  /**
   * Entries that were added but not applied are dropped: the image holds them, or they are sent
   * again.
   */
  async installImage(path: string, imageBytes: number): Promise<StatePosition | InstallFailed> {
    if (this.#state === "open") this.#state = "installing";
    this.#chunks = [];
    try {
      const position = await this.#options.stateMachine.installImage(path, imageBytes);
      this.#applied = position.index;
      return position;
    } catch (error) {
      const position = this.#options.stateMachine.position();
      this.#applied = position.index;
      return { ...failed(error), position };
    } finally {
      // Nothing is applied to a failed state: the journal sends no entries until it is right.
      if (this.#state === "installing") this.#state = "open";
      this.#schedule();
    }
  }
}
