/**
 * Finds what must stay in the namespace while renames over files that only workers have wait for
 * their stores. After a refusal such a file gets its name back only if its directory and the
 * renamed file are still there (commands/take_back.ts).
 * @module
 */
import { RockpoolError } from "../../common/errors.ts";
import type { InodeId } from "../../common/ids.ts";
import { type Path, parentOf } from "../../common/path.ts";
import { pathOfUfs } from "../commands/take_back.ts";
import { type NamespaceView, targetOf } from "../model/inode_tree.ts";
import type { UfsIntents } from "./ufs_intents.ts";

export type PendingActions = Pick<UfsIntents, "pendingActions">;

/** The renamed files, and the directories above them and above the names that they took. */
export function heldByRenames(view: NamespaceView, intents: PendingActions): ReadonlySet<InodeId> {
  const ids = new Set<InodeId>();
  for (const action of intents.pendingActions()) {
    if (action.kind !== "renameOver") continue;
    const path = pathOfUfs(view.mounts(), action.toUfsPath);
    const above = path === null ? [] : view.walk(parentOf(path)).inodes;
    for (const { id } of [...above, ...(view.chainOf(action.inodeId) ?? [])]) ids.add(id);
  }
  return ids;
}

/**
 * Refuses to remove a path from the cluster alone that such a rename needs.
 * @throws RockpoolError FAILED_PRECONDITION
 */
export function checkNoRenameWaits(view: NamespaceView, intents: PendingActions, path: Path): void {
  const target = targetOf(view.walk(path));
  if (target === null || !heldByRenames(view, intents).has(target.id)) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot remove ${path} from the cluster alone: a rename there waits for the under store`,
    "If the store refuses, the file that it replaces comes back, and only workers have that. Try again when the store has answered: see `rockpool fsadmin report changes`",
  );
}
