/**
 * A file that programs of this host have open: one version in the cluster, and a draft over it.
 *
 * It follows appends and patches of others. If they rewrite or remove the file, it keeps its
 * version, until a program takes a lock or commits. Changes take turns. Whatever may show the draft
 * to others is a trigger of `#publish`.
 * @module
 */

import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { mark } from "../../../base/common/marks.ts";
import type { Instant, NewAttributes, PosixAttributes } from "../../../base/common/posix.ts";
import { copyOf } from "../../../base/kernels/copy_bytes.ts";
import { Semaphore } from "../../../base/world/concurrency.ts";
import { sleep } from "../../../base/world/waiting.ts";
import { type FileStatus, storesInUfs } from "../../../client/file_status.ts";
import type { HeldClient } from "../../../client/user_clients.ts";
import { copyAndRelease, Payload } from "../../../data_plane/payload.ts";
import type { Identity } from "../host/identities.ts";
import type { KernelCache } from "../kernel/device.ts";
import { answering, FuseError, fuseErrorOf } from "../kernel/errno.ts";
import { isSameContent } from "../names/addressing.ts";
import { isSameVersion, type Node, type OpenVersion, versionOf } from "../names/nodes.ts";
import { FirstContent } from "../recovery/first_content.ts";
import type { FileRow, Recorder } from "../recovery/rows.ts";
import { draftOf } from "../recovery/saved_draft.ts";
import { APPEND, Draft, type DraftParts, type DraftState } from "./draft.ts";
import type { Backing, Passthrough } from "./passthrough.ts";
import { publicationOf, type Trigger } from "./publication.ts";
import { MEMORY_BYTES_MAX, SPOOLED_BYTES_MAX } from "./scratch.ts";
import { unfinishedPath } from "./unfinished.ts";
import type { Upload } from "./upload.ts";
import { VersionReader } from "./version_reader.ts";

/** Other hosts see appended bytes after this time. */
const APPENDED_MS = 1000;
const RETRY_MS = 1000;
/** These commits do not wait for the store. The writer's close does. */
const EARLY: readonly Trigger[] = ["timer", "fullSpool", "mixedWrite", "read", "unlink"];
/** Their edits must then outlive a worker until the store has them. */
const DEFERRED = { writeType: "ASYNC_THROUGH", hasSpareReplica: true } as const;

const emptyPatch = (): DraftState => ({ kind: "patch", order: "sequential" });

