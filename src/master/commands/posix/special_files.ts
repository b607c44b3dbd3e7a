/**
 * Creates symbolic links, FIFOs, sockets and device nodes. Pure; see commands/context.ts.
 * @module
 */

import { invariant } from "../../../base/common/invariant.ts";
import type { Path } from "../../../base/common/path.ts";
import { LINK_TARGET_BYTES_MAX } from "../../../base/common/posix.ts";
import type { CommandOf } from "../../model/command.ts";
import type { Walk } from "../../model/inode_tree.ts";
import { notPermitted } from "../../model/permissions.ts";
import { withExtras } from "../../model/posix/attributes.ts";
import { isLinkTarget, LINK_FILE_BYTES } from "../../model/posix/link_file.ts";
import { type ChangeContext, type CheckContext, invalid, type Outcome } from "../context.ts";
import { checkCreateFile, createFile, toBePersisted } from "../create.ts";

/** The mode of a link's file in the store, which others must not be able to redirect. */
const LINK_FILE_MODE = 0o644;

const NEW_FILE = {
  kind: "createFile",
  isRecursive: false,
  isOverwrite: false,
  blockSizeBytes: 64 * 1024 * 1024, // clients divide by it
  mode: 0,
  replicationMin: 0,
  replicationMax: -1,
  ttlMs: -1,
  ttlAction: "FREE",
  xattr: {},
} as const;

/** Checks that the path is free, and that the principal may add it to its directory. */
export function checkNewName(context: CheckContext, path: Path): Walk {
  return checkCreateFile(context, { path, ...NEW_FILE });
}

export function checkMakeSpecial(context: CheckContext, command: CommandOf<"makeSpecial">): Walk {
  const { path, special } = command;
  const walk = checkNewName(context, path);
  if ("device" in special && !context.principal.isSuperuser)
    throw notPermitted(context.principal, "may not make device nodes", "Act as the superuser");
  if (special.kind === "symlink" && !isLinkTarget(special.target))
    throw invalid(
      `The target of the link ${path} is invalid`,
      `Give 1 to ${LINK_TARGET_BYTES_MAX} bytes without NUL`,
    );
  return walk;
}

export function makeSpecial(
  context: ChangeContext,
  walk: Walk,
  command: CommandOf<"makeSpecial">,
): Outcome {
  const { path, special, ttlMs, ttlAction } = command;
  const isLink = special.kind === "symlink";
  const mode = isLink ? LINK_FILE_MODE : command.mode;
  const outcome = createFile(context, walk, { path, ...NEW_FILE, mode, ttlMs, ttlAction });
  invariant(outcome.value.kind === "inode", "a creation names its inode");
  const created = context.editor.file(outcome.value.id);
  const lengthBytes = isLink ? LINK_FILE_BYTES : 0;
  const file = withExtras({ ...created, isCompleted: true, lengthBytes }, { special });
  context.editor.put(file);
  if (command.persists) toBePersisted(context, file);
  return outcome;
}
