/**
 * Opens the journal of a master: determines its kind and location, and how this master takes part
 * in it.
 * @module
 */
import { existsSync } from "node:fs";
import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { electionTimes, journalMembership } from "../../base/conf/cluster.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { formatHostPort, parseHostPort } from "../../base/conf/key_spec.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { dialTls, memberTls } from "../../base/conf/security_keys.ts";
import { hasSharedJournal } from "../../base/conf/shared_journal.ts";
import { crc32c } from "../../base/kernels/fallback.ts";
import {
  type ConnectThread,
  exitCodeOf,
  type JournalEvent,
  type JournalTimings,
} from "../../consensus/journal/api/journal_protocol.ts";
import { hex64 } from "../../consensus/journal/api/member_ids.ts";
import { nodeFileSystem } from "../../consensus/journal/log/file_system.ts";
import {
  formattedMsOf,
  readIdentityFile,
  rewoundMsOf,
} from "../../consensus/journal/members/journal_folder.ts";
import { ReplicatedJournal } from "../../consensus/journal/replicated_journal.ts";
import { workerThread } from "../../consensus/journal/thread_port.ts";
import { isFormatted } from "../../consensus/journal/tools/journal_format.ts";
import { AloneElector } from "../../consensus/ufs_journal/alone_elector.ts";
import type { Elector } from "../../consensus/ufs_journal/elector.ts";
import { isUsed, lastRewindMs } from "../../consensus/ufs_journal/identity.ts";
import type { ElectionEvent } from "../../consensus/zookeeper/leader_election.ts";
import type { ApplyResult } from "../../master/commands/apply.ts";
import type { MasterState } from "../../master/commands/state_machine.ts";
import { minimumRulesAdoption, type RulesEvent } from "../../master/leader/rules_adoption.ts";
import { type DaemonContext, StartFailure } from "../daemon.ts";
import { createElector } from "../zookeeper_masters.ts";
import { isLocalHost } from "./format.ts";
import type { JournalCondition } from "./journal_admin.ts";
import type { JournalTimes } from "./journal_times.ts";
import type { MetastoreOwner } from "./metastore_owner.ts";
import { connectShared, openShared, ownRpcAddress, type SharedJournal } from "./shared_journal.ts";

/**
 * Maximum duration of a tick of the election clock, short compared with the timeouts that it
 * measures.
 */
const TICK_MS_MAX = 10;
const TICKS_PER_HEARTBEAT = 5;

function journalTimings(configuration: Configuration): JournalTimings {
  const times = electionTimes(configuration);
  const tickMs = Math.max(
    1,
    Math.min(TICK_MS_MAX, Math.floor(times.heartbeatMs / TICKS_PER_HEARTBEAT)),
  );
  return { tickMs, ...times };
}

/** Log level of each event of the journal; "info" for events that are not listed. */
const JOURNAL_LEVELS = {
  segmentBegun: "debug",
  peerDisconnected: "info",
  peerDied: "info",
  undecided: "info",
  configurationDiffers: "warn",
  tornTailDropped: "warn",
  damageFound: "error",
  damagedSetAside: "warn",
  logBeginsAtState: "warn",
  scrubFoundDamage: "error",
  stalled: "warn",
  checkpointFailed: "warn",
  fetchFailed: "warn",
  checkpointDamaged: "error",
  repairing: "warn",
  repairStuck: "error",
  refusedByPeer: "warn",
  readOnly: "error",
  peerWiped: "error",
  quorumLost: "warn",
  notTakenIn: "warn",
  addressListsDiffer: "warn",
  waitsForMasters: "warn",
  deposed: "warn",
  logMerged: "debug",
  storeTrouble: "warn",
  sharedJournalDamaged: "error",
  fatal: "fatal",
} as const;

/**
 * How this master takes part in its journal: its own address, those of all members, and the
 * connection to the journal.
 */
export type JournalPlace = {
  readonly address: string;
  readonly addresses: readonly string[];
  readonly connect: ConnectThread;
};

/** For a journal that the masters replicate among themselves. */
function embeddedPlace({ configuration, scriptFolder, upgrade }: DaemonContext): JournalPlace {
  const { members, self } = journalMembership(configuration, isLocalHost);
  const kernelFlavour = configuration.get(CommonKeys.rockpoolCore);
  const tls = {
    ...memberTls(configuration),
    isDialled: dialTls(configuration) !== undefined,
    upgrading: upgrade.shared,
  };
  return {
    address: formatHostPort(self),
    addresses: members.map(formatHostPort),
    connect: workerThread(new URL("journal_thread.js", scriptFolder), { kernelFlavour, tls }),
  };
}

