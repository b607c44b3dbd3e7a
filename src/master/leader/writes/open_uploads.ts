/**
 * Begins and aborts the multipart uploads to which workers send the parts.
 *
 * Nothing in a bucket's list of uploads tells ours from those of other writers. So the leader makes
 * the request that yields the id, and knows it whenever a worker dies. An upload is aborted when
 * its file is neither open nor queued, unless its receipt has arrived: whoever gets that publishes
 * or discards it.
 *
 * This is soft state. A master that has stopped leading still sees the files end.
 * @module
 */
import { backoffMs } from "../../../base/common/backoff.ts";
import { isRockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import type { StagedUpload } from "../../../base/common/staging.ts";
import { notTheWrittenFile } from "../../../base/common/written_file_error.ts";
import { retry } from "../../../base/world/waiting.ts";
import { type Failure, failureOf } from "../../../ufs/s3/s3_failures.ts";
import type { UploadOrder } from "../../../ufs/under_file_system.ts";
import { openFileOf } from "../../model/lease.ts";
import { mayBeAway } from "../durability/persist_task.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";

/** The abort of an upload waits about an hour for its store. */
const DISCARD = { attemptsMax: 70, minMs: 1000, maxMs: 60_000 };
/** Of one file, whose attempts may fail for ever. The older ones have ended long since. */
const UPLOADS_MAX = 16;

type Parts = LeaderParts & { readonly isLazy: (fileId: InodeId) => boolean };
type Begun = { readonly ufsPath: string; readonly upload: StagedUpload };

export class OpenUploads {
  readonly #parts: Parts;
  /** The oldest first. */
  readonly #begun = new Map<InodeId, readonly Begun[]>();

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.state.onChanges(({ inodes }) => {
      if (this.#begun.size === 0) return;
      for (const id of inodes.keys()) if (this.#begun.has(id) && !this.#isPending(id)) this.end(id);
    });
  }

  #isPending(fileId: InodeId): boolean {
    const { state, isLazy } = this.#parts;
    const { view } = state;
    if (isLazy(fileId) || openFileOf(view, fileId) !== null) return true;
    return view.inode(fileId) !== null && view.persistRow(fileId) !== null;
  }

  /**
   * @param ufsPath any location in the file's store
   * @param signal fires when the worker can no longer get the answer
   * @returns the id of the upload, or the store's error
   */
  async begin(
    fileId: InodeId,
    ufsPath: string,
    order: UploadOrder,
    signal: AbortSignal,
  ): Promise<{ readonly uploadId: string } | { readonly failure: Failure }> {
    await this.#parts.begin();
    if (!this.#isPending(fileId)) throw notTheWrittenFile(order.path);
    const { objects } = this.#parts.ufs(ufsPath).capabilities;
    invariant(objects !== undefined, "workers send parts only to buckets");
    const uploadId = await objects.begin(order).catch(failureOf);
    if (typeof uploadId !== "string") return { failure: uploadId };
    const upload = { kind: "upload", path: order.path, uploadId, etags: [] } as const;
    if (signal.aborted || !this.#isPending(fileId)) {
      this.#abort({ ufsPath, upload });
      throw notTheWrittenFile(order.path);
    }
    const all = [...(this.#begun.get(fileId) ?? []), { ufsPath, upload }];
    for (const old of all.splice(0, all.length - UPLOADS_MAX)) this.#abort(old);
    this.#begun.set(fileId, all);
    return { uploadId };
  }

  /** Leaves an upload to the caller, which has its receipt. */
  take(fileId: InodeId, { uploadId }: StagedUpload): void {
    const left = this.#begun.get(fileId)?.filter(({ upload }) => upload.uploadId !== uploadId);
    if (left?.length) this.#begun.set(fileId, left);
    else this.#begun.delete(fileId);
  }

  /** Aborts the uploads of a file that have not been taken. */
  end(fileId: InodeId): void {
    for (const begun of this.#begun.get(fileId) ?? []) this.#abort(begun);
    this.#begun.delete(fileId);
  }

  #abort({ ufsPath, upload }: Begun): void {
    void this.discard(ufsPath, upload);
  }

  /** If the store stays away, the upload is left to its lifecycle rules. */
  async discard(ufsPath: string, upload: StagedUpload): Promise<void> {
    const { ufs, world, onEvent } = this.#parts;
    const { attemptsMax } = DISCARD;
    const delayMs = (attempt: number) => backoffMs(attempt, DISCARD);
    try {
      await retry({ attemptsMax, delayMs, retryIf: mayBeAway, timers: world.timers }, async () =>
        storeIfUsable(ufs, ufsPath)?.capabilities.objects?.discard(upload),
      );
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      const what = `abort the multipart upload of ${upload.path}`;
      onEvent({ kind: "backgroundFailed", what, message: error.message });
    }
  }
}
