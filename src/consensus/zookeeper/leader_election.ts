/**
 * Stands for election among the masters until it is closed. masters.ts and roster.ts describe the
 * nodes.
 *
 * - A candidate is chosen when no node has a lower number than its own. Numbers rise, so it stays
 *   chosen until its node is gone: with its session, by {@link LeaderElection.resign}, or because
 *   somebody removed it.
 * - It first *accepts*, by a write to its node. Until then the others may remove that node, so a
 *   dead standby holds up nobody for its session. Candidates without an entry in the roster may be
 *   of a release that does not accept, and are never removed.
 * - Each candidate watches the whole list, not only its predecessor as in the usual recipe, because
 *   every master shows the candidates. With a few masters that causes no flood of requests.
 * - *A lost connection* has no effect while the session lives. *An expired session* ends the
 *   leadership. A new session is opened, with growing pauses, and the candidate stands behind all
 *   others. The servers may keep the old session, above all after their own outage, so the
 *   candidate removes its nodes.
 * - The answer to `create` may get lost. Then the node is searched by its unique name before
 *   another one is created.
 * - A starting process removes the nodes of an earlier one with the same address. That one must be
 *   dead, since the port is free, and otherwise its session would delay everybody. This is done
 *   only once, so that two masters with the same address by mistake do not remove each other for
 *   ever.
 * - A leader's address is published in one transaction with a check that its candidate's node still
 *   exists. So a deposed master that does not know it yet cannot appear as the leader.
 * - When somebody removes a candidate's node or a leader's address, even with the paths above them,
 *   that master is deposed and stands again, which creates the paths.
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { jittered } from "../../base/common/backoff.ts";
import { ignoring, isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { World } from "../../base/world/ports.ts";
import { Latch, Pauses, within } from "../../base/world/waiting.ts";
import type { Candidate, Elector, ElectorListener, Readiness } from "../ufs_journal/elector.ts";
import { parseConnectString } from "./connect_string.ts";
import { createCandidate, type JournalMark } from "./journal_mark.ts";
import {
  type Contestant,
  candidateName,
  contestantsIfAny,
  encodeAddress,
  type MasterPaths,
  readContestants,
} from "./masters.ts";
import { type ErrorCode, isZooKeeperError, type Step } from "./protocol.ts";
import { Roster, type RosterEntry } from "./roster.ts";
import { ANY_VERSION, ZooKeeper } from "./zookeeper.ts";

export type ElectionEvent =
  | { readonly kind: "zookeeperConnected"; readonly server: string }
  | { readonly kind: "zookeeperDisconnected"; readonly reason: string }
  | { readonly kind: "zookeeperSessionEnded"; readonly reason: string }
  | { readonly kind: "standing"; readonly node: string }
  | { readonly kind: "predecessorRemoved"; readonly node: string }
  | { readonly kind: "passedOver"; readonly address: string }
  | { readonly kind: "chosen"; readonly node: string }
  | { readonly kind: "deposed"; readonly reason: string }
  | { readonly kind: "announced"; readonly path: string }
  | { readonly kind: "rosterRefused"; readonly reason: string }
  | { readonly kind: "electionFailing"; readonly reason: string };

export type LeaderElectionOptions = MasterPaths & {
  /** "host1:2181,host2:2181/chroot" */
  readonly connect: string;
  /** "host:port" of this master's RPC port, as clients and workers reach it. */
  readonly address: string;
  readonly sessionTimeoutMs: number;
  /** How long `start` waits for a server. */
  readonly connectionTimeoutMs: number;
  readonly world: World;
  /**
   * Up to eight hex digits that identify this machine and its last boot. Only nodes with them can
   * belong to an earlier process of this master.
   */
  readonly machine?: string;
  /** The journal that all candidates must share. */
  readonly journal?: JournalMark;
  readonly onEvent?: (event: ElectionEvent) => void;
};

