/**
 * Serves the namespace on the leader. Changes go through the journal, reads (namespace_reader.ts)
 * through a read barrier.
 *
 * Steps of a change: check that this master serves → load metadata of the paths from the under
 * store → check and propose the command → wait for changes in the under store → answer. See
 * proposer.ts, ufs_loader.ts, ufs_intents.ts.
 * @module
 */

import type { BlockId, InodeId } from "../../common/ids.ts";
import type { Path } from "../../common/path.ts";
import type { JournalSystem } from "../../journal/api/journal_system.ts";
import type { MountedUfs, UfsRegistry } from "../../ufs/ufs_uri.ts";
import type { World } from "../../world/ports.ts";
import type { ApplyResult } from "../commands/apply.ts";
import { unpinning } from "../commands/change.ts";
import { firstResult } from "../commands/first_results.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { PersistBarrier } from "../leader/durability/persist_barrier.ts";
import { JournaledPersistQueue } from "../leader/durability/persist_queue.ts";
import type { PersistQueue } from "../leader/durability/persist_scheduler.ts";
import { PersistWaits } from "../leader/durability/persist_waits.ts";
import { FileEdits } from "../leader/edits/file_edits.ts";
import { ForgottenIds } from "../leader/forgotten_ids.ts";
import { LeaderDuties } from "../leader/leader_duties.ts";
import type { NamespaceEvent } from "../leader/master_event.ts";
import { Mounter } from "../leader/mounts/mount_checks.ts";
import { mountedStores } from "../leader/mounts/mounted_stores.ts";
import { type Prepare, Proposer } from "../leader/proposer.ts";
import { Reclaimer } from "../leader/reclaimer.ts";
import { Sessions } from "../leader/sessions/sessions.ts";
import { moveDisplaced } from "../leader/store_ops/displaced_directories.ts";
import { StoreChanges } from "../leader/store_ops/store_changes.ts";
import { UfsIntents } from "../leader/store_ops/ufs_intents.ts";
import { UnseenFiles } from "../leader/store_ops/unseen_files.ts";
import { UserChanges } from "../leader/store_ops/user_changes.ts";
import { StorePatience } from "../leader/sync/store_patience.ts";
import { freshnessFor, UfsLoader } from "../leader/sync/ufs_loader.ts";
import { TtlChecker } from "../leader/ttl_checker.ts";
import { FileWrites } from "../leader/writes/file_writes.ts";
import { LeaseKeeper } from "../leader/writes/lease_keeper.ts";
import type {
  BlockLocations,
  BlockNamespace,
  Call,
  CompleteFileOptions,
  CreateDirectoryOptions,
  CreatedFile,
  CreateFileOptions,
  FileInfo,
  FileSystemMaster,
  LeasedFile,
  ListOptions,
  ListPage,
  ListPageOptions,
  LoadMetadata,
  MountedStore,
  MountOptions,
  MountPoint,
  RemoveOptions,
  RenameOptions,
  SetAclOptions,
  SetAttributeOptions,
  StatusOptions,
} from "../model/api.ts";
import type { Command } from "../model/command.ts";
import type { DedupeRow, DirectoryInode } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { openFileOf } from "../model/lease.ts";
import type { Listed } from "../model/listing.ts";
import { checkAccessTo, checkTraversal, EXECUTE, READ } from "../model/permissions.ts";
import { AttributeChanger } from "./attribute_changer.ts";
import { checkMayRemoveTree, freeTree, inconsistentPaths, type Tree } from "./free_and_check.ts";
import { JournaledBlocks } from "./journaled_blocks.ts";
import { FILE_SYSTEM_MASTER_DEFAULTS, type FileSystemMasterOptions } from "./namespace_options.ts";
import { NamespaceReader } from "./namespace_reader.ts";
import { type Creation, prepareToMake, withParents } from "./new_paths.ts";
import { PosixCalls, type PosixMaster } from "./posix/posix_calls.ts";
import { removeChecked } from "./removal_check.ts";
import { type RenameParts, Renames } from "./renames.ts";

