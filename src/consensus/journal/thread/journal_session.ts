/**
 * The parts of a journal that exist while its disk can be written: the log, Raft's core, and the
 * connections to the peers.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { LogIndex } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import type { World } from "../../../base/world/ports.ts";
import { RaftCore } from "../../raft/core.ts";
import { encodeMembership, NOBODY } from "../../raft/membership.ts";
import type { Membership, Raft, RaftConfig, StatePosition } from "../../raft/messages.ts";
import type { MemberStatus, ThreadOptions, ThreadStatus } from "../api/journal_protocol.ts";
import { foundersOf, memberIdOf } from "../api/member_ids.ts";
import type { CreateTransport, PeerHandlers, PeerTransport } from "../api/peer_transport.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint_store.ts";
import type { BatchCodec } from "../log/batch_codec.ts";
import type { JournalFileSystem } from "../log/file_system.ts";
import type { Crc32c } from "../log/record.ts";
import { openWal, type Wal } from "../log/wal.ts";
import type { WalFailure } from "../log/wal_failure.ts";
import type { WalEvent } from "../log/wal_options.ts";
import type { JournalIdentity, PeerPins } from "../members/journal_folder.ts";
import { type InForce, MembershipGate } from "../members/membership_gate.ts";

export type Session = {
  readonly raft: Raft;
  readonly wal: Wal;
  readonly transport: PeerTransport;
  readonly gate: MembershipGate;
  /** The current membership. */
  inForce: InForce;
  /** Tells the disk whether this master has peers (disk_writer.ts). */
  readonly tellDisk: (membership: Membership) => void;
  /** Tells the disk whether anything waits for it (file_system.ts). */
  readonly awaitDisk: (isAwaited: boolean) => void;
};

export type SessionOptions = {
  readonly thread: ThreadOptions;
  readonly identity: JournalIdentity;
  readonly pins: PeerPins;
  readonly checkpoints: CheckpointStore;
  /** Position of the state. Damaged entries of the log before it are not needed. */
  readonly state: StatePosition;
  /** Why the newest checkpoint did not replace the state; null when it did, or was not needed. */
  readonly stateRefusal: RockpoolError | null;
  /**
   * Resolves when the state would be at or after `index` even after a power cut. Called before the
   * log drops earlier entries.
   */
  readonly secureState: (index: LogIndex) => Promise<void>;
  /** Last entry that was sent to the main thread, which has applied it or will. */
  readonly appliedIndex: LogIndex;
  /**
   * True when the disk must have space for another segment. Otherwise this master might lead for a
   * moment only.
   */
  readonly needsSpace: boolean;
  readonly fileSystem: JournalFileSystem;
  readonly crc32c: Crc32c;
  readonly batches?: BatchCodec | undefined;
  readonly world: World;
  readonly createTransport: CreateTransport;
  readonly onWalEvent: (event: WalEvent) => void;
  readonly onWalFailure: (failure: WalFailure) => void;
  readonly handlers: Omit<PeerHandlers, "readCheckpoint">;
};

/** The disk is still full. */
export class NoSpaceError extends Error {
  override readonly name = "NoSpaceError";
}

export function foundersIn(identity: JournalIdentity): Membership {
  return identity.standing === "founder" ? foundersOf(identity.founders) : NOBODY;
}

/** Recovers the log and creates the transport. Nothing runs yet. */
export async function openSession(options: SessionOptions): Promise<Session> {
  const { thread, identity, checkpoints, state, crc32c, fileSystem, world } = options;
  const { folder, segmentBytes, cacheBytesMax } = thread;
  const { memberId, incarnation, groupId } = identity;
  const wal = await openWal({
    fileSystem,
    folder,
    owner: { memberId, incarnation, groupId },
    membership: foundersIn(identity),
    covered: state,
    secured: securedBy(checkpoints),
    beforeShortening: options.secureState,
    crc32c,
    batches: options.batches,
    timers: world.timers,
    clock: world.clock,
    segmentBytes,
    cacheBytesMax,
    onEvent: options.onWalEvent,
    onFailure: options.onWalFailure,
  });
  try {
    if (options.needsSpace && !(await wal.hasSpare()))
      throw new NoSpaceError("No room for a segment");
    checkState(wal, options);
    wal.setSnapshot(checkpoints.newest()?.snapshot ?? null);
    const raft = new RaftCore(raftConfig(options), wal, world.random);
    const session = joined(options, wal, raft);
    await session.transport.start();
    return session;
  } catch (error) {
    await wal.abandon();
    throw error;
  }
}

function securedBy(checkpoints: CheckpointStore): StatePosition | null {
  const newest = checkpoints.newest();
  if (newest === null) return null;
  const { index, term, membership } = newest.snapshot;
  return { index, term, membership: encodeMembership(membership) };
}

