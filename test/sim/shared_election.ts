/**
 * Simulates ZooKeeper's election with its weaknesses. A chosen master that is paused or cut off
 * still believes to be chosen, until its own clock or a server says otherwise, although another one
 * may already be chosen. Notifications arrive late. The session of a dead master lasts until it
 * expires, and an outage of the servers renews all sessions.
 *
 * One guarantee holds: `confirm` is true only if the session was alive after the call. (An election
 * can also be made to lie, for journals that ask the store for each read.)
 * @module
 */
import { RockpoolError } from "../../src/base/common/errors.ts";
import type { World } from "../../src/base/world/ports.ts";
import type {
  Candidate,
  Elector,
  ElectorListener,
  Readiness,
} from "../../src/consensus/ufs_journal/elector.ts";
import type { SimRandom } from "./random.ts";
import type { Lane, Scheduler } from "./scheduler.ts";

const RECONNECT_MS = 100;
const PINGS_IN_SESSION = 4;
const DELAY_MAX_MS = 30;
const ACCEPT_MS = 500;

type Session = {
  readonly elector: VirtualElector;
  expiresMs: number;
  isAlive: boolean;
  isAccepted: boolean;
  readiness: Readiness | null;
};

/** The election's servers. */
export class VirtualElection {
  readonly scheduler: Scheduler;
  readonly random: SimRandom;
  readonly timeoutMs: number;
  /** The sessions, in the order in which they stand. */
  #line: Session[] = [];
  #told: Session | null = null;
  readonly #electors = new Set<VirtualElector>();
  /** Hosts that cannot reach the servers. */
  readonly cut = new Set<string>();
  #isAway = false;
  isCalm = false;
  chosenCount = 0;

  constructor(scheduler: Scheduler, random: SimRandom, timeoutMs: number) {
    this.scheduler = scheduler;
    this.random = random;
    this.timeoutMs = timeoutMs;
  }

  get isAway(): boolean {
    return this.#isAway;
  }

