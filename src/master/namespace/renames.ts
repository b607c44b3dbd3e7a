/**
 * Renames paths on the leader, and persists files that are only in the cache if asked to.
 * @module
 */
import type { InodeId } from "../../common/ids.ts";
import type { Path } from "../../common/path.ts";
import { ifUnchanged } from "../commands/if_unchanged.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { pendingPersistWithin } from "../leader/durability/pending_persists.ts";
import type { PersistWaits } from "../leader/durability/persist_waits.ts";
import { type Prepare, type Proposer, SYSTEM } from "../leader/proposer.ts";
import { lookAtReplaced } from "../leader/store_ops/replaced_files.ts";
import type { UnseenFiles } from "../leader/store_ops/unseen_files.ts";
import { freshnessFor, type UfsLoader } from "../leader/sync/ufs_loader.ts";
import type { Call, RenameOptions } from "../model/api.ts";
import type { Command } from "../model/command.ts";
import { type Inode, versionsInStore } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { persistTree } from "./free_and_check.ts";

export type RenameParts = {
  readonly state: MasterState;
  readonly loader: UfsLoader;
  readonly unseen: UnseenFiles;
  readonly proposer: Proposer;
  readonly waits: Pick<PersistWaits, "begin">;
  readonly change: (call: Call, command: Command, prepare: Prepare) => Promise<unknown>;
  /** Lets other work run. */
  readonly pause: () => Promise<void>;
};

export class Renames {
  readonly #parts: RenameParts;

  constructor(parts: RenameParts) {
    this.#parts = parts;
  }

  async rename(
    call: Call,
    path: Path,
    dstPath: Path,
    { isOverwrite, persists = false, replacesDirectory = false }: RenameOptions,
  ): Promise<void> {
    const { state, loader, unseen, change } = this.#parts;
    const { view } = state;
    const reach = replacesDirectory && view.rules() >= 12 ? { replacesDirectory } : {};
    const commandFor = (kind: "rename" | "renameToPersist") =>
      ({ kind, path, dstPath, isOverwrite, ...reach }) as const;
    const command = commandFor(persists && view.rules() >= 4 ? "renameToPersist" : "rename");
    const prepare = async () => {
      await loader.ensureLoaded(path, freshnessFor(call));
      const moved = targetOf(view.walk(path));
      const isInUfs = moved?.isInUfs === true;
      await (moved?.kind === "directory" && !isInUfs
        ? loader.ensureLoadedForWrite(dstPath, freshnessFor(call), "directory")
        : loader.ensureLoadedForMove(dstPath, freshnessFor(call), isOverwrite && isInUfs));
      await unseen.checkClosed(call);
      const there = replacesDirectory ? targetOf(view.walk(dstPath)) : null;
      if (there?.kind === "directory") await loader.ensureListed(there.id, freshnessFor(call));
      const wanted = ifUnchanged(view, call, command);
      if (!isOverwrite) return wanted;
      const source = targetOf(view.walk(path));
      if (source?.isInUfs === false) await lookAtReplaced(this.#parts, dstPath);
      if (persists || !(await this.#isDelayed(source, dstPath))) return wanted;
      return ifUnchanged(view, call, commandFor("renameToPersist"));
    };
    await change(call, command, prepare);
    if (persists) await this.#persistAt(dstPath);
  }

  /**
   * Whether a file is to be persisted after a delay, and replaces one that its under store has. The
   * delay then ends, since the store keeps that one only for a file that will come.
   */
  async #isDelayed(source: Inode | null, dstPath: Path): Promise<boolean> {
    const { state, pause } = this.#parts;
    const replaced = targetOf(state.view.walk(dstPath));
    if (source === null || replaced === null || versionsInStore(replaced).length === 0)
      return false;
    if (source.persistence !== "NOT_PERSISTED" || state.view.rules() < 4) return false;
    return (await pendingPersistWithin(state, source, pause)) !== null;
  }

  async #persistAt(path: Path): Promise<void> {
    const { state, proposer, waits, pause } = this.#parts;
    const { view } = state;
    const inode = targetOf(view.walk(path));
    // Moved or removed since, or queued together with the rename.
    if (inode === null || (inode.kind === "file" && inode.persistence !== "NOT_PERSISTED")) return;
    if (inode.kind === "file" && !inode.isCompleted && view.rules() >= 1)
      return waits.begin(inode.id, 0);
    const walk = { view, prepare: () => {}, mayEnter: () => true, pause };
    await persistTree({ path, inode, walk }, async (id: InodeId) => {
      const now = view.pathOf(id);
      if (now !== null) await proposer.propose(SYSTEM, { kind: "schedulePersist", path: now });
    });
  }
}
