/**
 * Rockpool's client library for Node: files in the cluster. Users import it as `rockpool/client`
 * (src/library.ts).
 *
 * Calls go to the leading master. During a change of leader a call waits, within its time limit. A
 * change whose answer was lost is not applied twice. Errors are RockpoolErrors: test their
 * `status`, and show their `message` and `remedy`.
 *
 *     import { FileSystem } from "rockpool/client";
 *     const files = await FileSystem.connect({ masters: "alluxio://localhost:19998/" });
 *     await files.writeFile("/greeting", "hello");
 *     for await (const status of files.listStatus("/")) console.log(status.path);
 *     await files.close();
 * @module
 */

import { hostname, userInfo } from "node:os";
import type { Readable } from "node:stream";
import { ignoring, isRockpoolError, RockpoolError } from "../base/common/errors.ts";
import type { WorkerNetAddress } from "../base/common/file_facts.ts";
import { READS_MAX, SMALL_FILES_MAX, WHOLE_WRITES_MAX } from "../base/common/limits.ts";
import { xattrOfEncoding } from "../base/common/object_headers.ts";
import { parsePath } from "../base/common/path.ts";
import { byOwnership } from "../base/common/placement.ts";
import { Semaphore, Semaphores } from "../base/world/concurrency.ts";
import { nodeWorld } from "../base/world/node_world.ts";
import { settlesWithin, throwIfAborted } from "../base/world/waiting.ts";
import { dataPlane } from "../data_plane/current_plane.ts";
import type { Credentials } from "../network/rpc/channel.ts";
import { WorkerLiveness } from "../network/rpc/worker_liveness.ts";
import { ClusterAdmin } from "./admin/cluster_admin.ts";
import { LoadJobs } from "./admin/load_jobs.ts";
import { LoginTokens } from "./admin/login_tokens.ts";
import { Quotas } from "./admin/quotas.ts";
import { BUILT_IN, type Defaults } from "./built_in.ts";
import { checked, checkedConnect, checkedCreate } from "./checked_options.ts";
import { ClusterDefaults } from "./cluster_defaults.ts";
import { connectMasters, connectWorkers, proofOf } from "./connection/connections.ts";
import { mastersOf, type ZooKeeperAsker } from "./connection/find_masters.ts";
import { type ClientContext, signalOf, timeoutsOf, WorkerDirectory } from "./context.ts";
import { appendChange, type Change, type Content, type Patch, patchChange } from "./edit/change.ts";
import { type Edited, type EditOptions, editAtPath, FileEdit } from "./edit/file_edit.ts";
import {
  type ClusterInfo,
  type EffectiveWriteType,
  type FileStatus,
  type MountOptions,
  type MountPoint,
  type ReadType,
  storesInUfs,
  type WorkerStatus,
  withDelay,
} from "./file_status.ts";
import { type AclChange, type Attributes, MasterClient } from "./master_client.ts";
import type { AttributeTarget } from "./master_options.ts";
import type {
  CallOptions,
  ConnectOptions,
  CreateDirectoryOptions,
  CreateFileOptions,
  DefaultsAtPath,
  ListOptions,
  ListPagesOptions,
  OpenOptions,
  RemoveOptions,
  RenameOptions,
  StatusOptions,
} from "./options.ts";
import type { MasterPort, Signal, WorkerPort } from "./ports.ts";
import { Posix } from "./posix.ts";
import { LocalFile } from "./read/block_loan.ts";
import { ChunkSize } from "./read/chunk_size.ts";
import { BatchLoader } from "./read/load_batch.ts";
import { type LoadOutcome, loadFile } from "./read/load_file.ts";
import { OpenedFile, type ReadRange } from "./read/opened_file.ts";
import { prefetch } from "./read/prefetch.ts";
import type { Hint } from "./read/read_patterns.ts";
import { SaturationReport } from "./saturation_report.ts";
import type { Guard } from "./session/guard.ts";
import { Sessions } from "./session/sessions.ts";
import { addressKey } from "./workers/block_policy.ts";
import { completeAbandoned } from "./write/abandoned_file.ts";
import { closed, mayBeThere } from "./write/closed.ts";
import { type DetachedFile, HeldLease } from "./write/detached_file.ts";
import { writeTypeWith } from "./write/encrypted_writes.ts";
import { FileOutStream, writeContent } from "./write/file_out_stream.ts";
import type { LeaseOptions } from "./write/small_files.ts";

