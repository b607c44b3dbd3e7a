/**
 * Serves the namespace on the leader. Changes go through the journal, reads (namespace_reader.ts)
 * through a read barrier.
 *
 * Steps of a change: check that this master serves → load metadata of the paths from the under
 * store → check and propose the command → wait for changes in the under store → answer. See
 * proposer.ts, ufs_loader.ts, ufs_intents.ts.
 * @module
 */

import type { Path } from "../../base/common/path.ts";
import { circuitBreakers } from "../leader/circuit_breaker.ts";
import { JobCommits } from "../leader/durability/job_commits.ts";
import { PersistBarrier } from "../leader/durability/persist_barrier.ts";
import { JournaledPersistQueue } from "../leader/durability/persist_queue.ts";
import type { PersistQueue } from "../leader/durability/persist_scheduler.ts";
import { PersistWaits } from "../leader/durability/persist_waits.ts";
import {
  StagingDirectories,
  type StagingOptions,
} from "../leader/durability/staging_directories.ts";
import { SuccessMarkers } from "../leader/durability/success_markers.ts";
import { WriteBack } from "../leader/durability/write_back.ts";
import { FileEdits } from "../leader/edits/file_edits.ts";
import { ForgottenIds } from "../leader/forgotten_ids.ts";
import { type InitialNamespaceOptions, LeaderDuties } from "../leader/leader_duties.ts";
import type { LeaderParts } from "../leader/leader_parts.ts";
import { Mounter } from "../leader/mounts/mount_checks.ts";
import { mountedStores } from "../leader/mounts/mounted_stores.ts";
import { Proposer } from "../leader/proposer.ts";
import { CacheRoom } from "../leader/quotas/cache_room.ts";
import { CacheShares } from "../leader/quotas/cache_shares.ts";
import { Reclaimer } from "../leader/reclaimer.ts";
import { Sessions } from "../leader/sessions/sessions.ts";
import { StoreChanges } from "../leader/store_ops/store_changes.ts";
import { UfsIntents } from "../leader/store_ops/ufs_intents.ts";
import { UnseenFiles } from "../leader/store_ops/unseen_files.ts";
import { UserChanges } from "../leader/store_ops/user_changes.ts";
import { Suspension } from "../leader/suspension.ts";
import { PathSettings } from "../leader/sync/path_settings.ts";
import { ShownVersions } from "../leader/sync/shown_versions.ts";
import { StoreLinks } from "../leader/sync/store_links.ts";
import { UfsLoader } from "../leader/sync/ufs_loader.ts";
import { TtlChecker } from "../leader/ttl_checker.ts";
import { BlockUploads } from "../leader/writes/block_uploads.ts";
import { FileWrites, type FindReceipt } from "../leader/writes/file_writes.ts";
import { LazyLeases } from "../leader/writes/lazy_leases.ts";
import { LeaseKeeper } from "../leader/writes/lease_keeper.ts";
import { makeDirectoryAt } from "../leader/writes/new_paths.ts";
import { OpenUploads } from "../leader/writes/open_uploads.ts";
import { type FindBlock, RivalStreams } from "../leader/writes/rival_streams.ts";
import type { Workers } from "../leader/writes/uploaders.ts";
import type { BlockNamespace, FileSystemMaster } from "../model/api.ts";
import { AttributeChanger } from "./attribute_changer.ts";
import { withCoherentReads } from "./coherent_reads.ts";
import { DirectoryLeases } from "./directory_leases.ts";
import { freeTree, inconsistentPaths, persistAt } from "./free_and_check.ts";
import { JournaledBlocks } from "./journaled_blocks.ts";
import { type NamespaceParts, NamespaceReader } from "./namespace_reader.ts";
import { PosixCalls, type PosixMaster } from "./posix/posix_calls.ts";
import { removeChecked } from "./removal_check.ts";
import { Renames } from "./renames.ts";

/** Settings of the namespace, which the master's daemon takes from the configuration. */
export type FileSystemMasterOptions = InitialNamespaceOptions &
  StagingOptions & {
    /** Names of the files by which jobs report success. */
    readonly successMarkers: readonly string[];
    /** Block size for files that are loaded from the under store. */
    readonly loadedBlockSizeBytes: number;
    /** Current value of `alluxio.user.file.metadata.sync.interval`. */
    readonly syncIntervalMs: () => number;
    readonly isSyncIntervalSet: () => boolean;
    /** Current value of `rockpool.user.metadata.negative.cache`. */
    readonly cachesAbsence: () => boolean;
    /** Whether `alluxio.user.file.writetype.default` is ASYNC_THROUGH at present. */
    readonly writesBack: () => boolean;
    /** `alluxio.security.authorization.permission.umask`, for missing parents. */
    readonly umask: () => number;
    /** Host name of this machine, as its worker reports it. */
    readonly localHost: string | null;
    /** False: every open reaches the leader, and so its audit log. */
    readonly leasesDirectories: boolean;
    /** When `journal repair` last gave up entries of this master's journal; 0 for never. */
    readonly rewoundMs: number;
  };

