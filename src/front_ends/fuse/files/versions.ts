/**
 * The calls by which one user makes new versions of an open file, wherever that has moved.
 * @module
 */

import { conflictPathOf } from "../../../base/common/conflict_path.ts";
import {
  hasReason,
  ignoring,
  isRockpoolError,
  RockpoolError,
} from "../../../base/common/errors.ts";
import { mark } from "../../../base/common/marks.ts";
import { SIGNATURE_BYTES_MAX, xattrOfEncoding } from "../../../base/common/object_headers.ts";
import { parsePath } from "../../../base/common/path.ts";
import type { NewAttributes, PosixAttributes } from "../../../base/common/posix.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { CreateFileOptions, EditOptions, FileSystem } from "../../../client/file_system.ts";
import { writeReplayable } from "../../../client/write/small_files.ts";
import type { Identity } from "../host/identities.ts";
import { FuseError } from "../kernel/errno.ts";
import { isSameContent } from "../names/addressing.ts";
import { isSameVersion, type Node } from "../names/nodes.ts";
import { SYNCED, type View } from "../names/view.ts";
import { hasAttributes } from "./deferred_attributes.ts";
import type { Bytes, Extents } from "./extents.ts";
import { mayBeRefusal } from "./refusals.ts";
import { Upload } from "./upload.ts";
import { VersionReader } from "./version_reader.ts";

/** An edit waits this long for the host that has just created the file. */
const CREATOR_WAITS_MS = [10, 20, 50, 100, ...Array<number>(75).fill(200)];

export type Committed = {
  readonly status: FileStatus;
  /** The file also has changes of others, which the kernel's pages lack. */
  readonly isMerged: boolean;
  /** Why the store does not have the version, which is queued instead. */
  readonly refusal?: unknown;
};

export type Publishing = {
  /** The only version that may be replaced. */
  readonly replaced?: FileStatus | undefined;
  /** Those of a new file. */
  readonly attributes?: NewAttributes | undefined;
  /** No program waits for the commit, so by default it does not wait for the store. */
  readonly isEarly?: boolean;
};

/** `staging` is for a whole version, if the file cannot be edited. */
type Editing = EditOptions & { readonly isAppend: boolean; readonly staging: CreateFileOptions };

export class Versions {
  readonly author: Identity;
  /** The session of the locks under which the bytes were written. */
  fence: bigint | undefined;
  readonly #view: View;
  readonly #node: Node;

  constructor(view: View, node: Node, author: Identity) {
    this.#view = view;
    this.#node = node;
    this.author = author;
    this.fence = view.cluster.fenceOf(author);
  }

  #begin(begin: (files: FileSystem, path: string, holder: Identity) => Promise<Upload>) {
    const { cluster, address } = this.#view;
    return cluster.asOpener(this.author, (holder) =>
      address.byIdentity(holder, this.#node, (files, path) => begin(files, path, holder)),
    );
  }

