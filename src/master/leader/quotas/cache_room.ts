/**
 * Refuses pins, loads and shares for which the cache has no room. Pins and loads in a directory
 * with a share count against that, and others against the rest of the cache.
 *
 * The check is made once, with the files and workers of that moment. Workers hold pins and shares
 * to the same limit later (worker/store/eviction/share_order.ts).
 * @module
 */
import { SHARES_MAX } from "../../../base/common/cache_room.ts";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import { formatSize } from "../../../base/common/units.ts";
import { orTimeout } from "../../../base/world/waiting.ts";
import type { Call } from "../../model/api.ts";
import type { FileInode } from "../../model/inode.ts";
import { copiesMin } from "../../model/replication_index.ts";
import type { RoomUse } from "../../model/room_use.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { type CacheShares, type Share, sum } from "./cache_shares.ts";
import { BytesByShare, heldBytesOf, PinnedBytes } from "./pinned_bytes.ts";

export type FileAt = { readonly path: Path; readonly file: FileInode };

type Parts = Pick<LeaderParts, "state" | "world" | "pause"> & {
  readonly shares: CacheShares;
  /** The files at and below a path that the caller can list, loaded from their store. */
  readonly filesAt: (call: Call, path: Path) => AsyncIterable<FileAt>;
};

/** The numbers that a change sets; null leaves one as it is. */
export type PinChange = {
  readonly isPinned: boolean | null;
  readonly replicationMin: number | null;
};