export type { AclEntry } from "../base/common/acl.ts";
// biome-ignore lint/performance/noBarrelFile: this file is the package's entry, users import these words from it
export { isRockpoolError, RockpoolError } from "../base/common/errors.ts";
export type { FileType, Instant, PosixAttributes } from "../base/common/posix.ts";
export type { MasterInquiry } from "../network/rpc/master_channel.ts";
export type { Content, Patch } from "./edit/change.ts";
export type { Edited, EditOptions } from "./edit/file_edit.ts";
export type {
  ClusterInfo,
  FileStatus,
  LoadMetadata,
  MountOptions,
  MountPoint,
  ReadType,
  TtlAction,
  WorkerStatus,
  WriteType,
  Xattr,
} from "./file_status.ts";
export type { AclChange, Attributes } from "./master_client.ts";
export type { IfUnchanged, Publication, SeenPath } from "./master_options.ts";
export type {
  CallOptions,
  ConnectOptions,
  CreateDirectoryOptions,
  CreateFileOptions,
  ListOptions,
  ListPagesOptions,
  RemoveOptions,
  RenameOptions,
  StatusOptions,
} from "./options.ts";
export type { ReadRange } from "./read/opened_file.ts";

import { BucketHeaders } from "./bucket_headers.ts";

/** Alluxio's `alluxio.user.rpc.retry.max.duration`. */
const CALL_TIMEOUT_MS = 120_000;
/**
 * While no leader is known to be there. Longer than running masters need to elect one. Callers with
 * a limit of their own use that.
 */
const FIRST_ANSWER_MS = 10_000;
/** How long `close` waits for requests that only fill caches. */
const BACKGROUND_MS = 1000;

/** A cluster's files. Any number of calls may run at once. */
export class FileSystem {
  readonly #context: ClientContext;
  /** Made on demand, since `guarded` makes a client for a single call. */
  #wholeWrites: Semaphore | undefined;
  /** The options of `connect()`. */
  readonly #given: DefaultsAtPath;
  readonly #clusterDefaults: ClusterDefaults | null;
  readonly #background: Set<Promise<unknown>>;
  /** Commands for administrators. */
  readonly admin: ClusterAdmin;
  readonly loadJobs: LoadJobs;
  /** Tokens by which users log in. */
  readonly tokens: LoginTokens;
  /** Limits for folders and users. */
  readonly quotas: Quotas;
  /** Sessions and file locks. */
  readonly sessions: Sessions;
  /** Links, special files and POSIX attributes. */
  readonly posix: Posix;

