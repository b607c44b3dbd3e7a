/**
 * A cluster of Raft cores for tests: disks are in memory, the network is a list, and the test
 * controls all events. Pure, so that a seed replays a run exactly.
 *
 * On a fake disk, a batch is readable at once, but durable only after `persist`. A crash loses all
 * later batches, except perhaps a prefix that reached the disk without an answer. A {@link Checker}
 * sees all events.
 * @module
 */

import type { LogIndex, MemberId, Term } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { Random } from "../../base/world/ports.ts";
import { RaftCore } from "./core.ts";
import { NOBODY } from "./membership.ts";
import type {
  Entry,
  HardState,
  Membership,
  MembershipChange,
  Message,
  ProposeMembershipResult,
  ProposeResult,
  RaftConfig,
} from "./messages.ts";
import type { MessageBody } from "./outbox.ts";
import { Checker, entriesToApply } from "./testing_checker.ts";
import { type Batch, MemoryStorage, TestNode } from "./testing_node.ts";

/** Small ids for readable tests; real ids are random. */
export function memberId(id: number): MemberId {
  return BigInt(id) as MemberId; // the brand only distinguishes kinds of ids
}

/** Mulberry32: small, fast, and good enough to choose faults. */
export class SeededRandom implements Random {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  uint32(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return (mixed ^ (mixed >>> 14)) >>> 0;
  }

  below(count: number): number {
    return this.uint32() % count;
  }

  chance(probability: number): boolean {
    return this.uint32() < probability * 2 ** 32;
  }
}

/** Creates a membership with addresses. */
export function membershipOf(
  voters: readonly number[],
  learners: readonly number[] = [],
): Membership {
  const addresses = new Map(
    [...voters, ...learners].map((id) => [memberId(id), `host${id}:19200`]),
  );
  return { voters: voters.map(memberId), learners: learners.map(memberId), addresses };
}

const encoder = new TextEncoder();

export type ClusterOptions = {
  readonly voters: number;
  readonly learners?: number;
  readonly seed?: number;
  readonly config?: Partial<RaftConfig>;
  /** Makes every batch durable as soon as it is taken. */
  readonly isDiskInstant?: boolean;
  /** False for tests with invented messages, which may violate Raft's guarantees. */
  readonly isChecked?: boolean;
};

export const TEST_CONFIG: Omit<RaftConfig, "id" | "appliedIndex"> = {
  electionTicksMin: 10,
  electionTicksMax: 20,
  heartbeatTicks: 3,
  inflightEntriesMax: 16,
  inflightBytesMax: 4096,
  appendBytesMax: 1024,
};

export class Cluster {
  readonly nodes: TestNode[];
  readonly membership: Membership;
  readonly checker: Checker;
  readonly random: SeededRandom;
  /** Messages in transit, oldest first. */
  network: Message[] = [];
  isDiskInstant: boolean;
  readonly #config: Partial<RaftConfig>;
  readonly #cutLinks = new Set<string>();
  readonly #presets = new Map<string, Entry>();

  constructor(options: ClusterOptions) {
    const numbers = (from: number, count: number) =>
      Array.from({ length: count }, (_, at) => from + at);
    this.membership = membershipOf(
      numbers(1, options.voters),
      numbers(options.voters + 1, options.learners ?? 0),
    );
    this.random = new SeededRandom(options.seed ?? 1);
    this.#config = options.config ?? {};
    this.isDiskInstant = options.isDiskInstant ?? true;
    this.nodes = [...this.membership.voters, ...this.membership.learners].map(
      (id) => new TestNode(id, this.membership),
    );
    this.checker = new Checker(this.nodes, this.membership, options.isChecked ?? true);
    for (const node of this.nodes) this.restart(node);
  }

  /**
   * Adds a node with an empty disk, which knows no membership, and which no membership contains.
   */
  join(): TestNode {
    const node = new TestNode(memberId(this.nodes.length + 1), NOBODY);
    this.nodes.push(node);
    this.restart(node);
    return node;
  }

  /** The node with this number, starting at 1. */
  node(number: number): TestNode {
    const node = this.nodes[number - 1];
    invariant(node !== undefined, "the cluster has such a node");
    return node;
  }

  core(number: number): RaftCore {
    return this.node(number).live;
  }

  /** The leader of the newest term. */
  leader(): TestNode | null {
    const leaders = this.nodes.filter((node) => node.core?.status().role === "leader");
    leaders.sort((a, b) => b.live.status().term - a.live.status().term);
    return leaders[0] ?? null;
  }

  // — faults —

