/**
 * Moves the primary of a file to another of its names, which clients cannot observe. Pure.
 *
 * Invariant: no command removes a primary while the file has a name elsewhere. The leader hands
 * over first (leader/store_ops/handovers.ts). For a link followed by an unlink, which is how table
 * formats commit, the store therefore sees a rename.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import { type Command, type CommandOf, innerOf } from "../../model/command.ts";
import { type FileInode, isStored, versionsInStore } from "../../model/inode.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { openFileOf } from "../../model/lease.ts";
import { withExtras } from "../../model/posix/attributes.ts";
import {
  type Handover,
  handoversFor,
  primaryOf,
  withoutLinks,
} from "../../model/posix/hard_links.ts";
import {
  type ChangeContext,
  type CheckContext,
  ensureInUfs,
  NOTHING,
  type Outcome,
} from "../context.ts";
import { newName, placeOf, queueCopy, rebind } from "./hard_links.ts";

/** The path whose file or tree a command removes or replaces. */
function displacedBy(view: NamespaceView, command: Command): Path | null {
  switch (command.kind) {
    case "remove":
    case "removeUnchecked":
      return command.path;
    case "createFile":
    case "replaceFile":
      return command.isOverwrite ? command.path : null;
    case "rename":
    case "renameToPersist":
      return command.isOverwrite && command.path !== command.dstPath ? command.dstPath : null;
    case "openFile":
      return command.placement === "named" && command.file.isOverwrite ? command.file.path : null;
    case "publishFile": {
      const open = openFileOf(view, command.fileId);
      if (open === null || open.lease.placement === "rewrite") return null;
      return command.place?.path ?? open.path;
    }
    case "finishFile":
      return command.place?.path ?? null;
    default:
      return null;
  }
}

export function handoversBefore(view: NamespaceView, command: Command): Handover[] {
  const path = displacedBy(view, innerOf(command));
  const displaced = path === null ? null : targetOf(view.walk(path));
  return displaced === null ? [] : [...handoversFor(view, displaced)];
}

/** @throws RockpoolError UNAVAILABLE, after which clients retry */
export function checkHandedOver(view: NamespaceView, command: Command): void {
  const [missed] = handoversBefore(view, command);
  if (missed === undefined) return;
  const path = view.pathOf(missed.primary.id);
  throw new RockpoolError(
    "UNAVAILABLE",
    `The hard links of ${path} have just changed`,
    "Try again",
  );
}

/** @returns null when the names have changed since the leader chose them */
export function checkHandOver(
  { view, mounts }: CheckContext,
  { path, dstPath }: CommandOf<"handOver">,
): Handover | null {
  const [primary, heir] = [targetOf(view.walk(path)), targetOf(view.walk(dstPath))];
  if (primary?.kind !== "file" || heir?.kind !== "file") return null;
  if (heir.id === primary.id || primaryOf(view, heir).id !== primary.id) return null;
  if (movesStoredFile({ primary, heir })) mounts.checkWritable(path);
  return { primary, heir };
}

const areBothPersisted = ({ primary, heir }: Handover) =>
  primary.persistence === "PERSISTED" && heir.persistence === "PERSISTED";

/** Whether the store has bytes under the primary's name that the heir lacks. */
export function movesStoredFile(names: Handover): boolean {
  return isStored(names.primary) && !areBothPersisted(names);
}

/** Gives the two inodes the state of the store at their new places. */
function restated(names: Handover, moved: FileInode, left: FileInode): [FileInode, FileInode] {
  const { primary, heir } = names;
  if (movesStoredFile(names)) return [moved, left];
  if (!areBothPersisted(names)) return [{ ...moved, replaces: versionsInStore(heir) }, left];
  const storedAs = (file: FileInode, { ufsFingerprint, extras }: FileInode) =>
    withExtras<FileInode>(
      { ...file, ufsFingerprint, persistence: "PERSISTED", isInUfs: true },
      { storedMs: extras?.storedMs, ctimeUs: extras?.ctimeUs },
    );
  return [storedAs(moved, heir), storedAs(left, primary)];
}

export function handOver(context: ChangeContext, names: Handover | null): Outcome {
  if (names === null) return NOTHING;
  const { editor } = context;
  const { primary, heir } = names;
  const vacated = newName(context, primary, primary);
  const otherNames = primary.extras?.otherNames?.map((id) => (id === heir.id ? vacated.id : id));
  const atHeir = withExtras({ ...primary, ...placeOf(heir) }, { otherNames });
  const [moved, left] = restated(names, atHeir, vacated);
  rebind(context, primary, left);
  rebind(context, heir, moved);
  editor.removeInode(withoutLinks(heir));
  if (movesStoredFile(names)) ensureInUfs(context, editor.view.chainOf(moved.id) ?? [], false);
  queueCopy(context, left.id);
  return NOTHING;
}
