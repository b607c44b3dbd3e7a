/**
 * Creates the parts of a master in the order of their dependencies, without starting them.
 * @module
 */

import type { BlockId } from "../../base/common/ids.ts";
import { rootUnderStore } from "../../base/conf/cluster.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import { formatHostPort } from "../../base/conf/key_spec.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { arePermissionsChecked } from "../../base/conf/security_keys.ts";
import { hasSharedJournal } from "../../base/conf/shared_journal.ts";
import { UserKeys } from "../../base/conf/user_keys.ts";
import { WorkerKeys } from "../../base/conf/worker_keys.ts";
import type { KeyValueStore } from "../../base/kv/kv.ts";
import type { ReplicatedJournal } from "../../consensus/journal/replicated_journal.ts";
import { Backuper } from "../../master/backup/backuper.ts";
import { MasterBackups } from "../../master/backup/backups.ts";
import type { FirstBackup } from "../../master/backup/first_backup.ts";
import { MasterRestore } from "../../master/backup/restore_at_start.ts";
import { Restorer } from "../../master/backup/restorer.ts";
import type { ApplyResult } from "../../master/commands/apply.ts";
import { createMasterState, type MasterState } from "../../master/commands/state_machine.ts";
import type { ClusterClock } from "../../master/health/cluster_clock.ts";
import { PersistScheduler } from "../../master/leader/durability/persist_scheduler.ts";
import { LoginTokens } from "../../master/leader/login_tokens.ts";
import { Proposer } from "../../master/leader/proposer.ts";
import { Quotas } from "../../master/leader/quotas/quotas.ts";
import { CopyScheduler } from "../../master/leader/replication/copy_scheduler.ts";
import { LoadJobs } from "../../master/leader/replication/load_jobs.ts";
import { ReplicationKeeper } from "../../master/leader/replication/replication_keeper.ts";
import { NamespaceReplicationTargets } from "../../master/leader/replication/replication_targets.ts";
import { RulesAdoption, type RulesEvent } from "../../master/leader/rules_adoption.ts";
import type { Workers } from "../../master/leader/writes/uploaders.ts";
import {
  createFileSystemMaster,
  FIRST_ID_CHOICES,
  type NamespaceServices,
} from "../../master/namespace/file_system_master.ts";
import { type OsGroupMapping, Principals } from "../../master/namespace/groups.ts";
import {
  type BlockMasterEvent,
  createBlockMaster,
  type SoftBlockMaster,
} from "../../master/workers/block_master.ts";
import { WorkerHealth } from "../../master/workers/health/worker_health.ts";
import { WorkerControlClient } from "../../master/workers/worker_control.ts";
import type { UnderStores } from "../../ufs/configured/under_stores.ts";
import type { StoreMeters } from "../../ufs/store_meter.ts";
import { type DaemonContext, machineName, processCredentials, processUser } from "../daemon.ts";
import { JournalCondition, MasterJournal } from "../journal/journal_admin.ts";
import { JournalTimes } from "../journal/journal_times.ts";
import { type JournalPlace, openJournal } from "../journal/open_journal.ts";
import { MasterConfiguration } from "./configuration.ts";
import type { RootStore } from "./root_store.ts";

/** How far a worker's report may be ahead of the journal entries that a master has applied. */
export const ORPHAN_GRACE_MS = 30_000;
const PERSIST_CONCURRENCY = 512;
const PERSIST_PER_WORKER = 8;
const COPY_PER_WORKER = 4;
const COPY_CONCURRENCY = 64;
export type MasterParts = {
  readonly clock: ClusterClock;
  readonly store: KeyValueStore;
  readonly storeMeters: StoreMeters;
  readonly state: MasterState;
  readonly journal: ReplicatedJournal<ApplyResult>;
  readonly namespace: NamespaceServices;
  readonly blocks: SoftBlockMaster;
  readonly persists: PersistScheduler;
  readonly workerHealth: WorkerHealth;
  readonly copies: ReplicationKeeper;
  readonly loadJobs: LoadJobs;
  readonly tokens: LoginTokens;
  readonly quotas: Quotas;
  readonly control: WorkerControlClient;
  readonly principals: Principals;
  readonly groups: OsGroupMapping;
  /** The journal's interface for administrators. */
  readonly admin: MasterJournal;
  readonly condition: JournalCondition;
  readonly journalTimes: JournalTimes;
  readonly backups: MasterBackups;
  readonly configuration: MasterConfiguration;
  readonly rules: RulesAdoption;
  readonly restore: MasterRestore;
  /** Whether this master leads and may serve. */
  readonly isServing: () => boolean;
};

