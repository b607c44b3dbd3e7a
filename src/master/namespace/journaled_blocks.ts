/**
 * What the namespace knows of blocks: which file has one, and how long it is.
 * @module
 */

import { ignoring, isRockpoolError } from "../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock } from "../../base/common/ids.ts";
import { checkCommitBlock } from "../commands/create.ts";
import type { LeaderParts } from "../leader/leader_parts.ts";
import { SYSTEM } from "../leader/proposer.ts";
import type { LazyLeases } from "../leader/writes/lazy_leases.ts";
import type { RivalStreams } from "../leader/writes/rival_streams.ts";
import type { BlockNamespace } from "../model/api.ts";
import { heldBlock, holdsBlock, successorOf } from "../model/edits/revisions.ts";
import { type FileInode, isSetAside } from "../model/inode.ts";

export type JournaledBlocksParts = LeaderParts & {
  readonly lazy: Pick<LazyLeases, "get">;
  readonly rivals: Pick<RivalStreams, "beforeRefusal">;
  readonly noteNewest: (blockId: BlockId) => void;
  readonly mayBeOpen: (blockId: BlockId) => boolean;
  /** The last block of a file is uploaded before it is committed, perhaps by another worker. */
  readonly uploadedLength: (blockId: BlockId) => number | null;
};

export class JournaledBlocks implements BlockNamespace {
  readonly #parts: JournaledBlocksParts;
  readonly isReady: () => boolean;
  readonly noteNewest: (blockId: BlockId) => void;

  constructor(parts: JournaledBlocksParts) {
    this.#parts = parts;
    this.isReady = parts.isReady;
    this.noteNewest = parts.noteNewest;
  }

  async commitBlock(blockId: BlockId, lengthBytes: number, isWithFile = false): Promise<void> {
    try {
      await this.#commit(blockId, lengthBytes, isWithFile);
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) await this.#parts.rivals.beforeRefusal(blockId);
      throw error;
    }
  }

  async #commit(blockId: BlockId, lengthBytes: number, isWithFile: boolean): Promise<void> {
    await this.#parts.begin();
    if (isWithFile && this.#isLazy(blockId)) return;
    const { view } = this.#parts.state;
    try {
      // Nothing to journal for a complete file, or a block that is already committed.
      if (checkCommitBlock({ view }, { blockId, lengthBytes }) !== null) return;
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      await this.#parts.journal.readBarrier();
      if (checkCommitBlock({ view }, { blockId, lengthBytes }) !== null) return;
    }
    if (isWithFile) return;
    await this.#parts.proposer.propose(SYSTEM, { kind: "commitBlock", blockId, lengthBytes });
  }

  mayBeOpen(blockId: BlockId): boolean {
    return this.#parts.mayBeOpen(blockId);
  }

  mayHave(blockId: BlockId): boolean {
    const file = this.#fileOf(blockId);
    return file === null ? this.#isLazy(blockId) : holdsBlock(file, blockId);
  }

  #isLazy(blockId: BlockId): boolean {
    const open = this.#parts.lazy.get(fileIdOfBlock(blockId));
    return open !== null && holdsBlock(open.file, blockId);
  }

  blockLength(blockId: BlockId): number | null {
    const file = this.#fileOf(blockId);
    const { state, uploadedLength } = this.#parts;
    const known = file && (heldBlock(file, blockId)?.lengthBytes ?? state.view.blockRow(blockId));
    return known ?? uploadedLength(blockId);
  }

  currentId(blockId: BlockId): BlockId {
    const file = this.#fileOf(blockId);
    return (file && successorOf(file, blockId))?.id ?? blockId;
  }

  /** Null when it was removed. */
  #fileOf(blockId: BlockId): FileInode | null {
    const { view } = this.#parts.state;
    const file = view.inode(fileIdOfBlock(blockId));
    if (file?.kind !== "file") return null;
    return isSetAside(file) || view.chainOf(file.id) !== null ? file : null;
  }

  whenCurrent(then: () => void): void {
    void this.#parts.journal.readBarrier().then(then, ignoring());
  }

  restoredBelow(): bigint {
    return BigInt(this.#parts.state.view.ids().frozenBelow);
  }
}
