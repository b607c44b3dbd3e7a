/**
 * Reports the state of a journal on a shared store to the main thread's half: this master's role,
 * the leader, the candidates, and how long appends and deliveries take.
 * @module
 */
import type { LogIndex, MemberId } from "../../base/common/ids.ts";
import { Timer as Stopwatch } from "../../base/telemetry/timer.ts";
import type { Timer, World } from "../../base/world/ports.ts";
import type { FromThread, MemberStatus, ThreadStatus } from "../journal/api/journal_protocol.ts";
import type { MemberTrouble } from "../journal/api/journal_system.ts";
import { memberIdOf } from "../journal/api/member_ids.ts";
import type { SoftState } from "../raft/messages.ts";
import type { Elector, Readiness } from "./elector.ts";

const STATUS_MS = 100;
const PROGRESS_MS = 10_000;

/** The state of this master's loop. */
export type LoopState = {
  readonly lastIndex: () => LogIndex;
  readonly readiness: () => Readiness;
  /** Called before each regular report. */
  readonly onTick: () => void;
};

export type StandingOptions = {
  readonly elector: Elector;
  readonly world: World;
  readonly address: string;
  readonly post: (message: FromThread) => void;
};

export class RoleReporter {
  readonly #options: StandingOptions;
  readonly #loop: LoopState;
  readonly appends = new Stopwatch();
  readonly lags = new Stopwatch();
  #softState: SoftState = { role: "follower", term: 0, leader: null };
  #timer: Timer | null = null;
  #isEnded = false;
  /** Where a chosen master that does not lead yet was when it began, or last told so. */
  #progress: { readonly index: LogIndex; readonly atMs: number } | null = null;

  constructor(options: StandingOptions, loop: LoopState) {
    this.#options = options;
    this.#loop = loop;
  }

  get softState(): SoftState {
    return this.#softState;
  }

  /** Reports the status at regular intervals. */
  begin(): void {
    this.#timer = this.#options.world.timers.after(STATUS_MS, () => {
      if (this.#isEnded) return;
      this.#loop.onTick();
      this.#tell();
      this.#tellProgress();
      this.begin();
    });
  }

  /** No master serves while the chosen one reads the log, which may take minutes. */
  #tellProgress(): void {
    const { world, post } = this.#options;
    const now = { index: this.#loop.lastIndex(), atMs: world.clock.monotonicMs() };
    const before = this.#progress ?? now;
    const isDue = now.atMs - before.atMs >= PROGRESS_MS && now.index > before.index;
    if (this.#softState.role !== "candidate") this.#progress = null;
    else if (!isDue) this.#progress = before;
    else {
      this.#progress = now;
      post({ kind: "event", event: { kind: "catchingUp", index: now.index } });
    }
  }

  end(): void {
    this.#isEnded = true;
    this.#timer?.cancel();
  }

  #tell(): void {
    this.#options.post({ kind: "status", status: this.status() });
  }

  #chosenAddress(): string | null {
    return this.#options.elector.candidates().find(({ isChosen }) => isChosen)?.address ?? null;
  }

  #leader(): MemberId | null {
    const address = this.#chosenAddress();
    return address === null ? null : memberIdOf(address);
  }

  setRole(role: SoftState["role"], term: number): void {
    const { address, post } = this.#options;
    const isLeader = role === "leader";
    const own = memberIdOf(address);
    const leader = isLeader ? own : this.#leader();
    // A chosen master that does not lead yet is not shown as leader, since clients could not use
    // it.
    const shown = !isLeader && leader === own ? null : leader;
    const before = this.#softState;
    if (before.role === role && before.term === term && before.leader === shown) return;
    this.#softState = { role, term, leader: shown };
    post({ kind: "softState", softState: this.#softState, leaderSilenceMs: null });
    const leaderAddress = isLeader ? address : shown === null ? null : this.#chosenAddress();
    post({ kind: "event", event: { kind: "roleChanged", role, term, leaderAddress } });
    this.#tell();
  }

  candidatesChanged(): void {
    if (this.#isEnded) return;
    const { role, term } = this.#softState;
    this.setRole(role, term);
    this.#tell();
  }

  /** The candidates in their order, then the lost masters. */
  members(): readonly MemberStatus[] {
    const { address: own, elector } = this.#options;
    const states = new Map<string, MemberTrouble | "current">();
    for (const { address, readiness } of elector.candidates())
      states.set(address, readiness ?? "current");
    states.set(own, this.#loop.readiness());
    for (const address of elector.lost()) if (!states.has(address)) states.set(address, "lost");
    return [...states].map(([address, state]) => ({
      id: memberIdOf(address),
      address,
      isSelf: address === own,
      standing: "voter",
      isAvailable: state !== "lost" && state !== "cutOff",
      ...(state !== "current" && { trouble: state }),
      matchIndex: null,
    }));
  }

  status(): ThreadStatus {
    const lastIndex = this.#loop.lastIndex();
    return {
      self: memberIdOf(this.#options.address),
      lastIndex,
      commitIndex: lastIndex,
      members: this.members(),
      flushes: this.appends.read(),
      lags: this.lags.read(),
    };
  }
}