type Candidacy = {
  readonly keeper: ZooKeeper;
  /** Opens when there is something to check. */
  readonly news: Latch;
  /** Name of the candidate's node; null before it stands, and when it must stand again. */
  node: string | null;
  /**
   * Prefix of a node that may have been created without an answer. It is searched before another
   * one is created.
   */
  unknown: string | null;
  isChosen: boolean;
  /** Whether its address was published since it was chosen. */
  isAnnounced: boolean;
  /** Called to resolve the calls of `resign`. */
  resigning: (() => void)[];
  contestants: ReadonlyMap<string, Contestant>;
  /** The node whose acceptance was awaited last. */
  awaited: string | null;
  /** The readiness that this session has written to the roster. */
  published: Readiness | null;
  /** Whether the servers deny this session access to the roster. */
  isRosterRefused: boolean;
};

/** Older sessions have expired on the servers, too, since these granted so many new ones. */
const FORMER_SESSIONS_MAX = 16;
/** How long the first candidate has to accept. */
const ACCEPT_MS = 500;
/** The version of a node that was never written. */
const UNACCEPTED = 0;
const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 5000;
const ANNOUNCE_PAUSE_MIN_MS = 20;
const ANNOUNCE_PAUSE_MAX_MS = 500;
/** Errors that come from broken connections, and from nodes that appear and disappear. */
const PASSING: readonly ErrorCode[] = ["CONNECTIONLOSS", "NONODE", "NODEEXISTS"];

export class LeaderElection implements Elector {
  readonly #options: LeaderElectionOptions;
  readonly #world: World;
  readonly #pauses: Pauses;
  #listener: ElectorListener | null = null;
  #candidacy: Candidacy | null = null;
  #candidates: readonly Candidate[] = [];
  readonly #roster: Roster;
  #readiness: Readiness = "starting";
  #lost: readonly string[] = [];
  #formerSessions: readonly bigint[] = [];
  #isClosed = false;
  #hasStood = false;
  #why = "no server was reached yet";
  /** Why this master may not stand beside the others, when that was the last trouble. */
  #refusal: RockpoolError | null = null;
  #run: Promise<void> | null = null;
  /** Settles `start` once the first candidacy stands or fails. */
  #onStanding: (error: RockpoolError | null) => void = () => {};

  /** @throws RockpoolError INVALID_ARGUMENT for an invalid connect string */
  constructor(options: LeaderElectionOptions) {
    parseConnectString(options.connect);
    this.#options = options;
    this.#world = options.world;
    this.#roster = new Roster(options.electionPath, options.journal?.group ?? "");
    this.#pauses = new Pauses(options.world.timers);
  }