export type OpenFileParts = DraftParts & {
  readonly kernel: KernelCache;
  readonly recorder: Recorder;
  /** Other hosts see a slowly growing file after this time. */
  readonly commitIntervalMs: number;
  /** Whether readers of large files bypass the page cache. */
  readonly streams: boolean;
  /** Null where the kernel cannot be given files. */
  readonly passthrough: Passthrough | null;
  /** A commit has failed. Its changes are dropped, unless only the store has refused them. */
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
  /** The number of early commits, and of those that the under store is known to have. */
  readonly #early = { count: 0, storedCount: 0 };
  readonly #parts: OpenFileParts;
  readonly #turns = new Semaphore(1);
  #turnCount = 0;
  /** Readers and uploads outlive the open that has begun them. */
  readonly #clients = new Map<string, Promise<HeldClient>>();
  /** The tick of `status`; infinite during a commit. */
  #statusAt: number;
  #reader: VersionReader | null = null;
  /** While it is set, all opens of the node must name it, and the version cannot change. */
  #backing: Backing | null = null;
  #draft: Draft | null = null;
  /** A program here has created or emptied it, and has left no holes for other hosts to fill. */
  #wasEmptied = false;
  #timer: NodeJS.Timeout | undefined;
  readonly #firstContent: FirstContent<OpenFile>;
  #lastWrite = 0;
  /** The last version to which a read had to move on. */
  #overtaking = "";
  #activity: "idle" | "writing" | "suspended" = "idle";
  /** The row in the log, if that says that changes would end with this process. */
  #isSavedVolatile = false;

  constructor(parts: OpenFileParts, node: Node, status: FileStatus) {
    this.#parts = parts;
    this.node = node;
    this.status = status;
    this.#statusAt = parts.view.nodes.tick();
    this.#firstContent = new FirstContent(parts, this);
    this.#touch();
  }

  get lengthBytes(): number {
    return this.#draft?.lengthOver(this.status) ?? this.status.lengthBytes;
  }

  get modified(): Instant | null {
    return this.#draft?.modified ?? null;
  }

  get changed(): Instant | null {
    return this.#draft?.changed ?? null;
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
    return this.#firstContent.isLost;
  }

  /** A commit has not waited for the under store, so a writer's close must. */
  get awaitsStore(): boolean {
    return this.#early.storedCount < this.#early.count;
  }

  /** Runs a wait for the under store, which covers the commits that have ended by now. */
  async whileStoring(wait: () => Promise<void>): Promise<void> {
    const count = await this.inTurn(async () => this.#early.count);
    await wait();
    this.#early.storedCount = Math.max(this.#early.storedCount, count);
  }

  get backingId(): number | undefined {
    return this.#backing?.id;
  }

  /**
   * Has the kernel read the file by itself, if it can.
   * @param isUnused whether the kernel has no other kind of open; the two kinds cannot be mixed
   */
  async passThrough(identity: Identity, isUnused: () => boolean): Promise<void> {
    const { passthrough, recorder } = this.#parts;
    const isWanted = () =>
      this.#backing === null &&
      this.#draft === null &&
      this.node.servedOpen === "none" &&
      isUnused();
    if (passthrough === null || !isWanted()) return;
    const { status } = this;
    const backing = await passthrough.open((await this.clientOf(identity)).files, status);
    if (backing === null) return;
    if (!isWanted() || !isSameVersion(status, this.status)) return backing.close();
    this.#backing = backing;
    this.#touch();
    recorder.flush();
  }

  /** Whether the kernel's backing file keeps the open descriptors from showing a version. */
  #cannotShow(now: FileStatus): boolean {
    const isSame =
      isSameVersion(now, this.status) ||
      (now.id !== this.status.id && isSameContent(this.status, now));
    return this.#backing !== null && !isSame;
  }

  get hasOnlyAppends(): boolean {
    return this.#draft?.state.order === "appended";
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
    if (this.#activity !== "idle") return this.#activity === "writing" || this.isUnfinished;
    return this.isUnfinished || this.#statusAt === Infinity || this.#draft?.isBlank === false;
  }

  /** Only the first write of a series changes the row. */
  #record(): void {
    if (!(this.#isVolatile && this.#isSavedVolatile)) this.#touch();
  }

  #touch(): void {
    this.#parts.recorder.touch("files", this.node.id);
  }

  /** The row for the log. */
  save(): FileRow {
    const { status, isRemoved, awaitsStore } = this;
    this.#isSavedVolatile = this.#isVolatile;
    return {
      status,
      isRemoved,
      awaitsStore,
      wasEmptied: this.#wasEmptied,
      creator: this.#firstContent.creator,
      draft: this.#isVolatile ? "volatile" : (this.#draft?.save() ?? null),
      lastWrite: this.#lastWrite,
      kept: this.#reader?.saveKept() ?? null,
      backingId: this.backingId,
    };
  }

  /** Stops all changes, so that the row can hold the draft. @returns a function that undoes it */
  suspend(): Promise<() => void> {
    return new Promise((suspended) => {
      void this.inTurn(async () => {
        const draft = this.#draft;
        // An upload ends with its process. `onLost` reports a failure.
        if (draft?.needsLeases) await this.#orLose(draft, draft.detach()).catch(() => undefined);
        this.#activity = "suspended";
        // The process may be killed while it waits for other files.
        this.#touch();
        this.#parts.recorder.flush();
        await new Promise<void>((resume) => suspended(resume));
        this.#activity = "idle";
      });
    });
  }

  /** Takes over from the previous process, without asking the cluster. `resume` must follow. */
  async restore(row: FileRow): Promise<void> {
    const [draft, { kept, creator }] = [draftOf(row), row];
    const { view, spool, passthrough, onLost } = this.#parts;
    this.isRemoved = row.isRemoved;
    if (row.awaitsStore) this.#early.count += 1;
    this.#wasEmptied = row.wasEmptied;
    if (creator !== null) this.#firstContent.begin(creator, draft === "volatile" && !row.isRemoved);
    this.#lastWrite = row.lastWrite;
    if (row.backingId !== undefined) {
      invariant(passthrough !== null, "a mount's next process has the same abilities");
      const { files } = await this.clientOf(view.cluster.own);
      this.#backing = passthrough.restore(files, this.status, row.backingId);
    }
    // Without its copy, a removed file lasts as long as the cache has it.
    if (kept !== null)
      await this.readerOf(await this.clientOf(view.cluster.own))
        .restoreKept(spool, kept)
        .catch(() => undefined);
    if (draft === "volatile") {
      mark("recovery.writesLost");
      const cause = new RockpoolError("DATA_LOSS", "The mount's process ended before the commit");
      onLost(this, new FuseError("EIO", cause), true);
    } else if (draft !== null) {
      this.#draft = new Draft(this.#parts, this.node, draft.author, emptyPatch());
      mark("recovery.draftRestored");
      await this.#draft.restore(draft);
    }
  }

  /** Replaces the uploads of the previous process. Must precede all requests. */
  async resume(): Promise<void> {
    this.#dropPages();
    // The file stays open until the masters are back, so no rename gets past it.
    while (this.isUnfinished) await this.commit().catch(() => sleep(RETRY_MS));
    await this.inTurn(async () => {
      this.#startTimer();
      if (this.#draft?.state.kind !== "new") await this.#firstContent.completeCreation();
    });
  }

  /** The last descriptor whose writes are lost is closed. */
  closeLost(writer: Identity, isExclusive: boolean, hasWriter: () => boolean): Promise<void> {
    return this.inTurn(() => this.#firstContent.setAside(writer, isExclusive, hasWriter));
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
    if (this.#cannotShow(now)) return false;
    // These drafts fit any version, and their commit brings the newest.
    const isDeferred = this.#draft?.isWhole === true || this.hasOnlyAppends;
    if (isDeferred && !isSameVersion(now, known)) return true;
    if (now.id !== known.id && known.lengthBytes > 0 && !isSameContent(known, now)) return false;
    if (now.lengthBytes > 0 && !isSameVersion(now, known)) this.#firstContent.confirm();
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
    isPaged = false,
  ): Promise<readonly Payload[]> {
    const before = this.status;
    if (isPaged && this.#isMisread(offsetBytes + lengthBytes)) throw new FuseError("ESTALE");
    try {
      return await this.#read(opener, offsetBytes, lengthBytes);
    } catch (error) {
      await this.#moveOn(opener.identity, before, error);
      return this.read(opener, offsetBytes, lengthBytes, isPaged);
    }
  }

  /**
   * Follows a failed read of `before`, since a patch may have replaced the block.
   * @throws FuseError ESTALE if the file is rewritten or removed; any other error of the read
   */
  async #moveOn(identity: Identity, before: FileStatus, error: unknown): Promise<void> {
    if (!isRockpoolError(error, "OUT_OF_RANGE") && !isRockpoolError(error, "NOT_FOUND"))
      throw error;
    const now = await this.#parts.view.refresh(identity, this.node);
    if (now !== null) this.observe(now.status, now.askedAt);
    if (isSameVersion(this.status, before)) throw new FuseError("ESTALE", error);
    this.#overtaking = versionOf(this.status);
    this.#parts.kernel.dropAttributes(this.node.id);
  }

  /** A read has moved on to a version that the kernel would cut, or fill up, to its old length. */
  #isMisread(endBytes: number): boolean {
    if (this.#overtaking === "" || this.#overtaking !== versionOf(this.status)) return false;
    const [ownBytes, { toldBytes }] = [this.lengthBytes, this.node.kernelLength];
    return ownBytes !== toldBytes && endBytes >= Math.min(ownBytes, toldBytes);
  }

  /** Raises the kernel's length, which takes the last byte. @throws FuseError ESTALE like `read` */
  async showGrowth(identity: Identity): Promise<void> {
    const { node, lengthBytes, status } = this;
    if (!node.kernelLength.mayBeBelow(lengthBytes)) return;
    const { kernel } = this.#parts;
    // The last page has zeros behind the old end.
    node.pagesVersion = "";
    await kernel.dropPages(node.id);
    const reader = { client: await this.clientOf(identity), writes: true };
    const payloads = await this.#read(reader, lengthBytes - 1, 1).catch((error: unknown) =>
      this.#moveOn(identity, status, error),
    );
    if (payloads === undefined) return this.showGrowth(identity);
    const last = copyAndRelease(payloads);
    if (last.length === 0) return;
    await kernel.extend(node.id, lengthBytes - 1, last);
    node.kernelLength.raise(lengthBytes);
  }

  #read(
    { client, writes }: Pick<Opener, "client" | "writes">,
    offsetBytes: number,
    lengthBytes: number,
  ) {
    if (this.#draft === null) return this.readerOf(client).readPayloads(offsetBytes, lengthBytes);
    return this.inTurn(async () => {
      // A program that reads its own bytes back does not follow the file.
      if (this.#draft?.isLeased && (!writes || this.hasOnlyAppends)) await this.#publish("read");
      const draft = this.#draft;
      if (draft === null) return this.readerOf(client).readPayloads(offsetBytes, lengthBytes);
      if (draft.stream !== null) {
        draft.noteSeek();
        await this.#orLose(draft, draft.detach());
      }
      const pieces = await draft.over(this.readerOf(client)).read(offsetBytes, lengthBytes);
      return pieces.map((bytes) => Payload.of(bytes));
    });
  }

  /** Begins the first version of a file that this mount has just created. */
  created({ identity }: Opener, upload: Upload, isAppended: boolean): void {
    const order = isAppended ? "appended" : "sequential";
    const state = { kind: "new", order, creation: null, upload } as const;
    this.#draft = new Draft(this.#parts, this.node, identity, state);
    this.#wasEmptied = true;
    this.#firstContent.begin(identity);
    this.#startTimer();
  }

  /** @returns false unless the commit of a new file is going to set the attributes */
  defer({ key }: Identity, change: PosixAttributes): Promise<boolean> {
    return this.inTurn(
      async () => this.#draft?.author.key === key && this.#draft.defer(change, this.status),
    );
  }

  /**
   * Leaves times to the commit, which would overwrite them. The caller has the right to set them.
   * @returns false if nothing is uncommitted
   */
  setTimes(caller: Identity, times: PosixAttributes): Promise<boolean> {
    return this.inTurn(async () => {
      this.#draft?.setTimes(caller, times, this.status);
      return this.#draft !== null;
    });
  }

  /** Precedes a call that depends on the deferred mode and owner, or that changes them. */
  sendDeferred(): Promise<void> {
    return this.inTurn(async () => {
      const draft = this.#draft;
      if (draft?.defersRights !== true || this.isRemoved) return;
      const { view } = this.#parts;
      const askedAt = view.nodes.tick();
      this.observe(await draft.sendRights(this.status), askedAt);
      view.changed(this.node);
    });
  }

  /** The writes of a later open are no part of the first content, once that is committed. */
  noteLaterWriter(): void {
    if (!this.isUnfinished && this.status.lengthBytes > 0) this.#firstContent.confirm();
  }

  /** For O_TRUNC. An empty file, as from mktemp(1), has its first content still to come. */
  async empty(opener: Opener): Promise<void> {
    const isBlank = this.status.isCompleted && this.lengthBytes === 0 && this.node.openCount === 1;
    if (isBlank) this.#firstContent.begin(opener.identity);
    await this.truncate(opener, 0);
  }

  #draftOf({ identity }: Opener, state = emptyPatch()): Draft {
    this.#draft ??= new Draft(this.#parts, this.node, identity, state);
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
    const stream = this.#turnCount === 0 ? this.#draft?.streamAt(offsetBytes) : null;
    const bytes = stream && offsetBytes + data.length <= stream.retainedBytes ? data : copyOf(data);
    return this.inTurn(async () => {
      this.#activity = "writing";
      try {
        await this.#write(opener, offsetBytes, bytes, isAppended);
        if (isAppended) this.#lastWrite = Math.abs(unique);
      } finally {
        this.#activity = "idle";
      }
    });
  }

  async #write(
    opener: Opener,
    offset: number,
    bytes: Uint8Array,
    isAppended: boolean,
  ): Promise<void> {
    if (this.#draft?.isWhole === false && this.hasOnlyAppends !== isAppended)
      await this.#publish("mixedWrite");
    const at = isAppended ? this.lengthBytes : offset;
    if (at !== offset) this.#dropPages();
    this.#checkHole(at);
    const draft = this.#draftOf(opener, isAppended ? APPEND : emptyPatch());
    const where = isAppended ? "appended" : at === this.lengthBytes ? "end" : "elsewhere";
    draft.noteWrite(at, at + bytes.length, where);
    this.#startTimer();
    const stream = draft.streamAt(at);
    if (stream === null || at + bytes.length > stream.retainedBytes) {
      const isWritten = await this.#writeLocally(draft, at, bytes);
      if (!isWritten) return this.#write(opener, offset, bytes, isAppended);
    }
    if (stream !== null) await this.#orLose(draft, draft.writeToStream(stream, bytes));
    const { localBytes } = draft.extents;
    if (localBytes < MEMORY_BYTES_MAX || !draft.isInOrder || this.isRemoved) return;
    // A program that also reads may come back to its bytes, which is cheaper in the spool.
    const isDue = localBytes >= SPOOLED_BYTES_MAX || (this.#mayStream(draft) && !opener.reads);
    if (stream === null ? isDue : this.#parts.spool.isShortFor(localBytes))
      await this.#drain(draft);
  }

  /** @returns false if it had to drain the draft instead */
  async #writeLocally(draft: Draft, offsetBytes: number, bytes: Uint8Array): Promise<boolean> {
    const mayDrain = draft.extents.localBytes > 0 && !this.isRemoved;
    try {
      await draft.writeLocally(offsetBytes, bytes);
      return true;
    } catch (error) {
      this.#dropPages();
      if (!mayDrain || fuseErrorOf(error).code !== "ENOSPC") throw error;
      await this.#drain(draft);
      return false;
    }
  }

  /** Also for a program whose first write comes after the commit of the empty file. */
  #mayStream({ isWhole, state, extents }: Draft): boolean {
    const isFirst = state.kind === "patch" && this.#wasEmptied && this.status.lengthBytes === 0;
    // Other hosts may be filling the holes of a patch.
    return isWhole || (isFirst && extents.writtenBytes === this.lengthBytes);
  }

  /** Moves local bytes to the cluster. */
  async #drain(draft: Draft): Promise<void> {
    if (this.#mayStream(draft) && draft.hasTail) return this.#orLose(draft, draft.streamTail());
    await this.#publish("fullSpool");
    if (this.#draft === draft) await answering(draft.spill(), { NOT_FOUND: "ESTALE" });
  }

  /** Holes are stored as zeros. */
  #checkHole(endBytes: number): void {
    if (endBytes - this.lengthBytes > this.#parts.spool.limitBytes) throw new FuseError("EFBIG");
  }

  truncate(opener: Opener, lengthBytes: number): Promise<void> {
    return this.inTurn(async () => {
      this.#checkHole(lengthBytes);
      await this.#draftOf(opener).truncate(lengthBytes);
      this.#wasEmptied ||= lengthBytes === 0;
      this.#startTimer();
    });
  }

  /** Extends the file with zeros. Unlike a truncation, that cuts off nothing that others append. */
  allocate(opener: Opener, endBytes: number): Promise<void> {
    return this.inTurn(async () => {
      if (endBytes <= this.lengthBytes) return;
      this.#draftOf(opener).extend(endBytes);
      this.#startTimer();
    });
  }

  #startTimer(): void {
    const draft = this.#draft;
    if (draft === null || this.#timer !== undefined) return;
    const [beforeBytes, overwriteCount] = [this.lengthBytes, draft.overwriteCount];
    const fire = async () => {
      if (this.#draft !== draft) return;
      this.#timer = undefined;
      const isFast = this.lengthBytes - beforeBytes > MEMORY_BYTES_MAX;
      const isOverwritten = draft.overwriteCount > overwriteCount;
      await this.#publish("timer", { isFast, isOverwritten });
      // The next interval may be calm, and have no write that starts the timer.
      if (isFast || isOverwritten) this.#startTimer();
    };
    const run = () => void this.inTurn(fire).catch(() => undefined); // `onLost` has reported it
    const delayMs = this.hasOnlyAppends ? APPENDED_MS : this.#parts.commitIntervalMs;
    this.#timer = setTimeout(run, delayMs).unref();
  }

  /** @param options `isMidway`: a copy of its writer's descriptor may still be open */
  commit({ isMidway = false } = {}): Promise<void> {
    return this.inTurn(async () => {
      await this.#firstContent.markIfLost();
      await this.#publish("close");
      if (!isMidway) this.#firstContent.confirm();
    });
  }

  publishFor(trigger: "read" | "stop"): Promise<void> {
    return this.inTurn(() => this.#publish(trigger));
  }

  /** @param interval what the writes have done since the timer was started */
  async #publish(
    trigger: Trigger,
    interval = { isFast: false, isOverwritten: false },
  ): Promise<void> {
    const draft = this.#draft;
    if (draft === null || this.isRemoved) return;
    invariant(this.#turnCount > 0, "a publication holds the file's lock");
    const facts = {
      kind: draft.state.kind,
      order: interval.isOverwritten ? "overwriting" : draft.state.order,
      // A file that has its final time is not going to be filled.
      hasHoles: draft.extents.writtenBytes < this.lengthBytes && !draft.attributes?.mtime,
      isStreamed: draft.isWhole && draft.isLeased,
      isSlow: !interval.isFast && this.lengthBytes <= SPOOLED_BYTES_MAX,
      hidesOldBytes: this.status.lengthBytes > 0,
    };
    const publication = publicationOf(facts, trigger);
    if (publication === "aside") await this.#orLose(draft, this.#saveAside(draft));
    else if (publication !== "nothing") await this.#commit(draft, publication, trigger);
  }

  async #commit(draft: Draft, part: "all" | "empty", trigger: Trigger): Promise<void> {
    const [{ node }, { view }] = [this, this.#parts];
    const files = EARLY.includes(trigger) && (await this.clientOf(draft.author)).files;
    const writeType = files ? await files.writeTypeAt(this.status.path) : null;
    const defers = writeType !== null && (writeType === "DEFAULT" || storesInUfs(writeType));
    if (defers) this.#early.count += 1;
    this.#wasEmptied &&= part === "all";
    const hasPages = node.pagesVersion === versionOf(this.status);
    const isLog = this.hasOnlyAppends;
    this.#statusAt = Number.POSITIVE_INFINITY;
    this.#record();
    this.#parts.recorder.flush();
    const options = defers ? DEFERRED : {};
    const commit = draft[part === "all" ? "commit" : "commitEmpty"](this.status, options);
    const { status, isMerged, refusal } = await this.#orLose(draft, commit);
    view.changed(node);
    this.adopt(status, view.learn(node, { status, ...view.asking(draft.author) }).askedAt);
    // Other hosts may share a log, or have written to the file.
    if (status.lengthBytes > 0 && (isMerged || isLog)) this.#firstContent.confirm();
    const closing = part === "all" && this.#dropDraft();
    if (isMerged || !hasPages) this.#dropPages();
    else node.pagesVersion = versionOf(status);
    await closing;
    if (refusal !== undefined) this.#reportKept(refusal, defers);
  }

  /** The version is queued, so the writer's close waits for it, unless this is that close. */
  #reportKept(refusal: unknown, isEarly: boolean): void {
    if (isEarly) return;
    const { code } = fuseErrorOf(refusal, { NOT_FOUND: "EIO", FAILED_PRECONDITION: "EIO" });
    const message = `${messageOf(refusal)}. The file stays in the cache, and its upload is tried again`;
    const error = new FuseError(code, new RockpoolError("UNKNOWN", message));
    this.#parts.onLost(this, error, false);
    throw error;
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
      await this.#publish("close");
      this.#firstContent.confirm();
      const now = this.isRemoved ? null : await view.refresh(identity, this.node);
      if (now !== null && this.#cannotShow(now.status)) throw new FuseError("ESTALE");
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
      await this.#publish("unlink");
      // Without room, they last as long as the cache has them.
      if (reader !== undefined && this.status.linkCount === 1 && this.#backing === null)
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

  /** The file stays, and the draft goes beside it. */
  async #saveAside(draft: Draft): Promise<never> {
    let message = "The mount was stopped while a program was writing the file";
    if (this.lengthBytes > 0) {
      const client = await this.clientOf(draft.author);
      await this.#parts.view.refresh(draft.author, this.node);
      const path = unfinishedPath(this.node.foundAt ?? this.node.path, Date.now());
      await draft.saveAs(client.files, path, this.readerOf(client), this.status.mode);
      message += `. The new bytes are in ${path}`;
    }
    throw new RockpoolError("CANCELLED", message);
  }

  async close(): Promise<void> {
    this.#dropReader();
    this.#backing?.close();
    if (this.#draft !== null) await this.#dropDraft();
    for (const client of this.#clients.values()) (await client).release();
  }
}
