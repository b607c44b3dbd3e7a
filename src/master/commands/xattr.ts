/**
 * The command that changes extended attributes. Pure; see commands/context.ts for what a check and
 * a change may do.
 * @module
 */
import type { InodeId } from "../../base/common/ids.ts";
import { unreachable } from "../../base/common/invariant.ts";
import { XATTR_BYTES_MAX } from "../../base/common/limits.ts";
import type { CommandOf } from "../model/command.ts";
import type { Inode } from "../model/inode.ts";
import { checkAccessTo, WRITE } from "../model/permissions.ts";
import { checkEach } from "./change.ts";
import {
  type ChangeContext,
  type CheckContext,
  invalid,
  NOTHING,
  type Outcome,
} from "./context.ts";
import { attributesChanged } from "./posix/attributes.ts";

type Xattr = Inode["xattr"];
type XattrChange = Pick<CommandOf<"setXattr">, "strategy" | "xattr">;

export function changedXattr(before: Xattr, { strategy, xattr }: XattrChange): Xattr {
  switch (strategy) {
    case "TRUNCATE":
      return xattr;
    case "UNION_REPLACE":
      return { ...before, ...xattr };
    case "UNION_PRESERVE":
      return { ...xattr, ...before };
    case "DELETE_KEYS":
      return Object.fromEntries(
        Object.entries(before).filter(([name]) => !Object.hasOwn(xattr, name)),
      );
    default:
      return unreachable(strategy);
  }
}

const utf8 = new TextEncoder();
function sizeOf(xattr: Xattr): number {
  return Object.entries(xattr).reduce(
    (sum, [name, value]) => sum + utf8.encode(name).length + value.length,
    0,
  );
}

export function checkXattrSize(path: string, xattr: Xattr): void {
  const sizeBytes = sizeOf(xattr);
  if (sizeBytes > XATTR_BYTES_MAX)
    throw invalid(
      `The extended attributes of ${path} would take ${sizeBytes} bytes`,
      `Names and values of one file or directory may take ${XATTR_BYTES_MAX} bytes together`,
    );
}

export function checkSetXattr(
  context: CheckContext,
  command: CommandOf<"setXattr">,
): readonly InodeId[] {
  return checkEach(context, command.ids, (inode, walk) => {
    checkAccessTo(context.principal, walk, inode, WRITE);
    checkXattrSize(walk.path, changedXattr(inode.xattr, command));
    return inode.id;
  });
}

export function setXattr(
  context: ChangeContext,
  ids: readonly InodeId[],
  command: CommandOf<"setXattr">,
): Outcome {
  const { editor } = context;
  for (const id of ids) {
    const inode = editor.view.existing(id);
    editor.put({ ...inode, xattr: changedXattr(inode.xattr, command) });
    attributesChanged(context, editor.view.existing(id));
  }
  return NOTHING;
}
