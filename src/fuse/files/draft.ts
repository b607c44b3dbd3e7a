/**
 * The changes of an open file since its last commit, and the client call that they become:
 *
 * | changes                  | call            | if others have rewritten the file meanwhile |
 * |--------------------------|-----------------|---------------------------------------------|
 * | a new or emptied file    | a whole version | the last commit wins                        |
 * | only writes by O_APPEND  | `appendFile`    | they go to the end of the new version       |
 * | anything else            | `patchFile`     | ESTALE                                      |
 *
 * A long whole version is streamed while it is written. Writes into the part that is sent already
 * stay in the buffer, and amend the version before it is published. A write-through is sent again
 * instead (stream_copy.ts).
 * @module
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { FileStatus } from "../../client/file_status.ts";
import type { EditOptions, FileSystem } from "../../client/file_system.ts";
import type { HeldClient } from "../../client/user_clients.ts";
import { type LeaseOptions, writeReplayable } from "../../client/write/small_files.ts";
import { hasReason, ignoring, isRockpoolError } from "../../common/errors.ts";
import { invariant } from "../../common/invariant.ts";
import { mark } from "../../common/marks.ts";
import { instantOf, type NewAttributes, type PosixAttributes } from "../../common/posix.ts";
import type { Identity } from "../host/identities.ts";
import { FuseError } from "../kernel/errno.ts";
import { isSameContent } from "../names/addressing.ts";
import { SYNCED } from "../names/external_writes.ts";
import { type Node, versionOf } from "../names/nodes.ts";
import type { View } from "../names/view.ts";
import type { SavedDraft } from "../recovery/rows.ts";
import { changedMsOf, hasAttributes, withDeferred } from "./deferred_attributes.ts";
import type { Spool } from "./scratch.ts";
import { Upload } from "./upload.ts";
import { VersionReader } from "./version_reader.ts";
import { type Base, NO_BASE, WriteBuffer } from "./write_buffer.ts";

/** How often others may have replaced the file again before a commit reaches it. */
const ATTEMPTS_MAX = 50;
/** A commit waits this long for the host that has just created the file. */
const CREATOR_WAITS_MS = [10, 20, 50, 100, ...Array<number>(75).fill(200)];

