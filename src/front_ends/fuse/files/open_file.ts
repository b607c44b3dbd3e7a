/**
 * A file that programs of this host have open: one version in the cluster, and a draft over it.
 *
 * It follows appends and patches of others. If they rewrite or remove the file, it keeps its
 * version, until a program takes a lock or commits. Changes take turns.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { mark } from "../../../base/common/marks.ts";
import type { Instant, NewAttributes, PosixAttributes } from "../../../base/common/posix.ts";
import { copyOf } from "../../../base/kernels/copy_bytes.ts";
import { Semaphore } from "../../../base/world/concurrency.ts";
import { sleep } from "../../../base/world/waiting.ts";
import { type FileStatus, storesInUfs } from "../../../client/file_status.ts";
import type { HeldClient } from "../../../client/user_clients.ts";
import { Payload } from "../../../data_plane/payload.ts";
import type { Identity } from "../host/identities.ts";
import type { KernelCache } from "../kernel/device.ts";
import { answering, FuseError, fuseErrorOf } from "../kernel/errno.ts";
import { isSameContent } from "../names/addressing.ts";
import { isSameVersion, type Node, type OpenVersion, versionOf } from "../names/nodes.ts";
import type { FileRow, Recorder } from "../recovery/rows.ts";
import { Draft, type DraftParts } from "./draft.ts";
import type { ReadBudgets } from "./read_budget.ts";
import { MEMORY_BYTES_MAX } from "./scratch.ts";
import { UNFINISHED_XATTR, unfinishedPath } from "./unfinished.ts";
import type { Upload } from "./upload.ts";
import { VersionReader } from "./version_reader.ts";

/** A file that grows at its end is committed or streamed before more than this is spooled. */
const SPOOLED_BYTES_MAX = 64 * 1024 * 1024;
/** Other hosts see appended bytes after this time. */
const APPENDED_MS = 1000;
const RETRY_MS = 1000;

export type OpenFileParts = DraftParts & {
  readonly readBudgets: ReadBudgets;
  readonly kernel: KernelCache;
  readonly recorder: Recorder;
  /** Other hosts see a slowly growing file after this time. */
  readonly commitIntervalMs: number;
  /** The interval also applies to rewrites, which then replace the old bytes before their close. */
  readonly followsRewrites: boolean;
  /** Whether readers of large files bypass the page cache. */
  readonly streams: boolean;
  /** A commit has failed, and its changes are dropped. */
  readonly onLost: (file: OpenFile, error: FuseError, wasWhole: boolean) => void;
};

/** One open(2) of the file. */
export type Opener = {
  readonly identity: Identity;
  readonly client: HeldClient;
  readonly reads: boolean;
  readonly writes: boolean;
};

export class OpenFile implements OpenVersion {
  readonly node: Node;
  status: FileStatus;
  /** This mount has removed its last name, so changes stay here. */
  isRemoved = false;
  /** A write-through file was committed without waiting for its under store. */
  awaitsStore = false;
  readonly #parts: OpenFileParts;
  readonly #turns = new Semaphore(1);
  #turnCount = 0;
  /** Readers and uploads outlive the open that has begun them. */
  readonly #clients = new Map<string, Promise<HeldClient>>();
  /** The tick of `status`; infinite during a commit. */
  #statusAt: number;
  #reader: VersionReader | null = null;
  #draft: Draft | null = null;
  /** A program here has created or emptied it. */
  #wasEmptied = false;
  #timer: NodeJS.Timeout | undefined;
  /** See `FileRow`. */
  #creator: Identity | null = null;
  #isUnfinished = false;
  #lastWrite = 0;
  #isWriting = false;
  #isSuspended = false;
  /** The log says that changes would end with this process. */
  #isRecordedVolatile = false;

  constructor(parts: OpenFileParts, node: Node, status: FileStatus) {
    this.#parts = parts;
    this.node = node;
    this.status = status;
    this.#statusAt = parts.view.nodes.tick();
    this.#touch();
  }

