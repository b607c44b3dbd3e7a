/**
 * Keeps two streams of one Java process from writing into one file.
 *
 * Alluxio's client asks for blocks by path, so a process's newest file at a path gets the blocks of
 * all its streams there. An earlier stream has usually failed, which the client does not report.
 * If it is still open, the newer one must fail:
 *
 * - An earlier one without a block cannot be observed, so the newer one is refused at once.
 * - Later, a worker has its first block until it is closed or cancelled. If its file was renamed,
 *   the newer one is refused, too. Otherwise that file is gone, and the newer one is not published.
 * - A `close` commits the last block, which may be one of the newer file, and then the first one.
 *   That is refused, and revokes the newer lease. So does a refused completion.
 *
 * A process is known by its connection. Once that has ended, any other one of its host may be its.
 * @module
 */
import {
  type BlockId,
  blockIdOf,
  containerIdOf,
  fileIdOfBlock,
  type InodeId,
} from "../../../base/common/ids.ts";
import { orNull } from "../../../base/common/or_null.ts";
import type { Path } from "../../../base/common/path.ts";
import { secondStream } from "../../../base/common/written_file_error.ts";
import type { Call } from "../../model/api.ts";
import { blockIdsOf } from "../../model/file_blocks.ts";
import { type Lease, leaseOf, leasesAt, openFileOf } from "../../model/lease.ts";
import type { LeaderParts } from "../leader_parts.ts";
import type { LeaseKeeper } from "./lease_keeper.ts";
import { hostOf } from "./path_only.ts";

/** Whether a worker has a block, committed or not. */
export type FindBlock = (blockId: BlockId) => Promise<boolean>;

type Parts = Pick<LeaderParts, "state"> & {
  readonly leases: Pick<LeaseKeeper, "awaitsFirstBlock" | "isClosed" | "peerOf" | "revoke">;
  readonly findBlock: FindBlock | undefined;
};

export class RivalStreams {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether the holder of a lease may be the process that has a later connection. */
  #mayHold({ fileId, holder }: Lease, peer: string): boolean {
    if (holder.peer === peer) return true;
    if (!holder.isPathOnly || hostOf(holder.peer) !== hostOf(peer)) return false;
    return (this.#parts.leases.peerOf(fileId) ?? peer) === peer;
  }

  #leasesOf(user: string, path: Path): Lease[] {
    return leasesAt(this.#parts.state.view, path).filter((one) => one.user === user);
  }

  #rivalsOf(lease: Lease): Lease[] {
    if (!lease.holder.isPathOnly) return [];
    const isRival = (other: Lease) =>
      other.fileId < lease.fileId
        ? this.#mayHold(other, lease.holder.peer)
        : other.holder.isPathOnly && this.#mayHold(lease, other.holder.peer);
    const others = this.#leasesOf(lease.user, lease.path);
    return others.filter((other) => other.fileId !== lease.fileId && isRival(other));
  }

  async #hasOpenBlock({ fileId }: Lease): Promise<boolean> {
    if (this.#parts.leases.isClosed(fileId)) return false;
    return (await this.#parts.findBlock?.(blockIdOf(containerIdOf(fileId), 0))) === true;
  }

  async #forbidsOpen(rivals: readonly Lease[], peer: string): Promise<boolean> {
    const { state, leases } = this.#parts;
    // The holder of another connection may have crashed, and its successor must be able to write.
    const own = rivals.filter(({ holder }) => holder.peer === peer);
    if (own.some(({ fileId }) => leases.awaitsFirstBlock(fileId))) return true;
    for (const rival of rivals) {
      const isRenamed = (openFileOf(state.view, rival.fileId)?.path ?? rival.path) !== rival.path;
      if (isRenamed && (await this.#hasOpenBlock(rival))) return true;
    }
    return false;
  }

  /** @throws RockpoolError FAILED_PRECONDITION if the caller must close another stream first */
  async beforeOpen({ principal, peer }: Call, path: Path): Promise<void> {
    if (peer === undefined) return;
    const rivals = this.#leasesOf(principal.user, path).filter((one) => this.#mayHold(one, peer));
    if (await this.#forbidsOpen(rivals, peer)) throw secondStream(path);
  }

  /** The same once the file is there, since concurrent creates do not see each other before. */
  async afterOpen(fileId: InodeId): Promise<void> {
    const lease = leaseOf(this.#parts.state.view, fileId);
    if (lease === null || !(await this.#forbidsOpen(this.#rivalsOf(lease), lease.holder.peer)))
      return;
    await this.#revoke(lease, false);
    throw secondStream(lease.path);
  }

  /** @throws RockpoolError FAILED_PRECONDITION if the file may have a block of another stream */
  async beforePublish(lease: Lease): Promise<void> {
    if (openFileOf(this.#parts.state.view, lease.fileId) === null) await this.#revokeMixed(lease);
    for (const rival of this.#rivalsOf(lease)) {
      if (rival.fileId > lease.fileId || !(await this.#hasOpenBlock(rival))) continue;
      await this.#revoke(lease, true);
      throw secondStream(lease.path);
    }
  }

  /** Called before a worker learns that a block belongs to no file, and drops it. */
  async beforeRefusal(blockId: BlockId): Promise<void> {
    const closed = leaseOf(this.#parts.state.view, fileIdOfBlock(blockId));
    if (closed !== null) await this.#revokeMixed(closed);
  }

  /** Revokes the files to which the `close` of a stream may have committed blocks. */
  async #revokeMixed(closed: Lease): Promise<void> {
    const { view } = this.#parts.state;
    for (const rival of this.#rivalsOf(closed)) {
      const open = openFileOf(view, rival.fileId);
      if (open !== null && blockIdsOf(open.file).some((id) => view.blockRow(id) !== null))
        await this.#revoke(rival, true);
    }
  }

  /** The lease may have ended meanwhile. */
  async #revoke(lease: Lease, keepsRow: boolean): Promise<void> {
    await orNull(this.#parts.leases.revoke(lease, keepsRow));
  }
}