/**
 * Clients and mounts that outlive a format still have ids of the former cluster. They would read
 * its bytes for new files, and make workers cache them. With this many, ids begin below 2^52.
 */
export const FIRST_ID_CHOICES = 2 ** 28;

export const FILE_SYSTEM_MASTER_DEFAULTS = {
  isRootUfsReadOnly: null,
  isRootUfsShared: true,
  rootMode: 0o755,
  firstIdChoices: 0,
  loadedBlockSizeBytes: 64 * 1024 * 1024,
  syncIntervalMs: () => -1,
  isSyncIntervalSet: () => false,
  cachesAbsence: () => false,
  writesBack: () => false,
  umask: () => 0o022,
  localHost: null,
  leasesDirectories: true,
  awaitsRestore: false,
  rewoundMs: 0,
  stagingPatterns: [],
  stagingDelayMaxMs: 0,
  successMarkers: [],
} as const;

type Given = "journal" | "state" | "openUfs" | "blocks" | "world" | "onEvent";
export type FileSystemMasterParts = Pick<LeaderParts, Given> & {
  readonly findReceipt?: FindReceipt;
  readonly findBlock?: FindBlock | undefined;
  readonly workers: Workers;
  readonly options: Omit<FileSystemMasterOptions, keyof typeof FILE_SYSTEM_MASTER_DEFAULTS> &
    Partial<FileSystemMasterOptions>;
};

export type NamespaceServices = {
  readonly fileSystem: FileSystemMaster;
  readonly sessions: Sessions;
  readonly posix: PosixMaster;
  readonly blockNamespace: BlockNamespace;
  readonly persistQueue: PersistQueue;
  readonly barrier: PersistBarrier;
  readonly staging: StagingDirectories;
  readonly lazyLeases: Pick<LazyLeases, "revokeAll">;
  readonly openUploads: Pick<OpenUploads, "begin">;
  readonly edits: FileEdits;
  readonly room: CacheRoom;
  readonly shares: CacheShares;
  /** Changes that under stores have not made yet. */
  readonly storeChanges: StoreChanges;
  readonly storeLinks: StoreLinks;
  readonly suspension: Pick<Suspension, "held" | "resume">;
  /** Applies TTL actions. */
  readonly ttl: Pick<TtlChecker, "onExpired">;
  /** See `UfsLoader.cachedPartOf`. A standby cannot know, and returns the whole path. */
  cachedPartOf(path: Path): Promise<Path>;
  /** Called by the {@link Restorer} after a restore, to start the leader's background work. */
  restored(): void;
};