  /** While the servers are away, no session expires. */
  set isAway(isAway: boolean) {
    this.#isAway = isAway;
    if (isAway) return;
    for (const session of this.#line) this.extend(session);
  }

  delayMs(): number {
    return this.isCalm ? this.random.between(0.2, 2) : this.random.skewed(0.2, DELAY_MAX_MS);
  }

  /** Sends a request to the servers. Nothing happens if they cannot be reached. */
  ask(lane: Lane, label: string, act: () => void): void {
    this.scheduler.after(this.delayMs(), null, label, () => {
      if (!this.#isAway && !this.cut.has(lane.host.name)) act();
    });
  }

  open(elector: VirtualElector): Session {
    const session = { elector, expiresMs: 0, isAlive: true, isAccepted: false, readiness: null };
    this.#electors.add(elector);
    this.#line.push(session);
    this.extend(session);
    this.#tell();
    return session;
  }

  extend(session: Session): void {
    session.expiresMs = this.scheduler.nowMs + this.timeoutMs;
    this.scheduler.at(session.expiresMs, null, "expiry", () => {
      if (this.#isAway || !session.isAlive || this.scheduler.nowMs < session.expiresMs) return;
      this.close(session);
    });
  }

  close(session: Session): void {
    if (!session.isAlive) return;
    session.isAlive = false;
    this.#line = this.#line.filter((each) => each !== session);
    this.#tell();
  }

  /** Ends the sessions that an elector has given up, as the removal of their nodes does. */
  closeFormer(current: Session): void {
    for (const session of this.#line)
      if (session.elector === current.elector && session !== current) this.close(session);
  }

  #tell(): void {
    const [first] = this.#line;
    if (first !== undefined && first !== this.#told) {
      this.#told = first;
      this.chosenCount += 1;
      this.scheduler.note(`${first.elector.lane.name} is chosen`);
      this.#offer(first);
      this.#passOver(first);
    }
    for (const elector of this.#electors) {
      if (!elector.lane.isAlive) this.#electors.delete(elector);
      this.scheduler.after(this.delayMs(), elector.lane, "candidates", () =>
        elector.candidatesChanged(),
      );
    }
  }

  /** The first candidate is chosen once the servers have its acceptance. */
  #offer(session: Session): void {
    const { elector } = session;
    this.scheduler.after(this.delayMs(), elector.lane, "offered", () => {
      if (!session.isAlive || session.isAccepted) return;
      this.ask(elector.lane, "accept", () => {
        if (!session.isAlive || session.isAccepted) return;
        session.isAccepted = true;
        this.scheduler.after(this.delayMs(), elector.lane, "chosen", () => elector.chosen(session));
      });
      this.scheduler.after(RECONNECT_MS, elector.lane, "offer again", () => this.#offer(session));
    });
  }

  /** Any other candidate removes the first one, unless that has accepted. */
  #passOver(first: Session): void {
    this.scheduler.after(ACCEPT_MS, null, "pass over", () => {
      if (!first.isAlive || first.isAccepted) return;
      for (const { elector } of this.#line.slice(1))
        this.scheduler.after(0, elector.lane, "pass over", () =>
          this.ask(elector.lane, "remove", () => first.isAccepted || this.close(first)),
        );
      this.#passOver(first);
    });
  }

  /** Tells a candidate that it was chosen, although it was not. */
  deceive(host: string): boolean {
    const session = this.#line.find(({ elector }) => elector.lane.host.name === host);
    if (session === undefined || session === this.#line[0]) return false;
    this.scheduler.after(1, session.elector.lane, "deceived", () =>
      session.elector.chosen(session),
    );
    return true;
  }

  candidates(): readonly Omit<Candidate, "isSelf">[] {
    return this.#line.map(({ elector, readiness }, at) => ({
      address: elector.address,
      isChosen: at === 0,
      readiness,
    }));
  }
}

export class VirtualElector implements Elector {
  readonly lane: Lane;
  readonly address: string;
  readonly #election: VirtualElection;
  readonly #world: World;
  #listener: ElectorListener | null = null;
  #session: Session | null = null;
  #isChosen = false;
  #isClosed = false;
  #ackedMs = 0;
  #ackedWallMs = 0;
  #generation = 0;

  constructor(election: VirtualElection, lane: Lane, address: string, world: World) {
    this.#election = election;
    this.lane = lane;
    this.address = address;
    this.#world = world;
  }

  async start(listener: ElectorListener): Promise<void> {
    this.#listener = listener;
    this.#connect();
  }

  #later(delayMs: number, label: string, act: () => void): void {
    this.#election.scheduler.after(delayMs, this.lane, label, act);
  }

