/**
 * Issues and revokes read grants (world/read_grant.ts). Soft state of one term.
 *
 * The grants of a directory's files share a serial. It is revoked by a change of a file that may
 * have one, or of the way to it. A user's key depends on the user's groups, so a change of those
 * revokes all grants of that user.
 * @module
 */

import { createHmac, randomBytes } from "node:crypto";
import { type BlockId, containerIdOf, type InodeId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { mark } from "../../../base/common/marks.ts";
import { type GrantedBlock, type GrantKey, signGrant } from "../../../base/world/read_grant.ts";
import type { Principal } from "../../model/api.ts";
import type { Inode } from "../../model/inode.ts";
import type { Changes } from "../../model/inode_editor.ts";
import { isSameWay } from "./cache_leases.ts";

/** Bounds the memory, and the answer to a worker at 32 KiB. */
const SERIALS_MAX = 2 ** 18;

export type GrantSigner = (block: GrantedBlock) => Uint8Array;

export class ReadGrants {
  readonly #secret = randomBytes(32);
  readonly #revoked = new Uint8Array(SERIALS_MAX / 8);
  /** By directory. No file with a greater container id than `newestId` has a grant. */
  readonly #serials = new Map<InodeId, { readonly serial: number; newestId: bigint }>();
  readonly #ancestors = new Map<InodeId, { readonly inode: Inode; readonly of: Set<InodeId> }>();
  #serialCount = 0;

  get isExhausted(): boolean {
    return this.#serialCount === SERIALS_MAX;
  }

  keyOf({ user, groups, isSuperuser }: Principal): GrantKey {
    const identity = JSON.stringify([user, isSuperuser, [...groups].sort()]);
    return {
      key: createHmac("sha256", this.#secret).update(identity).digest(),
      revoked: this.#revoked.subarray(0, Math.ceil(this.#serialCount / 8)),
    };
  }

  /**
   * To be called in the turn in which the permissions were checked. A block is signed in the turn
   * in which its file was read.
   * @param chain from the root to the directory
   */
  signer(principal: Principal, chain: readonly Inode[]): GrantSigner {
    const id = chain.at(-1)?.id;
    invariant(id !== undefined && !this.isExhausted, "a directory can get a serial");
    const issued = this.#serials.get(id) ?? { serial: this.#serialCount++, newestId: -1n };
    this.#serials.set(id, issued);
    for (const inode of chain) {
      const ancestor = this.#ancestors.get(inode.id) ?? { inode, of: new Set() };
      this.#ancestors.set(inode.id, ancestor);
      ancestor.of.add(id);
    }
    const { key } = this.keyOf(principal);
    return (block) => {
      const containerId = containerIdOf(block.blockId as BlockId);
      if (containerId > issued.newestId) issued.newestId = containerId;
      return signGrant(key, issued.serial, block);
    };
  }

  /** @returns the directories whose grants it has revoked */
  changed({ inodes, unlinked }: Changes): InodeId[] {
    const outdated = new Set<InodeId>();
    for (const file of [...unlinked, ...inodes.values()]) {
      if (file?.kind !== "file") continue;
      const newestId = this.#serials.get(file.parentId)?.newestId ?? -1n;
      if (containerIdOf(file.id) <= newestId) outdated.add(file.parentId);
    }
    for (const [id, inode] of inodes) {
      const ancestor = this.#ancestors.get(id);
      if (ancestor === undefined || isSameWay(ancestor.inode, inode)) continue;
      this.#ancestors.delete(id);
      for (const directoryId of ancestor.of) outdated.add(directoryId);
    }
    for (const directoryId of outdated) this.#revoke(directoryId);
    return [...outdated];
  }

  #revoke(directoryId: InodeId): void {
    const serial = this.#serials.get(directoryId)?.serial;
    if (serial === undefined) return;
    mark("readGrant.revoked");
    this.#serials.delete(directoryId);
    this.#revoked[serial >>> 3] = (this.#revoked[serial >>> 3] ?? 0) | (1 << (serial & 7));
  }
}
