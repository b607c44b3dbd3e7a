/**
 * The leader's memory of write leases (model/lease.ts): their renewals, and hence their expiry.
 *
 * Every call of a holder renews its lease. Rockpool's clients also renew regularly. Alluxio's do
 * not, and may fill a block for days without a call. Until the first renewal, time counts from the
 * entry that opened the file, or from the election if an earlier leader made that entry.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import type { Receipt } from "../../../base/common/staging.ts";
import { forEachLimited } from "../../../base/world/concurrency.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { isReserved } from "../../commands/store_ops/footprint.ts";
import type { Call } from "../../model/api.ts";
import type { Command } from "../../model/command.ts";
import { type Inode, NO_PARENT } from "../../model/inode.ts";
import {
  allLeases,
  type Lease,
  leaseOf,
  leasesAt,
  openFileOf,
  openFilesOn,
  stagingPathsOf,
} from "../../model/lease.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { SYSTEM } from "../proposer.ts";
import type { OpenUploads } from "./open_uploads.ts";

/** A holder counts as gone so long after its connection has ended, or its renewals. */
export const LEFT_MS = 10 * 60_000;
/** The same when neither is known. Also how long a gone holder's named file is kept. */
export const SILENT_MS = 24 * 60 * 60_000;
/** How long the file of a holder is kept that never renews. */
export const MUTE_MS = 7 * SILENT_MS;
const SWEEP_MS = 60_000;
const REVOKED_AT_ONCE = 64;

type Parts = LeaderParts & { readonly openUploads: Pick<OpenUploads, "take" | "end" | "discard"> };
type Staged = Receipt["staged"];

export type Renewal = {
  atMs: number;
  client: Call["client"];
  peer?: string | undefined;
  /** The block that came with the file has not been handed out yet. */
  hasSpareBlock: boolean;
  /** The holder has tried to complete its file, and so takes no more blocks. */
  isClosed?: true;
  /** From the holder's last attempt to publish. */
  staged: Staged | null;
};

const isOpen = (inode: Inode | null) => inode?.kind === "file" && !inode.isCompleted;

