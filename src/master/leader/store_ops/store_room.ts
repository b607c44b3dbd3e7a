/**
 * Refuses users' changes of an under store for which too many wait already. Those of other stores
 * go on.
 * @module
 */
import { RockpoolError } from "../../../common/errors.ts";
import type { Path } from "../../../common/path.ts";
import type { Command } from "../../model/command.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import type { Prepare } from "../proposer.ts";
import type { UfsIntents } from "./ufs_intents.ts";

/** Maximum number of changes that wait for one under store. */
const INTENTS_MAX = 20_000;

/** Paths whose under store a command may change. */
function changedPaths(view: NamespaceView, command: Command): readonly Path[] {
  if ("change" in command) return changedPaths(view, command.change);
  if ("creation" in command) return [command.creation.path];
  if ("completion" in command) return [command.completion.path];
  switch (command.kind) {
    case "setAttribute":
      return command.ids.flatMap((id) => view.pathOf(id) ?? []);
    case "mount":
    case "unmount":
    case "updateMount": // may be what brings the store back
      return [];
    default:
      return "path" in command ? [command.path] : [];
  }
}

/** @throws RockpoolError RESOURCE_EXHAUSTED when the store of a changed path has no room */
export function requireRoom(
  intents: Pick<UfsIntents, "pendingCount" | "pendingAt">,
  view: NamespaceView,
  command: Command,
): void {
  if (intents.pendingCount <= INTENTS_MAX) return;
  const mounts = view.mounts();
  for (const path of changedPaths(view, command)) {
    const { mount } = mounts.resolve(path);
    if (intents.pendingAt(mount.mountId) <= INTENTS_MAX) continue;
    throw new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `More than ${INTENTS_MAX} changes wait for the under store of ${mount.path}, ${mount.ufsUri}`,
      "Check that this under store works",
    );
  }
}

/** Requires room in the preparation, which a repeated call skips: its own change may be waiting. */
export function withRoom(
  intents: UfsIntents,
  view: NamespaceView,
  command: Command,
  prepare: Prepare,
): Prepare {
  return () => {
    requireRoom(intents, view, command);
    return prepare();
  };
}