  protected constructor(
    context: ClientContext,
    defaults: { readonly given: DefaultsAtPath; readonly cluster: ClusterDefaults | null },
    background: Set<Promise<unknown>>,
    others: Pick<FileSystem, "admin" | "loadJobs" | "tokens" | "sessions">,
  ) {
    this.admin = others.admin;
    this.loadJobs = others.loadJobs;
    this.tokens = others.tokens;
    this.sessions = others.sessions;
    this.quotas = context.quotas;
    this.posix = new Posix(context.master, (path, signal) => this.#defaultsAt(path, signal));
    this.#context = context;
    this.#given = defaults.given;
    this.#clusterDefaults = defaults.cluster;
    this.#background = background;
  }

  /**
   * Creates a client. It sends nothing before the first call.
   * @param askZooKeeper null if `masters` never refers to ZooKeeper
   * @throws RockpoolError INVALID_ARGUMENT when `masters` is malformed
   */
  static connect(
    options: ConnectOptions,
    askZooKeeper: ZooKeeperAsker | null = null,
  ): Promise<FileSystem> {
    // Inside a promise, so that an invalid option rejects like any other error.
    return Promise.resolve().then(() => {
      const user = checkedConnect(options).user ?? userInfo().username;
      const auth: Credentials = { kind: "simple", user, ...proofOf(options), tls: options.tls };
      const masterPort = connectMasters({
        ...mastersOf(options, askZooKeeper),
        auth,
        callTimeoutMs: options.callTimeoutMs ?? CALL_TIMEOUT_MS,
        firstAnswerMs: options.callTimeoutMs === undefined ? FIRST_ANSWER_MS : undefined,
        onRetry: options.onRetry,
      });
      const { clusterDefaults = true } = options;
      const given = { ...options, user: options.impersonate ?? user, clusterDefaults };
      const timeouts = timeoutsOf(options);
      const silenceMs = timeouts.workerSilenceMs ?? timeouts.streamStallMs;
      return FileSystem.over(given, masterPort, connectWorkers({ auth, silenceMs }));
    });
  }

  /** Creates a client over existing connections. It uses the masters' defaults only if told to. */
  static over(
    options: Omit<ConnectOptions, "masters">,
    masterPort: MasterPort,
    workerPort: WorkerPort,
  ): FileSystem {
    const { defaults, comparesWithStore } = options;
    const ownType = options.writeType ?? defaults?.writeType ?? "DEFAULT";
    const master = new MasterClient(masterPort, {
      syncIntervalMs: defaults?.syncIntervalMs,
      comparesWithStore,
      isWriteBack: withDelay(ownType, defaults?.persistWaitMs ?? 0) === "ASYNC_THROUGH",
    });
    const background = new Set<Promise<unknown>>();
    const here = new Set([options.hostName ?? hostname(), "localhost", "127.0.0.1"]);
    const { random } = nodeWorld();
    const saturation = new SaturationReport(masterPort);
    const context: ClientContext = {
      master,
      quotas: new Quotas(masterPort),
      workerPort,
      ...(options.localBlocks === undefined ? {} : { localBlocks: options.localBlocks }),
      workers: new WorkerDirectory(master),
      liveness: new WorkerLiveness(addressKey, (address) => workerPort.ping(address)),
      here,
      random,
      timeouts: timeoutsOf(options),
      onRetry: options.onRetry,
      user: options.user ?? userInfo().username,
      replayMemory: options.replayMemory,
      readSlots: new Semaphores(READS_MAX),
      sendingAhead: new Set(),
      chunkSize: new ChunkSize(),
      onTransfer: () => saturation.send(dataPlane().saturatedThreads),
      smallFileSlots: new Semaphores(SMALL_FILES_MAX),
      cachesPassively: async (path, signal) =>
        (await files.#readDefaultsAt(path, signal)).cachesPassively,
      readTypeAt: async (path, signal) => (await files.#readDefaultsAt(path, signal)).readType,
      inBackground(work) {
        // A failed caching request is no failure of the read that caused it.
        const settled = work.catch(() => undefined);
        background.add(settled);
        void settled.then(() => background.delete(settled));
      },
    };
    const { writeType, readType, blockSizeBytes, umask } = options;
    const given: DefaultsAtPath = {
      ...defaults,
      ...(writeType === undefined ? {} : { writeType }),
      ...(readType === undefined ? {} : { readType }),
      ...(blockSizeBytes === undefined ? {} : { blockSizeBytes }),
      ...(umask === undefined ? {} : { umask }),
    };
    const cluster = options.clusterDefaults === true ? new ClusterDefaults(master) : null;
    const files: FileSystem = new FileSystem(context, { given, cluster }, background, {
      admin: new ClusterAdmin(masterPort, workerPort),
      loadJobs: new LoadJobs(masterPort),
      tokens: new LoginTokens(masterPort),
      sessions: new Sessions(masterPort, defaults?.syncIntervalMs),
    });
    return files;
  }

  /** The connection's options, then the masters' defaults for the path, then the built-in ones. */
  async #defaultsAt(path: string, signal: Signal): Promise<Defaults> {
    const theirs = await this.#clusterDefaults?.at(parsePath(path), signal);
    return { ...BUILT_IN, ...theirs, ...this.#given };
  }

  /** The same for reads, which do not wait for a refresh. */
  async #readDefaultsAt(path: string, signal: Signal): Promise<Defaults> {
    const theirs = await this.#clusterDefaults?.lastKnownAt(parsePath(path), signal);
    return { ...BUILT_IN, ...theirs, ...this.#given };
  }

  /** The write type of calls that name none. */
  async writeTypeAt(path: string, options: CallOptions = {}): Promise<EffectiveWriteType> {
    const { writeType, persistWaitMs } = await this.#defaultsAt(path, signalOf(options));
    return withDelay(writeType, persistWaitMs);
  }

  /** Whether the masters cache missing names at a path. */
  async cachesAbsenceAt(path: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#defaultsAt(path, signalOf(options))).cachesAbsence;
  }

  /** The default read type at a path. */
  readTypeAt(path: string, options: CallOptions = {}): Promise<ReadType> {
    return this.#context.readTypeAt(path, signalOf(options));
  }

  /** @throws RockpoolError NOT_FOUND; PERMISSION_DENIED */
  async getStatus(path: string, options: StatusOptions = {}): Promise<FileStatus> {
    const asked = { ...options, loadMetadata: options.loadMetadata ?? "ONCE" };
    return this.#context.master.getStatus(parsePath(path), asked, signalOf(options));
  }

  /** Status of a readable file. @throws RockpoolError PERMISSION_DENIED */
  #readable(path: string, options: OpenOptions): Promise<FileStatus> {
    return this.getStatus(path, { ...options, accessBits: 4 });
  }

  async exists(path: string, options: CallOptions = {}): Promise<boolean> {
    return this.#context.master.exists(parsePath(path), signalOf(options));
  }

  /**
   * The children of a directory, sorted by name; for a file, the file itself.
   * They are fetched while they are read, so a large directory needs little memory.
   */
  async *listStatus(path: string, options: ListOptions = {}): AsyncGenerator<FileStatus> {
    yield* this.#context.master.listStatus(parsePath(path), options, signalOf(options));
  }

  /** Lists a directory in pages, which takes less time than one by one. */
  listPages(path: string, options: ListPagesOptions = {}): AsyncGenerator<readonly FileStatus[]> {
    checked(options);
    return this.#context.master.listPages(parsePath(path), options, signalOf(options));
  }

  /**
   * @throws RockpoolError ALREADY_EXISTS; NOT_FOUND when the parent is missing and not
   * `isRecursive`
   */
  async createDirectory(path: string, options: CreateDirectoryOptions = {}): Promise<void> {
    const { isRecursive = true, allowExists = false } = checked(options);
    const defaults = await this.#defaultsAt(path, signalOf(options));
    const mode = options.mode ?? (options.modeLimit ?? 0o777) & ~defaults.umask;
    const isPersisted = storesInUfs(options.writeType ?? defaults.writeType);
    const { ttlMs = defaults.ttlMs, ttlAction = defaults.ttlAction } = options;
    const { xattr = new Map() } = options;
    const wanted = { isRecursive, allowExists, mode, isPersisted, ttlMs, ttlAction, xattr };
    await this.#context.master.createDirectory(parsePath(path), wanted, signalOf(options));
  }

  /**
   * Creates a file and returns a stream to write it.
   *
   *     const out = await files.createFile("/log", { writeType: "CACHE_THROUGH" });
   *     await pipeline(createReadStream("local.log"), out);
   *
   * A signal that fires before the last byte leaves no file, even if it fires during the creation.
   * @throws RockpoolError ALREADY_EXISTS unless `isOverwrite`; UNKNOWN when the signal fired and it
   * is unknown whether the file was created; ABORTED when others removed it before the answer
   */
  async createFile(path: string, options: CreateFileOptions = {}): Promise<FileOutStream> {
    const signal = signalOf(checkedCreate(options));
    const defaults = await this.#defaultsAt(path, signal);
    const { persistWaitMs = defaults.persistWaitMs, mayOverflow = defaults.mayOverflow } = options;
    const usual = withDelay(options.writeType ?? defaults.writeType, persistWaitMs);
    const writeType = writeTypeWith(options.encryption, usual);
    const sendsOnlyBlocks = options.sendsOnlyBlocks === true && writeType === "CACHE_THROUGH";
    const replicationDurable = options.replicationDurable ?? defaults.replicationDurable;
    const writing = {
      writeType,
      persistWaitMs,
      mayOverflow,
      sendsOnlyBlocks,
      replicationDurable,
      encryption: options.encryption,
      signal,
    };
    const target = parsePath(path);
    const { isRewrite = false, isOverwrite = isRewrite } = options;
    const isStaged = Boolean(options.isStaged || isRewrite);
    const blockSizeBytes = options.blockSizeBytes ?? defaults.blockSizeBytes;
    const wanted = {
      isReplayable: (options.replay?.lengthBytes ?? Infinity) < blockSizeBytes,
      isOverwrite,
      isStaged,
      isRewrite,
      isRecursive: options.isRecursive ?? true,
      mode: options.mode ?? (options.modeLimit ?? 0o777) & 0o666 & ~defaults.umask,
      blockSizeBytes,
      writeType,
      sendsOnlyBlocks,
      replicationMin: options.replicationMin ?? defaults.replicationMin,
      replicationMax: options.replicationMax ?? defaults.replicationMax,
      ttlMs: options.ttlMs ?? defaults.ttlMs,
      ttlAction: options.ttlAction ?? defaults.ttlAction,
      xattr: options.xattr ?? new Map(),
    };
    const { master, timeouts } = this.#context;
    const created = await master.createFile(target, wanted, signal, timeouts.settleMs);
    if (created.isLazy) options.replay?.onLazy();
    // Gaining a name counts as a rename.
    const persists =
      persistWaitMs < 0 && options.persistWaitMs === undefined && defaults.persistsOnRename;
    const publication = isStaged
      ? { path: target, isOverwrite, persistWaitMs: persists ? 0 : persistWaitMs }
      : {};
    const out = new FileOutStream(this.#context, created, writing, publication);
    if (signal?.aborted === true) {
      // The signal fired while the master created the file.
      await closed(out);
      if (out.fate === "unknown") throw mayBeThere(created.status.path);
      throwIfAborted(signal);
    }
    return out;
  }

  /** Takes over the lease of a file; see `FileOutStream.detach`. */
  holdLease(file: DetachedFile): HeldLease {
    return new HeldLease(this.#context, file);
  }

  /** Completes a file whose writer was killed, at another path; see {@link completeAbandoned}. */
  async completeAbandoned(file: FileStatus, newPath: string): Promise<boolean> {
    const { writeType } = await this.#defaultsAt(newPath, null);
    return completeAbandoned(this.#context.master, file, { newPath, writeType });
  }

  /** Writes a whole file. A signal during its completion is too late. @throws as `createFile` */
  writeFile(
    path: string,
    content: string | Uint8Array,
    options: CreateFileOptions = {},
  ): Promise<void> {
    const { signal } = options;
    const create = (lease: LeaseOptions) => {
      const shown =
        options.isRewrite && typeof content !== "string" ? xattrOfEncoding(content) : [];
      const xattr = new Map([...shown, ...(options.xattr ?? [])]);
      return this.createFile(path, { ...options, xattr, ...lease });
    };
    this.#wholeWrites ??= new Semaphore(WHOLE_WRITES_MAX);
    return this.#wholeWrites.run(() => writeContent(create, content, signal), signal);
  }

  /**
   * Adds bytes at the end of a file: atomically and exactly once, whoever else appends.
   * @param file a path, which is created if missing; or a status, which follows renames
   * @throws as `patchFile`
   */
  async appendFile(
    file: string | FileStatus,
    content: Content,
    options: EditOptions = {},
  ): Promise<Edited> {
    return this.#edit(file, appendChange(content), options);
  }

  /**
   * Changes parts of a file atomically. Only the blocks with these parts are written again.
   * @throws RockpoolError NOT_FOUND; ABORTED, see `ifRevision`; FAILED_PRECONDITION while the file
   * is incomplete
   */
  async patchFile(
    file: string | FileStatus,
    patch: Patch,
    options: EditOptions = {},
  ): Promise<Edited> {
    return this.#edit(file, patchChange(patch), options);
  }

  async #edit(file: string | FileStatus, change: Change, options: EditOptions): Promise<Edited> {
    const path = typeof file === "string" ? file : file.path;
    const defaults = await this.#defaultsAt(path, signalOf(checked(options)));
    const edit = (status: FileStatus) =>
      new FileEdit(this.#context, status, change, { defaults, ...options }).run();
    if (typeof file !== "string") return edit(file);
    return editAtPath(() => this.#writable(path, change.isFromEnd, options), edit, options);
  }

  async #writable(path: string, creates: boolean, options: EditOptions): Promise<FileStatus> {
    try {
      return await this.getStatus(path, { accessBits: 2, ...options });
    } catch (error) {
      if (!creates || !isRockpoolError(error, "NOT_FOUND")) throw error;
    }
    await this.writeFile(path, "", options).catch(ignoring("ALREADY_EXISTS"));
    return this.#writable(path, false, options);
  }

  /**
   * Opens a file to read it as a stream or at any position.
   * @throws RockpoolError NOT_FOUND; FAILED_PRECONDITION for a directory or a file still being
   * written
   */
  async openFile(path: string, options: OpenOptions = {}): Promise<OpenedFile> {
    const status = await this.#readableFile(path, options);
    return new OpenedFile(this.#context, status, options.readType, (signal) =>
      this.#readableFile(path, signal === null ? {} : { signal }),
    );
  }

  async #readableFile(path: string, options: OpenOptions): Promise<FileStatus> {
    const status = await this.#readable(path, options);
    if (status.isDirectory)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot read ${path}: it is a directory`,
        "Name a file",
      );
    if (!status.isCompleted)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot read ${path}: it is being written`,
        "Wait until its writer has closed it",
      );
    return status;
  }

  /** Opens a file whose status the caller has. The caller must have checked the permission. */
  openKnown(status: FileStatus, readType?: ReadType): OpenedFile {
    return new OpenedFile(this.#context, status, readType);
  }

  /** @internal Null unless the file is one whole block on this host. */
  localFile(status: FileStatus): LocalFile | null {
    return LocalFile.of(this.#context, status);
  }

  /** Reads a file as a stream. */
  async createReadStream(
    path: string,
    options: ReadRange & { readonly readType?: ReadType } = {},
  ): Promise<Readable> {
    return (await this.openFile(path, options)).stream(options);
  }

  /** Reads a whole file into memory. */
  async readFile(
    path: string,
    options: CallOptions & { readonly readType?: ReadType } = {},
  ): Promise<Uint8Array> {
    const read = async () => {
      const file = await this.openFile(path, options);
      return file.readAt(0, file.lengthBytes, options);
    };
    try {
      return await read();
    } catch (error) {
      if (!isRockpoolError(error, "OUT_OF_RANGE")) throw error;
      return read(); // changed in its under store, which the masters know by now
    }
  }

  /** Loads a file into workers; with `isLocal`, into those of this host. @throws as `loadFile` */
  async load(
    path: string,
    options: CallOptions & { readonly isLocal?: boolean } = {},
  ): Promise<LoadOutcome> {
    const seen = await this.getStatus(path, options);
    // A link shows the blocks of the file behind it. Other special files have none.
    const hasContent = seen.type === "file" || seen.isDirectory || seen.blocks.length > 0;
    const file = hasContent ? await this.#readable(path, options) : seen;
    const afterRead = async (offsetBytes: number) => {
      const opened = await this.openFile(path, { ...options, readType: "NO_CACHE" });
      await opened.readAt(offsetBytes, 1, options);
      return this.#readable(path, options);
    };
    const { isLocal = false } = options;
    return loadFile(
      { context: this.#context, isLocal, signal: signalOf(options), afterRead },
      file,
    );
  }

  /** Like `load`, for many files that the caller has listed. */
  batchLoader(options: CallOptions & { readonly isLocal?: boolean } = {}): BatchLoader {
    return new BatchLoader({
      context: this.#context,
      isLocal: options.isLocal ?? false,
      signal: signalOf(options),
      readable: (path) => this.#readable(path, options),
      loadOne: (path) => this.load(path, options),
    });
  }

  get bucketHeaders(): BucketHeaders {
    return new BucketHeaders(this.#context);
  }

  /** Hints that small files or footers will be read soon. Busy workers skip mere guesses. */
  prefetch(given: readonly FileStatus[] | Hint): void {
    const hint = "files" in given ? given : { files: given, isLikely: false };
    if (hint.files.length > 0) this.#context.inBackground(prefetch(this.#context, hint));
  }

  /** @throws RockpoolError NOT_FOUND; ALREADY_EXISTS when `to` exists and not `isOverwrite` */
  async rename(from: string, to: string, options: RenameOptions = {}): Promise<void> {
    const signal = signalOf(checked(options));
    const persists = options.persists ?? (await this.#defaultsAt(to, signal)).persistsOnRename;
    const wanted = { ...options, persists };
    await this.#context.master.rename(parsePath(from), parsePath(to), wanted, signal);
  }

  /** @throws RockpoolError NOT_FOUND; FAILED_PRECONDITION when children keep a directory */
  async delete(path: string, options: RemoveOptions = {}): Promise<void> {
    const signal = signalOf(checked(options));
    await this.#context.master.remove(parsePath(path), options, signal);
  }

  /** Removes a file that is being written. @throws RockpoolError ALREADY_EXISTS: it is complete */
  removeIncomplete(file: FileStatus): Promise<void> {
    return this.#context.master.removeIncomplete(file, null);
  }

  async setAttribute(
    path: string,
    attributes: Attributes,
    options: CallOptions & AttributeTarget = {},
  ): Promise<void> {
    const signal = signalOf(checked(options));
    await this.#context.master.setAttribute(parsePath(path), checked(attributes), options, signal);
  }

  /** Changes the ACL of a path. @throws RockpoolError INVALID_ARGUMENT for invalid entries */
  async setAcl(path: string, change: AclChange, options: CallOptions = {}): Promise<void> {
    await this.#context.master.setAcl(parsePath(path), checked(change), signalOf(options));
  }

  /** Requests a copy in the under store. Resolves when the request is durable, not the copy. */
  async persist(path: string, options: CallOptions = {}): Promise<void> {
    await this.#context.master.scheduleAsyncPersistence(parsePath(path), signalOf(options));
  }

  /**
   * Requests that workers drop their copies of files at and below a path, within about a second.
   * @throws RockpoolError FAILED_PRECONDITION (nothing is freed) for a file that is not persisted,
   * or that is pinned and not `isForced`
   */
  async free(
    path: string,
    options: CallOptions & { readonly isForced?: boolean } = {},
  ): Promise<void> {
    const isForced = checked(options).isForced ?? false;
    await this.#context.master.free(parsePath(path), isForced, signalOf(options));
  }

  /** Paths at and below `path` whose state in the under store differs from that in the cluster. */
  async checkConsistency(path: string, options: CallOptions = {}): Promise<readonly string[]> {
    return this.#context.master.checkConsistency(parsePath(path), signalOf(options));
  }

  /**
   * Mounts an existing folder of an under store at a path that does not exist yet. For superusers.
   * @param options `isRemount`: replaces an existing mount at the path, in one step
   * @throws RockpoolError ALREADY_EXISTS; NOT_FOUND; INVALID_ARGUMENT when the folder, or one above
   * or below it, is already mounted
   */
  async mount(
    path: string,
    ufsUri: string,
    options: CallOptions & MountOptions & { readonly isRemount?: boolean } = {},
  ): Promise<void> {
    const wanted = { ...checked(options), isRemount: options.isRemount ?? false };
    await this.#context.master.mount(parsePath(path), ufsUri, wanted, signalOf(options));
  }

  /**
   * Removes a mount with all metadata and cached blocks below it, but nothing in the under store.
   * @param options `isUnchecked` discards metadata that only the masters have, instead of failing
   */
  async unmount(
    path: string,
    options: CallOptions & { readonly isUnchecked?: boolean } = {},
  ): Promise<void> {
    const { isUnchecked = false } = options;
    await this.#context.master.unmount(parsePath(path), isUnchecked, signalOf(options));
  }

  /** Replaces all options of a mount. */
  async updateMount(path: string, options: CallOptions & MountOptions = {}): Promise<void> {
    await this.#context.master.updateMount(parsePath(path), checked(options), signalOf(options));
  }

  /** With `hasSpace: false`, no store is asked for its size, which is then -1. */
  async getMountTable(
    options: CallOptions & { readonly hasSpace?: boolean } = {},
  ): Promise<readonly MountPoint[]> {
    return this.#context.master.mountPoints(signalOf(options), options.hasSpace !== false);
  }

  /** Live workers, also those that are silent at the moment. */
  async workers(options: CallOptions = {}): Promise<readonly WorkerStatus[]> {
    return (await this.workerReport(options)).filter(({ isLive }) => isLive);
  }

  /** @internal The worker that fetches a block from the under store. */
  async ownerOf(blockId: bigint): Promise<WorkerStatus["address"] | undefined> {
    const live = (await this.#context.workers.owners(null)).filter(({ isLive }) => isLive);
    return byOwnership(blockId, live)[0]?.address;
  }

  /** Live and lost workers. */
  async workerReport(options: CallOptions = {}): Promise<readonly WorkerStatus[]> {
    return this.#context.master.workerReport(signalOf(options));
  }

  async clusterInfo(options: CallOptions = {}): Promise<ClusterInfo> {
    return this.#context.master.clusterInfo(signalOf(options));
  }

  /** The path of a file id. @throws RockpoolError NOT_FOUND */
  async pathOf(fileId: bigint, options: CallOptions = {}): Promise<string> {
    return this.#context.master.pathOf(fileId, signalOf(options));
  }

  /** The leading master's configuration: value and source by property. */
  async configuration(options: CallOptions = {}) {
    return this.#context.master.configuration(signalOf(options));
  }

  /** The masters' defaults for clients, for the cluster and for paths. */
  async masterDefaults(options: CallOptions = {}) {
    return this.#context.master.defaults(signalOf(options));
  }

  /**
   * Sets clients' defaults below a path. @throws RockpoolError PERMISSION_DENIED; INVALID_ARGUMENT
   */
  async setPathDefaults(
    path: string,
    properties: ReadonlyMap<string, string>,
    options: CallOptions = {},
  ): Promise<void> {
    await this.#context.master.setPathDefaults(parsePath(path), properties, signalOf(options));
  }

  /** Removes defaults of a path; all of them if `keys` is empty. @throws RockpoolError NOT_FOUND */
  async removePathDefaults(
    path: string,
    keys: readonly string[],
    options: CallOptions = {},
  ): Promise<void> {
    await this.#context.master.removePathDefaults(parsePath(path), keys, signalOf(options));
  }

  /** Configurations that masters and workers have reported; the leader's comes first. */
  async nodeConfigurations(options: CallOptions = {}) {
    return this.#context.master.nodeConfigurations(signalOf(options));
  }

  /** Storage directories of workers that have failed. */
  async lostStorage(options: CallOptions = {}) {
    return this.#context.master.lostStorage(signalOf(options));
  }

  /**
   * A client that uses only these workers ("host" or "host:rpcPort"), and reads other workers'
   * blocks through them. It is closed together with the original client.
   */
  onWorkers(names: readonly string[]): FileSystem {
    const { master } = this.#context;
    const isWanted = ({ host, rpcPort }: WorkerNetAddress) =>
      names.includes(host) || names.includes(`${host}:${rpcPort}`);
    const workers = new WorkerDirectory(master, isWanted);
    const defaults = { given: this.#given, cluster: this.#clusterDefaults };
    return new FileSystem({ ...this.#context, workers }, defaults, this.#background, this);
  }

  /**
   * A client whose calls have conditions. It is closed together with the original client.
   * @param guard replaces that of this client. A function is called for each request; null keeps it
   */
  guarded(guard: Guard | (() => Guard | null)): FileSystem {
    const master = this.#context.master.guarded(typeof guard === "function" ? guard : () => guard);
    const defaults = { given: this.#given, cluster: this.#clusterDefaults };
    return new FileSystem({ ...this.#context, master }, defaults, this.#background, this);
  }

  /** "host:port" of the master that answered last; null before the first call. */
  leaderAddress(): string | null {
    return this.#context.master.leaderAddress();
  }

  /** Closes every connection. Streams that are still open fail. */
  async close(): Promise<void> {
    await Promise.all([
      this.sessions.close(),
      settlesWithin(Promise.all(this.#background), BACKGROUND_MS),
    ]);
    await Promise.all([this.#context.master.close(), this.#context.workerPort.close()]);
  }
}