  get lengthBytes(): number {
    return this.#draft?.lengthOver(this.status) ?? this.status.lengthBytes;
  }

  get modified(): Instant | null {
    return this.#draft?.modified ?? null;
  }

  get deferred(): NewAttributes | undefined {
    return this.#draft?.attributes;
  }

  /** Nothing is uncommitted or under way. */
  get isSettled(): boolean {
    return this.#draft === null && this.#turnCount === 0;
  }

  /** The previous process has lost some of its first content, and it is not marked yet. */
  get isUnfinished(): boolean {
    return this.#isUnfinished;
  }

  get hasOnlyAppends(): boolean {
    return this.#draft?.isAppendOnly === true;
  }

  clientOf(identity: Identity): Promise<HeldClient> {
    const client = this.#clients.get(identity.key) ?? this.#parts.view.cluster.hold(identity);
    this.#clients.set(identity.key, client);
    return client;
  }

  /** Runs at once if no other change is under way. */
  async inTurn<T>(work: () => Promise<T>): Promise<T> {
    this.#turnCount += 1;
    try {
      return await this.#turns.run(work);
    } finally {
      this.#turnCount -= 1;
      this.#record();
    }
  }

  /** Also while the outcome of a write or commit is open, so that neither is ever repeated. */
  get #isVolatile(): boolean {
    if (this.#isUnfinished) return true;
    if (this.#isSuspended) return false;
    return (
      this.#isWriting ||
      this.#statusAt === Number.POSITIVE_INFINITY ||
      this.#draft?.isBlank === false
    );
  }

  /** Only the first write of a series changes the row. */
  #record(): void {
    if (!(this.#isRecordedVolatile && this.#isVolatile)) this.#touch();
  }

  #touch(): void {
    this.#parts.recorder.touch("files", this.node.id);
  }

  /** The row for the log. */
  save(): FileRow {
    const { status, isRemoved, awaitsStore } = this;
    this.#isRecordedVolatile = this.#isVolatile;
    const draft = this.#isVolatile ? "volatile" : (this.#draft?.save() ?? null);
    const hasLeases = draft !== null && draft !== "volatile" && this.#draft?.hasLeases;
    return {
      status,
      isRemoved,
      awaitsStore,
      wasEmptied: this.#wasEmptied,
      creator: this.#creator,
      ...(hasLeases ? { draft: "volatile", leasedDraft: draft } : { draft }),
      lastWrite: this.#lastWrite,
      kept: this.#reader?.saveKept() ?? null,
    };
  }

  /** Stops all changes, so that the row can hold the draft. @returns a function that undoes it */
  suspend(): Promise<() => void> {
    return new Promise((suspended) => {
      void this.inTurn(async () => {
        await this.#detach().catch(() => undefined); // `onLost` has reported it
        this.#isSuspended = true;
        // The process may be killed while it waits for other files.
        this.#touch();
        this.#parts.recorder.flush();
        await new Promise<void>((resume) => suspended(resume));
        this.#isSuspended = false;
      });
    });
  }

  /** An upload ends with its process. A new log has sent nothing, and starts over as appends. */
  async #detach(): Promise<void> {
    const draft = this.#draft;
    if (draft === null || (draft.stream === null && draft.isAppendOnly)) return;
    await this.#orLose(draft, draft.detach());
  }

  /** Takes over from the previous process, without asking the cluster. `resume` must follow. */
  async restore({ kept, ...row }: FileRow): Promise<void> {
    const draft = row.leasedDraft ?? row.draft;
    const { view, spool, onLost } = this.#parts;
    this.isRemoved = row.isRemoved;
    this.awaitsStore = row.awaitsStore;
    this.#wasEmptied = row.wasEmptied;
    this.#creator = row.creator;
    this.#lastWrite = row.lastWrite;
    // Without its copy, a removed file lasts as long as the cache has it.
    if (kept !== null)
      await this.readerOf(await this.clientOf(view.cluster.own))
        .restoreKept(spool, kept)
        .catch(() => undefined);
    if (draft === "volatile") {
      mark("recovery.writesLost");
      const cause = new RockpoolError("DATA_LOSS", "The mount's process ended before the commit");
      onLost(this, new FuseError("EIO", cause), true);
      this.#isUnfinished = row.creator !== null && !row.isRemoved;
    } else if (draft !== null) {
      this.#draft = new Draft(this.#parts, this.node, draft.author);
      mark("recovery.draftRestored");
      await this.#draft.restore(draft);
    }
  }

