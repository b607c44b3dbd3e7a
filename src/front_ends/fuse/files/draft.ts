/**
 * The changes of an open file since its last commit, and the client call that they become:
 *
 * | changes                  | call            | if others have rewritten the file meanwhile |
 * |--------------------------|-----------------|---------------------------------------------|
 * | a new or emptied file    | a whole version | the last commit wins                        |
 * | only writes by O_APPEND  | `appendFile`    | they go to the end of the new version       |
 * | anything else            | `patchFile`     | ESTALE                                      |
 *
 * Until the commit, bytes that leave this host stay under a write lease (leased_bytes.ts). A long
 * whole version is streamed while it is written. Writes into the part that is sent already stay in
 * the buffer, and amend the version before it is published. A stream that cannot go on or be
 * amended is detached: it becomes the base of the buffer, and both are sent again as one version.
 * @module
 */

import { hasReason, ignoring, isRockpoolError } from "../../../base/common/errors.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { mark } from "../../../base/common/marks.ts";
import { typeByExtension } from "../../../base/common/media_types.ts";
import { xattrOfHeaders } from "../../../base/common/object_headers.ts";
import { instantOf, type NewAttributes, type PosixAttributes } from "../../../base/common/posix.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { CreateFileOptions, EditOptions, FileSystem } from "../../../client/file_system.ts";
import type { HeldClient } from "../../../client/user_clients.ts";
import { writeReplayable } from "../../../client/write/small_files.ts";
import type { Identity } from "../host/identities.ts";
import { FuseError } from "../kernel/errno.ts";
import { isSameContent } from "../names/addressing.ts";
import { SYNCED } from "../names/external_writes.ts";
import { type Node, versionOf } from "../names/nodes.ts";
import type { View } from "../names/view.ts";
import type { SavedDraft, SavedLease } from "../recovery/rows.ts";
import { changedMsOf, hasAttributes, withDeferred } from "./deferred_attributes.ts";
import { LeasedBytes } from "./leased_bytes.ts";
import type { Spool } from "./scratch.ts";
import { isMarkedUnfinished } from "./unfinished.ts";
import { Upload } from "./upload.ts";
import { VersionReader } from "./version_reader.ts";
import { type Base, NO_BASE, WriteBuffer } from "./write_buffer.ts";

/** How often others may have replaced the file again before a commit reaches it. */
const ATTEMPTS_MAX = 50;
/** A commit waits this long for the host that has just created the file. */
const CREATOR_WAITS_MS = [10, 20, 50, 100, ...Array<number>(75).fill(200)];

export type DraftParts = {
  readonly view: View;
  readonly spool: Spool;
  /** Workers keep the blocks of a write-through until its commit, so that it can be detached. */
  readonly retainsWriteThrough: boolean;
  /** A rewritten object keeps the headers, metadata and tags of its last version. */
  readonly inheritsHeaders: boolean;
};

export type Committed = {
  readonly status: FileStatus;
  /** Whether the file also has changes of others, which the kernel's pages lack. */
  readonly isMerged: boolean;
};

function isOvertaken(error: unknown): boolean {
  return isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "ABORTED");
}

/** All blocks of an edit must fit into the cache, while a whole version can overflow. */
function needsRewrite(error: unknown): boolean {
  const isFull = isRockpoolError(error, "RESOURCE_EXHAUSTED") && error.reason === null;
  return isFull || hasReason(error, "NOT_EDITABLE");
}

export class Draft {
  readonly author: Identity;
  modified = instantOf(Date.now());
  /** All writes went to the end of the file; with `isAppendOnly`, by O_APPEND. */
  isSequential = true;
  isAppendOnly = true;
  /** A write to a new file has replaced bytes of an earlier one. */
  hasOverwritten = false;
  /** See deferred_attributes.ts. */
  attributes: NewAttributes | undefined;
  readonly buffer: WriteBuffer;
  readonly #view: View;
  readonly #spool: Spool;
  readonly #retainsWriteThrough: boolean;
  readonly #inheritsHeaders: boolean;
  readonly #node: Node;
  readonly #begunMs = performance.now();
  #upload: Upload | null;
  /** The session of the locks under which it was written. */
  #fence: bigint | undefined;
  /** The user of the upload's lease. */
  #holder: Identity;
  /** A detached stream, over which the buffer lies. */
  #base: LeasedBytes | null = null;
  /** The detached upload of a new file. It holds the name until the commit replaces it. */
  #creation: LeasedBytes | null = null;