export class LeaseKeeper {
  readonly #parts: Parts;
  readonly #renewals = new Map<InodeId, Renewal>();
  #electedMs: number;
  #sweptMs: number;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#electedMs = this.#nowMs();
    this.#sweptMs = this.#electedMs;
    parts.journal.onLeadership(() => {
      this.#renewals.clear();
      this.#electedMs = this.#nowMs();
    });
    // Others see an open file from its entry on, which can be long before its holder's answer.
    parts.state.onChanges(({ inodes }) => {
      if (!parts.journal.isServing()) return;
      for (const [id, inode] of inodes) if (isOpen(inode)) this.#renewalOf(id);
    });
  }

  #renewalOf(fileId: InodeId): Renewal {
    const renewal = this.#renewals.get(fileId) ?? {
      atMs: this.#nowMs(),
      client: undefined,
      hasSpareBlock: false,
      staged: null,
    };
    this.#renewals.set(fileId, renewal);
    return renewal;
  }

  #nowMs(): number {
    return this.#parts.world.clock.monotonicMs();
  }

  /** @returns null unless the caller may be the holder */
  renew({ client, peer, principal }: Call, { fileId, user }: Lease): Renewal | null {
    if (principal.user !== user && !principal.isSuperuser) return null;
    const renewal = this.#renewalOf(fileId);
    renewal.atMs = this.#nowMs();
    renewal.client = client;
    renewal.peer = peer;
    return renewal;
  }

  /** Whether a holder that caches its file has neither asked for a block nor closed it. */
  awaitsFirstBlock(fileId: InodeId): boolean {
    return this.#renewals.get(fileId)?.hasSpareBlock === true && !this.isClosed(fileId);
  }

  isClosed(fileId: InodeId): boolean {
    return this.#renewals.get(fileId)?.isClosed === true;
  }

  /** Remembers what must be deleted unless the file is published with it. */
  noteStaged(fileId: InodeId, staged: Staged): void {
    const renewal = this.#renewals.get(fileId);
    if (renewal === undefined) return;
    renewal.staged = staged;
    if (staged.kind === "upload") this.#parts.openUploads.take(fileId, staged);
  }

  /** The address from which a holder is connected to this leader; null when it is not. */
  peerOf(fileId: InodeId): string | null {
    const { client, peer = null } = this.#renewals.get(fileId) ?? {};
    return client?.leftMs === null ? peer : null;
  }

  published(fileId: InodeId): void {
    this.#renewals.delete(fileId);
  }

  /** Whether a file is being written or overwritten by a client that may still be there. */
  isWritten(inode: Inode | null): boolean {
    if (inode?.kind !== "file") return false;
    const { view } = this.#parts.state;
    if (inode.isCompleted) return openFilesOn(view, inode).some(({ file }) => this.isWritten(file));
    const renews = leaseOf(view, inode.id)?.holder.isPathOnly === false;
    const isObserved = renews || this.#renewals.get(inode.id)?.client !== undefined;
    return this.#absenceMs(inode.id) < (isObserved ? LEFT_MS : SILENT_MS);
  }

  #silenceMs(fileId: InodeId): number {
    return this.#nowMs() - (this.#renewals.get(fileId)?.atMs ?? this.#electedMs);
  }

  /** 0 while the holder is connected. */
  #absenceMs(fileId: InodeId): number {
    const client = this.#renewals.get(fileId)?.client;
    if (client === undefined) return this.#silenceMs(fileId);
    return client.leftMs === null ? 0 : this.#nowMs() - client.leftMs;
  }

  #isExpired({ fileId, holder, placement }: Lease, isValid: boolean): boolean {
    const absenceMs = this.#absenceMs(fileId);
    if (isValid && holder.isPathOnly) return absenceMs >= MUTE_MS;
    if (isValid && placement === "named") return absenceMs >= SILENT_MS;
    // No user sees the rest, so it also goes when a connected client has forgotten it.
    if (holder.isPathOnly) return absenceMs >= SILENT_MS || this.#silenceMs(fileId) >= MUTE_MS;
    return absenceMs >= LEFT_MS || this.#silenceMs(fileId) >= SILENT_MS;
  }

  /** Whether the holder would be taken for another writer of its path if its row were deleted. */
  #isContested({ fileId, holder, path }: Lease): boolean {
    const { view } = this.#parts.state;
    const isRival = (other: Lease) =>
      other.fileId !== fileId && openFileOf(view, other.fileId) !== null;
    return holder.isPathOnly && leasesAt(view, path).some(isRival);
  }

  /** Must be called regularly while this master leads. */
  async expire(): Promise<void> {
    if (this.#nowMs() - this.#sweptMs < SWEEP_MS) return;
    this.#sweptMs = this.#nowMs();
    const { state, onEvent } = this.#parts;
    const { view } = state;
    for (const id of this.#renewals.keys())
      if (leaseOf(view, id) === null && !isOpen(view.inode(id))) this.#renewals.delete(id);
    await forEachLimited(allLeases(view), REVOKED_AT_ONCE, async (lease) => {
      const { fileId } = lease;
      const open = openFileOf(view, fileId);
      const isExpired = this.#isExpired(lease, open !== null);
      const isRevokedShadow = open === null && view.inode(fileId)?.parentId === NO_PARENT;
      if (!(isExpired || isRevokedShadow) || (open !== null && isReserved(view, open.path))) return;
      const keepsRow = !isExpired || this.#isContested(lease);
      if (keepsRow && open === null && !isRevokedShadow) return;
      try {
        await this.revoke(lease, keepsRow);
      } catch (error) {
        if (leaseOf(view, fileId) === null) return; // its holder was faster
        throw error;
      }
      mark("writeLease.swept");
      if (open !== null) onEvent({ kind: "abandonedRemoved", path: open.path });
    });
  }

  /**
   * Deletes the file of a lease, and in the background what was staged for it.
   * @param submit journals the command on behalf of a caller
   */
  async revoke(
    lease: Lease,
    keepsRow: boolean,
    submit: (command: Command) => Promise<unknown> = (command) =>
      this.#parts.proposer.propose(SYSTEM, command),
  ): Promise<void> {
    const { fileId } = lease;
    const path = openFileOf(this.#parts.state.view, fileId)?.path ?? lease.path;
    await submit({ kind: "revokeLease", fileId, path, keepsRow });
    void this.discardStaged(lease);
  }

  /** Deletes what was staged under a revoked lease. If the store fails, it stays there, hidden. */
  async discardStaged(lease: Pick<Lease, "fileId" | "staging">): Promise<void> {
    const { state, ufs, openUploads, onEvent } = this.#parts;
    openUploads.end(lease.fileId);
    const staged = this.#renewals.get(lease.fileId)?.staged;
    const paths = stagingPathsOf(state.view, lease);
    if (paths[0] === undefined || staged?.kind === "inline" || staged?.kind === "held") return;
    if (staged?.kind === "upload") return openUploads.discard(paths[0], staged);
    try {
      const store = ufs(paths[0]);
      for (const path of paths) await store.remove(pathWithinStore(path), false);
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      onEvent({ kind: "backgroundFailed", what: `delete ${paths[0]}`, message: error.message });
    }
  }
}
