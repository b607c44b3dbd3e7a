/**
 * Lets multipart uploads of the S3 API expire although their directory has lost its TTL: it was
 * loaded from its store after a new mount, or a restore has cleared the TTL. The directory's name
 * tells when the upload ends. Whoever may rename a directory can give it such a name, so it must
 * also hold nothing but parts. It is removed by its new TTL, which the audit log records.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { passedMs } from "../../base/world/cluster_time.ts";
import type { World } from "../../base/world/ports.ts";
import { yieldToEvents } from "../../base/world/waiting.ts";
import { isPartName, uploadEndMs } from "../../front_ends/s3/upload_names.ts";
import type { FileSystemMaster } from "../../master/model/api.ts";
import type { Inode } from "../../master/model/inode.ts";
import type { NamespaceView } from "../../master/model/inode_tree.ts";
import { SYSTEM_CALL } from "../../master/services/ports.ts";

/** A directory that is no upload, or that its TTL could not remove, is checked again after this. */
const RETRY_MS = 3_600_000;
/** The census finds further ones later. */
const UPLOADS_MAX = 10_000;
const UNCHANGED = {
  ...{ isRecursive: false, owner: null, group: null, mode: null, isPinned: null },
  ...{ isPersisted: null, replicationMin: null, replicationMax: null },
};

type Parts = {
  readonly view: NamespaceView;
  readonly fileSystem: Pick<FileSystemMaster, "listStatus" | "setAttribute">;
  readonly isServing: () => boolean;
  readonly onFailure: (message: string) => void;
  readonly world: Pick<World, "clock" | "timers">;
};

/** When an upload without a TTL should end; null for any other inode. */
function orphanEndMs(inode: Inode | null): number | null {
  return inode?.kind === "directory" && inode.ttlMs < 0 ? uploadEndMs(inode.name) : null;
}

export class OrphanedUploads {
  readonly #parts: Parts;
  readonly #queued = new Set<InodeId>();
  readonly #retryAtMs = new BoundedMap<InodeId, number>(UPLOADS_MAX);
  #work: Promise<void> = Promise.resolve();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Called with each inode that changes, and that the census reads. */
  readonly notice = (inode: Inode | null): void => {
    if (inode === null || orphanEndMs(inode) === null || !this.#parts.isServing()) return;
    const { id } = inode;
    const isDue = this.#parts.world.clock.monotonicMs() >= (this.#retryAtMs.get(id) ?? 0);
    if (!isDue || this.#queued.has(id) || this.#queued.size >= UPLOADS_MAX) return;
    this.#queued.add(id);
    this.#work = this.#work.then(() => this.#handle(id));
  };

  /** Resolves when all uploads that were noticed so far are handled. */
  settled(): Promise<void> {
    return this.#work;
  }

  async #handle(id: InodeId): Promise<void> {
    const { world, onFailure } = this.#parts;
    await yieldToEvents(world.timers);
    try {
      await this.#expire(id);
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      if (error.status === "UNAVAILABLE") return; // the next census finds it again
      this.#postpone(id);
      onFailure(error.message);
    } finally {
      this.#queued.delete(id);
    }
  }

  async #expire(id: InodeId): Promise<void> {
    const { view, fileSystem, world, isServing } = this.#parts;
    if (!isServing() || view.restoring() !== null) return;
    const [inode, path] = [view.inode(id), view.pathOf(id)];
    const [endMs, nowMs] = [orphanEndMs(inode), passedMs(world.clock)];
    if (inode === null || path === null || endMs === null || nowMs === null) return;
    if (view.mounts().resolve(path).mount.isReadOnly) return;
    const partCount = await this.#countParts(path);
    // An empty directory may be anybody's, and would keep the TTL after it is renamed back.
    if (partCount === null || (partCount === 0 && nowMs < endMs)) return this.#postpone(id);
    if (view.pathOf(id) !== path) return;
    const ttlMs = Math.max(0, endMs - (inode.createdMs || nowMs));
    await fileSystem.setAttribute(SYSTEM_CALL, path, { ...UNCHANGED, ttlMs, ttlAction: "DELETE" });
    // A TTL that cannot remove its directory is cleared.
    if (endMs <= nowMs) this.#postpone(id);
  }

  #postpone(id: InodeId): void {
    this.#retryAtMs.set(id, this.#parts.world.clock.monotonicMs() + RETRY_MS);
  }

  /**
   * Also loads the parts, since a TTL deletes only the files that the namespace knows.
   * @returns null when the directory holds anything else
   */
  async #countParts(path: Path): Promise<number | null> {
    const options = { isRecursive: false, loadMetadata: "once" } as const;
    let count = 0;
    for await (const children of this.#parts.fileSystem.listStatus(SYSTEM_CALL, path, options)) {
      if (children.some(({ isDirectory, name }) => isDirectory || !isPartName(name))) return null;
      count += children.length;
    }
    return count;
  }
}
