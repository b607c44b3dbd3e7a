/**
 * Journals the first block of a file together with the file.
 *
 * Nearly every new file gets a block at once, so the leader proposes both in the same turn, and
 * they share a commit. The block goes to the creating client with its answer, or is kept here for
 * the first request of a client that cannot take it so, as Alluxio's.
 *
 * What is kept is lost with the leadership. The next leader then gives out the next number, and the
 * file does without the first one (model/file_blocks.ts).
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import {
  type BlockId,
  blockIdOf,
  containerIdOf,
  fileIdOfBlock,
  type InodeId,
} from "../../../common/ids.ts";
import type { Path } from "../../../common/path.ts";
import type { JournalSystem } from "../../../journal/api/journal_system.ts";
import type { ApplyResult } from "../../commands/apply.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { Call, OperationId } from "../../model/api.ts";
import type { Inode } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import type { Proposer } from "../proposer.ts";

/** The oldest others are forgotten, as with a new leader. */
const KEPT_MAX = 10_000;

type Kept = { readonly blockId: BlockId; readonly takenBy: OperationId | null };

/**
 * The block that came with a file whose creation is repeated. Its client has not got the first
 * answer, so a block that was given with that is unused. One that was kept may have been taken.
 */
export function blockOfFirstTry(file: Inode): BlockId | null {
  const isFresh = file.kind === "file" && !file.isCompleted && file.blockCount === 1;
  return isFresh ? blockIdOf(containerIdOf(file.id), 0) : null;
}

export class FirstBlocks {
  readonly #journal: Pick<JournalSystem<ApplyResult>, "readBarrier">;
  readonly #state: MasterState;
  readonly #proposer: Pick<Proposer, "propose" | "check">;
  readonly #kept = new BoundedMap<InodeId, Kept>(KEPT_MAX);

  constructor(parts: {
    readonly journal: Pick<JournalSystem<ApplyResult>, "readBarrier">;
    readonly state: MasterState;
    readonly proposer: Pick<Proposer, "propose" | "check">;
  }) {
    this.#journal = parts.journal;
    this.#state = parts.state;
    this.#proposer = parts.proposer;
  }

  /**
   * Must be called right after the creation of the file was proposed.
   * @returns null when there is none, as when the file could not be created
   */
  async propose({ principal }: Call, path: Path): Promise<BlockId | null> {
    try {
      const { value } = await this.#proposer.propose(principal, { kind: "newBlock", path });
      return value.kind === "block" ? (value.blockId as bigint as BlockId) : null;
    } catch {
      return null; // the creation reports why, or the client asks for a block
    }
  }

  keep(fileId: InodeId, blockId: BlockId): void {
    this.#kept.set(fileId, { blockId, takenBy: null });
  }

  /** The kept block of the file at a path; null when the next one must be journaled. */
  async take(call: Call, path: Path): Promise<BlockId | null> {
    const { operationId, principal, writtenFileId } = call;
    if (this.#find(call, path) === null) return null;
    await this.#journal.readBarrier();
    const kept = this.#find(call, path);
    if (kept === null) return null;
    const fileId = fileIdOfBlock(kept.blockId);
    if (writtenFileId !== undefined && writtenFileId !== fileId) return null;
    try {
      this.#proposer.check(principal, { kind: "newBlock", path });
    } catch {
      return null; // the proposal reports it
    }
    if (operationId === null) this.#kept.delete(fileId);
    else this.#kept.set(fileId, { ...kept, takenBy: operationId });
    return kept.blockId;
  }

  #find({ operationId }: Call, path: Path): Kept | null {
    const file = targetOf(this.#state.view.walk(path));
    const kept = file === null ? undefined : this.#kept.get(file.id);
    if (file?.kind !== "file" || kept === undefined) return null;
    const { takenBy } = kept;
    if (takenBy !== null)
      return takenBy.high === operationId?.high && takenBy.low === operationId.low ? kept : null;
    // Another leader may have given out later blocks, which must not come before this one.
    return file.blockCount === 1 ? kept : null;
  }
}