/** Builds the parts of a leader in layers, each of which gets those below it. */
export function createFileSystemMaster(given: FileSystemMasterParts): NamespaceServices {
  const { journal, state, openUfs, world, findReceipt, findBlock } = given;
  const options = { ...FILE_SYSTEM_MASTER_DEFAULTS, ...given.options };
  const { umask, localHost } = options;
  const leader: LeaderParts = {
    ...given,
    proposer: new Proposer(journal, state, world.clock, () => intents),
    ufs: mountedStores(openUfs, () => state.view.mounts()),
    breakerOf: circuitBreakers(world, (uri) => leader.ufs(uri)),
    begin: () => duties.begin(),
    isReady: () => duties.isReady(),
    pause: () => journal.readBarrier(),
  };
  const reclaimer = new Reclaimer(leader);
  const openUploads = new OpenUploads({ ...leader, isLazy: (id) => lazy.get(id) !== null });
  const leases = new LeaseKeeper({ ...leader, openUploads });
  const lazy: LazyLeases = new LazyLeases({ ...leader, leases });
  const rivals = new RivalStreams({ ...leader, leases, findBlock });
  const sessions = new Sessions(leader);
  const waits = new PersistWaits(leader);
  const staging = new StagingDirectories(leader, options);
  const intents: UfsIntents = new UfsIntents({
    ...leader,
    stagedOf: (action) =>
      action.kind === "publish"
        ? uploads.objectOf(action.fileId)
        : persistQueue.staged.get(action.tempUfsPath),
    onJournaled: () => reclaimer.wake(),
  });
  const { workers } = given;
  const uploads: BlockUploads = new BlockUploads({
    ...leader,
    intents,
    leases,
    lazy,
    openUploads,
    workers,
  });

  const settings = new PathSettings(state.view, options);
  const shown = new ShownVersions({ ...leader, settings });
  const stores = { ...leader, intents, reclaimer, waits, staging, settings, shown };
  const loader = new UfsLoader(stores);
  const persistQueue: JournaledPersistQueue = new JournaledPersistQueue({ ...stores, openUploads });
  const writeBack = new WriteBack(state.view, staging, options.writesBack);
  const barrier = new PersistBarrier({ ...leader, queue: persistQueue, writeBack });
  const jobs = new JobCommits({ ...stores, barrier });
  const changes = new UserChanges({ ...stores, loader, persist: barrier.forFile.bind(barrier) });
  const reader = new NamespaceReader({ ...leader, loader, shown, sessions, localHost });
  const shares = new CacheShares({ ...leader, workers });
  const room = new CacheRoom({ ...leader, shares, filesAt: reader.filesAt.bind(reader) });

  const calls: NamespaceParts = {
    ...stores,
    loader,
    barrier,
    reader,
    room,
    umask,
    writeBack,
    jobs,
    markers: new SuccessMarkers({ ...stores, jobs }, options.successMarkers),
    unseen: new UnseenFiles(stores),
    infoOf: (inode, path) => reader.infoOf(inode, path),
    async change(call, command, prepare = () => {}) {
      await duties.begin();
      // A refusal, too, may show another caller's change.
      return changes.run(call, command, prepare).finally(() => sessions.whenCoherent());
    },
  };
  const fileSystem = fileSystemOf(
    calls,
    new FileWrites({ ...calls, leases, lazy, uploads, rivals, findReceipt }),
    new DirectoryLeases({
      ...calls,
      sessions,
      leasesDirectories: options.leasesDirectories,
    }),
  );

  const suspension = new Suspension(leader, options.rewoundMs);
  const ttl = new TtlChecker({ ...stores, suspension, writers: leases });
  const forgotten = new ForgottenIds(leader, (timeMs) => suspension.rewound(timeMs));
  const background = [suspension, sessions, intents, reclaimer, ttl, lazy];
  const duties = new LeaderDuties({ ...leader, background, options });
  return {
    fileSystem: withCoherentReads(fileSystem, sessions),
    sessions,
    persistQueue,
    barrier,
    staging,
    room,
    shares,
    lazyLeases: lazy,
    openUploads,
    ttl,
    suspension,
    posix: new PosixCalls(calls),
    edits: new FileEdits(calls),
    storeChanges: new StoreChanges(stores),
    storeLinks: new StoreLinks(leader),
    blockNamespace: new JournaledBlocks({
      ...leader,
      lazy,
      rivals,
      noteNewest: (blockId) => forgotten.note(blockId),
      uploadedLength: (blockId) => uploads.lastBlockLength(blockId),
      mayBeOpen: (blockId) => sessions.mayBeOpen(blockId),
    }),
    async cachedPartOf(path) {
      if (!journal.isServing() || !duties.isReady()) return path;
      await journal.readBarrier();
      return loader.cachedPartOf(path);
    },
    restored: () => duties.restored(),
  };
}

/** Routes each call to its handler. */
function fileSystemOf(
  parts: NamespaceParts,
  writes: FileWrites,
  leases: DirectoryLeases,
): FileSystemMaster {
  const { state, reader, intents, barrier, writeBack } = parts;
  const attributes = new AttributeChanger(parts);
  const renames = new Renames(parts);
  const mounter = new Mounter(parts);
  return {
    getStatus(call, path, options) {
      writes.renew(call, call.writtenFileId ?? null);
      const read = () => reader.getStatus(call, path, options);
      if (options.awaitsStore === true)
        return intents.whenClear([state.view.mounts().resolve(path).ufsPath], "above").then(read);
      if (options.awaitsPersist !== true) return read();
      if (options.unlessWriteBack === true && writeBack.appliesTo(call, path)) return read();
      return read().then(({ id }) => barrier.sync(call, id).then(read));
    },
    exists: reader.exists.bind(reader),
    checkAccess: reader.checkAccess.bind(reader),
    listStatus: reader.listStatus.bind(reader),
    listStatusPartial: reader.listStatusPartial.bind(reader),
    leaseDirectory: leases.grant.bind(leases),
    reportListed: leases.reportListed.bind(leases),
    getFilePath: reader.getFilePath.bind(reader),
    mountPoints: reader.mountPoints.bind(reader),
    mountedStore: reader.mountedStore.bind(reader),
    reverseResolve: reader.reverseResolve.bind(reader),

    createDirectory: (...args) => makeDirectoryAt(parts, ...args),
    createFile: writes.open.bind(writes),
    newBlockId: writes.addBlock.bind(writes),
    completeFile: writes.complete.bind(writes),
    leasedFile: writes.leasedFile.bind(writes),
    async remove(call, path, options) {
      await parts.begin();
      if (call.writtenFileId !== undefined)
        await writes.abort(call, path, call.writtenFileId, options);
      else await removeChecked(parts, { call, path, options });
    },
    rename: renames.rename.bind(renames),
    setAttribute: attributes.set.bind(attributes),
    setAcl: attributes.setAcl.bind(attributes),

    mount: mounter.mount.bind(mounter),
    unmount: (call, path, isUnchecked) => mounter.unmount(call, path, null, isUnchecked),
    updateMount: mounter.updateMount.bind(mounter),

    scheduleAsyncPersistence: (...args) => persistAt(parts, ...args),
    free: (...args) => freeTree(parts, ...args),
    checkConsistency: (...args) => inconsistentPaths(parts, ...args),
  };
}
