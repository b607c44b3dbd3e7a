/**
 * Issues and revokes read grants (world/read_grant.ts). Soft state of one term.
 *
 * The grants of a directory's files share a serial. It is revoked by the changes that recall the
 * directory's leases: one of the directory, of a child, or of the way to it. A user's key depends
 * on the user's groups, so a change of those revokes all grants of that user.
 * @module
 */

import { createHmac, randomBytes } from "node:crypto";
import type { InodeId } from "../../../common/ids.ts";
import { invariant } from "../../../common/invariant.ts";
import { mark } from "../../../common/marks.ts";
import { type GrantedBlock, type GrantKey, signGrant } from "../../../world/read_grant.ts";
import type { Principal } from "../../model/api.ts";
import type { Inode } from "../../model/inode.ts";
import { isSameWay } from "./cache_leases.ts";

/** Bounds the memory, and the answer to a worker at 32 KiB. */
const SERIALS_MAX = 2 ** 18;

export type GrantSigner = (block: GrantedBlock) => Uint8Array;

export class ReadGrants {
  readonly #secret = randomBytes(32);
  readonly #revoked = new Uint8Array(SERIALS_MAX / 8);
  /** By directory. */
  readonly #serials = new Map<InodeId, number>();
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
   * To be called in the turn in which the permissions were checked.
   * @param chain from the root to the directory
   */
  signer(principal: Principal, chain: readonly Inode[]): GrantSigner {
    const id = chain.at(-1)?.id;
    invariant(id !== undefined && !this.isExhausted, "a directory can get a serial");
    const serial = this.#serials.get(id) ?? this.#serialCount++;
    this.#serials.set(id, serial);
    for (const inode of chain.slice(0, -1)) {
      const ancestor = this.#ancestors.get(inode.id) ?? { inode, of: new Set() };
      this.#ancestors.set(inode.id, ancestor);
      ancestor.of.add(id);
    }
    const { key } = this.keyOf(principal);
    return (block) => signGrant(key, serial, block);
  }

  /** @param inodes of one commit; null for deleted ones, whose directories change with them */
  changed(inodes: ReadonlyMap<InodeId, Inode | null>): void {
    for (const [id, inode] of inodes) {
      this.#revoke(id);
      if (inode !== null) this.#revoke(inode.parentId);
      const ancestor = this.#ancestors.get(id);
      if (ancestor === undefined || isSameWay(ancestor.inode, inode)) continue;
      this.#ancestors.delete(id);
      for (const directoryId of ancestor.of) this.#revoke(directoryId);
    }
  }

  #revoke(directoryId: InodeId): void {
    const serial = this.#serials.get(directoryId);
    if (serial === undefined) return;
    mark("readGrant.revoked");
    this.#serials.delete(directoryId);
    this.#revoked[serial >>> 3] = (this.#revoked[serial >>> 3] ?? 0) | (1 << (serial & 7));
  }
}