/** Clients repeat a call that fails with RESOURCE_EXHAUSTED, which would not help. */
function noRoom(what: string, share: Share | null, figures: string, remedy: string): RockpoolError {
  const where = share === null ? "the cache" : `the cache share of ${share.path}`;
  const all = `${remedy}, or ${share === null ? "add cache space" : "have the share raised"}`;
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${what} does not fit into ${where}: ${figures}. ${all}`,
    all,
  );
}

export class CacheRoom {
  readonly #parts: Parts;
  readonly #shares: CacheShares;
  readonly #pinned: PinnedBytes;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#shares = parts.shares;
    this.#pinned = new PinnedBytes(parts);
  }

  /** Runs `pin` if there is room for the change. @throws RockpoolError FAILED_PRECONDITION */
  async admitPin(call: Call, top: Path, change: PinChange, pin: () => Promise<void>) {
    const workerCount = this.#shares.capacities().length;
    if (workerCount === 0) return pin();
    const more = new BytesByShare();
    for await (const { path, file } of this.#parts.filesAt(call, top)) {
      const isPinned = change.isPinned ?? file.isPinned;
      const replicationMin = change.replicationMin ?? file.replicationMin;
      const bytes = heldBytesOf({ ...file, isPinned, replicationMin }, workerCount);
      more.add(this.#shares.shareAt(path), bytes - heldBytesOf(file, workerCount));
    }
    await this.#pinned.admit(more, (pinned) => this.#pinRefusal(top, more, pinned), pin);
  }

  /**
   * @param listingMaxMs after this time, the files that are listed by then decide
   * @throws RockpoolError FAILED_PRECONDITION
   */
  async checkLoad(call: Call, top: Path, listingMaxMs?: number): Promise<void> {
    if (this.#shares.capacities().length === 0) return;
    const wanted = new BytesByShare();
    const counting = this.#countLoad(call, top, wanted);
    const isWhole = await (listingMaxMs === undefined
      ? counting
      : orTimeout(counting, listingMaxMs, this.#parts.world));
    const refusalBeside = (pinned: BytesByShare) =>
      this.#loadRefusal(top, wanted, pinned, isWhole ? "needs" : "needs at least");
    if (refusalBeside(await this.#pinned.recent()) === null) return;
    const refusal = refusalBeside(await this.#pinned.now());
    if (refusal !== null) throw refusal;
  }

  /** @returns false after an error, which the load itself reports or waits out */
  async #countLoad(call: Call, top: Path, wanted: BytesByShare): Promise<boolean> {
    try {
      for await (const { path, file } of this.#parts.filesAt(call, top))
        if (file.persistence === "PERSISTED" && copiesMin(file) === 0)
          wanted.add(this.#shares.shareAt(path), file.lengthBytes);
      return true;
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      return false;
    }
  }

  /** A share may always shrink. @throws RockpoolError FAILED_PRECONDITION */
  checkShare(path: Path, bytes: number): void {
    const all = this.#shares.list();
    const others = all.filter((share) => share.path !== path);
    if (others.length >= SHARES_MAX)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${SHARES_MAX} directories have a share of the cache already`,
        "Remove one with `rockpool fs quota set DIR --cache none`",
      );
    const isSmaller = all.some((share) => share.path === path && share.bytes >= bytes);
    const takenBytes = sum(others.map((share) => share.bytes));
    const limitBytes = this.#shares.reservableBytes();
    if (isSmaller || limitBytes === 0 || takenBytes + bytes <= limitBytes) return;
    const figures = `other shares have ${formatSize(takenBytes)} of the ${formatSize(limitBytes)} that shares may take`;
    throw noRoom(`A share of ${formatSize(bytes)}`, null, figures, "Give less, lower other shares");
  }

  /** From a recent count. Null without workers. */
  async use(): Promise<RoomUse | null> {
    if (this.#shares.capacities().length === 0) return null;
    const pinned = await this.#pinned.recent();
    const shares = this.#shares.list();
    return {
      pins: [null, ...shares].map((share) => ({
        path: share?.path ?? null,
        pinnedBytes: pinned.of(share?.id ?? null),
        limitBytes: this.#pinLimitOf(share),
      })),
      sharesBytes: sum(shares.map(({ bytes }) => bytes)),
      reservableBytes: this.#shares.reservableBytes(),
    };
  }

  #shareWith(id: InodeId | null): Share | null {
    return this.#shares.list().find((share) => share.id === id) ?? null;
  }

  #pinLimitOf(share: Share | null): number {
    if (share !== null) return share.bytes;
    const sharesBytes = sum(this.#shares.list().map(({ bytes }) => bytes));
    return Math.max(0, this.#shares.reservableBytes() - sharesBytes);
  }

  #pinRefusal(path: Path, more: BytesByShare, pinned: BytesByShare): RockpoolError | null {
    for (const [id, bytes] of more) {
      const share = this.#shareWith(id);
      const [pinnedBytes, limitBytes] = [pinned.of(id), this.#pinLimitOf(share)];
      if (bytes <= 0 || pinnedBytes + bytes <= limitBytes) continue;
      const figures = `it needs ${formatSize(bytes)}, and pins have ${formatSize(pinnedBytes)} of the ${formatSize(limitBytes)} that they may take`;
      return noRoom(`A pin of ${path}`, share, figures, "Pin less, unpin other files");
    }
    return null;
  }

  #loadRefusal(
    path: Path,
    wanted: BytesByShare,
    pinned: BytesByShare,
    needs: string,
  ): RockpoolError | null {
    for (const [id, bytes] of wanted) {
      const share = this.#shareWith(id);
      const roomBytes = share?.bytes ?? this.#unsharedBytes();
      // Workers keep no more of the pinned files than the limit.
      const pinnedBytes = Math.min(pinned.of(id), this.#pinLimitOf(share));
      if (bytes + pinnedBytes <= roomBytes) continue;
      const figures = `it ${needs} ${formatSize(bytes)}, and there are ${formatSize(roomBytes)}, of which ${formatSize(pinnedBytes)} are pinned`;
      return noRoom(`A load of ${path}`, share, figures, "Load less, unpin files");
    }
    return null;
  }

  /** Includes what shares do not use. */
  #unsharedBytes(): number {
    const cached = this.#shares.cachedBytes();
    const kept = this.#shares.list().map(({ id, bytes }) => Math.min(bytes, cached.get(id) ?? 0));
    return sum(this.#shares.capacities()) - sum(kept);
  }
}