const ELECTION_LEVELS = {
  zookeeperDisconnected: "warn",
  zookeeperSessionEnded: "warn",
  deposed: "warn",
  electionFailing: "warn",
  rosterRefused: "warn",
  passedOver: "warn",
} as const;

function electorOf(
  { configuration, telemetry, world }: DaemonContext,
  { store, identity }: SharedJournal,
): Elector {
  const address = ownRpcAddress(configuration);
  if (!configuration.get(MasterKeys.zookeeperEnabled))
    return new AloneElector(address, world.timers);
  const onEvent = telemetry.listen<ElectionEvent>("election", ELECTION_LEVELS);
  const self = parseHostPort(address);
  invariant(self !== null, "an address that was made of host and port is one");
  const mark = { group: hex64(identity.groupId), folder: store.uri };
  return createElector(configuration, world, self, mark, onEvent);
}

/** For a shared journal, in which every running master takes part. */
function sharedPlace(context: DaemonContext, shared: SharedJournal): JournalPlace {
  const address = ownRpcAddress(context.configuration);
  const elector = electorOf(context, shared);
  return { address, addresses: [address], connect: connectShared(context, shared, elector) };
}

export function openJournal(
  context: DaemonContext,
  { address, addresses, connect }: JournalPlace,
  state: MasterState,
  condition: JournalCondition,
  journalTimes: JournalTimes,
): ReplicatedJournal<ApplyResult> {
  const { configuration, telemetry, world } = context;
  const log = telemetry.listen<JournalEvent>("journal", JOURNAL_LEVELS);
  const logRules = telemetry.listen<RulesEvent>("rules");
  return new ReplicatedJournal<ApplyResult>({
    folder: configuration.get(MasterKeys.journalFolder),
    ...{ address, addresses, connect, world },
    bindHost: configuration.get(MasterKeys.journalBindHost),
    bindPort: configuration.get(MasterKeys.journalPort),
    stateMachine: state.stateMachine,
    openingCommand: () => minimumRulesAdoption(state.view, logRules),
    timings: journalTimings(configuration),
    checkpointEntries: configuration.get(MasterKeys.checkpointPeriodEntries),
    onEvent: (event) => {
      log(event);
      condition.onEvent(event);
      journalTimes.onEvent(event);
      if (event.kind !== "fatal") return;
      const { exitCode, message, remedy, detail } = event;
      context.fatal(exitCode, message, { remedy, detail });
    },
  });
}

function requireFormatted(configuration: Configuration): void {
  const folder = configuration.get(MasterKeys.journalFolder);
  if (isFormatted(folder)) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The journal ${folder} (${MasterKeys.journalFolder.key}) ${existsSync(folder) ? "was never formatted" : "does not exist"}`,
    "For a new cluster run `bin/rockpool init format` once, before its first start. For one master of a cluster that exists, run `bin/rockpool journal format` on its host",
  );
}

/** A formatted journal that this master can open. */
export type FoundJournal = {
  readonly place: JournalPlace;
  /** Whether the journal is empty. */
  readonly isFresh: boolean;
  /** When `journal repair` last gave up entries; 0 for never. */
  readonly rewoundMs: number;
  /** As which the metadata of this master is marked. */
  readonly owner: MetastoreOwner;
};

/** @throws RockpoolError when the journal was never formatted */
export async function journalPlace(context: DaemonContext): Promise<FoundJournal> {
  const { configuration } = context;
  if (!hasSharedJournal(configuration)) {
    requireFormatted(configuration);
    const folder = configuration.get(MasterKeys.journalFolder);
    const { standing, incarnation } = readIdentityFile(nodeFileSystem(), folder, crc32c);
    const formattedMs = formattedMsOf(nodeFileSystem(), folder);
    return {
      place: embeddedPlace(context),
      isFresh: standing === "undecided",
      rewoundMs: rewoundMsOf(nodeFileSystem(), folder),
      owner: { kind: "embedded", incarnation, formattedMs },
    };
  }
  const shared = await openShared(configuration);
  const isFresh = !(await isUsed(shared.store, shared.identity));
  const rewoundMs = await lastRewindMs(shared.store, shared.identity);
  const owner = { kind: "shared", groupId: shared.identity.groupId, rewoundMs } as const;
  return { place: sharedPlace(context, shared), isFresh, rewoundMs, owner };
}

/** Starts the journal; a failure has its own exit code. */
export async function startJournal(journal: ReplicatedJournal<ApplyResult>): Promise<void> {
  try {
    await journal.start();
  } catch (error) {
    throw new StartFailure(exitCodeOf(error), error);
  }
}
