/**
 * Commands that mount and unmount under stores.
 *
 * Pure. A mount point is a directory of the namespace with a row in the mount table beside it.
 * Before proposing, the leader checks that the folder exists, and that the mount hides nothing in
 * the parent's store. This code checks the mount table, in log order. None of these commands
 * changes an under store.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { nameOf } from "../../base/common/path.ts";
import type { CommandOf } from "../model/command.ts";
import type { Inode, MountRow } from "../model/inode.ts";
import { lastOf, type NamespaceView, targetOf, type Walk } from "../model/inode_tree.ts";
import { ufsPathsOf } from "../model/intent.ts";
import { isUfsWithin, type MountTable, trimUfsUri } from "../model/mount_table.ts";
import { checkSuperuser } from "../model/permissions.ts";
import {
  type ChangeContext,
  type CheckContext,
  checkName,
  checkParentOfMissing,
  invalid,
  NOTHING,
  type Outcome,
  walkToExisting,
} from "./context.ts";
import { addDirectory } from "./create.ts";
import { detach } from "./remove.ts";
import { withStickyOfStore } from "./store_modes.ts";

/** Number of rows that are read at once. */
const PAGE = 1000;

export type MountPlan = {
  readonly parent: Inode;
  /** The mount that this one replaces; null for a new mount point. */
  readonly replaced: UnmountPlan | null;
};
export type UnmountPlan = { readonly row: MountRow; readonly directory: Inode };

export function checkMount(context: CheckContext, command: CommandOf<"mount">): MountPlan {
  checkSuperuser(context.principal);
  const { path, ufsUri, isRemount } = command;
  const { mounts, view } = context;
  const mounted = isRemount ? mounts.at(path) : null;
  if (mounted !== null) {
    const replaced = checkUnmount(context, { kind: "unmount", path });
    checkLocation(mounts.without(mounted), ufsUri);
    const { inodes } = view.walk(path);
    return { parent: inodes[inodes.length - 2] as Inode, replaced }; // the root is never replaced
  }
  const walk = view.walk(path);
  checkFree(walk, mounts);
  checkName(path);
  mounts.checkWritable(path);
  checkLocation(mounts, ufsUri);
  return { parent: checkParentOfMissing(context, walk, "Directory", false), replaced: null };
}

/** @throws RockpoolError ALREADY_EXISTS for an existing path: a mount never hides files */
function checkFree(walk: Walk, mounts: MountTable): void {
  if (targetOf(walk) === null) return;
  throw new RockpoolError(
    "ALREADY_EXISTS",
    `Mount point ${walk.path} already exists`,
    mounts.isMountPoint(walk.path)
      ? "Unmount it first, or mount with --remount"
      : "Choose a path that does not exist: mounting creates it",
  );
}

/** Refuses overlapping mounts, whose metadata of the same files could differ. */
function checkLocation(mounts: MountTable, ufsUri: string): void {
  const other = mounts.overlapping(ufsUri);
  if (other === null) return;
  const isInside = trimUfsUri(ufsUri).length >= trimUfsUri(other.ufsUri).length;
  const [outer, inner] = isInside ? [other.ufsUri, ufsUri] : [ufsUri, other.ufsUri];
  throw invalid(
    `Mount point ${outer} is a prefix of ${inner}`,
    `${other.ufsUri} is mounted at ${other.path}: no place of an under store can be mounted twice`,
  );
}

export function mount(
  context: ChangeContext,
  { parent, replaced }: MountPlan,
  command: CommandOf<"mount">,
): Outcome {
  const { editor } = context;
  if (replaced !== null) unmount(context, replaced);
  const { path, ufsUri, isReadOnly, isShared, properties, owner, group, mode } = command;
  const directory = addDirectory(context, parent.id, nameOf(path), mode, {
    ...{ owner, group, isInUfs: true, persistence: "PERSISTED", isListed: false },
  });
  const sticky = withStickyOfStore(editor.view, directory, mode);
  if (sticky !== directory) editor.put(sticky);
  // Taken after the directory's id, so that it never equals the id of the root mount.
  const mountId = Number(editor.takeContainerId());
  editor.putMount({ mountId, path, ufsUri, isReadOnly, isShared, properties });
  return { value: { kind: "inode", id: directory.id }, intentIds: [] };
}

export function checkUnmount(context: CheckContext, command: CommandOf<"unmount">): UnmountPlan {
  checkSuperuser(context.principal);
  const { path } = command;
  const { mounts, view } = context;
  const row = mounts.at(path);
  if (row === null || path === "/")
    throw invalid(
      `Failed to unmount ${path}. Please ensure the path is an existing mount point and not root.`,
      "`rockpool fs mount` lists the mount points",
    );
  const [inner] = mounts.within(path);
  if (inner !== undefined && inner !== row)
    throw invalid(
      `The path to unmount ${path} contains another nested mount point ${inner.path}`,
      `Unmount ${inner.path} first`,
    );
  const pending = pendingIn(view, mounts, row);
  if (pending !== null)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot unmount ${path}: ${pending} is on its way to ${row.ufsUri}`,
      "Unmount it again when that is done. If the under store is away, bring it back, or correct its options with `rockpool fs updateMount`",
    );
  return { row, directory: lastOf(walkToExisting(context, path)) };
}

/** A path or intent that is still to be written to a mount's store; null when there is none. */
export function pendingIn(view: NamespaceView, mounts: MountTable, row: MountRow): string | null {
  for (let after: Parameters<NamespaceView["persistRows"]>[0] = null; ;) {
    const rows = view.persistRows(after, PAGE);
    for (const { fileId } of rows) {
      const path = view.pathOf(fileId);
      if (path !== null && mounts.resolve(path).mount.mountId === row.mountId) return path;
    }
    const last = rows[rows.length - 1];
    if (last === undefined) break;
    after = last.fileId;
  }
  const root = trimUfsUri(row.ufsUri);
  for (const { row: intent } of view.allIntents())
    if (intent.refusal === null && ufsPathsOf(intent.action).some((at) => isUfsWithin(root, at)))
      return `${intent.action.kind} ${ufsPathsOf(intent.action).join(" ")}`;
  return null;
}

/** Removes the mount and the namespace below it, like a removed directory. */
export function unmount(context: ChangeContext, { row, directory }: UnmountPlan): Outcome {
  detach(context, directory, "keep");
  context.editor.removeMount(row);
  return NOTHING;
}

/** @param mayBeRoot only the leader itself changes the root, as its configuration says */
export function checkUpdateMount(
  context: CheckContext,
  { path }: Pick<CommandOf<"updateMount">, "path">,
  mayBeRoot = false,
): MountRow {
  checkSuperuser(context.principal);
  const row = context.mounts.at(path);
  if (row !== null && (mayBeRoot || path !== "/")) return row;
  throw invalid(
    `Failed to update mount properties for ${path}. Please ensure the path is an existing mount point and not root.`,
    path === "/"
      ? "The root's under store is described in the configuration of masters and workers"
      : "`rockpool fs mount` lists the mount points",
  );
}

export function updateMount(
  { editor }: ChangeContext,
  row: MountRow,
  { isReadOnly, isShared, properties }: CommandOf<"updateMount">,
): Outcome {
  editor.putMount({ ...row, isReadOnly, isShared, properties });
  return NOTHING;
}