/** Creates the scheduler that lets workers persist files in the background. */
function createPersists(
  { live, telemetry, world }: DaemonContext,
  namespace: NamespaceServices,
  blocks: SoftBlockMaster,
  control: WorkerControlClient,
  health: WorkerHealth,
): PersistScheduler {
  return new PersistScheduler({
    health,
    queue: namespace.persistQueue,
    blocks,
    control,
    world,
    options: {
      concurrencyMax: PERSIST_CONCURRENCY,
      perWorkerMax: PERSIST_PER_WORKER,
      get pollMs() {
        return live.get(MasterKeys.persistenceSchedulerInterval);
      },
    },
    onEvent: telemetry.listen("persist", { filePersisted: "debug" }),
  });
}

/** Creates the keeper that maintains the numbers of copies. */
function createCopies(
  { live, telemetry, world }: DaemonContext,
  state: MasterState,
  blocks: SoftBlockMaster,
  control: WorkerControlClient,
  scheduler: CopyScheduler,
): ReplicationKeeper {
  const copies = new ReplicationKeeper({
    ...{ blocks, control, world, scheduler },
    targets: new NamespaceReplicationTargets(state),
    options: {
      concurrencyMax: COPY_CONCURRENCY,
      perWorkerMax: COPY_PER_WORKER,
      get checkIntervalMs() {
        return live.get(MasterKeys.replicationCheckInterval);
      },
    },
    onEvent: telemetry.listen("copies", {
      copyMade: "debug",
      copyDropped: "debug",
      copyMoved: "debug",
    }),
  });
  state.onCopiesWanted((fileIds) => copies.look(fileIds));
  return copies;
}

export type PartsOptions = {
  readonly clock: ClusterClock;
  readonly place: JournalPlace;
  readonly store: KeyValueStore;
  readonly stores: UnderStores;
  readonly storeMeters: StoreMeters;
  readonly backup: FirstBackup;
  readonly groups: OsGroupMapping;
  /** Group of the root directory in a new namespace. */
  readonly rootGroup: string;
  readonly rewoundMs: number;
  readonly rootStore: RootStore;
};

/** Parts with circular dependencies, which are set before anything calls them. */
type LateParts = { blocks: SoftBlockMaster | null; copies: ReplicationKeeper | null };