  /**
   * Resolves when this master stands for election.
   * @throws RockpoolError UNAVAILABLE when no server answers within the connection timeout;
   * FAILED_PRECONDITION when the others have another journal; UNAUTHENTICATED, PERMISSION_DENIED
   */
  async start(listener: ElectorListener): Promise<void> {
    invariant(this.#run === null, "an election is started once");
    this.#listener = listener;
    const { connect, connectionTimeoutMs } = this.#options;
    const standing = new Promise<void>((resolve, reject) => {
      this.#onStanding = (error) => (error === null ? resolve() : reject(error));
    });
    // Nodes of dead masters may go within the timeout.
    const late = () =>
      this.#refusal ??
      new RockpoolError(
        "UNAVAILABLE",
        `ZooKeeper (${connect}) does not answer within ${connectionTimeoutMs} ms: ${this.#why}`,
        "Start ZooKeeper before the masters, and check alluxio.zookeeper.address",
      );
    this.#run = this.#stay();
    try {
      await within(standing, connectionTimeoutMs, late, this.#world);
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /**
   * Checks the node in a transaction, which needs a quorum. A read, even after `sync`, may be
   * answered by a server that was paused together with this master.
   */
  async confirm(): Promise<boolean> {
    const candidacy = this.#candidacy;
    if (candidacy?.isChosen !== true || candidacy.keeper.state !== "connected") return false;
    const { keeper, node } = candidacy;
    const path = `${this.#options.electionPath}/${node}`;
    try {
      await keeper.multi([{ kind: "check", path, version: ANY_VERSION }]);
      return true;
    } catch (error) {
      if (isZooKeeperError(error)) return false;
      throw error;
    }
  }

  candidates(): readonly Candidate[] {
    return this.#candidates;
  }

  publish(readiness: Readiness): void {
    if (readiness === this.#readiness) return;
    this.#readiness = readiness;
    this.#candidacy?.news.open();
  }

  lost(): readonly string[] {
    return this.#lost;
  }

  async forget(address: string): Promise<void> {
    const keeper = this.#candidacy?.keeper;
    if (keeper === undefined)
      throw new RockpoolError("UNAVAILABLE", "This master has no ZooKeeper session", "Try again");
    await this.#roster.remove(keeper, address);
    this.#lost = this.#lost.filter((each) => each !== address);
  }

  /**
   * Publishes this leader's address for clients. Retries while this master is chosen, because it
   * can serve nobody before that.
   * @throws RockpoolError ABORTED when it is no longer chosen
   */
  async announce(): Promise<void> {
    const candidacy = this.#candidacy;
    const path = `${this.#options.leaderPath}/${this.#options.address}`;
    const node = candidacy?.node ?? null;
    for (
      let pauseMs = ANNOUNCE_PAUSE_MIN_MS;
      ;
      pauseMs = Math.min(2 * pauseMs, ANNOUNCE_PAUSE_MAX_MS)
    ) {
      // If it was chosen again meanwhile, that is another leadership, in which it may not serve
      // yet.
      if (candidacy === null || !candidacy.isChosen || node === null || candidacy.node !== node)
        throw new RockpoolError(
          "ABORTED",
          `${this.#options.address} is chosen no more, and cannot be announced as the leader`,
        );
      try {
        await this.#makeKnown(candidacy.keeper, node, path);
        candidacy.isAnnounced = candidacy.isChosen && candidacy.node === node;
        candidacy.news.open(); // the next look watches the address
        this.#options.onEvent?.({ kind: "announced", path });
        return;
      } catch (error) {
        if (!isZooKeeperError(error)) throw error;
        if (!PASSING.includes(error.code))
          this.#options.onEvent?.({ kind: "electionFailing", reason: error.message });
        await this.#pauses.wait(jittered(pauseMs, this.#world.random.uint32()));
      }
    }
  }

  resign(): Promise<void> {
    const candidacy = this.#candidacy;
    if (candidacy === null || this.#isClosed) return Promise.resolve();
    return this.#resign(candidacy, "it resigned");
  }

  #resign(candidacy: Candidacy, reason: string): Promise<void> {
    this.#depose(candidacy, reason);
    return new Promise((resolve) => {
      candidacy.resigning.push(resolve);
      candidacy.news.open();
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const candidacy = this.#candidacy;
    if (candidacy !== null) {
      this.#depose(candidacy, "it was closed");
      // Requests are carried out in order. If this one fails, the master is reported as lost.
      if (this.#hasStood)
        this.#roster.remove(candidacy.keeper, this.#options.address).catch(ignoring());
      // Ends the session and its nodes.
      await candidacy.keeper.close();
      candidacy.news.open();
    }
    this.#pauses.end();
    await this.#run;
  }

  /** Opens one session after the other. */
  async #stay(): Promise<void> {
    for (let pauseMs = PAUSE_MIN_MS; !this.#isClosed;) {
      const openedMs = this.#world.clock.monotonicMs();
      const candidacy = this.#open();
      await this.#campaign(candidacy);
      await this.#leave(candidacy);
      const lastedMs = this.#world.clock.monotonicMs() - openedMs;
      pauseMs = lastedMs > PAUSE_MAX_MS ? PAUSE_MIN_MS : Math.min(2 * pauseMs, PAUSE_MAX_MS);
      if (!this.#isClosed) await this.#pauses.wait(jittered(pauseMs, this.#world.random.uint32()));
    }
  }

  #open(): Candidacy {
    const { connect, sessionTimeoutMs, world, onEvent } = this.#options;
    const news = new Latch();
    const keeper = new ZooKeeper({
      connect,
      sessionTimeoutMs,
      world,
      onState: (state, reason) => {
        if (state === "connected") {
          onEvent?.({ kind: "zookeeperConnected", server: reason });
          this.#pauses.wake();
        } else if (state === "connecting") onEvent?.({ kind: "zookeeperDisconnected", reason });
        else if (state !== "closed") {
          onEvent?.({ kind: "zookeeperSessionEnded", reason });
          this.#depose(candidacy, `its ZooKeeper session ended: ${reason}`);
        }
        news.open();
      },
    });
    const candidacy: Candidacy = {
      keeper,
      news,
      node: null,
      unknown: null,
      isChosen: false,
      isAnnounced: false,
      resigning: [],
      contestants: new Map(),
      awaited: null,
      published: null,
      isRosterRefused: false,
    };
    this.#candidacy = candidacy;
    return candidacy;
  }

  /** Stands for election until the session ends. */
  async #campaign(candidacy: Candidacy): Promise<void> {
    const { keeper, news } = candidacy;
    let pauseMs = PAUSE_MIN_MS;
    while (!this.#isClosed && isLiving(keeper)) {
      try {
        news.close();
        if (candidacy.resigning.length > 0) await this.#withdraw(candidacy);
        if (candidacy.node === null) await this.#stand(candidacy);
        await this.#look(candidacy);
        pauseMs = PAUSE_MIN_MS;
        if (candidacy.node !== null) await news.wait();
      } catch (error) {
        if (!(error instanceof RockpoolError)) throw error;
        this.#why = messageOf(error);
        this.#refusal = isRockpoolError(error, "FAILED_PRECONDITION") ? error : null;
        if (!isLiving(keeper)) break;
        this.#options.onEvent?.({ kind: "electionFailing", reason: error.message });
        if (isZooKeeperError(error, "NOAUTH", "INVALIDACL")) this.#onStanding(error);
        await this.#pauses.wait(jittered(pauseMs, this.#world.random.uint32()));
        pauseMs = Math.min(2 * pauseMs, PAUSE_MAX_MS);
      }
    }
    if (keeper.state === "authFailed")
      this.#onStanding(new RockpoolError("UNAUTHENTICATED", this.#why));
  }

  async #leave(candidacy: Candidacy): Promise<void> {
    this.#depose(candidacy, "its ZooKeeper session ended");
    const { keeper } = candidacy;
    if (keeper.sessionId !== 0n)
      this.#formerSessions = [...this.#formerSessions, keeper.sessionId].slice(
        -FORMER_SESSIONS_MAX,
      );
    // Without a session, this master has no node, and cannot know who is chosen.
    if (!this.#isClosed)
      this.#tell(
        this.#candidates.map((each) => ({ ...each, isSelf: false, isChosen: false })),
        this.#lost,
      );
    await keeper.close();
    this.#candidacy = null;
    for (const resolve of candidacy.resigning.splice(0)) resolve();
  }

  async #stand(candidacy: Candidacy): Promise<void> {
    const { keeper } = candidacy;
    const { electionPath, leaderPath } = this.#options;
    await keeper.ensurePath(electionPath);
    await keeper.ensurePath(leaderPath);
    if (!this.#hasStood) await this.#removePredecessors(candidacy);
    const node = await this.#create(candidacy);
    candidacy.node = node;
    this.#hasStood = true;
    this.#options.onEvent?.({ kind: "standing", node: `${electionPath}/${node}` });
    this.#onStanding(null);
  }

  async #removePredecessors({ keeper, unknown }: Candidacy): Promise<void> {
    const { electionPath, leaderPath, address, machine = "" } = this.#options;
    for (const { name, address: other } of await readContestants(keeper, electionPath)) {
      if (other !== address || (unknown !== null && name.startsWith(unknown))) continue;
      // The address may have moved here from another machine where that master still runs. Its
      // session ends by itself.
      if (!name.startsWith(`_c_${machine.slice(0, 8)}`)) continue;
      const node = `${electionPath}/${name}`;
      // The address is removed first, so that no more clients are sent there.
      await removed(keeper, `${leaderPath}/${address}`);
      await removed(keeper, node);
      this.#options.onEvent?.({ kind: "predecessorRemoved", node });
    }
  }

  /** Creates the node. @returns its name, even if the answer to an earlier creation was lost */
  async #create(candidacy: Candidacy): Promise<string> {
    const { electionPath, address, journal } = this.#options;
    const { keeper } = candidacy;
    if (candidacy.unknown !== null) {
      // The current server may lag behind the one that created the node.
      await keeper.sync(electionPath);
      const { unknown } = candidacy;
      const { names } = await keeper.getChildren(electionPath);
      const mine = names.find((name) => name.startsWith(unknown));
      candidacy.unknown = null;
      if (mine !== undefined) return mine;
    }
    const prefix = candidateName(uuidOf(this.#world, this.#options.machine));
    candidacy.unknown = prefix;
    const path =
      journal === undefined
        ? await keeper.create(`${electionPath}/${prefix}`, encodeAddress(address), {
            isEphemeral: true,
            isSequential: true,
          })
        : await createCandidate(keeper, { electionPath, name: prefix, address }, journal);
    candidacy.unknown = null;
    return path.slice(electionPath.length + 1);
  }

  /**
   * Removes the nodes of one of this master's sessions. The published address goes first, so that
   * no more clients are sent here.
   */
  async #removeNodes(keeper: ZooKeeper, session: bigint, node: string | null): Promise<void> {
    const { electionPath, leaderPath, address } = this.#options;
    const known = `${leaderPath}/${address}`;
    const stat = await keeper.exists(known);
    if (stat?.ephemeralOwner === session) await removed(keeper, known);
    if (node !== null) await removed(keeper, `${electionPath}/${node}`);
  }

  /** Stands again behind all others. */
  async #withdraw(candidacy: Candidacy): Promise<void> {
    const { keeper, node } = candidacy;
    await this.#removeNodes(keeper, keeper.sessionId, node);
    candidacy.node = null;
    await this.#stand(candidacy);
    for (const resolve of candidacy.resigning.splice(0)) resolve();
  }

  async #look(candidacy: Candidacy): Promise<void> {
    const { keeper, news } = candidacy;
    const { electionPath, leaderPath, address } = this.#options;
    const contestants = await contestantsIfAny(
      keeper,
      electionPath,
      news.open,
      candidacy.contestants,
    );
    candidacy.contestants = new Map(contestants.map((each) => [each.name, each]));
    // Each removal causes another look.
    for (const { name, session } of contestants)
      if (this.#formerSessions.includes(session)) {
        await this.#removeNodes(keeper, session, name);
        this.#options.onEvent?.({ kind: "predecessorRemoved", node: `${electionPath}/${name}` });
      }
    // Read second: a master that closes leaves the roster first, and so never appears as lost.
    const roster = await this.#syncRoster(candidacy);
    const isHidden =
      candidacy.isAnnounced &&
      (await keeper.exists(`${leaderPath}/${address}`, news.open)) === null;
    // While it closes, its session and its node are still there.
    if (this.#isClosed || !isLiving(keeper)) return;
    this.#tell(
      candidatesOf(contestants, roster, candidacy.node),
      [...roster.keys()].filter((known) => !contestants.some((each) => each.address === known)),
    );
    if (candidacy.resigning.length > 0) return;
    const [first] = contestants;
    const at = contestants.findIndex(({ name }) => name === candidacy.node);
    if (at === -1) {
      this.#depose(candidacy, "somebody removed its node from ZooKeeper");
      candidacy.node = null;
      await this.#withdraw(candidacy);
    } else if (isHidden) {
      void this.#resign(candidacy, "somebody removed its address from ZooKeeper"); // never rejects
    } else if (at === 0) await this.#accept(candidacy);
    else if (first !== undefined && roster.get(first.address)?.session === first.session)
      void this.#passOver(candidacy, first); // it handles ZooKeeper's errors
  }

  /** Removes the node of the first candidate, unless that accepts in time. */
  async #passOver(candidacy: Candidacy, { name, address }: Contestant): Promise<void> {
    if (candidacy.awaited === name) return;
    candidacy.awaited = name;
    await this.#pauses.wait(ACCEPT_MS);
    if (this.#isClosed) return;
    try {
      await candidacy.keeper.delete(`${this.#options.electionPath}/${name}`, UNACCEPTED);
      this.#options.onEvent?.({ kind: "passedOver", address });
    } catch (error) {
      if (!isZooKeeperError(error)) throw error;
      if (error.code !== "CONNECTIONLOSS") return;
      candidacy.awaited = null;
      candidacy.news.open();
    }
  }

  async #accept(candidacy: Candidacy): Promise<void> {
    if (candidacy.isChosen) return;
    const { keeper } = candidacy;
    const node = `${this.#options.electionPath}/${candidacy.node}`;
    try {
      await keeper.setData(node, encodeAddress(this.#options.address));
    } catch (error) {
      if (isZooKeeperError(error, "NONODE")) return; // it was too late, and the next look sees that
      throw error;
    }
    if (this.#isClosed || !isLiving(keeper) || candidacy.resigning.length > 0) return;
    candidacy.isChosen = true;
    this.#options.onEvent?.({ kind: "chosen", node });
    this.#call((listener) => listener.onChosen());
  }

  #depose(candidacy: Candidacy, reason: string): void {
    if (!candidacy.isChosen) return;
    candidacy.isChosen = false;
    candidacy.isAnnounced = false;
    this.#options.onEvent?.({ kind: "deposed", reason });
    this.#call((listener) => listener.onDeposed(reason));
  }

  /** Writes this master's entry if it has changed, and reads all. The election works without. */
  async #syncRoster(candidacy: Candidacy): Promise<ReadonlyMap<string, RosterEntry>> {
    const { keeper, news } = candidacy;
    const { address } = this.#options;
    const readiness = this.#readiness;
    if (candidacy.isRosterRefused || this.#isClosed) return new Map();
    try {
      if (candidacy.published !== readiness) await this.#roster.write(keeper, address, readiness);
      candidacy.published = readiness;
      const roster = await this.#roster.read(keeper, news.open);
      if (roster.has(address) || this.#isClosed) return roster;
      await this.#roster.write(keeper, address, readiness); // somebody has removed the entry
      return await this.#roster.read(keeper, news.open);
    } catch (error) {
      if (!isZooKeeperError(error, "NOAUTH", "INVALIDACL")) throw error;
      candidacy.isRosterRefused = true;
      this.#options.onEvent?.({ kind: "rosterRefused", reason: error.message });
      return new Map();
    }
  }

  #tell(candidates: readonly Candidate[], lost: readonly string[]): void {
    if (isDeepStrictEqual([candidates, lost], [this.#candidates, this.#lost])) return;
    this.#candidates = candidates;
    this.#lost = lost;
    this.#call((listener) => listener.onCandidates());
  }

  /**
   * Calls the listener later, in order. Never directly, because a call such as `confirm` may
   * have discovered the end of the session.
   */
  #call(tell: (listener: ElectorListener) => void): void {
    const listener = this.#listener;
    if (listener !== null) queueMicrotask(() => tell(listener));
  }

  async #makeKnown(keeper: ZooKeeper, node: string, path: string): Promise<void> {
    const { electionPath, leaderPath, address } = this.#options;
    const stat = await keeper.exists(path);
    const { names } = await keeper.getChildren(leaderPath).catch(async (error: unknown) => {
      if (isZooKeeperError(error, "NONODE")) await keeper.ensurePath(leaderPath);
      throw error;
    });
    const isKnown = stat?.ephemeralOwner === keeper.sessionId && names.length === 1;
    const check: Step = {
      kind: "check",
      path: `${electionPath}/${node}`,
      version: ANY_VERSION,
    };
    if (isKnown) {
      await keeper.multi([check]);
      return;
    }
    const steps: Step[] = [
      check,
      ...names.map(
        (name): Step => ({ kind: "delete", path: `${leaderPath}/${name}`, version: ANY_VERSION }),
      ),
      { kind: "create", path, data: encodeAddress(address), isEphemeral: true },
    ];
    await keeper.multi(steps);
  }
}

function candidatesOf(
  contestants: readonly Contestant[],
  roster: ReadonlyMap<string, RosterEntry>,
  ownNode: string | null,
): readonly Candidate[] {
  return contestants.map(({ name, address, session }, at) => {
    const entry = roster.get(address);
    const readiness = entry?.session === session ? entry.readiness : null;
    return { address, isSelf: name === ownNode, isChosen: at === 0, readiness };
  });
}

function isLiving(keeper: ZooKeeper): boolean {
  return keeper.state === "connected" || keeper.state === "connecting";
}

async function removed(keeper: ZooKeeper, path: string): Promise<void> {
  try {
    await keeper.delete(path);
  } catch (error) {
    if (!isZooKeeperError(error, "NONODE")) throw error;
  }
}

/** @param machine first digits of the UUID, at most eight */
function uuidOf({ random }: World, machine = ""): string {
  const digits = () => random.uint32().toString(16).padStart(8, "0");
  const hex = `${machine.slice(0, 8)}${digits()}${digits()}${digits()}${digits()}`.slice(0, 32);
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, "$1-$2-$3-$4-$5");
}
