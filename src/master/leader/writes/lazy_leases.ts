/**
 * Leases of small files that are journaled only together with their publication, so that a file
 * takes one group commit. Until then they are in the leader's memory, and no reader sees them.
 *
 * Invariant: a lazy lease is proposed at most once, and only in the term that granted it. So an id
 * that the leader knows neither here nor in the namespace never becomes a file, and workers may
 * drop its block. The writer still has the bytes: it gets NOT_FOUND, and starts over with a
 * journaled lease.
 * @module
 */

import { ignoring, isRockpoolError } from "../../../base/common/errors.ts";
import { fileIdOf, type InodeId, usableContainerId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { nameOf, parentOf } from "../../../base/common/path.ts";
import { stagingPathIn } from "../../../base/common/staging.ts";
import { clusterMs } from "../../../base/world/cluster_time.ts";
import type { Timer } from "../../../base/world/ports.ts";
import { fileInodeIn } from "../../commands/create.ts";
import type { Call } from "../../model/api.ts";
import type { CommandOf } from "../../model/command.ts";
import { blockIdsOf } from "../../model/file_blocks.ts";
import type { DirectoryInode, Inode } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import type { Lease, OpenFile } from "../../model/lease.ts";
import { isHardLinked } from "../../model/posix/hard_links.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { LeadershipSignal } from "../leadership_signal.ts";
import { SYSTEM } from "../proposer.ts";
import { claimsOf } from "../quotas/quota_claims.ts";
import type { LeaseKeeper } from "./lease_keeper.ts";

/** Ids that one entry reserves. */
const ID_BATCH = 4096;
const LEASES_MAX = 10_000;
/** A writer needs milliseconds, unless it waits for space or has died. */
const LAZY_LEASE_MS = 20_000;

type Open = CommandOf<"openFile">;
type Parts = LeaderParts & { readonly leases: Pick<LeaseKeeper, "discardStaged"> };

type Grant = OpenFile & {
  readonly call: Call;
  readonly command: CommandOf<"openReserved">;
  readonly expiry: Timer;
  proposal: Promise<void> | null;
};

/** Other files need a handover first, or may have to give their space to the new version. */
function isSimplyReplaced(old: Inode | null): boolean {
  return old === null || (old.persistence !== "NOT_PERSISTED" && !isHardLinked(old));
}

export class LazyLeases {
  readonly #parts: Parts;
  readonly #leadership = new LeadershipSignal();
  readonly #grants = new Map<InodeId, Grant>();
  /** The reserved container ids that are left. */
  #ids = { next: 0n, end: 0n };
  #isReserving = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    // Workers may have blocks of forgotten files under the ids that are skipped.
    parts.state.onCommands((commands) => {
      if (commands.some(({ kind }) => kind === "skipIds")) this.#ids.end = 0n;
    });
  }

  start(): void {
    this.#leadership.begin();
  }

  stop(): void {
    this.#leadership.end();
    for (const { expiry } of this.#grants.values()) expiry.cancel();
    this.#grants.clear();
    this.#ids.end = 0n;
  }

  get(fileId: InodeId): OpenFile | null {
    return this.#grants.get(fileId) ?? null;
  }

  /**
   * @param prepare loads what the under store has at the path
   * @returns null when the file needs a journaled lease, or is refused
   */
  async grant(call: Call, open: Open, prepare: () => Promise<void>): Promise<OpenFile | null> {
    // The first attempt of a retried call may have got a journaled lease.
    if (call.ageMs !== undefined || this.#parentFor(call, open) === null || !this.#hasIds())
      return null;
    await prepare();
    const parent = this.#parentFor(call, open);
    if (parent === null || !this.#hasIds() || !this.#parts.proposer.isValid(call.principal, open))
      return null;
    const fileId = fileIdOf(this.#ids.next);
    this.#ids.next = usableContainerId(this.#ids.next + 1n);
    const grant = this.#newGrant(call, open, parent, fileId);
    this.#grants.set(fileId, grant);
    return grant;
  }

  /** The directory of a file whose creation changes nothing else, and counts for no quota. */
  #parentFor({ principal }: Call, open: Open): DirectoryInode | null {
    const { view, hasQuotas } = this.#parts.state;
    const walk = view.walk(open.file.path);
    const parent = walk.inodes[walk.names.length - 1];
    // The first child raises `childVersion`, which would revoke the leases beside it.
    if (parent?.kind !== "directory" || parent.childVersion === 0) return null;
    if (open.writeType === "through" && parent.persistence !== "PERSISTED") return null;
    if (hasQuotas() && claimsOf(view, principal, open).length > 0) return null;
    return isSimplyReplaced(targetOf(walk)) ? parent : null;
  }

  /** Reserves more in the background when there are none. */
  #hasIds(): boolean {
    if (!this.#leadership.isHeld) return false;
    if (this.#ids.next < this.#ids.end) return this.#grants.size < LEASES_MAX;
    if (!this.#isReserving) this.#reserveIds().catch(ignoring()); // the next file tries again
    return false;
  }

  async #reserveIds(): Promise<void> {
    const { signal } = this.#leadership;
    this.#isReserving = true;
    try {
      const { value } = await this.#parts.proposer.propose(SYSTEM, {
        kind: "reserveIds",
        count: ID_BATCH,
      });
      invariant(value.kind === "inode", "a reservation has a first id");
      if (!signal.aborted) this.#ids = { next: value.id, end: value.id + BigInt(ID_BATCH) };
    } finally {
      this.#isReserving = false;
    }
  }

  #newGrant(call: Call, open: Open, parent: DirectoryInode, fileId: InodeId): Grant {
    const { state, world } = this.#parts;
    const { principal } = call;
    const { path } = open.file;
    const creator = { principal, timeMs: clusterMs(world.clock) };
    const file = fileInodeIn(creator, parent, { id: fileId, name: nameOf(path) }, open.file);
    const { holder, writeType, placement, stagingKey: key } = open;
    const ufsPath = () =>
      stagingPathIn(state.view.mounts().resolve(parentOf(path)).ufsPath, key, fileId);
    const staging =
      writeType === "through" ? { key, directoryId: parent.id, ufsPath: ufsPath() } : null;
    const lease: Lease = {
      fileId,
      path,
      user: principal.user,
      holder,
      writeType,
      placement,
      shadowed: null,
      staging,
    };
    const { id: parentId, childVersion } = parent;
    return {
      lease,
      file: Object.assign(file, { blockCount: open.takesBlock ? 1 : 0 }),
      path,
      call,
      command: { kind: "openReserved", fileId, parentId, childVersion, change: open },
      expiry: world.timers.after(LAZY_LEASE_MS, () => void this.revoke(fileId)),
      proposal: null,
    };
  }

  /** Whether the publication of a file needs none of the leader's checks that rest on its lease. */
  mayPipeline({ fileId, place }: CommandOf<"publishFile">): boolean {
    const grant = this.#grants.get(fileId);
    if (grant === undefined || (place !== null && place.path !== grant.path)) return false;
    return this.#parentFor(grant.call, grant.command.change) !== null;
  }

  /** Proposes a lazy lease in this turn. Resolves when it is journaled, or gone for good. */
  async journal(fileId: InodeId): Promise<void> {
    const grant = this.#grants.get(fileId);
    if (grant === undefined) return;
    grant.proposal ??= this.#propose(grant);
    await grant.proposal;
  }

  async #propose(grant: Grant): Promise<void> {
    const { signal } = this.#leadership;
    try {
      await this.#parts.proposer.propose(
        grant.call.principal,
        grant.command,
        null,
        undefined,
        signal,
      );
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      // The next leader may still commit it.
      if (!signal.aborted && error.status !== "UNAVAILABLE") this.#discard(grant);
    } finally {
      this.#forget(grant);
    }
  }

  /** @returns false for a lease that is not lazy, or was being journaled; that has ended by then */
  async revoke(fileId: InodeId): Promise<boolean> {
    const grant = this.#grants.get(fileId);
    if (grant === undefined) return false;
    if (grant.proposal !== null) return grant.proposal.then(() => false);
    this.#forget(grant);
    this.#discard(grant);
    return true;
  }

  /** Afterwards, each block that workers have acknowledged so far has a file, or never gets one. */
  async revokeAll(): Promise<void> {
    await Promise.all(Array.from(this.#grants.keys(), (fileId) => this.revoke(fileId)));
  }

  #forget({ file, expiry }: Grant): void {
    expiry.cancel();
    this.#grants.delete(file.id);
  }

  #discard({ file, lease }: Grant): void {
    const { state, blocks, leases } = this.#parts;
    invariant(state.view.inode(file.id) === null, "a discarded lease was never journaled");
    blocks.blocksRemoved(blockIdsOf(file));
    void leases.discardStaged(lease);
  }
}
