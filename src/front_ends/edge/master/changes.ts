/**
 * Turns applied commands into the events of watches.
 * @module
 */
import { type InodeId, isFileId } from "../../../base/common/ids.ts";
import { childOf, type Path, parentOf } from "../../../base/common/path.ts";
import type { Command } from "../../../master/model/command.ts";
import { type NamespaceView, targetOf } from "../../../master/model/inode_tree.ts";
import { allLeases, type Lease } from "../../../master/model/lease.ts";
import type { EdgeChange } from "../ports.ts";

const ROOT = "/" as Path; // a valid one

function attributesChanged(view: NamespaceView, id: InodeId): readonly EdgeChange[] {
  const path = view.pathOf(id);
  if (path === null) return [];
  const changed = { kind: "changed", path, mayMakeParents: false } as const;
  // The rights of a directory decide what those who watch below it are told.
  return [isFileId(id) ? changed : { ...changed, reachesBelow: true }];
}

/**
 * The changes that watchers are notified of after a command.
 * @param view may show later commands, too, which were applied together with this one
 */
export function edgeChanges(command: Command, view: NamespaceView): readonly EdgeChange[] {
  const change = (kind: EdgeChange["kind"], path: Path, mayMakeParents = false): EdgeChange => ({
    ...{ kind, path, mayMakeParents },
  });
  switch (command.kind) {
    case "createDirectory":
    case "createFile":
    case "replaceFile":
      return [change("created", command.path, command.isRecursive)];
    case "openFile": {
      const { path, isRecursive } = command.file;
      if (command.placement === "named" || command.placement === "shadow")
        return [change("created", path, isRecursive)];
      return isRecursive ? parentsMadeWith(path, view).map((made) => change("created", made)) : [];
    }
    case "publishFile": {
      const named = command.place?.path ?? command.path;
      const isMoved = named !== command.path && targetOf(view.walk(command.path)) === null;
      // A staged file that replaces none is new to watchers.
      const isNew = command.place?.path === command.path && !command.place.isOverwrite;
      return [
        ...(isMoved ? [change("deleted", command.path)] : []),
        ...(isNew ? [change("created", named)] : []),
        change("completed", named),
      ];
    }
    case "revokeLease":
      return targetOf(view.walk(command.path)) === null ? [change("deleted", command.path)] : [];
    case "createWithParents":
      return edgeChanges(command.creation, view);
    case "byWriter":
    case "ifUnchanged":
    case "openReserved":
    case "publishDeferred":
    case "publishWithAttributes":
    case "yieldName":
      return edgeChanges(command.change, view);
    case "finishFile": {
      const { path } = command.completion;
      const named = command.place?.path ?? path;
      const completed = change("completed", named);
      return named === path ? [completed] : [change("deleted", path), completed];
    }
    case "link":
      return [change("completed", command.dstPath)];
    case "setPosixAttributes":
      return [
        {
          ...change("changed", command.path),
          reachesBelow: targetOf(view.walk(command.path))?.kind === "directory",
        },
      ];
    case "makeSpecial":
    case "completeFile":
      return [change("completed", command.path)];
    case "remove":
    case "removeUnchecked":
      return [change("deleted", command.path)];
    case "rename":
    case "renameToPersist":
      return [{ ...change("renamed", command.path), to: command.dstPath }];
    case "commitEdit": {
      const path = view.pathOf(command.fileId);
      return path === null ? [] : [change("completed", path)];
    }
    case "setAttribute":
    case "setAcl":
    case "setMedia":
    case "setXattr":
      return command.ids.flatMap((id) => attributesChanged(view, id));
    case "restrictModes":
      return command.inodes.flatMap(({ id }) => attributesChanged(view, id));
    case "loadedFromUfs":
    case "syncedWithUfs": {
      const path = view.pathOf(command.directoryId);
      if (path === null) return [];
      const found = command.facts.map(({ name }) => change("changed", childOf(path, name)));
      // The names of what is gone are no longer known.
      const isAnyGone = command.kind === "syncedWithUfs" && command.gone.length > 0;
      return isAnyGone ? [...found, change("missed", path)] : found;
    }
    case "mount":
      // It may replace another mount, with all that is below.
      return [change("created", command.path), change("missed", command.path)];
    case "unmount":
      return [change("deleted", command.path)];
    case "restoreEnd":
    case "endRestore":
      return [change("missed", ROOT)];
    case "intentsDone":
      // Changes that an under store refuses are undone, at any place.
      return command.outcomes.some(({ refusal }) => refusal !== null)
        ? [change("missed", ROOT)]
        : [];
    case "expire":
    case "removeAbandoned":
      // Paths that still exist were changed or moved meanwhile, and kept.
      return command.ended
        .filter(({ id }) => view.pathOf(id) === null)
        .map(({ path }) =>
          // Another inode may have taken the name before this command, or after it.
          targetOf(view.walk(path)) === null
            ? change("deleted", path)
            : change("missed", parentOf(path)),
        );
    default:
      return [];
  }
}

/** The directories that were made for a staged file, from the top. */
function parentsMadeWith(path: Path, view: NamespaceView): readonly Path[] {
  const { inodes } = view.walk(parentOf(path));
  const parent = inodes.at(-1);
  if (parent?.kind !== "directory" || parent.childVersion > 0) return [];
  const isOfThatEntry = (lease: Lease) =>
    lease.path === path && view.inode(lease.fileId)?.createdMs === parent.createdMs;
  if (!allLeases(view).some(isOfThatEntry)) return [];
  return inodes
    .slice(1)
    .filter(({ createdMs }) => createdMs === parent.createdMs)
    .flatMap(({ id }) => view.pathOf(id) ?? []);
}
