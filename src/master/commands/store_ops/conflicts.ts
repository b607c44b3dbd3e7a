/**
 * Ends the conflict between a queued file and an external one of its name. The external file keeps
 * the name, and ours moves to a conflict name in the same directory. Pure.
 *
 * A refused intent records that for administrators and barriers. Its `fileId` is the file's node
 * id. The conflict is open until that record is dropped, or the file is renamed or deleted.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import type { CommandOf } from "../../model/command.ts";
import { withEdits } from "../../model/edits/revisions.ts";
import type { Inode } from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { inodeOfNode, nodeIdOf } from "../../model/node_index.ts";
import { siblingsOf } from "../../model/posix/hard_links.ts";
import { NO_VERSIONS } from "../../model/store_version.ts";
import { checkRename, type RenamePlan, rename } from "../change.ts";
import { type ChangeContext, type CheckContext, type Outcome, ufsPathOf } from "../context.ts";
import { distrust } from "../unlink.ts";
import { keepRefused, REFUSED_MAX } from "./commit.ts";

type Yield = CommandOf<"yieldName">;

export type Conflict = {
  readonly nodeId: InodeId;
  readonly path: Path;
  /** The name that the external file has kept. */
  readonly formerName: string;
  readonly message: string;
};

/** The conflict name among those of a file. */
export function conflictNameOf(view: NamespaceView, file: Inode): Inode | undefined {
  return [file, ...siblingsOf(view, file)].find(({ name }) => /^\..*\.conflict-\d+$/s.test(name));
}

export function* openConflicts(view: NamespaceView): Generator<Conflict> {
  if (view.state().refusedIntentCount === 0) return;
  for (const { row } of view.allIntents()) {
    if (row.refusal === null || row.action.kind !== "commitFile") continue;
    const { fileId: nodeId, ufsPath } = row.action;
    const file = inodeOfNode(view, nodeId);
    const name = file && conflictNameOf(view, file);
    const path = name && view.pathOf(name.id);
    const formerName = ufsPath.slice(ufsPath.lastIndexOf("/") + 1);
    if (path) yield { nodeId, path, formerName, message: row.refusal };
  }
}

export function checkYieldName(context: CheckContext, { fileId, change }: Yield): RenamePlan {
  const { view } = context;
  const plan = checkRename(context, change);
  if (plan.source.id !== fileId || view.persistRow(fileId)?.state !== "waiting")
    throw new RockpoolError("ABORTED", `${change.path} was changed meanwhile`);
  // Without its record, the file would pass for persisted.
  if (view.state().refusedIntentCount >= REFUSED_MAX)
    throw new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `${REFUSED_MAX} refused changes are listed`,
      "Run `rockpool fsadmin dropChanges`",
    );
  return plan;
}

export function yieldName(
  context: ChangeContext,
  { to }: RenamePlan,
  { fileId, change }: Yield,
): Outcome {
  const { editor, timeMs } = context;
  const file = editor.file(fileId);
  const { lengthBytes, owner, group, mode } = file;
  const place = { fileId: nodeIdOf(file), tempUfsPath: null, ufsPath: ufsPathOf(editor, fileId) };
  const id = editor.state.nextIntentId;
  editor.setState({ nextIntentId: id + 1 });
  keepRefused(context, id, {
    action: { kind: "commitFile", ...place, lengthBytes, owner, group, mode },
    madeMs: timeMs,
    refusal: `Others have written ${change.path} in the under store. The cluster's version was moved to ${change.dstPath}`,
    isTakenBack: true,
  });
  editor.noteStoreChange("evicted", file);
  distrust(editor, file.parentId);
  const unstored = file.extras?.edits ? withEdits(file, { storedRevision: null }) : file;
  const source = { ...unstored, replaces: NO_VERSIONS };
  editor.put(source);
  return rename(context, { source, to });
}
