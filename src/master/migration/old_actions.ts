/**
 * Translates intents of rules before 12, which outlast an upgrade, into today's actions. Pure.
 * @module
 */

import { versionsInStore } from "../model/inode.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { type IntentAction, isMove, type MoveAction, type StoreAction } from "../model/intent.ts";
import { NO_VERSIONS, type StoreVersion } from "../model/store_version.ts";
import { isOfFirstRules } from "./first_intents.ts";

type Versions = readonly StoreVersion[];

/**
 * @param older reads the version at a path, unless that is newer than the intent. It stands in for
 * the precondition that the oldest kinds lack.
 */
export async function currentAction(
  view: NamespaceView,
  { id, action }: { readonly id: number; readonly action: IntentAction },
  older: (ufsPath: string) => Promise<Versions>,
): Promise<StoreAction> {
  if (action.kind === "removeFile")
    return { kind: "removeVersions", ufsPath: action.ufsPath, versions: [action] };
  if (action.kind === "remove" && isOfFirstRules(view.rows, id)) {
    const versions = await older(action.ufsPath);
    if (versions.length > 0) return { kind: "removeVersions", ufsPath: action.ufsPath, versions };
  }
  if (action.kind === "move" || !isMove(action)) return action;
  const { inodeId, fromUfsPath, toUfsPath } = action;
  const inode = view.inode(inodeId);
  const source = inode === null ? NO_VERSIONS : versionsInStore(inode);
  const target = action.kind === "rename" ? await older(toUfsPath) : replacedBy(view, action);
  const isSuperseded = inode?.kind === "file" && !inode.isInUfs;
  // The store refused the file before it was renamed, so only the replaced one is left to delete.
  if (isSuperseded && source.length === 0 && target.length > 0)
    return { kind: "removeVersions", ufsPath: toUfsPath, versions: target };
  return { kind: "move", inodeId, fromUfsPath, toUfsPath, source, target, isSuperseded };
}

function replacedBy(view: NamespaceView, move: MoveAction): Versions {
  if (move.kind === "renameOverVersions") return move.versions;
  const file = move.kind === "renameOver" ? view.inode(move.replacedId) : null;
  return file?.kind === "file" ? file.replaces : NO_VERSIONS;
}
