/**
 * Renames paths on the leader, and persists files that are only in the cache if asked to.
 * @module
 */

import { orNull } from "../../base/common/or_null.ts";
import type { Path } from "../../base/common/path.ts";
import { ifUnchanged } from "../commands/if_unchanged.ts";
import { pendingPersistWithin } from "../leader/durability/pending_persists.ts";
import { SYSTEM } from "../leader/proposer.ts";
import { freshnessFor } from "../leader/sync/ufs_loader.ts";
import type { Call, RenameOptions } from "../model/api.ts";
import { type Inode, versionsInStore } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { type Listed, subtree } from "../model/listing.ts";
import type { NamespaceParts } from "./namespace_reader.ts";

export class Renames {
  readonly #parts: NamespaceParts;

  constructor(parts: NamespaceParts) {
    this.#parts = parts;
  }

  async rename(
    call: Call,
    path: Path,
    dstPath: Path,
    { isOverwrite, persists = false, replacesDirectory = false }: RenameOptions,
  ): Promise<void> {
    const { state, loader, unseen, staging, writeBack, jobs, markers, change } = this.#parts;
    const { view } = state;
    const reach = replacesDirectory ? { replacesDirectory } : {};
    const commandFor = (kind: "rename" | "renameToPersist") =>
      ({ kind, path, dstPath, isOverwrite, ...reach }) as const;
    const command = commandFor(persists ? "renameToPersist" : "rename");
    const prepare = async () => {
      await loader.ensureLoaded(path, freshnessFor(call));
      const moved = targetOf(view.walk(path));
      const isMarker = moved?.kind === "file" && markers.isMarker(dstPath);
      if (isMarker && (persists || moved.isInUfs || view.persistRow(moved.id) !== null))
        await markers.before(call, dstPath, command);
      const isInUfs = moved?.isInUfs === true;
      await (moved?.kind === "directory" && !isInUfs
        ? loader.ensureLoadedForWrite(dstPath, freshnessFor(call), "directory")
        : loader.ensureLoadedForMove(dstPath, freshnessFor(call), isOverwrite && isInUfs));
      await unseen.checkClosed(call);
      const there = replacesDirectory ? targetOf(view.walk(dstPath)) : null;
      if (there?.kind === "directory") await loader.ensureListed(there.id, freshnessFor(call));
      const wanted = ifUnchanged(call, command);
      if (!isOverwrite) return wanted;
      const source = targetOf(view.walk(path));
      if (source?.isInUfs === false) await loader.syncReplaced(dstPath);
      if (persists || !(await this.#isDelayed(source, dstPath))) return wanted;
      return ifUnchanged(call, commandFor("renameToPersist"));
    };
    await change(call, command, prepare);
    const renamed = targetOf(view.walk(dstPath));
    if (renamed !== null) this.#parts.barrier.writes.noteWork(call, renamed.id);
    if (persists) await this.#persistAt(dstPath);
    if (staging.matches(`${path}/`) && !writeBack.appliesTo(call, dstPath))
      await jobs.afterRename(call, dstPath);
    const marker = markers.isMarker(dstPath) ? targetOf(view.walk(dstPath)) : null;
    if (marker?.kind === "file" && marker.isCompleted)
      await markers.after(call, dstPath, marker.id);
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
    if (source.persistence !== "NOT_PERSISTED") return false;
    return (await pendingPersistWithin(state, source, pause)) !== null;
  }

  async #persistAt(path: Path): Promise<void> {
    const { state, proposer, waits, staging, pause } = this.#parts;
    const { view } = state;
    const inode = targetOf(view.walk(path));
    // Moved or removed since, or queued together with the rename.
    if (inode === null || (inode.kind === "file" && inode.persistence !== "NOT_PERSISTED")) return;
    if (inode.kind === "file" && !inode.isCompleted) return waits.begin(inode.id, 0);
    const schedule = async ({ inode: file }: Listed) => {
      const isCached = file.kind === "file" && file.persistence === "NOT_PERSISTED";
      const now = isCached && file.isCompleted ? view.pathOf(file.id) : null;
      // It may be moved or removed meanwhile.
      if (now === null) return;
      await orNull(proposer.propose(SYSTEM, { kind: "schedulePersist", path: now }));
      staging.defer(file.id);
    };
    for await (const batch of subtree({ view, pause }, path))
      await Promise.all(batch.map(schedule));
  }
}
