/**
 * The path whose stored files a user's command deletes or overwrites. Pure.
 * @module
 */
import type { Path } from "../../../base/common/path.ts";
import type { Command } from "../../model/command.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { openFileOf } from "../../model/lease.ts";

export type Destroyed = { readonly path: Path; readonly way: "delete" | "rename" | "overwrite" };

/**
 * Null for none. An unchecked removal asks for whatever is there, and the writer of a rewrite has
 * looked when it opened the file.
 */
export function destroyedBy(view: NamespaceView, command: Command): Destroyed | null {
  switch (command.kind) {
    case "ifUnchanged":
    case "publishDeferred":
    case "publishWithAttributes":
      return destroyedBy(view, command.change);
    case "remove":
      return command.isAlluxioOnly ? null : { path: command.path, way: "delete" };
    case "rename":
    case "renameToPersist":
      return command.isOverwrite ? { path: command.dstPath, way: "rename" } : null;
    case "openFile": {
      const isInPlace = command.placement === "named" || command.placement === "shadow";
      return command.file.isOverwrite && isInPlace
        ? { path: command.file.path, way: "overwrite" }
        : null;
    }
    case "publishFile": {
      const isRewrite = openFileOf(view, command.fileId)?.lease.placement === "rewrite";
      return command.place?.isOverwrite === true && !isRewrite
        ? { path: command.place.path, way: "overwrite" }
        : null;
    }
    default:
      return null;
  }
}