  cut(from: number, to: number): void {
    this.#cutLinks.add(`${from}>${to}`);
  }
  /** Cuts all links, in both directions, between these nodes and the others. */
  isolate(...numbers: number[]): void {
    for (const inside of numbers)
      for (const outside of this.nodes.map((_, at) => at + 1))
        if (!numbers.includes(outside)) {
          this.cut(inside, outside);
          this.cut(outside, inside);
        }
  }
  heal(): void {
    this.#cutLinks.clear();
  }

  /** @param survivingBatches number of unconfirmed batches that reached the disk */
  crash(node: TestNode, survivingBatches = 0): void {
    for (const batch of node.pending.slice(0, survivingBatches)) this.#write(node, batch);
    node.core = null;
    node.pending = [];
    node.wanted = null;
    node.disk.hardState = { ...node.disk.hardState, commitIndex: node.syncedCommitIndex };
  }

  /**
   * @param appliedIndex last entry that the state machine kept; lower than before only after a
   * power failure
   */
  restart(node: TestNode, appliedIndex = node.appliedIndex): void {
    node.written = node.disk.clone();
    node.pending = [];
    node.appliedEntries.length = appliedIndex;
    node.reads = new Map();
    node.readContext = 0;
    const config = { ...TEST_CONFIG, ...this.#config, id: node.id, appliedIndex };
    node.core = new RaftCore(config, node.written, this.random);
    this.checker.restarted(node);
  }

  /**
   * Damages the disk of a dead node: all entries after `index`, which were not applied, are lost.
   */
  damage(node: TestNode, index: LogIndex): void {
    invariant(node.core === null, "damage is found at a start");
    node.disk.damage(index);
  }

  /** As `damage`, where a leader had overwritten entries. @returns false when it had not */
  damageOverwriting(node: TestNode, appliedIndex: LogIndex): boolean {
    invariant(node.core === null, "damage is found at a start");
    const isDamaged = node.disk.damageOverwriting(appliedIndex);
    node.syncedCommitIndex = Math.min(node.syncedCommitIndex, node.disk.hardState.commitIndex);
    return isDamaged;
  }

  /** Makes a snapshot of the applied state, and trims the log through `index`. */
  trim(node: TestNode, index = node.appliedIndex): void {
    const term = node.written.termOf(node.appliedIndex);
    invariant(term !== undefined, "what was applied last is in the log");
    const { membership } = node.appliedMembership;
    for (const storage of [node.disk, node.written]) {
      storage.newestSnapshot = { index: node.appliedIndex, term, membership };
      storage.trim(index);
    }
  }

  /** Gives the node the snapshot that it requested, if another node has applied that much. */
  install(node: TestNode): void {
    const { wanted } = node;
    invariant(wanted !== null, "a snapshot is installed when it is wanted");
    this.persist(node);
    node.wanted = null;
    node.appliedEntries = [...this.#stateAt(wanted.index)];
    for (const storage of [node.disk, node.written]) {
      storage.resetTo(wanted);
      storage.newestSnapshot = wanted;
    }
    node.live.snapshotInstalled(wanted);
    this.pump(node);
  }

  #stateAt(index: LogIndex): readonly Entry[] {
    const donor = this.nodes.find(({ appliedIndex }) => appliedIndex >= index);
    if (donor !== undefined) return donor.appliedEntries.slice(0, index);
    return this.checker.committedThrough(index);
  }

  failSnapshot(node: TestNode): void {
    node.wanted = null;
    node.live.snapshotFailed();
    this.pump(node);
  }

  /** Restarts a node with a log of these terms, and a matching hard state. */
  preset(number: number, terms: readonly Term[], hardState: Partial<HardState> = {}): void {
    const node = this.node(number);
    node.disk = new MemoryStorage(this.membership);
    node.disk.append(terms.map((term, at) => this.#presetEntry(at + 1, term)));
    node.disk.hardState = { term: terms.at(-1) ?? 0, vote: null, commitIndex: 0, ...hardState };
    node.appliedEntries = [];
    this.restart(node);
  }

  /** Always the same object for an (index, term), as if one leader had created it. */
  #presetEntry(index: LogIndex, term: Term): Entry {
    const key = `${index}/${term}`;
    const payload = encoder.encode(key);
    const entry = this.#presets.get(key) ?? { index, term, kind: "command", payload };
    this.#presets.set(key, entry);
    return entry;
  }

  // — the shell's work —

  /** Takes and processes all requests of the core. */
  pump(node: TestNode): void {
    for (let ready = node.live.takeReady(); ready !== null; ready = node.live.takeReady()) {
      if (ready.hardState !== null) node.written.hardState = ready.hardState;
      this.checker.appending(node, ready.entries[0]);
      node.written.append(ready.entries);
      this.checker.taken(node, ready);
      for (const message of ready.messages) this.network.push(message);
      const { hardState, mustSync, entries, messagesAfterPersist } = ready;
      if (hardState !== null || entries.length > 0 || messagesAfterPersist.length > 0)
        node.pending.push({ hardState, mustSync, entries, messagesAfterPersist });
      if (ready.applyThrough !== null)
        node.appliedEntries.push(...entriesToApply(node, ready.applyThrough));
      for (const { context, index } of ready.readStates) node.reads.set(context, index);
      for (const context of ready.abortedReads) node.reads.set(context, "aborted");
      if (ready.snapshotWanted !== null) node.wanted = ready.snapshotWanted.snapshot;
      if (this.isDiskInstant) this.#persistPending(node, node.pending.length);
    }
  }

  /** Makes the oldest batches durable. */
  persist(node: TestNode, count = node.pending.length): void {
    this.#persistPending(node, count);
    this.pump(node);
  }

  #persistPending(node: TestNode, count: number): void {
    for (const batch of node.pending.splice(0, count)) {
      this.#write(node, batch);
      node.written.promise = node.disk.promise;
      for (const message of batch.messagesAfterPersist) {
        this.checker.sent(node, message);
        this.network.push(message);
      }
      const last = batch.entries.at(-1);
      if (last !== undefined) node.live.persisted({ index: last.index, term: last.term });
    }
  }

  tick(node: TestNode, count = 1): void {
    for (let at = 0; at < count; at += 1) {
      node.live.tick();
      this.pump(node);
    }
  }

  deliver(message: Message): void {
    if (this.#cutLinks.has(`${message.from}>${message.to}`)) return;
    const node = this.nodes[Number(message.to) - 1];
    // A membership may contain a member that does not exist yet.
    if (!node || node.core === null) return;
    node.core.step(message);
    this.pump(node);
  }

  /** Delivers an invented message to its receiver, and returns the answers. */
  ask(from: number, to: number, term: Term, body: MessageBody): readonly Message[] {
    const before = this.network;
    this.network = [];
    this.deliver({ from: memberId(from), to: memberId(to), term, ...body });
    const answers = this.network;
    this.network = before;
    return answers;
  }

  /** Removes and returns the matching messages in transit. */
  take(matches: (message: Message) => boolean): readonly Message[] {
    const taken = this.network.filter(matches);
    this.network = this.network.filter((message) => !matches(message));
    return taken;
  }

  /**
   * Delivers matching messages in order, including those that result. The others stay in transit.
   */
  settleOnly(matches: (message: Message) => boolean): void {
    for (let taken = this.take(matches); taken.length > 0; taken = this.take(matches))
      for (const message of taken) this.deliver(message);
  }

  /** Delivers all messages in order, including those that result, until there are none. */
  settle(): void {
    for (let turn = 0; this.network.length > 0; turn += 1) {
      invariant(turn < 10_000, "a cluster without ticks comes to rest");
      const messages = this.network;
      this.network = [];
      for (const message of messages) this.deliver(message);
    }
  }

  /** One tick on every node, then all resulting messages. */
  round(count = 1): void {
    for (let at = 0; at < count; at += 1) {
      for (const node of this.nodes) if (node.core !== null) this.tick(node);
      this.settle();
    }
  }

  /** Makes one node campaign and win. */
  elect(number: number): void {
    const node = this.node(number);
    for (let at = 0; node.live.status().role !== "leader"; at += 1) {
      invariant(at < 100, "the node wins its election");
      this.tick(node);
      this.settle();
    }
  }

  propose(node: TestNode, ...commands: string[]): ProposeResult {
    const result = node.live.propose(commands.map((command) => encoder.encode(command)));
    this.pump(node);
    return result;
  }

  change(node: TestNode, change: MembershipChange): ProposeMembershipResult {
    const result = node.live.proposeMembership(change);
    this.pump(node);
    return result;
  }

  /** @returns the context of the read, or null when the node does not lead */
  read(node: TestNode): number | null {
    const context = node.readContext + 1;
    node.readContext = context;
    const isAccepted = node.live.readIndex(context) === "accepted";
    if (isAccepted) {
      this.checker.readAsked(node, context);
      node.reads.set(context, "waiting");
    }
    this.pump(node);
    return isAccepted ? context : null;
  }

  #write(node: TestNode, batch: Batch): void {
    if (batch.hardState !== null) node.disk.hardState = batch.hardState;
    node.disk.append(batch.entries);
    this.checker.durable(node, batch.entries);
    if (batch.mustSync) node.syncedCommitIndex = node.disk.hardState.commitIndex;
  }
}