function joined(options: SessionOptions, wal: Wal, raft: Raft): Session {
  const { thread, identity, pins, checkpoints, handlers } = options;
  const { address, addresses, bindHost, bindPort } = thread;
  const late: { session: Session | null } = { session: null };
  // Raft's core is the source: it may know of a later commit than the one on the disk, and reports
  // only changes.
  const inForce = inForceAt(wal, raft.status().commitIndex);
  const gate = new MembershipGate({
    identity,
    pins,
    founders: identity.founders,
    hasHistory: () => wal.hardState.term > 0 || wal.lastIndex() > 0,
    inForce: () => late.session?.inForce ?? inForce,
  });
  const transport = options.createTransport(
    {
      address,
      bindHost,
      bindPort,
      seeds: addresses.filter((each) => each !== address),
      greeting: (to) => gate.greeting(to),
    },
    {
      ...handlers,
      readCheckpoint: (position, offsetBytes, lengthBytes) =>
        checkpoints.readPart(position, offsetBytes, lengthBytes),
    },
  );
  transport.setMembership(inForce.membership);
  const tellDisk = ({ addresses }: Membership) =>
    options.fileSystem.setAlone?.(addresses.size === 1 && addresses.has(identity.memberId));
  tellDisk(inForce.membership);
  const awaitDisk = (isAwaited: boolean) => options.fileSystem.setAwaited?.(isAwaited);
  const session = { raft, wal, transport, gate, inForce, tellDisk, awaitDisk };
  late.session = session;
  return session;
}

/** The newest membership that is certainly committed. */
function inForceAt(wal: Wal, committed: number): InForce {
  const found = wal.memberships().findLast(({ index }, at) => at === 0 || index <= committed);
  invariant(found !== undefined, "a log begins with a membership");
  return found;
}

/**
 * True when the log shows that this master was a member and was removed. A joiner may find
 * memberships in the log that are older than its own.
 */
export function wasRemoved(
  { wal, inForce, gate }: Session,
  { standing, memberId }: JournalIdentity,
): boolean {
  if (inForce.membership.addresses.has(memberId)) return false;
  if (standing === "founder") return true;
  const { memberAsOf } = gate.greeting(null);
  if (memberAsOf !== null && memberAsOf <= inForce.index) return true;
  return wal
    .memberships()
    .some(({ index, membership }) => index < inForce.index && membership.addresses.has(memberId));
}

function checkState(wal: Wal, { state, thread, stateRefusal }: SessionOptions): void {
  const { index } = state;
  const { folder } = thread;
  const [firstIndex, lastIndex] = [wal.firstIndex(), wal.lastIndex()];
  if (index < firstIndex - 1)
    throw (
      stateRefusal ??
      new RockpoolError(
        "DATA_LOSS",
        `The metadata holds entries through ${index}, the journal in ${folder} begins with entry ${firstIndex}, and no sound checkpoint lies between`,
        "If other masters are up, move the journal and metadata folders of this one away, run `bin/rockpool journal format` on it, and start it: it joins them anew; if it is the only one, restore a backup",
      )
    );
  if (index <= lastIndex) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The metadata store has applied entry ${index}, and the journal in ${folder} holds entries ${firstIndex} to ${lastIndex}: they do not belong together`,
    "Restore the journal folder and the metadata folder from one moment, or remove the metadata folder to build it anew from the journal",
  );
}

function raftConfig({ thread, identity, appliedIndex, world }: SessionOptions): RaftConfig {
  const { tickMs, heartbeatMs, electionMinMs, electionMaxMs } = thread.timings;
  const { silenceMinMs = electionMinMs, silenceMaxMs = silenceMinMs } = thread.timings;
  const ticks = (ms: number) => Math.max(1, Math.round(ms / tickMs));
  return {
    id: identity.memberId,
    appliedIndex,
    electionTicksMin: ticks(electionMinMs),
    electionTicksMax: ticks(electionMaxMs),
    silenceTicksMin: ticks(silenceMinMs),
    silenceTicksMax: ticks(silenceMaxMs),
    termMin: () => Math.floor(world.clock.wallMs() / 1000),
    heartbeatTicks: ticks(heartbeatMs),
    areCommitsToldLater: true,
    areReadsAskedNearby: true,
    areAppendsThrifty: true,
    ...thread.replication,
  };
}

/** The status for the main thread. */
export function statusOf(
  session: Session,
  self: MemberStatus["id"],
  silenceMaxMs: number,
): ThreadStatus {
  const { raft, transport, inForce } = session;
  const { lastIndex, commitIndex, progress, role } = raft.status();
  const { voters, learners, addresses } = inForce.membership;
  const members = [...voters, ...learners].map((id): MemberStatus => {
    const isSelf = id === self;
    const known = progress.find((peer) => peer.id === id)?.matchIndex ?? null;
    return {
      id,
      address: addresses.get(id) ?? "",
      isSelf,
      standing: voters.includes(id) ? "voter" : "learner",
      isAvailable: isSelf || (transport.isConnected(id) && transport.silenceMs(id) <= silenceMaxMs),
      matchIndex: role === "leader" && isSelf ? lastIndex : known,
    };
  });
  return { self, lastIndex, commitIndex, members };
}

/** The status while the members are unknown: it lists the configured addresses. */
export function undecidedStatus({ address, addresses }: ThreadOptions): ThreadStatus {
  const members = addresses.map((each): MemberStatus => {
    const isSelf = each === address;
    const id = memberIdOf(each);
    return { id, address: each, isSelf, standing: "voter", isAvailable: isSelf, matchIndex: null };
  });
  return { self: null, lastIndex: 0, commitIndex: 0, members };
}
