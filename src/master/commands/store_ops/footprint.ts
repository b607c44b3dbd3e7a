/**
 * The paths that a command changes, and whether an intent has reserved one of them. Pure.
 *
 * A command needs a footprint if it could change the check or the store action of a held entry,
 * permissions aside.
 * @module
 */

import type { InodeId } from "../../../base/common/ids.ts";
import { isFileId } from "../../../base/common/ids.ts";
import { unreachable } from "../../../base/common/invariant.ts";
import type { Path } from "../../../base/common/path.ts";
import type { Command } from "../../model/command.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { openFileOf } from "../../model/lease.ts";
import { otherPathsOf } from "../../model/posix/hard_links.ts";
import { pathsOfPublish } from "../writes/publish.ts";

export type Footprint = {
  readonly paths: readonly Path[];
  /** False: only the inodes change, so reservations below them are no conflict. */
  readonly hasTrees: boolean;
};

const NONE: Footprint = { paths: [], hasTrees: false };

export const treesAt = (...paths: Path[]): Footprint => ({ paths, hasTrees: true });

function inodes(view: NamespaceView, ids: readonly InodeId[]): Footprint {
  return { paths: ids.flatMap((id) => view.pathOf(view.currentId(id)) ?? []), hasTrees: false };
}

/** Adds the hard links of the files, which a change of content or attributes also reaches. */
function withOtherNames(view: NamespaceView, { paths, hasTrees }: Footprint): Footprint {
  return { paths: paths.flatMap((path) => [path, ...otherPathsOf(view, path)]), hasTrees };
}

/** The names whose uploads a persist of their primary may restart. */
function copiedNamesOf(view: NamespaceView, fileId: InodeId): InodeId[] {
  return view.inode(fileId)?.extras?.copied?.flatMap(({ nameIds }) => nameIds) ?? [];
}

function heldPathsOf(view: NamespaceView, sessionId: bigint): Path[] {
  return view.intents(0, Infinity).flatMap(({ row }) => {
    const entry = row.held?.entry;
    return entry?.guard?.sessionId === sessionId ? footprintOf(view, entry.command).paths : [];
  });
}

export function footprintOf(view: NamespaceView, command: Command): Footprint {
  switch (command.kind) {
    case "createWithParents":
      return footprintOf(view, command.creation);
    case "byWriter":
    case "openReserved":
    case "publishDeferred":
    case "publishWithAttributes":
    case "yieldName":
      return footprintOf(view, command.change);
    case "ifUnchanged": {
      const { paths, hasTrees } = footprintOf(view, command.change);
      // Naming a directory in a condition must not block its tree.
      const seen = isFileId(command.seen.id) ? [command.seen.path] : [];
      return { paths: [...new Set([...paths, ...seen])], hasTrees };
    }
    case "completeFile":
    case "createDirectory":
    case "createFile":
    case "makeSpecial":
    case "mount":
    case "remove":
    case "removeUnchecked":
    case "replaceFile":
      return treesAt(command.path);
    case "handOver":
    case "link":
    case "rename":
    case "renameToPersist":
      return treesAt(command.path, command.dstPath);
    case "openFile":
      return treesAt(command.file.path);
    case "publishFile":
      return treesAt(...pathsOfPublish(view, command));
    case "revokeLease": {
      const open = openFileOf(view, command.fileId);
      return open === null ? NONE : { paths: [open.path], hasTrees: false };
    }
    case "finishFile": {
      const { completion, place } = command;
      return place === null ? treesAt(completion.path) : treesAt(completion.path, place.path);
    }
    case "updateMount": // other options may be what brings the store back
      return command.isReadOnly ? treesAt(command.path) : NONE;
    case "removeAbandoned":
      return { paths: command.ended.map(({ path }) => path), hasTrees: false };
    case "setPosixAttributes":
      return withOtherNames(view, { paths: [command.path], hasTrees: false });
    case "schedulePersist":
      return { paths: [command.path], hasTrees: false };
    case "setAttribute":
    case "setXattr":
      return withOtherNames(view, inodes(view, command.ids));
    case "beginEdit":
    case "commitEdit": {
      const { paths } = withOtherNames(view, inodes(view, [command.fileId]));
      // The file's own persist names the queued revision, which edits leave alone.
      const isPersisting = view.persistRow(command.fileId)?.state === "committing";
      return { paths: isPersisting ? paths.slice(1) : paths, hasTrees: false };
    }
    case "endSession": // its locks last until its held changes are visible
      return treesAt(...heldPathsOf(view, command.sessionId));
    case "persistLater":
      return command.isDue ? inodes(view, [command.fileId]) : NONE;
    case "filePersisted":
      return view.persistRow(command.fileId)?.state === "waiting"
        ? inodes(view, [command.fileId, ...copiedNamesOf(view, command.fileId)])
        : NONE;

    // These skip or refuse reserved paths themselves.
    case "expire":
    case "loadedFromUfs":
    case "syncedWithUfs":
    case "unmount":
      return NONE;

    case "abortEdit":
    case "addBlock":
    case "addToken":
    case "adoptRules":
    case "amendFile":
    case "commitBlock":
    case "endRestore":
    case "filesCopied":
    case "fileStaged":
    case "free":
    case "initializeNamespace":
    case "intentsDone":
    case "intentsResolved":
    case "newBlock":
    case "openSession":
    case "partlyDeleted":
    case "putLoadJob":
    case "reclaim":
    case "removePathConfiguration":
    case "removeTokens":
    case "reserveIds":
    case "restoreBegin":
    case "restoreEnd":
    case "restoreRows":
    case "restrictModes":
    case "noteTime":
    case "setAcl":
    case "setCacheShare":
    case "setFolderQuota":
    case "setLock":
    case "setMedia":
    case "setPathConfiguration":
    case "settleRefusals":
    case "setUserQuota":
    case "skipIds":
    case "suspend":
    case "resume":
      return NONE;
    default:
      return unreachable(command);
  }
}

/** An intent whose reservation conflicts with a footprint; null for none. */
export function blockerOf(view: NamespaceView, { paths, hasTrees }: Footprint): number | null {
  const reservations = view.reservations();
  if (reservations.isEmpty) return null;
  for (const path of paths) {
    const { ufsPath } = view.mounts().resolve(path);
    const id = hasTrees ? reservations.overlapping(ufsPath) : reservations.covering(ufsPath);
    if (id !== null) return id;
  }
  return null;
}

export function isReserved(view: NamespaceView, path: Path): boolean {
  return blockerOf(view, treesAt(path)) !== null;
}