  #connect(): void {
    if (this.#isClosed) return;
    this.#generation += 1;
    const generation = this.#generation;
    const [sentMs, sentWallMs] = this.#nowMs();
    const again = () => {
      if (this.#generation === generation && this.#session === null) this.#connect();
    };
    // Servers that are away refuse the connection; a cut line is silent.
    const silentMs = this.#election.isAway ? 0 : this.#election.timeoutMs / 2;
    this.#later(silentMs + RECONNECT_MS, "connect again", again);
    this.#election.ask(this.lane, "connect", () => {
      if (this.#generation !== generation || !this.lane.isAlive) return;
      const session = this.#election.open(this);
      this.#later(this.#election.delayMs(), "connected", () => {
        if (this.#generation !== generation) return;
        this.#session = session;
        [this.#ackedMs, this.#ackedWallMs] = [sentMs, sentWallMs];
        this.#ping(session);
        this.#election.ask(this.lane, "close former", () => {
          if (this.#session === session) this.#election.closeFormer(session);
        });
      });
    });
  }

  #nowMs(): readonly [number, number] {
    const { clock } = this.#world;
    return [clock.monotonicMs(), clock.wallMs()];
  }

  #elapsedMs(): number {
    const [nowMs, nowWallMs] = this.#nowMs();
    return Math.max(nowMs - this.#ackedMs, nowWallMs - this.#ackedWallMs);
  }

  #ping(session: Session): void {
    if (this.#session !== session || this.#isClosed) return;
    if (this.#elapsedMs() > this.#election.timeoutMs) {
      this.#lost("no server has answered for the time of a session");
      return;
    }
    const [sentMs, sentWallMs] = this.#nowMs();
    this.#election.ask(this.lane, "ping", () => {
      const { isAlive } = session;
      if (isAlive) this.#election.extend(session);
      this.#later(this.#election.delayMs(), "pong", () => {
        if (this.#session !== session) return;
        if (!isAlive) this.#lost("the session has expired");
        else {
          this.#ackedMs = Math.max(this.#ackedMs, sentMs);
          this.#ackedWallMs = Math.max(this.#ackedWallMs, sentWallMs);
        }
      });
    });
    this.#later(this.#election.timeoutMs / PINGS_IN_SESSION, "ping", () => this.#ping(session));
  }

  #lost(reason: string): void {
    this.#session = null;
    // Notifications for the old session no longer count.
    this.#generation += 1;
    this.#isChosen = false;
    // The journal may be told late. Until then it must ask.
    const { isCalm, random, timeoutMs } = this.#election;
    this.#later(isCalm ? 0.1 : random.skewed(0.1, 2 * timeoutMs), "deposed", () => {
      this.#listener?.onDeposed(reason);
      this.#later(RECONNECT_MS, "stand again", () => this.#connect());
    });
  }

  /** A server's notification, which may be old. */
  chosen(session: Session): void {
    if (this.#isClosed || this.#isChosen) return;
    // The answer to the session's connection request may still be on its way.
    if (this.#session !== session) {
      if (this.#session === null && session.isAlive)
        this.#later(RECONNECT_MS, "chosen", () => this.chosen(session));
      return;
    }
    this.#isChosen = true;
    this.#listener?.onChosen();
  }

  candidatesChanged(): void {
    if (!this.#isClosed) this.#listener?.onCandidates();
  }

  confirm(): Promise<boolean> {
    const [session, election] = [this.#session, this.#election];
    if (!this.#isChosen || session === null || election.isAway) return Promise.resolve(false);
    return new Promise((resolve) => {
      election.ask(this.lane, "confirm", () => {
        const { isAlive } = session;
        this.#later(election.delayMs(), "confirmed", () => resolve(isAlive));
      });
      this.#later(election.timeoutMs / 2, "unconfirmed", () => resolve(false));
    });
  }

  async announce(): Promise<void> {
    const { random } = this.#election;
    if (this.#election.isAway || (!this.#election.isCalm && random.chance(0.1)))
      throw new RockpoolError("UNAVAILABLE", "No server answers", "It is tried again");
  }

  async resign(): Promise<void> {
    const session = this.#session;
    if (session === null) return;
    this.#election.ask(this.lane, "resign", () => this.#election.close(session));
    this.#session = null;
    this.#isChosen = false;
    this.#later(0.1, "resigned", () => {
      if (!this.#isClosed) this.#lost("it resigned");
    });
  }

  candidates(): readonly Candidate[] {
    return this.#election
      .candidates()
      .map((each) => ({ ...each, isSelf: each.address === this.address }));
  }

  publish(readiness: Readiness): void {
    const session = this.#session;
    if (session === null || session.readiness === readiness) return;
    this.#election.ask(this.lane, "publish", () => {
      session.readiness = readiness;
    });
  }

  lost(): readonly string[] {
    return [];
  }

  async forget(): Promise<void> {}

  async close(): Promise<void> {
    const session = this.#session;
    this.#isClosed = true;
    this.#listener = null;
    if (session !== null)
      this.#election.ask(this.lane, "close", () => this.#election.close(session));
  }
}
