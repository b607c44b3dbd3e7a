/**
 * Changes that a client has decided on by what it saw at a path, such as the removal of an object
 * only if it has a certain ETag. Pure; see commands/context.ts for what a check may do.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import { REVISION_ATTRIBUTE, revisionAttributeOf } from "../../base/common/revisions.ts";
import type { Call } from "../model/api.ts";
import type { Command, CommandOf } from "../model/command.ts";
import { revisionOf } from "../model/edits/revisions.ts";
import type { Inode } from "../model/inode.ts";
import { openFilesOn } from "../model/lease.ts";
import { checkTraversal } from "../model/permissions.ts";
import { shownAt } from "../model/posix/symbolic_links.ts";
import { reserves } from "../model/rules.ts";
import type { CheckContext } from "./context.ts";

function isSame(left: Uint8Array | undefined, right: Uint8Array): boolean {
  const { length } = right;
  return (left?.length ?? 0) === length && right.every((byte, at) => byte === left?.[at]);
}

function attributeOf(inode: Inode, name: string): Uint8Array | undefined {
  const revision = name === REVISION_ATTRIBUTE ? revisionOf(inode) : 0;
  return revision > 0 ? revisionAttributeOf(revision) : inode.xattr[name];
}

/** @throws RockpoolError ABORTED when something else is at the path by now */
export function checkUnchanged(
  { view, principal, isCommit }: CheckContext,
  {
    seen: { path, id, xattr },
    change,
  }: Pick<CommandOf<"ifUnchanged">, "seen"> & { readonly change?: Command },
): void {
  if (isCommit === true) return;
  if (reserves(view)) checkTraversal(principal, view.walk(path));
  const found = shownAt(view, principal, path).find((inode) => inode.id === id);
  const isAsSeen =
    found !== undefined &&
    Object.entries(xattr).every(([name, value]) => isSame(attributeOf(found, name), value));
  // A directory that looks empty may hold the staged bytes of a running write.
  const isInUse =
    change?.kind === "remove" &&
    !change.isRecursive &&
    found?.kind === "directory" &&
    openFilesOn(view, found).length > 0;
  if (isAsSeen && !isInUse) return;
  throw new RockpoolError(
    "ABORTED",
    `${path} was replaced, changed or removed by others meanwhile`,
    "Look at it again, and repeat the change if it is still wanted",
  );
}

/** Makes a change depend on what the client has seen, if it says so. */
export function ifUnchanged({ seen }: Call, change: Command): Command {
  if (seen === undefined) return change;
  switch (change.kind) {
    case "remove":
    case "rename":
    case "renameToPersist":
    case "setAttribute":
    case "setXattr":
      return { kind: "ifUnchanged", seen, change };
    case "removeUnchecked":
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        "An unchecked removal takes no condition",
        "Leave one of them out",
      );
    default:
      return change;
  }
}