  /** Opens a next version, which will begin as `bytes` do. */
  async stage(bytes: Bytes, options: CreateFileOptions): Promise<Upload> {
    const xattr = xattrOfEncoding(Buffer.concat(await bytes.read(0, SIGNATURE_BYTES_MAX)));
    return this.#begin((files, path, holder) => {
      return Upload.begin(files, path, { isRewrite: true, xattr, ...options }, holder);
    });
  }

  /** Opens a version that only holds bytes, and is never published. */
  stageSpill(): Promise<Upload> {
    return this.#begin(async (files, path, holder) => {
      const usual = await files.writeTypeAt(path);
      const writeType = usual === "MUST_CACHE" ? usual : "ASYNC_THROUGH";
      const upload = await Upload.begin(files, path, { isRewrite: true, writeType }, holder);
      upload.allowOverflow({ isSpareOnly: usual === "THROUGH" });
      return upload;
    });
  }

  /** A version that its store refuses is queued instead, unless it is streamed. */
  async publish(upload: Upload, how: Publishing): Promise<Committed> {
    try {
      return await this.#publish(upload, how, how.isEarly === true && upload.isDefault);
    } catch (refusal) {
      if (!upload.isStoredFirst || upload.isStreamed || !mayBeRefusal(refusal)) throw refusal;
      if (isRockpoolError(refusal, "ALREADY_EXISTS")) throw await this.#yieldName(upload, refusal);
      const queued = await this.#publish(upload, how, true).catch(() => Promise.reject(refusal));
      mark("mount.refusedFileKept");
      return { ...queued, refusal };
    }
  }

  async #publish(upload: Upload, { replaced, attributes }: Publishing, isWriteBack: boolean) {
    const [{ cluster, address }, node, sessionId] = [this.#view, this.#node, this.fence];
    const publishAt = (_: FileSystem, path: string) => {
      const ifUnchanged = replaced && [{ path, id: replaced.id, revision: replaced.revision }];
      const guard = { sessionId, nodes: [{ path, nodeId: node.nodeId }] };
      return upload.publish(guard, { path, isWriteBack, ...(ifUnchanged && { ifUnchanged }) });
    };
    const status = await (upload.isNamed
      ? upload.publish({ sessionId }, { attributes, isWriteBack })
      : address.byIdentity(this.author, node, publishAt));
    // Blocks that stay are evicted in time.
    if (upload.hasSurplusBlocks)
      void cluster.as(upload.holder, (files) => files.free(status.path)).catch(ignoring());
    return { status, isMerged: false };
  }

  /** An external file keeps the name, and the bytes go beside it. @returns the error to report */
  async #yieldName(upload: Upload, taken: RockpoolError): Promise<RockpoolError> {
    if (upload.lengthBytes === 0) return taken;
    const path = conflictPathOf(parsePath(this.#node.path), upload.status.id);
    const kept = await upload.publish({}, { path, isOverwrite: false }).catch(ignoring());
    if (kept === undefined) return taken;
    const message = `${taken.message}. The new bytes are in ${path}`;
    return new RockpoolError(taken.status, message, taken.remedy, { cause: taken });
  }

  /** Stages and publishes a whole version. */
  write(bytes: Bytes, staging: CreateFileOptions, how: Publishing = {}): Promise<Committed> {
    return writeReplayable(bytes.lengthBytes, async (lease) => {
      const upload = await this.stage(bytes, { ...staging, ...lease });
      const send = () => upload.fill(bytes).then(() => this.publish(upload, how));
      return send().finally(() => upload.discard());
    });
  }

  /** Appends or patches, once the file's creator has completed it. */
  async edit(target: FileStatus, changes: Extents, options: Editing): Promise<Committed> {
    if (target.isCompleted) return this.#edit(target, changes, options);
    for (const waitMs of CREATOR_WAITS_MS) {
      await sleep(waitMs);
      const now = await this.current(target, true);
      if (now.isCompleted) return { ...(await this.#edit(now, changes, options)), isMerged: true };
    }
    throw new FuseError("EBUSY"); // to replace it would destroy what its creator has sent
  }

  #edit(target: FileStatus, changes: Extents, editing: Editing): Promise<Committed> {
    const { isAppend, staging, ...options } = editing;
    const { cluster } = this.#view;
    const patch = changes.asPatch();
    const appended = isAppend ? patch.writes?.[0] : undefined;
    const edit = async (files: FileSystem) => {
      try {
        const { status, baseRevision, revision } = await (appended === undefined
          ? files.patchFile(target, patch, options)
          : files.appendFile(target, appended.content, options));
        const isMerged = baseRevision !== target.revision || status.revision !== revision;
        return { status, isMerged };
      } catch (error) {
        const isInPlace = appended === undefined || appended.offsetBytes === target.lengthBytes;
        // All blocks of an edit must fit into the cache, while a whole version can overflow.
        const isFull = isRockpoolError(error, "RESOURCE_EXHAUSTED") && error.reason === null;
        if (!(isFull || hasReason(error, "NOT_EDITABLE")) || !isInPlace) throw error;
        const old = new VersionReader(files.openKnown(target));
        return this.write(changes.over(old), staging, { replaced: target }).finally(() =>
          old.close(),
        );
      }
    };
    return cluster.asOpener(this.author, (identity) =>
      cluster.as(identity, edit, { sessionId: this.fence }),
    );
  }

  /** The version to which changes of `base` go. @throws FuseError ESTALE */
  async current(base: FileStatus, fitsAny: boolean): Promise<FileStatus> {
    const now = (await this.#view.refresh(this.author, this.#node, SYNCED))?.status;
    if (now === undefined) throw new FuseError("ESTALE");
    if (fitsAny || base.lengthBytes === 0 || now.id === base.id || isSameContent(base, now))
      return now;
    throw new FuseError("ESTALE");
  }

  /** Does nothing if the file has them. @returns its status then */
  async setAttributes(
    status: FileStatus,
    wanted?: NewAttributes,
    setter = this.author,
  ): Promise<FileStatus> {
    if (wanted === undefined || hasAttributes(status, wanted)) return status;
    return this.#set(setter, wanted);
  }

  /** Moves the times of an empty file that was truncated. */
  async touch(base: FileStatus): Promise<Committed> {
    // On a file that others are still creating, the time would outlast their writes.
    if (!base.isCompleted) return { status: base, isMerged: false };
    const status = await this.#set(this.author, { atime: "now", mtime: "now" });
    return { status, isMerged: !isSameVersion(status, base) };
  }

  #set(setter: Identity, wanted: PosixAttributes): Promise<FileStatus> {
    const { cluster, address } = this.#view;
    return cluster.asOpener(setter, (identity) =>
      address.byIdentity(identity, this.#node, (files, path) =>
        files.posix.setAttributes(path, wanted),
      ),
    );
  }
}