/** Maximum number of paths in one result of checkConsistency. */
const INCONSISTENT_MAX = 10_000;

export type FileSystemMasterParts = {
  readonly journal: JournalSystem<ApplyResult>;
  readonly state: MasterState;
  readonly openUfs: MountedUfs;
  readonly blocks: BlockLocations;
  readonly world: World;
  readonly options: Omit<FileSystemMasterOptions, keyof typeof FILE_SYSTEM_MASTER_DEFAULTS> &
    Partial<FileSystemMasterOptions>;
  readonly onEvent: (event: NamespaceEvent) => void;
};

export type NamespaceServices = {
  readonly fileSystem: FileSystemMaster;
  readonly sessions: Sessions;
  readonly posix: PosixMaster;
  readonly blockNamespace: BlockNamespace;
  readonly persistQueue: PersistQueue;
  readonly edits: FileEdits;
  /** Changes that under stores have not made yet. */
  readonly storeChanges: StoreChanges;
  /** Applies TTL actions. */
  readonly ttl: Pick<TtlChecker, "onExpired">;
  /** Called by the {@link Restorer} after a restore, to start the leader's background work. */
  restored(): void;
};

export function createFileSystemMaster(parts: FileSystemMasterParts): NamespaceServices {
  const master = new JournaledFileSystemMaster(parts);
  return {
    fileSystem: master,
    sessions: master.sessions,
    posix: master.posix,
    blockNamespace: master.blockNamespace,
    persistQueue: master.persistQueue,
    edits: master.edits,
    ttl: master.ttl,
    restored: () => master.restored(),
    storeChanges: master.storeChanges,
  };
}

class JournaledFileSystemMaster implements FileSystemMaster {
  readonly persistQueue: PersistQueue;
  readonly edits: FileEdits;
  readonly ttl: TtlChecker;
  readonly sessions: Sessions;
  readonly posix: PosixMaster;
  readonly storeChanges: StoreChanges;
  readonly #journal: JournalSystem<ApplyResult>;
  readonly #state: MasterState;
  readonly #ufs: UfsRegistry;
  readonly #blocks: BlockLocations;
  readonly #reader: NamespaceReader;
  readonly #mounter: Mounter;
  readonly #proposer: Proposer;
  readonly #intents: UfsIntents;
  readonly #loader: UfsLoader;
  readonly #unseen: UnseenFiles;
  readonly #reclaimer: Reclaimer;
  readonly #duties: LeaderDuties;
  readonly #barrier: PersistBarrier;
  readonly #waits: PersistWaits;
  readonly #attributes: AttributeChanger;
  readonly #renames: Renames;
  readonly #writes: FileWrites;
  readonly #changes: UserChanges;
  readonly #umask: () => number;
  readonly blockNamespace: BlockNamespace;
  readonly #pause = () => this.#journal.readBarrier();