/** For a state that must not reach the store. The next commit queues the file. */
export const UNQUEUED = { persistWaitMs: -1 } as const;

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
  /** See deferred_attributes.ts. */
  attributes: NewAttributes | undefined;
  readonly buffer: WriteBuffer;
  readonly #view: View;
  readonly #spool: Spool;
  readonly #node: Node;
  readonly #begunMs = performance.now();
  #upload: Upload | null;
  /** The session of the locks under which it was written. */
  #fence: bigint | undefined;
  /** During a handover, a temporary file stands for the stream. */
  #prefix: FileStatus | null = null;

  /** @param created the upload of a new file */
  constructor(
    { view, spool }: { readonly view: View; readonly spool: Spool },
    node: Node,
    author: Identity,
    created: Upload | null = null,
  ) {
    this.#view = view;
    this.#spool = spool;
    this.#node = node;
    this.author = author;
    this.buffer = new WriteBuffer(spool);
    this.#upload = created;
    this.#fence = view.cluster.fenceOf(author);
  }

  get isNew(): boolean {
    return this.#upload?.isNamed === true;
  }

  get isWhole(): boolean {
    return this.#upload !== null || this.#prefix !== null || this.buffer.replacesAll;
  }

  /** The upload, once it has bytes. The buffer then lies over those. */
  get stream(): Upload | null {
    return this.#upload !== null && this.#upload.lengthBytes > 0 ? this.#upload : null;
  }

  lengthOver(base: FileStatus): number {
    return this.buffer.lengthOver((this.#prefix ?? this.stream ?? base).lengthBytes);
  }

  touch(writer: Identity): void {
    this.modified = instantOf(Date.now());
    if (this.attributes?.mtime) this.attributes = { ...this.attributes, mtime: undefined };
    this.#fence ??= this.#view.cluster.fenceOf(writer);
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
    if (lengthBytes === 0 && !this.isNew) await this.#dropUpload();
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
    const sentBytes = this.stream?.lengthBytes ?? 0;
    return !this.buffer.cuts(sentBytes) && this.buffer.writtenEndBytes > sentBytes;
  }

  /** Moves the bytes behind the end of the stream into it, or begins one. */
  async streamTail(endBytes = this.buffer.writtenEndBytes): Promise<void> {
    this.#upload ??= await this.#stage();
    const [upload, buffer] = [this.#upload, this.buffer];
    const [sentBytes, lengthBytes] = [upload.lengthBytes, buffer.lengthOver(0)];
    if (sentBytes === 0 && upload.isWriteThrough) await upload.keepCopy(this.#spool);
    await upload.fill(buffer, NO_BASE, endBytes);
    if (buffer.cuts(sentBytes)) return;
    await buffer.dropFrom(sentBytes);
    if (lengthBytes > upload.lengthBytes) buffer.extend(lengthBytes);
  }

  async #commitStream(stream: Upload, options: EditOptions): Promise<Committed> {
    const copy = this.buffer.changes(stream.lengthBytes) ? await stream.copy() : null;
    if (copy !== null) {
      mark("mount.streamSentAgain");
      this.#upload = null;
      return this.#commitWhole(copy, options).finally(() => stream.discard());
    }
    await this.streamTail(this.buffer.lengthOver(0));
    const isWhole = this.buffer.isEmpty || (await stream.amend(this.buffer.asPatch()));
    if (isWhole && !this.buffer.isEmpty) mark("mount.streamAmended");
    const status = await this.#publish(stream, isWhole ? options : UNQUEUED);
    this.#upload = null;
    return isWhole ? { status, isMerged: false } : this.#edit(status, options);
  }

  #stage(lease: LeaseOptions = {}): Promise<Upload> {
    const { cluster, address } = this.#view;
    return cluster.asOpener(this.author, (identity) =>
      address.byIdentity(identity, this.#node, (files, path) =>
        Upload.begin(files, path, { isRewrite: true, ...lease }),
      ),
    );
  }

  /** @param replaced the only version that may be replaced */
  async #publish(
    upload: Upload,
    { persistWaitMs }: EditOptions,
    replaced?: FileStatus,
  ): Promise<FileStatus> {
    const delay = persistWaitMs === undefined ? {} : { persistWaitMs };
    const [node, sessionId] = [this.#node, this.#fence];
    if (upload.isNamed) {
      const status = await upload.publish({ sessionId }, { attributes: this.attributes, ...delay });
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
        { path, ...condition, ...delay },
      );
    });
  }

  /** @throws FuseError ESTALE when the file is removed, or rewritten under a patch */
  async commit(base: FileStatus, options: EditOptions): Promise<Committed> {
    // Its publication takes none, and the masters order only those that reach an open file.
    if (this.isNew && this.#upload?.isWriteThrough)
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
    if (this.stream !== null) return this.#commitStream(this.stream, options);
    const isUnchanged = base.lengthBytes === 0 && this.lengthOver(base) === 0;
    if (!this.isNew && (isUnchanged || this.buffer.isEmpty))
      return { status: base, isMerged: false };
    // A new file that others have overwritten meanwhile is no patch of their version.
    const isRewrite = this.isNew && !this.isAppendOnly;
    // An edit of an outdated version could never be persisted.
    let target = base.isPersisted && !this.isWhole ? await this.#current(base) : base;
    for (let attempt = 1; ; attempt++) {
      try {
        const { status, isMerged } = await (isRewrite
          ? this.#commitWhole(NO_BASE, options)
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
    if (this.isWhole) return this.#commitWhole(NO_BASE, options);
    if (target.isCompleted) return this.#edit(target, options);
    for (const waitMs of CREATOR_WAITS_MS) {
      await sleep(waitMs);
      const now = await this.#current(target);
      if (now.isCompleted)
        return { status: (await this.#edit(now, options)).status, isMerged: true };
    }
    throw new FuseError("EBUSY"); // to replace it would destroy what its creator has sent
  }

  async #commitWhole(base: Base, options: EditOptions, replaced?: FileStatus): Promise<Committed> {
    const send = async (upload: Upload) => {
      this.#upload = upload;
      await upload.fill(this.buffer, base);
      return { status: await this.#publish(upload, options, replaced), isMerged: false };
    };
    if (this.#upload !== null) return send(this.#upload);
    return writeReplayable(this.buffer.lengthOver(base.lengthBytes), async (lease) => {
      await this.#dropUpload();
      return send(await this.#stage(lease));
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
        return this.#commitWhole(reader, options, target).finally(() => reader.close());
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
    await this.#upload.fill(this.buffer, base);
    await this.#upload.publish({});
  }

  /** It holds no bytes: the file was only created or truncated. */
  get isBlank(): boolean {
    return this.stream === null && this.#prefix === null && this.buffer.usedBytes === 0;
  }

  save(): SavedDraft {
    invariant(this.stream === null, "a stream ends with its process");
    const { author, modified, isSequential, isAppendOnly } = this;
    return {
      author,
      modified,
      isSequential,
      isAppendOnly,
      fence: this.#fence,
      buffer: this.buffer.save(),
      prefix: this.#prefix,
      ...(this.attributes && { attributes: this.attributes }),
    };
  }

  async restore(saved: SavedDraft): Promise<void> {
    await this.buffer.restore(saved.buffer);
    this.modified = saved.modified;
    this.isSequential = saved.isSequential;
    this.isAppendOnly = saved.isAppendOnly;
    this.#fence = saved.fence;
    this.#prefix = saved.prefix;
    this.attributes = saved.attributes;
  }

  /** Ends the stream of a rewrite in a temporary file, which leaves the old version in place. */
  async suspendStream(path: string): Promise<void> {
    invariant(this.stream !== null, "the draft is being streamed");
    const publication = { path, isOverwrite: false, mode: 0o600, ...UNQUEUED };
    this.#prefix = await this.stream.publish({}, publication);
    this.#upload = null;
  }

  async resumeStream({ files }: HeldClient): Promise<void> {
    const prefix = this.#prefix;
    if (prefix === null) return;
    this.#upload = await this.#stage();
    if (this.#upload.isWriteThrough) await this.#upload.keepCopy(this.#spool);
    const reader = new VersionReader(files.openKnown(prefix));
    await this.#upload.fill(new WriteBuffer(this.#spool), reader).finally(() => reader.close());
    this.#prefix = null;
    await files.delete(prefix.path).catch(() => undefined); // a leftover must not cost the draft
  }

  /** Replaces an incomplete version, whose upload has ended with its process. */
  async replace(incomplete: FileStatus): Promise<FileStatus> {
    return (await this.#commitWhole(NO_BASE, {}, incomplete).finally(() => this.close())).status;
  }

  async #dropUpload(): Promise<void> {
    const upload = this.#upload;
    this.#upload = null;
    await upload?.discard();
  }

  async close(): Promise<void> {
    await this.#dropUpload();
    await this.buffer.close();
  }
}