  /** @param created the upload of a new file */
  constructor(
    { view, spool, retainsWriteThrough, inheritsHeaders }: DraftParts,
    node: Node,
    author: Identity,
    created: Upload | null = null,
  ) {
    this.#view = view;
    this.#spool = spool;
    this.#retainsWriteThrough = retainsWriteThrough;
    this.#inheritsHeaders = inheritsHeaders;
    this.#holder = author;
    this.#node = node;
    this.author = author;
    this.buffer = new WriteBuffer(spool);
    this.#upload = created;
    this.#fence = view.cluster.fenceOf(author);
  }

  get isNew(): boolean {
    return this.mayDefer || this.#creation !== null;
  }

  get mayDefer(): boolean {
    return this.#upload?.isNamed === true;
  }

  /** The bytes below the buffer, if they are not those of the committed version. */
  get base(): Base | null {
    return this.#base;
  }

  /** Whether workers hold some of it outside a stream. */
  get hasLeases(): boolean {
    return this.#base !== null || this.#creation !== null || this.buffer.hasSpilled;
  }

  get isWhole(): boolean {
    return this.#upload !== null || this.#base !== null || this.isNew || this.buffer.replacesAll;
  }

  /** The upload, once it has bytes. The buffer then lies over those. */
  get stream(): Upload | null {
    return this.#upload !== null && this.#upload.lengthBytes > 0 ? this.#upload : null;
  }