function createNamespace(
  { configuration, live, telemetry, world }: DaemonContext,
  { storeMeters, rootGroup, rewoundMs }: PartsOptions,
  journal: ReplicatedJournal<ApplyResult>,
  state: MasterState,
  late: LateParts,
  { control, health }: Pick<Workers, "health"> & { readonly control: WorkerControlClient },
): NamespaceServices {
  return createFileSystemMaster({
    journal,
    state,
    openUfs: storeMeters.open,
    blocks: {
      locationsOf: (blockId) => late.blocks?.locationsOf(blockId) ?? [],
      blocksRemoved: (blockIds) => late.blocks?.blocksRemoved(blockIds),
    },
    workers: { control, health, workers: () => late.blocks?.workers() ?? [] },
    findReceipt: (fileId) => control.findReceipt(liveWorkers(late), fileId),
    findBlock: (blockId) => control.findBlock(liveWorkers(late), blockId),
    world,
    options: {
      rootUfsUri: rootUnderStore(configuration),
      isRootUfsReadOnly: configuration.isSet(MasterKeys.rootReadonly)
        ? configuration.get(MasterKeys.rootReadonly)
        : null,
      rootMode: configuration.get(MasterKeys.rootMode) & 0o777,
      isRootUfsShared: configuration.get(MasterKeys.rootShared),
      rootOwner: processUser(configuration),
      rootGroup,
      rewoundMs,
      firstIdChoices: FIRST_ID_CHOICES,
      loadedBlockSizeBytes: configuration.get(UserKeys.blockSize),
      syncIntervalMs: () => live.get(UserKeys.metadataSyncInterval),
      isSyncIntervalSet: () => live.current.isSet(UserKeys.metadataSyncInterval),
      writesBack: () => live.get(UserKeys.writeType) === "ASYNC_THROUGH",
      cachesAbsence: () => live.get(UserKeys.negativeCache),
      localHost: configuration.get(WorkerKeys.hostname) ?? machineName(configuration),
      leasesDirectories: !configuration.get(MasterKeys.auditLogEnabled),
      stagingPatterns: configuration.get(MasterKeys.persistenceBlacklist),
      stagingDelayMaxMs: configuration.get(MasterKeys.persistenceBlacklistMaxDelay),
      successMarkers: configuration.get(MasterKeys.persistenceSuccessMarkers),
      umask: () => live.get(CommonKeys.umask),
      awaitsRestore: configuration.get(MasterKeys.initFromBackup) !== null,
    },
    onEvent: telemetry.listen("namespace", {
      persistConflict: "warn",
      suspended: "warn",
      intentDelayed: "warn",
      deleteBlocked: "warn",
      jobCommitDelayed: "warn",
      restoreInterrupted: "warn",
      syncFailed: "warn",
      ttlExpired: "debug",
      ttlRefused: "warn",
    }),
  });
}

function createBlocks(
  { live, telemetry, world }: DaemonContext,
  namespace: NamespaceServices,
  journal: ReplicatedJournal<ApplyResult>,
  late: LateParts,
  health: WorkerHealth,
): SoftBlockMaster {
  const tellOfBlocks = telemetry.listen<BlockMasterEvent>("blocks");
  return createBlockMaster({
    namespace: namespace.blockNamespace,
    ejectionOf: (workerId) => health.ejectionOf(workerId),
    isServing: () => journal.isServing(),
    clock: world.clock,
    options: {
      get workerTimeoutMs() {
        return live.get(MasterKeys.workerTimeout);
      },
      get lostWorkerForgetMs() {
        return live.get(MasterKeys.lostWorkerDeletionTimeout);
      },
      orphanGraceMs: ORPHAN_GRACE_MS,
    },
    onEvent(event) {
      tellOfBlocks(event);
      if (event.kind === "workerRegistered") health.reset(event.workerId);
      if (event.kind === "workerLost" || event.kind === "workerReplaced") late.copies?.workerLost();
    },
  });
}

function createWorkerHealth(
  { live, telemetry, world }: DaemonContext,
  journal: ReplicatedJournal<ApplyResult>,
  late: LateParts,
  calls: WorkerControlClient,
): WorkerHealth {
  return new WorkerHealth({
    calls,
    world,
    nameOf: ({ address }) => formatHostPort({ host: address.host, port: address.rpcPort }),
    workers: () => late.blocks?.workers() ?? [],
    isServing: () => journal.isServing(),
    limits: () => ({
      percentMax: live.get(MasterKeys.workerEjectionMaxPercent),
      replicaCount: Math.max(
        live.get(UserKeys.replicationMin),
        live.get(UserKeys.replicationDurable),
      ),
    }),
    onEvent: telemetry.listen("health", { workerEjected: "warn" }),
  });
}

function createPrincipals(
  { configuration, live }: DaemonContext,
  groups: OsGroupMapping,
): Principals {
  return new Principals(groups, {
    arePermissionsChecked: arePermissionsChecked(configuration),
    get superGroup() {
      return live.get(CommonKeys.supergroup);
    },
    superUser: processUser(configuration),
  });
}

