/**
 * Finds files that are being written below directories. It reads the namespace, since a master that
 * has restarted has not heard of their writers.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { descendants, type Listed } from "../../model/listing.ts";
import type { LeaseKeeper } from "./lease_keeper.ts";

const DIRECTORIES_MAX = 10_000;

export class WrittenBelow {
  readonly #state: Pick<MasterState, "view">;
  readonly #writers: Pick<LeaseKeeper, "isWritten">;
  /** By directory: the file that the last search has found. */
  readonly #found = new BoundedMap<InodeId, InodeId>(DIRECTORIES_MAX);

  constructor(state: Pick<MasterState, "view">, writers: Pick<LeaseKeeper, "isWritten">) {
    this.#state = state;
    this.#writers = writers;
  }

  /** Whether an inode is such a file, or still has the one that was found below it. */
  isKnown({ path, inode }: Listed): boolean {
    if (inode.kind === "file") return this.#writers.isWritten(inode);
    const { view } = this.#state;
    const id = this.#found.get(inode.id);
    if (id === undefined || !this.#writers.isWritten(view.inode(id))) return false;
    return view.pathOf(id)?.startsWith(`${path}/`) === true;
  }

  /** Searches a directory. @param pause lets other work run */
  async has(top: Listed, pause: () => Promise<void>): Promise<boolean> {
    for await (const batch of descendants({ view: this.#state.view, pause }, top)) {
      const written = batch.find(({ inode }) => this.#writers.isWritten(inode));
      if (written === undefined) continue;
      this.#found.set(top.inode.id, written.inode.id);
      return true;
    }
    return false;
  }
}
