/**
 * Serves the calls of a writer on the leader: open, add blocks, then publish or abort.
 * @module
 */

import { hasReason, isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import {
  type BlockId,
  blockIdOf,
  containerIdOf,
  fileIdOfBlock,
  type InodeId,
} from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { mark } from "../../../base/common/marks.ts";
import { keepsHeaders } from "../../../base/common/object_headers.ts";
import { orNull } from "../../../base/common/or_null.ts";
import { nameOf, type Path, parentOf } from "../../../base/common/path.ts";
import type { PosixAttributes } from "../../../base/common/posix.ts";
import {
  decodeReceipt,
  isHeldReceipt,
  parseStagingPath,
  type Receipt,
  referenceTo,
  stagingPathIn,
} from "../../../base/common/staging.ts";
import {
  notStaged,
  notTheWrittenFile,
  removedOnceCreated,
} from "../../../base/common/written_file_error.ts";
import { retry } from "../../../base/world/waiting.ts";
import { firstResult } from "../../commands/first_results.ts";
import { conflictNameOf } from "../../commands/store_ops/conflicts.ts";
import { storedParents } from "../../commands/writes/open.ts";
import type {
  Call,
  CompleteFileOptions,
  CreatedFile,
  CreateFileOptions,
  FileInfo,
  LeasedFile,
  Principal,
  RemoveOptions,
} from "../../model/api.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import { blockIdsOf } from "../../model/file_blocks.ts";
import { type DedupeRow, type Inode, isStored } from "../../model/inode.ts";
import { lastOf, type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { type Lease, leaseOf, type OpenFile, openFileOf } from "../../model/lease.ts";
import { REWRITTEN } from "../../model/new_headers.ts";
import { waitPages } from "../../model/persist_wait_index.ts";
import { attributeFieldsOf } from "../../model/posix/attributes.ts";
import { isHardLinked } from "../../model/posix/hard_links.ts";
import type { CallParts } from "../call_parts.ts";
import { SYSTEM } from "../proposer.ts";
import { quotaLeftFor } from "../quotas/quota_claims.ts";
import { LINE_MAX } from "../sync/ufs_facts.ts";
import { freshnessFor } from "../sync/ufs_loader.ts";
import { type BlockUploads, type Streamed, stagedModeOf } from "./block_uploads.ts";
import type { LazyLeases } from "./lazy_leases.ts";
import type { LeaseKeeper } from "./lease_keeper.ts";
import { prepareToMake } from "./new_paths.ts";
import { fileOfCaller, operationText } from "./path_only.ts";
import type { RivalStreams } from "./rival_streams.ts";
import { byWriter, unleasedCompletion } from "./unleased.ts";

type Open = CommandOf<"openFile">;
type Publish = CommandOf<"publishFile">;

/** Asks the workers for the receipt of a staged file; "" when none has it. */
export type FindReceipt = (fileId: InodeId) => Promise<string>;

type Parts = CallParts & {
  readonly leases: LeaseKeeper;
  readonly lazy: LazyLeases;
  readonly uploads: BlockUploads;
  readonly rivals: RivalStreams;
  readonly findReceipt: FindReceipt | undefined;
};

/** Thousands of years; the journal takes no larger number than JavaScript keeps exactly. */
const WAIT_MAX_MS = 2 ** 48;
const STALE_ATTEMPTS_MAX = 8;

const firstBlockOf = (fileId: InodeId) => blockIdOf(containerIdOf(fileId), 0);

function locateLastBlock({ lastBlock, locate }: CompleteFileOptions, fileId: InodeId): void {
  if (lastBlock !== undefined && fileIdOfBlock(lastBlock.blockId) === fileId)
    locate?.(lastBlock.blockId);
}

export class FileWrites {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async open(call: Call, path: Path, options: CreateFileOptions): Promise<CreatedFile> {
    const { state, intents, lazy, uploads, markers, change, isReady, begin } = this.#parts;
    if (!isReady()) await begin();
    const { view } = state;
    const open = this.#openCommand(call, path, options);
    const look = () => this.#lookBeforeOpen(call, open);
    const isSmallPut = options.isThrough && options.isReplayable && open.placement === "staged";
    const prepare = () =>
      prepareToMake(this.#parts, call, path, isSmallPut ? "object" : "file", look);
    const mayBeLazy = options.isReplayable === true && !markers.isMarker(path);
    const granted = mayBeLazy ? await lazy.grant(call, open, prepare) : null;
    if (granted !== null) {
      mark("writeLease.lazy");
      const created = this.#created(call, path, granted.file.id, options.firstBlock, granted);
      return Object.assign(created, { isLazy: true });
    }
    let isRetry = true;
    const { value } = await change(call, open, () => {
      isRetry = false;
      return prepare();
    });
    invariant(value.kind === "inode", "a created file has an id");
    if (open.writeType === "through") {
      const isOpen = leaseOf(view, value.id) !== null;
      if (isOpen && (options.isAsyncPersist || options.sendsOnlyBlocks)) uploads.expect(value.id);
      // The worker needs the directory, which the store may still be creating.
      const ufsPath =
        leaseOf(view, value.id)?.staging?.ufsPath ?? view.mounts().resolve(path).ufsPath;
      await intents.whenClear([ufsPath], "above");
    }
    // A retry may come after the first block was handed out.
    const firstBlock = isRetry && options.firstBlock === "kept" ? undefined : options.firstBlock;
    const created = this.#created(call, path, view.currentId(value.id), firstBlock);
    if (open.holder.isPathOnly) await this.#parts.rivals.afterOpen(value.id);
    return created;
  }

  #openCommand(call: Call, path: Path, options: CreateFileOptions): Open {
    const { state, world, umask, writeBack } = this.#parts;
    const {
      firstBlock,
      isAsyncPersist,
      isThrough: isAsked,
      tellsOfWriting,
      isReplayable: _isReplayable,
      sendsOnlyBlocks: _sendsOnlyBlocks,
      placement = "named",
      ...file
    } = options;
    const isThrough = isAsked || (isAsyncPersist && !writeBack.appliesTo(call, path));
    const digits = () => world.random.uint32().toString(16).padStart(8, "0");
    if (placement === "rewrite" && keepsHeaders(state.view.mounts().resolve(path).ufsPath))
      file.xattr = { ...file.xattr, [REWRITTEN]: new Uint8Array() };
    return {
      kind: "openFile",
      file: { path, ...file },
      parentMode: 0o777 & ~umask(),
      placement,
      writeType: isThrough ? "through" : isAsyncPersist ? "async" : "cache",
      holder: {
        peer: call.peer ?? "",
        operation: operationText(call.operationId),
        isPathOnly: tellsOfWriting !== true,
      },
      takesBlock: firstBlock !== undefined,
      stagingKey: isThrough ? digits() + digits() : "",
    };
  }

  async #lookBeforeOpen(call: Call, open: Open): Promise<void> {
    const { state, proposer, unseen, leases, markers } = this.#parts;
    const { principal } = call;
    const { path, isOverwrite } = open.file;
    if (open.holder.isPathOnly)
      await this.#parts.rivals.beforeOpen(call, path).catch((error: unknown) => {
        // A create that fails anyway gets its own error, such as ALREADY_EXISTS.
        if (proposer.isValid(principal, open)) throw error;
      });
    if (open.writeType !== "async") await unseen.checkDisk(path);
    if (open.writeType === "through") await this.#storeParents(principal, open);
    if (isStaged(open)) return;
    // Programs that wait for a marker would take an incomplete one for success.
    if (open.writeType !== "cache") await markers.before(call, path, open);
    if (isOverwrite) {
      await this.#parts.loader.syncReplaced(path);
      return this.#parts.shown.require(call, open); // also for a lease that is not journaled
    }
    // An abandoned file gives way, unless it hides a stored one.
    const there = targetOf(state.view.walk(path));
    if (there?.kind !== "file" || there.isCompleted || isStored(there)) return;
    if (leases.isWritten(there)) return;
    proposer.check(principal, { kind: "remove", path, isRecursive: false, isAlluxioOnly: true });
    mark("writeLease.takenOver");
    await proposer.propose(SYSTEM, { kind: "removeAbandoned", ended: [{ id: there.id, path }] });
  }

  /** Done before the file is created, so that an unavailable store leaves no incomplete file. */
  async #storeParents(principal: Principal, open: Open): Promise<void> {
    const { state, proposer, intents } = this.#parts;
    const { view } = state;
    const parent = storedParents(view.walk(parentOf(open.file.path)).inodes).at(-1);
    const path = parent?.kind === "directory" && !parent.isInUfs ? view.pathOf(parent.id) : null;
    if (path === null) return;
    proposer.check(principal, open);
    await orNull(proposer.propose(SYSTEM, { kind: "schedulePersist", path }));
    await intents.whenClear([view.mounts().resolve(path).ufsPath], "above");
  }

  #created(
    call: Call,
    path: Path,
    id: InodeId,
    firstBlock: CreateFileOptions["firstBlock"],
    open = this.#openFile(id),
  ): CreatedFile {
    const { state, leases, infoOf } = this.#parts;
    const { view } = state;
    const now = open?.path ?? view.pathOf(id);
    if (now === null) throw removedOnceCreated(path);
    const file = open?.file ?? view.existing(id);
    const hasBlock = open?.file.blockCount === 1;
    const renewal = open && leases.renew(call, open.lease);
    if (renewal !== null && firstBlock === "kept") renewal.hasSpareBlock = hasBlock;
    const info = infoOf(file, now);
    const there = open?.lease.placement === "named" ? file : targetOf(view.walk(now));
    return Object.assign(info, {
      // The requested path, even if another client has moved the file since.
      path,
      name: nameOf(path),
      ufsPath: open?.lease.staging?.ufsPath ?? info.ufsPath,
      mode: open?.lease.placement === "rewrite" ? stagedModeOf(open, there) : info.mode,
      storesBlocks: open?.lease.staging ? (true as const) : undefined,
      isNamed: open === null ? undefined : open.lease.placement === "named",
      isPathFree: there === null || undefined,
      firstBlockId: hasBlock && firstBlock === "given" ? firstBlockOf(id) : undefined,
      quotaLeftBytes: state.hasQuotas() ? quotaLeftFor(view, file, now) : undefined,
    });
  }

  #openFile(id: InodeId): OpenFile | null {
    return openFileOf(this.#parts.state.view, id) ?? this.#parts.lazy.get(id);
  }

  /** @returns the lease of a file, valid or revoked */
  renew(call: Call, fileId: InodeId | null) {
    if (fileId === null) return null;
    const lease = this.#parts.lazy.get(fileId)?.lease ?? leaseOf(this.#parts.state.view, fileId);
    return lease && { lease, renewal: this.#parts.leases.renew(call, lease) };
  }

  async addBlock(call: Call, path: Path): Promise<BlockId> {
    const { state, leases, begin, change } = this.#parts;
    await begin();
    const { view } = state;
    const held = this.renew(
      call,
      call.writtenFileId ?? fileOfCaller(view, leases, call, path, null),
    );
    if (held?.renewal?.hasSpareBlock === true) {
      // If this reply is lost, the file does without that number (model/file_blocks.ts).
      held.renewal.hasSpareBlock = false;
      const { fileId } = held.lease;
      if (openFileOf(view, fileId)?.file.blockCount === 1) return firstBlockOf(fileId);
    }
    const command: Command =
      held === null
        ? byWriter(call, { kind: "newBlock", path })
        : { kind: "addBlock", fileId: held.lease.fileId, path };
    const { value } = await change(call, command);
    invariant(value.kind === "block", "a new block has an id");
    return value.blockId as bigint as BlockId;
  }

  async complete(
    call: Call,
    path: Path,
    options: CompleteFileOptions,
  ): Promise<FileInfo | undefined> {
    await this.#parts.begin();
    await this.#awaitFirstAttempt(call, path, options);
    // Before it is visible, so that every listing which shows it counts.
    if (call.writtenFileId !== undefined) this.#parts.shown.noteWritten(call.writtenFileId);
    const published = await this.#complete(call, path, options).catch((error: unknown) => {
      throw asResendable(error, options);
    });
    if (published === null) return undefined;
    locateLastBlock(options, published);
    await this.#parts.markers.after(call, options.place?.path ?? path, published);
    const { state, barrier } = this.#parts;
    const { view } = state;
    let { id, now } = placeOf(view, published);
    if (now !== null && this.#awaitsQueue(call, view.existing(id), now, options)) {
      await barrier.afterChange(call, id);
      ({ id, now } = placeOf(view, published));
    }
    barrier.writes.noteWork(call, id);
    // A writer that goes by id learns here that others have renamed its file.
    const isRenamed = call.writtenFileId !== undefined && now !== (options.place?.path ?? path);
    if (now === null || !(isRenamed || options.returnsStatus === true)) return undefined;
    return this.#parts.infoOf(view.existing(id), now);
  }

  /** An attempt whose intent is pending may yet fail, and leave the staging to this one. */
  async #awaitFirstAttempt(call: Call, path: Path, options: CompleteFileOptions): Promise<void> {
    const { intents } = this.#parts;
    if (intents.pendingCount === 0 || !(options.isAsyncPersist || mayBeHeld(options))) return;
    for (const id of this.#firstResult(call, path, options)?.intentIds ?? [])
      await intents.whenResolved(id, call.held);
  }

  #firstResult(call: Call, path: Path, options: CompleteFileOptions): DedupeRow | null {
    const { principal, operationId } = call;
    const command = unleasedCompletion(call, path, options);
    return firstResult(this.#parts.state.store, { principal, operationId, command });
  }

  /** Whether a completion that queues its file is answered only when the store has it. */
  #mustStore(call: Call, path: Path, options: CompleteFileOptions): boolean {
    const { isAsyncPersist, persistWaitMs = 0, ufsLengthBytes, isThrough = false } = options;
    if (!isAsyncPersist || persistWaitMs !== 0 || ufsLengthBytes !== null) return false;
    return isThrough || !this.#parts.writeBack.appliesTo(call, path);
  }

  /**
   * Whether a completion waits for what its publication has left to the queue: an amended file,
   * one that has left a staging directory while it was open, and the other names of a hard link.
   */
  #awaitsQueue(call: Call, file: Inode, path: Path, options: CompleteFileOptions): boolean {
    if (options.ufsLengthBytes !== null) return isHardLinked(file);
    const isStoredWhole = file.persistence === "PERSISTED" && !isHardLinked(file);
    // After a retry, it may be stored under a conflict name.
    if (isStoredWhole && !conflictNameOf(this.#parts.state.view, file)) return false;
    return this.#mustStore(call, path, options);
  }

  async leasedFile(id: InodeId): Promise<LeasedFile | null> {
    await this.#parts.begin();
    const open = this.#openFile(id);
    if (open === null) return null;
    const { user, staging } = open.lease;
    return {
      info: this.#parts.infoOf(open.file, open.path),
      user,
      stagingUfsPath: staging?.ufsPath ?? null,
      overwrittenBlockIds: () => overwrittenBlocks(this.#parts.state.view, open.lease),
    };
  }

  /** @returns the file that this call, or its first attempt, has published */
  async #complete(call: Call, path: Path, options: CompleteFileOptions): Promise<InodeId | null> {
    const { state, leases, uploads } = this.#parts;
    const forwarded = decodeReceipt(options.contentHash);
    const named = call.writtenFileId ?? (forwarded?.fileId as InodeId | undefined);
    const held = this.renew(call, named ?? this.#closedBy(call, path, options));
    if (held === null)
      return this.#completeUnleased(
        named === undefined ? call : { ...call, writtenFileId: named },
        path,
        options,
      );
    const { lease, renewal } = held;
    if (renewal !== null) renewal.isClosed = true;
    const receipt = this.#lacksReceipt(lease, options)
      ? decodeReceipt((await this.#parts.findReceipt?.(lease.fileId)) ?? "")
      : forwarded;
    if (renewal !== null && receipt !== null) leases.noteStaged(lease.fileId, receipt.staged);
    // This may be the only copy, which readers and uploads need as soon as it is published.
    if (call.principal.user === lease.user) locateLastBlock(options, lease.fileId);
    try {
      if (renewal !== null && lease.holder.isPathOnly && options.ufsLengthBytes === null)
        await this.#parts.rivals.beforePublish(lease);
      const now = this.#openFile(lease.fileId)?.path ?? path;
      const plain = publishCommand(lease, now, options, receipt);
      const revision = lease.holder.isPathOnly ? 0 : options.revision;
      const command = revision === undefined ? plain : { revision, ...plain };
      const streamed = smallObjectOf(receipt, options);
      const open = renewal && this.#storedFromWorkers(call, command, options, streamed !== null);
      const publish = (one: Publish) => this.#publish(call, lease, one, options.attributes);
      const { value } = await (open
        ? uploads.store(open, command, publish, streamed)
        : publish(command));
      if (open === null && command.ufsLengthBytes === null) {
        if (command.persistWaitMs >= 0) this.#parts.barrier.writes.add(call, lease.fileId);
        // An earlier attempt has staged bytes that the store has refused.
        if (renewal?.staged) void leases.discardStaged(lease);
      }
      if (leaseOf(state.view, lease.fileId) === null) leases.published(lease.fileId);
      // A front end has repeated a whole upload whose first attempt had succeeded.
      else if (lease.placement !== "named") await this.#revoke(call, lease, false);
      return value.kind === "inode" ? value.id : null;
    } catch (error) {
      const open = lease.placement === "named" ? this.#openFile(lease.fileId) : null;
      if (open !== null && isRockpoolError(error, "ALREADY_EXISTS"))
        this.#parts.shown.noteTaken(open.file);
      // Alluxio's client never aborts, and no user could delete what it has staged.
      const hasStaged = lease.staging !== null || lease.placement !== "named";
      const isHarmful = hasStaged || this.#parts.markers.isMarker(path);
      const isFinal = isRockpoolError(error) && error.status !== "UNAVAILABLE" && !isVoid(error);
      if (lease.holder.isPathOnly && isHarmful && isFinal && renewal !== null)
        await this.#revoke(call, lease, true).catch(() => undefined); // else it expires
      throw error;
    }
  }

  /** @returns the open file if its bytes go to the store before it is published; else null */
  #storedFromWorkers(
    call: Call,
    command: Publish,
    options: CompleteFileOptions,
    isStreamed: boolean,
  ): OpenFile | null {
    const open = this.#openFile(command.fileId);
    if (!open?.lease.staging || open.file.extras?.edits !== undefined) return null;
    const mustStore = isStreamed || this.#mustStore(call, (command.place ?? command).path, options);
    return mustStore && this.#firstResult(call, command.path, options) === null ? open : null;
  }

  /** Alluxio's clients before 2.9.3 forward none, and only that tells where a staged object is. */
  #lacksReceipt({ staging }: Lease, { contentHash, ufsLengthBytes }: CompleteFileOptions): boolean {
    if (staging === null || contentHash !== "" || ufsLengthBytes === null) return false;
    const { state, ufs } = this.#parts;
    return (
      !!state.view.mounts().holding(staging.ufsPath) && !!ufs(staging.ufsPath).capabilities.objects
    );
  }

  /** The file of a path-only client. A retry has none: its path may have a new writer by now. */
  #closedBy(call: Call, path: Path, options: CompleteFileOptions): InodeId | null {
    if (this.#firstResult(call, path, options) !== null) return null;
    const { state, leases } = this.#parts;
    return fileOfCaller(state.view, leases, call, path, options.createOperation ?? null);
  }

  async #publish(
    call: Call,
    lease: Lease,
    command: Publish,
    attributes?: PosixAttributes,
  ): Promise<DedupeRow> {
    const { state, intents, loader, unseen, markers, lazy, change } = this.#parts;
    const { place, staged } = command;
    const prepare = async () => {
      if (lease.writeType !== "cache") await markers.before(call, (place ?? command).path, command);
      for (const seen of command.seen) await unseen.checkClosed({ ...call, seen });
      // For a write-through file, the store itself checks the precondition.
      if (place === null || staged !== null) return;
      await loader.ensureLoadedForMove(place.path, freshnessFor(call), false);
      if (lease.writeType === "async" || command.persistWaitMs >= 0)
        await loader.syncReplaced(place.path);
    };
    const retryIf = async (error: unknown) => {
      if (!hasReason(error, "STALE_VERSION") || !place?.isOverwrite || isVoid(error)) return false;
      // The store has a file that must be loaded first, which other writers' reservations delay.
      await intents.whenClear([state.view.mounts().resolve(place.path).ufsPath]);
      await loader.ensureLoaded(place.path, { load: "always", syncIntervalMs: 0 });
      return true;
    };
    return retry({ attemptsMax: STALE_ATTEMPTS_MAX, retryIf }, () =>
      lazy.get(lease.fileId) === null
        ? change(call, this.#withAttributes(call, command, attributes), prepare)
        : this.#openAndPublish(call, lease, command, prepare),
    );
  }

  /** Journals a lazy lease and its publication in one group commit, or else one after the other. */
  async #openAndPublish(
    call: Call,
    lease: Lease,
    publish: Publish,
    prepare: () => Promise<void>,
  ): Promise<DedupeRow> {
    const { lazy, change } = this.#parts;
    if (call.principal.user !== lease.user) throw notTheWrittenFile(publish.path);
    const command = this.#deferring(publish);
    if (lazy.mayPipeline(publish))
      try {
        return await change({ ...call, isPipelined: true }, command, async () => {
          await prepare();
          void lazy.journal(lease.fileId);
        });
      } catch (error) {
        // The lease was refused, or waits for a reservation.
        if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      }
    await lazy.journal(lease.fileId);
    return change(call, command, prepare);
  }

  /** Leaves out attributes that cannot be set in the same entry. The writer sees that. */
  #withAttributes({ principal }: Call, change: Publish, given?: PosixAttributes): Command {
    const { proposer } = this.#parts;
    const plain = this.#deferring(change);
    if (given === undefined) return plain;
    const [attributes, isDeferred] = [attributeFieldsOf(given), plain !== change];
    const command = { kind: "publishWithAttributes", change, attributes, isDeferred } as const;
    return proposer.isValid(principal, command) ? command : plain;
  }

  #deferring(change: Publish): Command {
    const { staging } = this.#parts;
    const isQueued = change.persistWaitMs === 0 && change.ufsLengthBytes === null;
    const defers = isQueued && staging.matches((change.place ?? change).path);
    return defers ? { kind: "publishDeferred", change } : change;
  }

  /** Also answers retries, and reports why a file has no lease any more. */
  async #completeUnleased(call: Call, path: Path, options: CompleteFileOptions) {
    const { state, proposer, loader, unseen, change } = this.#parts;
    const { place, ufsLengthBytes } = options;
    const command = unleasedCompletion(call, path, options);
    const { value } = await change(call, command, async () => {
      if (place !== undefined)
        await loader.ensureLoadedForMove(place.path, freshnessFor(call), ufsLengthBytes !== null);
      if (ufsLengthBytes === null || call.writtenFileId !== undefined) return;
      // Alluxio's client also completes a file whose write has failed.
      if ((await unseen.statusInStore(path))?.lengthBytes === ufsLengthBytes) return;
      proposer.check(call.principal, command);
      throw notStaged(state.view.mounts().resolve(path).ufsPath, ufsLengthBytes);
    });
    return value.kind === "inode" ? value.id : null;
  }

  /** @throws RockpoolError ALREADY_EXISTS when the file is complete; NOT_FOUND when it is gone */
  async abort(
    call: Call,
    path: Path,
    fileId: InodeId,
    { stagingUfsPath = "", receipt = "" }: Pick<RemoveOptions, "stagingUfsPath" | "receipt"> = {},
  ): Promise<void> {
    const { state, lazy, change } = this.#parts;
    const { view } = state;
    if (lazy.get(fileId)?.lease.user === call.principal.user && (await lazy.revoke(fileId))) return;
    const given = decodeReceipt(receipt);
    const renewal = given?.fileId === fileId ? this.renew(call, fileId)?.renewal : null;
    if (given && renewal) this.#parts.leases.noteStaged(fileId, given.staged);
    const lease = leaseOf(view, fileId);
    if (lease !== null) return this.#revoke(call, lease, lease.holder.isPathOnly);
    const writtenFileId = view.currentId(fileId);
    const removal = {
      kind: "remove",
      path: view.pathOf(writtenFileId) ?? path,
      isRecursive: false,
      isAlluxioOnly: true,
    } as const;
    try {
      await change(call, byWriter({ ...call, writtenFileId }, removal));
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) this.#discardUnleased(path, fileId, stagingUfsPath);
      throw error;
    }
  }

  /** Only its writer remembers what it has staged under a lazy lease that is lost. */
  #discardUnleased(path: Path, fileId: InodeId, ufsPath: string): void {
    const {
      state: { view },
      leases,
    } = this.#parts;
    const key = parseStagingPath(ufsPath)?.key;
    if (key === undefined || this.#openFile(fileId) !== null) return;
    const directory = parentOf(path);
    const place = view.mounts().resolve(directory);
    if (place.mount.isReadOnly || ufsPath !== stagingPathIn(place.ufsPath, key, fileId)) return;
    const directoryId = lastOf(view.walk(directory)).id;
    void leases.discardStaged({ fileId, staging: { key, directoryId, ufsPath } });
  }

  #revoke({ principal, operationId }: Call, lease: Lease, keepsRow: boolean): Promise<void> {
    const { leases, change } = this.#parts;
    // Without the call's guard: a holder may give up after its session has ended.
    const { user, groups, isSuperuser } = principal;
    const call = { principal: { user, groups, isSuperuser }, operationId };
    return leases.revoke(lease, keepsRow, (command) => change(call, command));
  }
}