  lengthOver(base: FileStatus): number {
    return this.buffer.lengthOver((this.stream ?? this.#base ?? base).lengthBytes);
  }

  touch(writer: Identity): void {
    this.modified = instantOf(Date.now());
    if (this.attributes?.mtime) this.attributes = { ...this.attributes, mtime: undefined };
    this.#fence ??= this.#view.cluster.fenceOf(writer);
  }

  /** Precedes a write that does not go to the end of the file. */
  noteSeek(startBytes: number, endBytes: number): void {
    this.isSequential = false;
    if (!this.isNew) return;
    this.hasOverwritten ||=
      startBytes < this.#sentBytes || this.buffer.overlaps(startBytes, endBytes);
  }

  /** For a new file. */
  get hasHoles(): boolean {
    const endBytes = this.buffer.lengthOver(this.#sentBytes);
    return endBytes > this.#sentBytes && !this.buffer.covers(this.#sentBytes, endBytes);
  }

  get #sentBytes(): number {
    return (this.stream ?? this.#base)?.lengthBytes ?? 0;
  }

  /** @param known the latest status, whose changes have come before this one */
  defer(change: PosixAttributes, known: FileStatus): void {
    invariant(this.#upload?.isNamed === true, "only a new file has deferred attributes");
    // The last whole millisecond, since others may still make a later change in the current one.
    const leaderMs =
      changedMsOf(this.#upload.status) + Math.floor(performance.now() - this.#begunMs) - 1;
    this.attributes = withDeferred(this.attributes, change, Math.max(leaderMs, changedMsOf(known)));
  }

  async truncate(lengthBytes: number): Promise<void> {
    if (lengthBytes === 0 && !this.mayDefer)
      await Promise.all([this.#dropUpload(), this.#dropBase()]);
    this.buffer.truncate(lengthBytes);
    this.isSequential = lengthBytes === 0 && this.stream === null;
    this.isAppendOnly = false;
  }

  extend(lengthBytes: number): void {
    this.buffer.extend(lengthBytes);
    this.isSequential = false;
    this.isAppendOnly = false;
  }

  /** Whether `streamTail` would free some of the buffer. */
  get hasTail(): boolean {
    // Only a sequential writer is unlikely to need its stream detached, and sent, once more.
    if (this.#base !== null) return this.isSequential;
    const sentBytes = this.stream?.lengthBytes ?? 0;
    return !this.buffer.cuts(sentBytes) && this.buffer.writtenEndBytes > sentBytes;
  }

  /** Moves the bytes behind the end of the stream into it, or begins one. */
  async streamTail(endBytes = this.buffer.writtenEndBytes): Promise<void> {
    this.#upload ??= await this.#stage();
    const [upload, buffer] = [this.#upload, this.buffer];
    const base = this.#base ?? NO_BASE;
    const [sentBytes, lengthBytes] = [upload.lengthBytes, buffer.lengthOver(base.lengthBytes)];
    if (upload.isWriteThrough && this.#retainsWriteThrough) upload.retainBlocks();
    await upload.fill(buffer, base, this.#base === null ? endBytes : lengthBytes);
    await this.#dropBase();
    if (buffer.cuts(sentBytes)) return;
    await buffer.dropFrom(sentBytes);
    if (lengthBytes > upload.lengthBytes) buffer.extend(lengthBytes);
  }

  /** Moves the buffer's pages to workers. */
  spill(): Promise<void> {
    const { cluster } = this.#view;
    return this.buffer.spill(async (pages) => {
      const { upload, holder } = await this.#begin(async (files, path) => {
        const isCacheOnly = (await files.writeTypeAt(path)) === "MUST_CACHE";
        return { writeType: isCacheOnly ? "MUST_CACHE" : "ASYNC_THROUGH" };
      });
      try {
        upload.retainBlocks();
        await upload.fill(new WriteBuffer(this.#spool), pages);
        mark("mount.pagesSpilled");
        this.#makeRoomFor(this.#upload);
        return await LeasedBytes.hold(cluster, { ...(await upload.detach()), holder });
      } finally {
        await upload.discard();
      }
    });
  }

  /** The draft's leased bytes must not take the room of the version that is made of them. */
  #makeRoomFor(upload: Upload | null): void {
    if (upload?.isWriteThrough === false) upload.retainBlocks();
  }

  /**
   * Ends the upload without a publication. Its bytes can be read then, also by the next process.
   */
  async detach(): Promise<void> {
    const upload = this.#upload;
    if (upload === null) return;
    const saved = { ...(await upload.detach()), holder: this.#holder };
    const bytes = await LeasedBytes.hold(this.#view.cluster, saved);
    mark("mount.streamDetached");
    invariant(this.#base === null, "a stream has taken in the base before it");
    this.#upload = null;
    this.#base = bytes;
    if (upload.isNamed) this.#creation = bytes;
  }

  /** @returns null when it cannot be amended, and is detached */
  async #commitStream(stream: Upload): Promise<Committed | null> {
    const isFixed = stream.isWriteThrough && this.buffer.changes(stream.lengthBytes);
    if (!isFixed) await this.streamTail(this.buffer.lengthOver(0));
    if (!this.buffer.isEmpty) {
      if (isFixed || !(await stream.amend(this.buffer.asPatch())))
        return this.detach().then(() => null);
      mark("mount.streamAmended");
    }
    const status = await this.#publish(stream);
    this.#upload = null;
    if (stream.hasSurplusBlocks) this.#free(status);
    return { status, isMerged: false };
  }

  /** Nobody waits for this. Blocks that stay are evicted in time. */
  #free({ path }: FileStatus): void {
    void this.#view.cluster.as(this.#holder, (files) => files.free(path)).catch(ignoring());
  }

  /** Opens a next version of the file. */
  #begin(optionsAt: (files: FileSystem, path: string) => Promise<CreateFileOptions>) {
    const { cluster, address } = this.#view;
    return cluster.asOpener(this.author, (holder) =>
      address.byIdentity(holder, this.#node, async (files, path) => {
        const options = { isRewrite: true, ...(await optionsAt(files, path)) };
        return { upload: await Upload.begin(files, path, options), holder };
      }),
    );
  }

  async #stage(options: CreateFileOptions = {}): Promise<Upload> {
    const inherits = this.#inheritsHeaders || !this.isWhole;
    const { upload, holder } = await this.#begin(async (_, path) =>
      inherits ? options : { xattr: xattrOfHeaders(typeByExtension(path)), ...options },
    );
    this.#holder = holder;
    if (this.#base !== null || this.buffer.hasSpilled) this.#makeRoomFor(upload);
    return upload;
  }

  /** @param replaced the only version that may be replaced */
  async #publish(upload: Upload, replaced?: FileStatus): Promise<FileStatus> {
    const [node, sessionId] = [this.#node, this.#fence];
    if (upload.isNamed) {
      const status = await upload.publish({ sessionId }, { attributes: this.attributes });
      if (upload.isReplaced) this.attributes = undefined; // they are not for the next version
      return status;
    }
    return this.#view.address.byIdentity(this.author, node, (_, path) => {
      const condition =
        replaced === undefined
          ? {}
          : { ifUnchanged: [{ path, id: replaced.id, revision: replaced.revision }] };
      return upload.publish(
        { sessionId, nodes: [{ path, nodeId: node.nodeId }] },
        { path, ...condition },
      );
    });
  }

  /** @throws FuseError ESTALE when the file is removed, or rewritten under a patch */
  async commit(base: FileStatus, options: EditOptions): Promise<Committed> {
    // Its publication takes none, and the masters order only those that reach an open file.
    if (this.mayDefer && this.#upload?.isWriteThrough)
      await this.sendAttributes(base).catch(ignoring());
    const { status, isMerged } = await this.#commitContent(base, options);
    return { status: await this.sendAttributes(status), isMerged };
  }

  /** Sets the deferred attributes, unless the file has them. @returns its status then */
  async sendAttributes(status: FileStatus): Promise<FileStatus> {
    const { attributes } = this;
    if (attributes === undefined || hasAttributes(status, attributes)) return status;
    return this.#view.address.byIdentity(this.author, this.#node, (files, path) =>
      files.posix.setAttributes(path, attributes),
    );
  }

  async #commitContent(base: FileStatus, options: EditOptions): Promise<Committed> {
    const streamed = this.stream && (await this.#commitStream(this.stream));
    if (streamed !== null) return streamed;
    // Appends must not replace a version that others have written meanwhile.
    if (this.#base !== null)
      return this.#commitWhole(this.#base, this.isAppendOnly ? base : undefined);
    const isUnchanged =
      base.lengthBytes === 0 && this.lengthOver(base) === 0 && !isMarkedUnfinished(base);
    if (!this.isNew && (isUnchanged || this.buffer.isEmpty))
      return { status: base, isMerged: false };
    // A new file that others have overwritten meanwhile is no patch of their version.
    const isRewrite = this.isNew && !this.isAppendOnly;
    // An edit of an outdated version could never be persisted.
    let target = base.isPersisted && !this.isWhole ? await this.#current(base) : base;
    for (let attempt = 1; ; attempt++) {
      try {
        const { status, isMerged } = await (isRewrite
          ? this.#commitWhole(NO_BASE)
          : this.#commitTo(target, options));
        return { status, isMerged: isMerged || versionOf(target) !== versionOf(base) };
      } catch (error) {
        if (!isOvertaken(error) || attempt === ATTEMPTS_MAX) throw error;
      }
      await this.#dropUpload();
      target = await this.#current(base);
      if (isUnchanged) return { status: target, isMerged: true };
    }
  }

  async #commitTo(target: FileStatus, options: EditOptions): Promise<Committed> {
    if (this.isWhole) return this.#commitWhole(NO_BASE);
    if (target.isCompleted) return this.#edit(target, options);
    for (const waitMs of CREATOR_WAITS_MS) {
      await sleep(waitMs);
      const now = await this.#current(target);
      if (now.isCompleted)
        return { status: (await this.#edit(now, options)).status, isMerged: true };
    }
    throw new FuseError("EBUSY"); // to replace it would destroy what its creator has sent
  }

  async #commitWhole(
    base: Base,
    replaced?: FileStatus,
    options: CreateFileOptions = {},
  ): Promise<Committed> {
    const send = async (upload: Upload) => {
      this.#upload = upload;
      await upload.fill(this.buffer, base);
      return { status: await this.#publish(upload, replaced), isMerged: false };
    };
    if (this.#upload !== null) return send(this.#upload);
    return writeReplayable(this.buffer.lengthOver(base.lengthBytes), async (lease) => {
      await this.#dropUpload();
      return send(await this.#stage({ ...options, ...lease }));
    });
  }

  #edit(target: FileStatus, options: EditOptions): Promise<Committed> {
    const { cluster } = this.#view;
    const patch = this.buffer.asPatch();
    const appended = this.isAppendOnly ? patch.writes?.[0] : undefined;
    const edit = async (files: FileSystem) => {
      try {
        const { status, baseRevision, revision } = await (appended === undefined
          ? files.patchFile(target, patch, options)
          : files.appendFile(target, appended.content, options));
        return {
          status,
          isMerged: baseRevision !== target.revision || status.revision !== revision,
        };
      } catch (error) {
        const isInPlace = appended === undefined || appended.offsetBytes === target.lengthBytes;
        if (!needsRewrite(error) || !isInPlace) throw error;
        const reader = new VersionReader(files.openKnown(target));
        return this.#commitWhole(reader, target).finally(() => reader.close());
      }
    };
    return cluster.asOpener(this.author, (identity) =>
      cluster.as(identity, edit, { sessionId: this.#fence }),
    );
  }

  /** The version to which changes of `base` go. */
  async #current(base: FileStatus): Promise<FileStatus> {
    const now = (await this.#view.refresh(this.author, this.#node, SYNCED))?.status;
    const fitsAny = this.isWhole || this.isAppendOnly || base.lengthBytes === 0;
    if (now !== undefined && (fitsAny || now.id === base.id || isSameContent(base, now)))
      return now;
    throw new FuseError("ESTALE");
  }

  /** Saves the bytes as another file. A stream goes without its patches. */
  async saveAs({ files }: HeldClient, path: string, base: Base, mode: number): Promise<void> {
    if (this.stream !== null && this.hasTail) await this.streamTail();
    if (this.stream !== null)
      return void (await this.stream.publish({}, { path, isOverwrite: false, mode }));
    await this.#dropUpload();
    this.#upload = await Upload.begin(files, path, { mode });
    await this.#upload.fill(this.buffer, this.#base ?? base);
    await this.#upload.publish({});
  }

  /** It holds no bytes: the file was only created or truncated. */
  get isBlank(): boolean {
    const { usedBytes, hasSpilled } = this.buffer;
    return this.stream === null && !this.#base?.lengthBytes && usedBytes === 0 && !hasSpilled;
  }

  save(): SavedDraft {
    invariant(this.stream === null, "a stream ends with its process");
    const { author, modified, isSequential, isAppendOnly } = this;
    return {
      author,
      modified,
      isSequential,
      isAppendOnly,
      hasOverwritten: this.hasOverwritten,
      fence: this.#fence,
      buffer: this.buffer.save(),
      prefix: null,
      base: this.#base && this.#base === this.#creation ? "creation" : this.#base?.saved,
      creation: this.#creation?.saved,
      ...(this.attributes && { attributes: this.attributes }),
    };
  }

  async restore(saved: SavedDraft): Promise<void> {
    const hold = (lease: SavedLease) => LeasedBytes.hold(this.#view.cluster, lease);
    const { prefix, creation, base = prefix && { status: prefix, holder: this.author } } = saved;
    await this.buffer.restore(saved.buffer, hold);
    this.#creation = creation === undefined ? null : await hold(creation);
    this.#base = base === "creation" ? this.#creation : base && (await hold(base));
    this.modified = saved.modified;
    this.isSequential = saved.isSequential;
    this.isAppendOnly = saved.isAppendOnly;
    this.hasOverwritten = saved.hasOverwritten === true;
    this.#fence = saved.fence;
    this.attributes = saved.attributes;
  }

  /** Replaces an incomplete version, whose upload has ended with its process. */
  async replace(incomplete: FileStatus, options?: CreateFileOptions): Promise<FileStatus> {
    return (await this.#commitWhole(NO_BASE, incomplete, options).finally(() => this.close()))
      .status;
  }

  async #dropUpload(): Promise<void> {
    const upload = this.#upload;
    this.#upload = null;
    await upload?.discard();
  }

  async #dropBase(): Promise<void> {
    const base = this.#base;
    this.#base = null;
    if (base === this.#creation) base?.dropBuffer();
    else await base?.release();
  }

  async close(): Promise<void> {
    const creation = this.#creation;
    await Promise.all([this.#dropUpload(), this.#dropBase(), creation?.release()]);
    this.#creation = null;
    await this.buffer.close();
  }
}