export function createParts(context: DaemonContext, options: PartsOptions): MasterParts {
  const { configuration, telemetry, world } = context;
  const { place, store, groups } = options;
  const late: LateParts = { blocks: null, copies: null };
  const state = createMasterState({
    store,
    onBlocksRemoved: (blockIds: readonly BlockId[]) => late.blocks?.blocksRemoved(blockIds),
  });
  const condition = new JournalCondition(() => world.clock.wallMs());
  const journalTimes = new JournalTimes();
  const journal = openJournal(context, place, state, condition, journalTimes);
  // The first listener, so that no work begins in another store than the configured one.
  journal.onLeadership(() => options.rootStore.check(state.view));
  const control = new WorkerControlClient(processCredentials(context));
  const workerHealth = createWorkerHealth(context, journal, late, control);
  const workers = { control, health: workerHealth };
  const namespace = createNamespace(context, options, journal, state, late, workers);
  const blocks = createBlocks(context, namespace, journal, late, workerHealth);
  late.blocks = blocks;
  const persists = createPersists(context, namespace, blocks, control, workerHealth);
  const scheduler = new CopyScheduler(control);
  const copies = createCopies(context, state, blocks, control, scheduler);
  late.copies = copies;
  const loadJobs = new LoadJobs({
    ...{ blocks, world, scheduler, rows: store, fileSystem: namespace.fileSystem },
    room: namespace.room,
    proposer: new Proposer(journal, state, world.clock),
    onEvent: telemetry.listen("loadJobs"),
  });
  const tokens = new LoginTokens({
    ...{ rows: store, clock: world.clock },
    proposer: new Proposer(journal, state, world.clock),
  });
  const quotas = new Quotas({
    ...{ state, journal },
    proposer: new Proposer(journal, state, world.clock),
  });
  const principals = createPrincipals(context, groups);
  const admin = new MasterJournal({
    context,
    address: place.address,
    isShared: hasSharedJournal(configuration),
    journal,
    condition,
    restoreProgress: () => restore.progressText(),
  });
  const { restore, backups, isServing } = createBackups(
    context,
    options,
    state,
    journal,
    namespace,
  );
  const reported = new MasterConfiguration({ context, state, journal, isServing });
  const rules = new RulesAdoption({
    state,
    proposer: new Proposer(journal, state, world.clock),
    timers: world.timers,
    doAllKnow: (newest) =>
      reported.reports.doAllKnow(
        newest,
        reported.address,
        journal.status().members.filter(({ trouble }) => trouble !== "lost").length - 1,
      ),
    hasUnprovedMembers: () => context.upgrade.hasUnprovedMembers(),
    onEvent: telemetry.listen<RulesEvent>("rules"),
  });
  return {
    ...{ store, state, journal, namespace, blocks, persists, copies, control, loadJobs, rules },
    ...{ tokens, quotas, principals, groups, admin, condition, backups, restore, isServing },
    configuration: reported,
    journalTimes,
    workerHealth,
    storeMeters: options.storeMeters,
    clock: options.clock,
  };
}

/** Creates the backups of the metadata, and their restoration. */
function createBackups(
  context: DaemonContext,
  { stores, backup, rootStore }: PartsOptions,
  state: MasterState,
  journal: ReplicatedJournal<ApplyResult>,
  namespace: NamespaceServices,
): Pick<MasterParts, "backups" | "restore" | "isServing"> {
  const { configuration, world } = context;
  const host = configuration.get(MasterKeys.hostname) ?? machineName(configuration);
  const onRestored = () => {
    rootStore.check(state.view);
    namespace.restored();
  };
  const restorer = new Restorer({ state, journal, world, onRestored });
  const restore = new MasterRestore({ context, backup, state, journal, restorer });
  const isServing = () => journal.isServing() && !restore.isPending();
  const backuper = new Backuper({ state, journal, world, host });
  const clusterId = () => state.view.state().clusterId;
  const ids = () => state.view.ids();
  const backups = new MasterBackups({ context, host, stores, backuper, clusterId, ids, isServing });
  return { restore, backups, isServing };
}

function liveWorkers({ blocks }: LateParts) {
  return (blocks?.workers() ?? []).filter(({ isLive }) => isLive).map(({ address }) => address);
}