/** Any other version becomes evictable by itself, and a write-through can do without the cache. */
function overwrittenBlocks(
  view: NamespaceView,
  { shadowed, writeType }: Lease,
): readonly BlockId[] {
  const old = shadowed && writeType !== "through" ? view.inode(view.currentId(shadowed.id)) : null;
  const givesWay =
    old?.kind === "file" && old.persistence === "NOT_PERSISTED" && !isHardLinked(old);
  if (!givesWay) return [];
  for (const waits of waitPages(view.rows))
    if (waits.some(({ fileId }) => view.currentId(fileId) === old.id)) return []; // only delayed
  return blockIdsOf(old);
}

/** The present id and path of a published file. */
function placeOf(view: NamespaceView, fileId: InodeId): { id: InodeId; now: Path | null } {
  const id = view.inode(fileId)?.id ?? view.currentId(fileId);
  return { id, now: view.pathOf(id) };
}

/** Whether staged bytes were lost before the store had them. */
function isVoid(error: unknown): error is RockpoolError {
  const cause = hasReason(error, "STALE_VERSION") ? (error as Error).cause : error; // a RockpoolError
  return hasReason(cause, "RESEND");
}

/** A client that cannot send its bytes elsewhere repeats the call, which stages them again. */
function asResendable(error: unknown, options: CompleteFileOptions): unknown {
  if ((options.ufsLengthBytes !== null && !mayBeHeld(options)) || !isVoid(error)) return error;
  const status = options.mayResend === true ? "ABORTED" : "UNAVAILABLE";
  return new RockpoolError(status, error.message, "Write the file again", { reason: "RESEND" });
}