  /** Replaces the uploads of the previous process. Must precede all requests. */
  async resume(): Promise<void> {
    this.#dropPages();
    if (!this.#isUnfinished)
      return this.inTurn(() => this.#completeCreation().finally(() => this.#resumeDraft()));
    // The file stays open until the masters are back, so no rename gets past it.
    while (this.#isUnfinished) await this.commit().catch(() => sleep(RETRY_MS));
  }

  async #completeCreation(): Promise<void> {
    if (this.#creator === null || this.isRemoved || this.#draft?.isNew === true) return;
    const { view } = this.#parts;
    const now = (await view.refresh(this.#creator, this.node))?.status;
    if (now?.id !== this.status.id) return;
    const status = now.isCompleted
      ? now
      : await new Draft(this.#parts, this.node, this.#creator).replace(now);
    view.changed(this.node);
    this.adopt(status, view.nodes.tick());
  }

  /**
   * Marks a file whose first content is lost, since its program may ignore the error of its close.
   */
  async #markUnfinished(): Promise<void> {
    const [node, creator] = [this.node, this.#creator];
    invariant(creator !== null, "only a file's first content can be unfinished");
    const { view, onLost } = this.#parts;
    try {
      const now = (await view.refresh(creator, node))?.status;
      const isEmpty = now?.isCompleted === true && now.lengthBytes === 0;
      // Other bytes are those of a commit that has lost no write, or of another host.
      if (now !== undefined && (isEmpty || isSameVersion(now, this.status)))
        await this.#mark(creator, now);
      view.changed(node);
      const marked = await view.refresh(creator, node);
      if (marked !== null) this.observe(marked.status, marked.askedAt);
    } catch (error) {
      if (isRockpoolError(error, "UNAVAILABLE") || isRockpoolError(error, "DEADLINE_EXCEEDED"))
        throw error;
      onLost(this, new FuseError("EIO", error), true); // refused, so the file stays unmarked
    }
    this.#confirm();
  }

  async #mark(creator: Identity, file: FileStatus): Promise<unknown> {
    const { cluster, address } = this.#parts.view;
    const xattr = UNFINISHED_XATTR;
    mark("recovery.fileMarked");
    // It was never closed, so the store does not get it.
    const unqueued = { xattr, writeType: "ASYNC_THROUGH", persistWaitMs: -1 } as const;
    if (!file.isCompleted)
      return new Draft(this.#parts, this.node, creator).replace(file, unqueued);
    const { id, revision } = file;
    return cluster.asOpener(creator, (identity) =>
      address.byIdentity(identity, this.node, (files, path) =>
        files.setAttribute(path, { xattr }, { ifUnchanged: { path, id, revision } }),
      ),
    );
  }

  /** From now on the file counts as finished, whatever becomes of later writes. */
  #confirm(): void {
    if (this.#creator === null) return;
    this.#creator = null;
    this.#isUnfinished = false;
    this.#touch();
  }

  #resumeDraft(): void {
    if (this.#draft !== null) this.#commitLater(this.#draft);
  }

  /** Undoes an open that has created or emptied the file, unless something is written. */
  discardBlankDraft(): Promise<void> {
    return this.inTurn(async () => {
      if (this.#draft?.isBlank === true) await this.#dropDraft();
    });
  }

  observe(now: FileStatus, askedAt: number): boolean {
    const known = this.status;
    if (askedAt < this.#statusAt || this.isRemoved) return true;
    if (now.id === known.id && now.revision < known.revision) return true;
    // These drafts fit any version, and their commit brings the newest.
    const isDeferred = this.#draft?.isWhole === true || this.hasOnlyAppends;
    if (isDeferred && !isSameVersion(now, known)) return true;
    if (now.id !== known.id && known.lengthBytes > 0 && !isSameContent(known, now)) return false;
    if (now.lengthBytes > 0 && !isSameVersion(now, known)) this.#confirm();
    this.adopt(now, askedAt);
    return true;
  }

  adopt(status: FileStatus, askedAt: number): void {
    const isOther = !isSameVersion(status, this.status);
    if (isOther) this.#dropReader();
    if (isOther || status.persistence !== this.status.persistence) this.#touch();
    this.status = status;
    this.#statusAt = askedAt;
  }

  #dropReader(): void {
    this.#reader?.close();
    this.#reader = null;
  }

  readerOf({ files }: HeldClient): VersionReader {
    this.#reader ??= new VersionReader(files.openKnown(this.status), this.#parts.readBudgets);
    return this.#reader;
  }

  async read(
    opener: Opener,
    offsetBytes: number,
    lengthBytes: number,
  ): Promise<readonly Payload[]> {
    const before = this.status;
    try {
      return await this.#read(opener, offsetBytes, lengthBytes);
    } catch (error) {
      // A patch may have replaced the block.
      if (!isRockpoolError(error, "OUT_OF_RANGE") && !isRockpoolError(error, "NOT_FOUND"))
        throw error;
      const now = await this.#parts.view.refresh(opener.identity, this.node);
      if (now !== null) this.observe(now.status, now.askedAt);
      if (isSameVersion(this.status, before)) throw new FuseError("ESTALE", error);
      return this.read(opener, offsetBytes, lengthBytes);
    }
  }

  #read(opener: Opener, offsetBytes: number, lengthBytes: number) {
    const { client } = opener;
    if (this.#draft === null) return this.readerOf(client).readPayloads(offsetBytes, lengthBytes);
    return this.inTurn(async () => {
      if (this.#draft?.stream) await this.#makeReadable(this.#draft, opener);
      const draft = this.#draft;
      if (draft === null) return this.readerOf(client).readPayloads(offsetBytes, lengthBytes);
      const base = draft.base ?? this.readerOf(client);
      return [Payload.of(await draft.buffer.read(base, offsetBytes, lengthBytes))];
    });
  }

  /** A stream cannot be read. Only another program that follows a growing file commits it. */
  async #makeReadable(draft: Draft, { writes }: Opener): Promise<void> {
    if (!writes && this.#onlyGrows(draft)) return this.#commit();
    draft.isSequential = false;
    await this.#orLose(draft, draft.detach());
  }

  /** Begins the first version of a file that this mount has just created. */
  created({ identity }: Opener, upload: Upload, isAppended: boolean): void {
    this.#draft = new Draft(this.#parts, this.node, identity, upload);
    this.#draft.isAppendOnly = isAppended;
    this.#wasEmptied = true;
    this.#creator = identity;
    this.#touch();
    this.#commitLater(this.#draft);
  }

  /** @returns false unless the commit of a new file is going to set the attributes */
  defer({ key }: Identity, change: PosixAttributes): Promise<boolean> {
    return this.inTurn(async () => {
      const draft = this.#draft;
      if (draft?.mayDefer !== true || draft.author.key !== key) return false;
      draft.defer(change, this.status);
      return true;
    });
  }

  /** Precedes a call whose answer depends on the deferred attributes, or that changes them. */
  sendDeferred(): Promise<void> {
    return this.inTurn(async () => {
      const draft = this.#draft;
      if (draft?.attributes === undefined || this.isRemoved) return;
      if (draft.attributes.mtime !== undefined) return this.#commit(); // or it outlasts later writes
      const { view } = this.#parts;
      const askedAt = view.nodes.tick();
      this.observe(await draft.sendAttributes(this.status), askedAt);
      draft.attributes = undefined;
      view.changed(this.node);
    });
  }

  /** The writes of a later open are no part of the first content, once that is committed. */
  noteLaterWriter(): void {
    if (!this.#isUnfinished && this.status.lengthBytes > 0) this.#confirm();
  }

  /** For O_TRUNC. An empty file, as from mktemp(1), has its first content still to come. */
  async empty(opener: Opener): Promise<void> {
    const isBlank = this.status.isCompleted && this.lengthBytes === 0 && this.node.openCount === 1;
    if (isBlank) this.#creator = opener.identity;
    await this.truncate(opener, 0);
  }

  #draftOf({ identity }: Opener): Draft {
    this.#draft ??= new Draft(this.#parts, this.node, identity);
    this.#draft.touch(identity);
    return this.#draft;
  }

  /**
   * @param offsetBytes with `isAppended`, only what the kernel takes for the end
   * @param data is copied before this returns its promise
   * @param unique the request. The kernel sends one append at a time, and other writes may repeat
   */
  write(
    opener: Opener,
    offsetBytes: number,
    data: Uint8Array,
    isAppended: boolean,
    unique: number,
  ): Promise<void> {
    if (unique < 0 && -unique === this.#lastWrite) return Promise.resolve();
    const isSentAtOnce = this.#turnCount === 0 && this.#streamAt(offsetBytes) !== null;
    const bytes = isSentAtOnce ? data : copyOf(data);
    return this.inTurn(async () => {
      this.#isWriting = true;
      try {
        await this.#write(opener, offsetBytes, bytes, isAppended);
        if (isAppended) this.#lastWrite = Math.abs(unique);
      } finally {
        this.#isWriting = false;
      }
    });
  }

  #streamAt(offsetBytes: number): Upload | null {
    const draft = this.#draft;
    const isNext = draft?.stream?.lengthBytes === offsetBytes && draft.buffer.endsBy(offsetBytes);
    // A program that has gone back once is likely to do so again, which is cheaper in the spool.
    return isNext && draft.isSequential ? draft.stream : null;
  }

  async #write(
    opener: Opener,
    offsetBytes: number,
    bytes: Uint8Array,
    isAppended: boolean,
  ): Promise<void> {
    // As part of a patch, appended bytes could overwrite those of other hosts.
    const mixes = this.#draft?.isWhole === false && this.hasOnlyAppends !== isAppended;
    if (mixes) await this.#commit({ isEarly: true });
    const at = isAppended ? this.lengthBytes : offsetBytes;
    if (at !== offsetBytes) this.#dropPages();
    this.#checkHole(at);
    const draft = this.#draftOf(opener);
    if (at !== this.lengthBytes) draft.noteSeek(at, at + bytes.length);
    draft.isAppendOnly &&= isAppended;
    this.#commitLater(draft);
    const stream = this.#streamAt(at);
    if (stream !== null) return this.#orLose(draft, stream.append(bytes));
    const mayDrain = draft.buffer.usedBytes > 0 && !this.isRemoved;
    try {
      await draft.buffer.write(at, bytes);
    } catch (error) {
      this.#dropPages();
      if (!mayDrain || fuseErrorOf(error).code !== "ENOSPC") throw error;
      await this.#drain(draft);
      return this.#write(opener, offsetBytes, bytes, isAppended);
    }
    // A program that also reads may come back to its bytes, which is cheaper in the spool.
    const limitBytes =
      this.#mayStream(draft) && !opener.reads ? MEMORY_BYTES_MAX : SPOOLED_BYTES_MAX;
    if (draft.isSequential && draft.buffer.usedBytes >= limitBytes && !this.isRemoved)
      await this.#drain(draft);
  }

  /** Also for a program whose first write comes after the commit of the empty file. */
  #mayStream(draft: Draft): boolean {
    return (
      draft.isWhole || (this.#wasEmptied && this.status.lengthBytes === 0 && !draft.isAppendOnly)
    );
  }

  /** Empties the buffer into the cluster. */
  async #drain(draft: Draft): Promise<void> {
    // Other hosts may be filling the holes of a patch.
    const isOwn = draft.isWhole || draft.buffer.isDense;
    if (this.#mayStream(draft) && isOwn && draft.hasTail)
      return this.#orLose(draft, draft.streamTail());
    if (!draft.isWhole && this.#onlyGrows(draft)) return this.#commit({ isEarly: true });
    await answering(draft.spill(), { NOT_FOUND: "ESTALE" });
  }

  #onlyGrows(draft: Draft): boolean {
    return draft.isSequential && this.#mayBeFollowed(draft);
  }

  /** Holes are stored as zeros. */
  #checkHole(endBytes: number): void {
    if (endBytes - this.lengthBytes > this.#parts.spool.limitBytes) throw new FuseError("EFBIG");
  }

  truncate(opener: Opener, lengthBytes: number): Promise<void> {
    return this.inTurn(async () => {
      this.#checkHole(lengthBytes);
      const draft = this.#draftOf(opener);
      await draft.truncate(lengthBytes);
      this.#wasEmptied ||= lengthBytes === 0;
      this.#commitLater(draft);
    });
  }

  /** Extends the file with zeros. Unlike a truncation, that cuts off nothing that others append. */
  allocate(opener: Opener, endBytes: number): Promise<void> {
    return this.inTurn(async () => {
      if (endBytes <= this.lengthBytes) return;
      const draft = this.#draftOf(opener);
      draft.extend(endBytes);
      this.#commitLater(draft);
    });
  }

  /** A timer may only add bytes to a file. It never replaces the old version by a partial one. */
  #mayBeFollowed(draft: Draft): boolean {
    // Other hosts may wait to fill the holes of a new file.
    if (draft.isNew) return draft.isSequential || !draft.hasOverwritten || draft.hasHoles;
    const isRewrite = draft.isWhole && this.status.lengthBytes > 0;
    return draft.isSequential && (!isRewrite || this.#parts.followsRewrites);
  }

  /** Shows a log to other hosts. A file that grows fast, or is large, waits for its close. */
  #commitLater(draft: Draft): void {
    // The write that follows may leave a hole in a new file.
    if (this.#timer !== undefined || !(draft.isNew || this.#mayBeFollowed(draft))) return;
    const beforeBytes = this.lengthBytes;
    const commit = async () => {
      if (this.#draft !== draft) return;
      this.#timer = undefined;
      if (!this.#mayBeFollowed(draft)) return;
      if (draft.isWhole && !draft.isAppendOnly) {
        if (this.lengthBytes > SPOOLED_BYTES_MAX) return;
        if (this.lengthBytes - beforeBytes > MEMORY_BYTES_MAX) return this.#commitLater(draft);
      }
      await this.#commit({ isEarly: true });
    };
    const run = () => void this.inTurn(commit).catch(() => undefined); // `onLost` has reported it
    this.#timer = setTimeout(
      run,
      draft.isAppendOnly ? APPENDED_MS : this.#parts.commitIntervalMs,
    ).unref();
  }

  /** @param options `isMidway`: a copy of its writer's descriptor may still be open */
  commit({ isMidway = false } = {}): Promise<void> {
    return this.inTurn(async () => {
      if (this.#isUnfinished) await this.#markUnfinished();
      await this.#commit();
      if (!isMidway) this.#confirm();
    });
  }

  /** @param options `isEarly`: no program has asked for it */
  async #commit({ isEarly = false } = {}): Promise<void> {
    const draft = this.#draft;
    if (draft === null || this.isRemoved) return;
    invariant(this.#turnCount > 0, "a commit holds the file's lock");
    const { node } = this;
    const { view } = this.#parts;
    const defers = isEarly && (await this.#isWriteThrough(draft.author));
    this.awaitsStore ||= defers;
    const hasPages = node.pagesVersion === versionOf(this.status);
    this.#statusAt = Number.POSITIVE_INFINITY;
    this.#record();
    this.#parts.recorder.flush();
    const commit = draft.commit(this.status, defers ? { writeType: "ASYNC_THROUGH" } : {});
    const { status, isMerged } = await this.#orLose(draft, commit);
    view.changed(node);
    this.adopt(status, view.learn(node, { status, ...view.asking(draft.author) }).askedAt);
    // Other hosts may share a log, or have written to the file.
    if (status.lengthBytes > 0 && (isMerged || draft.isAppendOnly)) this.#confirm();
    const closing = this.#dropDraft();
    if (isMerged || !hasPages) this.#dropPages();
    else node.pagesVersion = versionOf(status);
    await closing;
  }

  async #isWriteThrough(author: Identity): Promise<boolean> {
    return storesInUfs(await (await this.clientOf(author)).files.writeTypeAt(this.status.path));
  }

  /** As on a local disk, changes that could not be written are reported and not tried again. */
  async #orLose<T>(draft: Draft, step: Promise<T>): Promise<T> {
    const { isWhole } = draft;
    try {
      return await step;
    } catch (cause) {
      const error = fuseErrorOf(cause, { NOT_FOUND: "ESTALE", ABORTED: "ESTALE" });
      this.#parts.onLost(this, error, isWhole);
      await this.#dropDraft();
      this.#parts.view.changed(this.node);
      this.#statusAt = this.node.changedAt;
      this.#dropPages();
      throw error;
    }
  }

  async #dropDraft(): Promise<void> {
    const draft = this.#draft;
    this.#draft = null;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await draft?.close();
  }

  /** Does not wait: the kernel may hold a page for a request that waits for this turn. */
  #dropPages(): void {
    this.node.pagesVersion = "";
    this.#parts.kernel.dropAttributes(this.node.id);
    void this.#parts.kernel.dropPages(this.node.id);
  }

  /** Commits, and moves on to the newest version. For a program that has just taken a lock. */
  async catchUp(identity: Identity): Promise<void> {
    const { view, kernel } = this.#parts;
    await this.inTurn(async () => {
      await this.#commit();
      this.#confirm();
      const now = this.isRemoved ? null : await view.refresh(identity, this.node);
      if (now !== null) this.adopt(now.status, view.nodes.tick());
    });
    const version = versionOf(this.status);
    if (this.node.pagesVersion === version) return;
    await kernel.dropPages(this.node.id);
    this.node.pagesVersion = version;
  }

  /**
   * Runs a change that takes a name of the file. The store loses its copy then, and the cache may
   * evict its own, so the bytes are spooled for a program that reads them.
   */
  removing(
    identity: Identity,
    reader: Opener | undefined,
    removal: () => Promise<void>,
  ): Promise<void> {
    const { view, spool } = this.#parts;
    return this.inTurn(async () => {
      // The blocks of a new file go with its name.
      if (this.#draft?.stream || this.#draft?.base) await this.#commit();
      // Without room, they last as long as the cache has them.
      if (reader !== undefined && this.status.linkCount === 1)
        await this.readerOf(reader.client)
          .keep(spool)
          .catch(() => undefined);
      // The removal may outlive this process, so the next one must know of the copy.
      this.#touch();
      this.#parts.recorder.flush();
      await removal();
      this.node.isUnlinked = true;
      this.isRemoved = (await view.refresh(identity, this.node)) === null;
      this.#touch();
    });
  }

  /** The mount ends while a program writes: the file stays, and the draft goes beside it. */
  abandon(): Promise<void> {
    return this.inTurn(async () => {
      const draft = this.#draft;
      if (draft !== null && !this.isRemoved) await this.#orLose(draft, this.#saveUnfinished(draft));
    });
  }

  async #saveUnfinished(draft: Draft): Promise<never> {
    let message = "The mount was stopped while a program was writing the file";
    if (this.lengthBytes > 0) {
      const client = await this.clientOf(draft.author);
      await this.#parts.view.refresh(draft.author, this.node);
      const path = unfinishedPath(this.node.foundAt ?? this.node.path, Date.now());
      await draft.saveAs(client, path, this.readerOf(client), this.status.mode);
      message += `. The new bytes are in ${path}`;
    }
    throw new RockpoolError("CANCELLED", message);
  }

  async close(): Promise<void> {
    this.#dropReader();
    if (this.#draft !== null) await this.#dropDraft();
    for (const client of this.#clients.values()) (await client).release();
  }
}