  constructor(parts: FileSystemMasterParts) {
    const { journal, state, openUfs, world, onEvent } = parts;
    const ufs = mountedStores(openUfs, () => state.view.mounts());
    this.#journal = journal;
    this.#state = state;
    this.#ufs = ufs;
    this.#blocks = parts.blocks;
    const options = { ...FILE_SYSTEM_MASTER_DEFAULTS, ...parts.options };
    const proposer = new Proposer(journal, state, world.clock, () => this.#intents);
    this.#proposer = proposer;
    const { timers } = world;
    const reclaimer = new Reclaimer({ state, proposer, timers, onEvent });
    this.#reclaimer = reclaimer;
    const onJournaled = () => reclaimer.wake();
    const patience = new StorePatience(world);
    const leases = new LeaseKeeper({ journal, state, proposer, ufs, world, onEvent });
    const intents = new UfsIntents({
      inlineOf: (fileId) => leases.inlineOf(fileId),
      onBlocked: (fileId, refusal) =>
        moveDisplaced(
          { state, ufs, loader: this.#loader, fileSystem: this, onEvent },
          fileId,
          refusal,
        ),
      ...{ state, proposer, ufs, patience, world, onEvent, onJournaled },
    });
    this.#intents = intents;
    const asking = { ...parts, proposer, intents, ufs, patience, timers };
    this.#unseen = new UnseenFiles(asking);
    this.storeChanges = new StoreChanges({ state, proposer, intents });
    const loader = new UfsLoader({
      journal,
      ...{ state, proposer, intents, ufs, patience, world, onEvent },
      ...{ blockSizeBytes: options.loadedBlockSizeBytes, syncIntervalMs: options.syncIntervalMs },
    });
    this.#loader = loader;
    this.#changes = new UserChanges({
      state,
      proposer,
      intents,
      loader,
      clock: world.clock,
      persist: (call, fileId) => this.#barrier.forFile(call, fileId),
    });
    const begin = () => this.#begin();
    const sessions = new Sessions({ journal, state, proposer, world, begin, onEvent });
    this.sessions = sessions;
    this.#reader = new NamespaceReader({ ...parts, ...options, ufs, loader, begin, sessions });
    this.#mounter = new Mounter({
      ...{ state, ufs, openUfs, intents, loader, world, begin, onEvent },
      change: (call, command) => this.#change(call, command),
      hold: (path, work) => proposer.hold([path], work),
      pause: () => journal.readBarrier(),
    });
    const queue = new JournaledPersistQueue({ state, proposer, intents });
    this.persistQueue = queue;
    this.#barrier = new PersistBarrier({ state, proposer, queue, pause: this.#pause });
    this.edits = new FileEdits({
      state,
      timers,
      blocks: parts.blocks,
      barrier: this.#barrier,
      reader: this.#reader,
      readBarrier: this.#pause,
      change: (call, command) => this.#change(call, command),
    });
    this.#waits = new PersistWaits({ state, proposer, world });
    this.ttl = new TtlChecker({
      ...{ state, proposer, intents, reclaimer, world, onEvent, writers: leases },
      waits: this.#waits,
    });
    this.posix = new PosixCalls({
      view: state.view,
      loader,
      reader: this.#reader,
      barrier: this.#barrier,
      prepareToMake: (creation) => this.#prepareToMake(creation),
      change: (call, command, prepare) => this.#change(call, command, prepare),
    });
    this.#attributes = new AttributeChanger({
      ...{ journal, state, loader, reader: this.#reader, begin },
      change: (call, command) => this.#change(call, command),
      check: ({ principal }, command) => proposer.check(principal, command),
      checkMayRemoveTree: (call, directory) => this.#checkMayRemoveTree(call, directory, "once"),
    });
    const changing: RenameParts = {
      ...{ state, loader, unseen: this.#unseen, proposer, waits: this.#waits, pause: this.#pause },
      change: (call, command, prepare) => this.#change(call, command, prepare),
    };
    this.#renames = new Renames(changing);
    this.#writes = new FileWrites({
      state,
      proposer,
      intents,
      loader,
      leases,
      unseen: this.#unseen,
      random: world.random,
      umask: options.umask,
      infoOf: (inode, path) => this.#reader.infoOf(inode, path),
      change: (call, command, prepare) => this.#change(call, command, prepare),
      prepareToMake: (call, path, look) => this.#prepareToMake({ call, path, kind: "file", look }),
    });
    this.#umask = options.umask;
    const forgotten = new ForgottenIds({ journal, state, proposer, world, onEvent });
    this.blockNamespace = new JournaledBlocks({
      ...{ journal, state, proposer, begin, isReady: () => this.isReady() },
      noteNewest: (blockId) => forgotten.note(blockId),
      mayBeOpen: (blockId) => sessions.mayBeOpen(blockId),
    });
    this.#duties = new LeaderDuties({ ...asking, reclaimer, sessions, ttl: this.ttl, options });
  }

  restored(): void {
    this.#duties.restored();
  }

  isReady(): boolean {
    return this.#duties.isReady();
  }

  /** Called first in every operation; throws unless this master serves. */
  #begin(): Promise<void> {
    return this.#duties.begin();
  }

  async #change(call: Call, command: Command, prepare: Prepare = () => {}): Promise<DedupeRow> {
    await this.#begin();
    const result = await this.#changes.run(call, command, prepare);
    await this.sessions.whenCoherent();
    return result;
  }

  #ufsPathOf(path: Path): string {
    return this.#state.view.mounts().resolve(path).ufsPath;
  }

  // Reads: see namespace_reader.ts

  getStatus(call: Call, path: Path, options: StatusOptions): Promise<FileInfo> {
    this.#writes.renew(call, call.writtenFileId ?? null);
    const read = () => this.#reader.getStatus(call, path, options);
    if (options.awaitsStore === true)
      return this.#intents.whenClear([this.#ufsPathOf(path)], "above").then(read);
    if (options.awaitsPersist !== true) return read();
    return read()
      .then(({ id }) => this.#barrier.forFile(call, id))
      .then(read);
  }

  exists(
    call: Call,
    path: Path,
    options: { readonly loadMetadata: LoadMetadata },
  ): Promise<boolean> {
    return this.#reader.exists(call, path, options);
  }

  checkAccess(call: Call, path: Path, bits: number): Promise<void> {
    return this.#reader.checkAccess(call, path, bits);
  }

  listStatus(call: Call, path: Path, options: ListOptions): AsyncIterable<readonly FileInfo[]> {
    return this.#reader.listStatus(call, path, options);
  }

  listStatusPartial(call: Call, path: Path, options: ListPageOptions): Promise<ListPage> {
    return this.#reader.listStatusPartial(call, path, options);
  }

  getFilePath(call: Call, id: InodeId): Promise<Path> {
    return this.#reader.getFilePath(call, id);
  }

  mountPoints(call: Call): Promise<readonly MountPoint[]> {
    return this.#reader.mountPoints(call);
  }

  mountedStore(mountId: bigint): Promise<MountedStore> {
    return this.#reader.mountedStore(mountId);
  }

  reverseResolve(call: Call, ufsUri: string): Promise<Path> {
    return this.#reader.reverseResolve(call, ufsUri);
  }

  // Changes

  async createDirectory(call: Call, path: Path, options: CreateDirectoryOptions): Promise<void> {
    if (options.allowExists && (await this.#isDirectoryAsAsked(call, path, options))) return;
    if (!this.isReady()) await this.#begin();
    const creation = { kind: "createDirectory", path, ...options } as const;
    const command = withParents(this.#state, creation, this.#umask);
    await this.#change(call, command, () => this.#prepareToMake({ call, path, kind: "directory" }));
  }

  /**
   * Whether the directory already exists, so that no journal entry is needed. Hadoop creates
   * existing directories before almost every operation.
   */
  async #isDirectoryAsAsked(
    call: Call,
    path: Path,
    { isPersisted }: CreateDirectoryOptions,
  ): Promise<boolean> {
    await this.#begin();
    const holds = () => {
      const target = targetOf(this.#state.view.walk(path));
      return target?.kind === "directory" && (target.persistence === "PERSISTED" || !isPersisted);
    };
    if (!holds()) return false;
    await this.#loader.ensureLoaded(path, freshnessFor(call));
    await this.#journal.readBarrier();
    checkTraversal(call.principal, this.#state.view.walk(path));
    return holds();
  }

  #prepareToMake(creation: Creation): Promise<void> {
    const parts = { view: this.#state.view, loader: this.#loader, intents: this.#intents };
    return prepareToMake(parts, creation);
  }

  async createFile(call: Call, path: Path, options: CreateFileOptions): Promise<CreatedFile> {
    if (!this.isReady()) await this.#begin();
    return this.#writes.open(call, path, options);
  }

  async newBlockId(call: Call, path: Path): Promise<BlockId> {
    await this.#begin();
    return this.#writes.addBlock(call, path);
  }

  async completeFile(
    call: Call,
    path: Path,
    options: CompleteFileOptions,
  ): Promise<FileInfo | undefined> {
    await this.#begin();
    const published = await this.#writes.complete(call, path, options);
    if (published === null) return undefined;
    const { view } = this.#state;
    const id = view.inode(published)?.id ?? view.currentId(published);
    const now = view.pathOf(id);
    // A writer that goes by id learns here that others have renamed its file.
    const isRenamed = call.writtenFileId !== undefined && now !== (options.place?.path ?? path);
    if (now === null || !(isRenamed || options.returnsStatus === true)) return undefined;
    return this.#reader.infoOf(view.existing(id), now);
  }

  async leasedFile(id: InodeId): Promise<LeasedFile | null> {
    await this.#begin();
    const open = openFileOf(this.#state.view, id);
    if (open === null) return null;
    const { user, staging } = open.lease;
    return {
      info: this.#reader.infoOf(open.file, open.path),
      user,
      stagingUfsPath: staging?.ufsPath ?? null,
    };
  }

  async remove(call: Call, path: Path, options: RemoveOptions): Promise<void> {
    const { unmounts = false, isUnchecked = false, isRecursive, isAlluxioOnly } = options;
    if (call.writtenFileId !== undefined) {
      await this.#begin();
      return this.#writes.abort(call, path, call.writtenFileId);
    }
    const takesTree = isRecursive && !isAlluxioOnly;
    const isChecked = takesTree && !isUnchecked;
    await this.#begin();
    const takesAll = takesTree && isUnchecked && this.#state.view.rules() >= 1;
    const command: Command = takesAll
      ? { kind: "removeUnchecked", path }
      : { kind: "remove", path, isRecursive, isAlluxioOnly };
    const compare = async () => {
      await this.#loader.whenLoadedWithin(path);
      await this.#unseen.checkNone(path);
    };
    if (unmounts && isChecked) await compare();
    if (unmounts && (await this.#unmountWithin(call, path, options))) return;
    const parts = {
      ...{ state: this.#state, loader: this.#loader, unseen: this.#unseen, pause: this.#pause },
      proposer: this.#proposer,
      barrier: this.#barrier,
      mayRemoveTree: this.#checkMayRemoveTree.bind(this),
    };
    const change = (prepare: Prepare) => this.#change(call, command, prepare);
    await removeChecked(parts, { call, path, options }, change);
    this.#reclaimer.wake();
  }

  /**
   * Unmounts all mounts at and below a path.
   * @returns whether the path itself was a mount point that this call, or an earlier attempt of it,
   * unmounted
   */
  async #unmountWithin(call: Call, path: Path, removal: RemoveOptions): Promise<boolean> {
    await this.#begin();
    const { principal, operationId } = call;
    const isDone = (command: Command) =>
      firstResult(this.#state.store, { principal, operationId, command }) !== null;
    if (isDone({ kind: "unmount", path })) {
      await this.#journal.readBarrier();
      return true;
    }
    // Mounts that are there now came after the removal.
    if (isDone({ kind: "removeUnchecked", path })) return false;
    this.#proposer.requireRemembered(call);
    for (const { path: inner } of this.#state.view.mounts().within(path)) {
      if (path === "/") break; // cannot be removed; the check refuses it later
      // Only the mount at the path itself uses the call's operation id, since others must not get
      // its result.
      const own = inner === path ? call : { ...call, operationId: null };
      await this.#mounter.unmount(own, inner as Path, removal);
      this.#reclaimer.wake();
      if (inner === path) return true;
    }
    return false;
  }

  /** Checks the whole tree. Loads directories from the under store unless `load` is "never". */
  #checkMayRemoveTree(
    { principal }: Call,
    directory: DirectoryInode,
    load: LoadMetadata,
  ): Promise<void> {
    const prepare = (id: InodeId) =>
      this.#loader.ensureListed(id, freshnessFor({ syncIntervalMs: -1 }, load));
    const parts = { view: this.#state.view, prepare, pause: this.#pause };
    return checkMayRemoveTree(principal, directory, parts);
  }

  rename(call: Call, path: Path, dstPath: Path, options: RenameOptions): Promise<void> {
    return this.#renames.rename(call, path, dstPath, options);
  }

  setAttribute(call: Call, path: Path, options: SetAttributeOptions): Promise<void> {
    return this.#attributes.set(call, path, options);
  }

  setAcl(call: Call, path: Path, options: SetAclOptions): Promise<void> {
    return this.#attributes.setAcl(call, path, options);
  }

  async scheduleAsyncPersistence(call: Call, path: Path, waitMs = 0): Promise<void> {
    const command = { kind: "schedulePersist", path } as const;
    const { view } = this.#state;
    await this.#begin();
    await this.#loader.ensureLoaded(path, freshnessFor(call));
    const target = waitMs > 0 && view.rules() >= 1 ? targetOf(view.walk(path)) : null;
    if (target?.kind !== "file") {
      await this.#change(call, command);
      return;
    }
    await this.#journal.readBarrier();
    this.#proposer.check(call.principal, command);
    await this.#waits.begin(target.id, waitMs);
  }

  // Mounts: see leader/mount_checks.ts

  async mount(
    call: Call,
    path: Path,
    options: MountOptions & { readonly ufsUri: string; readonly isRemount: boolean },
  ): Promise<void> {
    await this.#mounter.mount(call, path, options);
    if (options.isRemount) this.#reclaimer.wake();
  }

  async unmount(call: Call, path: Path): Promise<void> {
    await this.#mounter.unmount(call, path, null);
    this.#reclaimer.wake();
  }

  updateMount(call: Call, path: Path, options: MountOptions): Promise<void> {
    return this.#mounter.updateMount(call, path, options);
  }

  // Maintenance

  async #treeAt(call: Call, path: Path): Promise<Tree> {
    const inode = await this.#reader.beginListing(call, path, "once");
    const mayEnter = (directory: DirectoryInode) => {
      checkAccessTo(call.principal, { path }, directory, READ | EXECUTE);
      return true;
    };
    const walk = { ...this.#reader.listingParts(call, "never"), mayEnter };
    if (inode.kind === "directory") mayEnter(inode);
    return { path, inode, walk };
  }

  async free(
    call: Call,
    path: Path,
    options: { readonly isRecursive: boolean; readonly isForced: boolean },
  ): Promise<void> {
    const unpin = (ids: readonly InodeId[]) =>
      this.#change({ ...call, operationId: null }, unpinning(ids));
    const checkMayFree = (one: Listed) => checkAccessTo(call.principal, one, one.inode, READ);
    const parts = { blocks: this.#blocks, unpin, checkMayFree };
    await freeTree(await this.#treeAt(call, path), options, parts);
  }

  async checkConsistency(call: Call, path: Path): Promise<readonly Path[]> {
    const { view } = this.#state;
    const current = (id: InodeId) => {
      const inode = view.inode(id);
      const at = view.pathOf(id);
      return inode === null || at === null ? null : { inode, path: at };
    };
    const whenClear = (ufsPaths: readonly string[]) => this.#intents.whenClear(ufsPaths);
    const parts = { mounts: () => view.mounts(), ufs: this.#ufs, whenClear, current };
    return inconsistentPaths(await this.#treeAt(call, path), parts, INCONSISTENT_MAX);
  }
}