/** Whether a streamed file may be in the memory of its worker. Some clients forward no receipt. */
function mayBeHeld({ ufsLengthBytes, contentHash }: CompleteFileOptions): boolean {
  return ufsLengthBytes !== null && (contentHash === "" || isHeldReceipt(contentHash));
}

/** Null unless the bytes of a stream have yet to be sent to the store. */
function smallObjectOf(receipt: Receipt | null, options: CompleteFileOptions): Streamed | null {
  if (receipt === null || referenceTo(receipt.staged).kind !== "inline") return null;
  return { receipt, mayResend: options.mayResend === true };
}

function isStaged({ placement }: Open): boolean {
  return placement === "staged" || placement === "rewrite";
}

function publishCommand(
  lease: Lease,
  path: Path,
  options: CompleteFileOptions,
  receipt: Receipt | null,
): Publish {
  const { fileId } = lease;
  const { ufsLengthBytes, persistWaitMs = 0 } = options;
  const isThrough = lease.staging !== null && ufsLengthBytes !== null;
  if (receipt !== null && (receipt.fileId !== fileId || !isThrough))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `The content hash for ${path} belongs to another write`,
      "Write the file again",
    );
  // Only this many characters are compared with the store's fingerprint.
  const fingerprint = receipt === null ? options.contentHash.slice(0, LINE_MAX) : "";
  return {
    kind: "publishFile",
    fileId,
    path,
    place: options.place ?? null,
    seen: options.seen ?? [],
    lastBlock: options.lastBlock ?? null,
    writtenBytes: receipt?.lengthBytes ?? options.writtenBytes ?? null,
    ufsLengthBytes,
    staged: isThrough ? referenceTo(receipt?.staged ?? { kind: "file", fingerprint }) : null,
    contentHash: fingerprint,
    persistWaitMs: options.isAsyncPersist ? Math.max(-1, Math.min(persistWaitMs, WAIT_MAX_MS)) : -1,
    xattr: options.xattr ?? {},
    mode: options.mode ?? null,
    ttlMs: options.ttlMs ?? null,
  };
}
