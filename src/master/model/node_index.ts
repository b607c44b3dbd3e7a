/**
 * File identity. An inode is one version of a file, since block ids derive from its id. All
 * versions and hard links share a node id, which is the id of the first. Pure.
 *
 * ```
 * 14 nodeId:8                  → inodeId:8                    (only for later versions)
 * ```
 * @module
 */
import type { InodeId } from "../../base/common/ids.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";
import type { Inode } from "./inode.ts";
import type { NamespaceView } from "./inode_tree.ts";
import { dentryValue, idKey, idOfDentryValue } from "./row_keys.ts";

export const NODES = 0x14;

export function nodeIdOf(inode: Inode): InodeId {
  return inode.extras?.nodeId ?? inode.extras?.linkOf ?? inode.id;
}

/** Makes an inode the next version of another. Needs rules 12. */
export function succeeding<T extends Inode>(former: Inode, inode: T): T {
  // The file lives on under its other names.
  if ((former.extras?.otherNames ?? former.extras?.linkOf) !== undefined) return inode;
  return { ...inode, extras: { ...inode.extras, nodeId: nodeIdOf(former) } };
}

function indexed(rows: KeyValueReader, nodeId: InodeId): InodeId {
  const value = rows.get(idKey(NODES, nodeId));
  return value === undefined ? nodeId : idOfDentryValue(value);
}

/** The current version of a file, or a directory; null when no path leads to it. */
export function inodeOfNode(view: NamespaceView, nodeId: InodeId): Inode | null {
  const inode = view.chainOf(indexed(view.rows, nodeId))?.at(-1);
  return inode !== undefined && nodeIdOf(inode) === nodeId ? inode : null;
}

/** Called when an inode gets a name. */
export function indexNode(rows: KeyValueTransaction, { id, extras }: Inode): void {
  if (extras?.nodeId !== undefined) rows.put(idKey(NODES, extras.nodeId), dentryValue(id));
}

/** Called when an inode is deleted, before or after its successor is indexed. */
export function unindexNode(rows: KeyValueTransaction, { id, extras }: Inode): void {
  if (extras?.nodeId !== undefined && indexed(rows, extras.nodeId) === id)
    rows.remove(idKey(NODES, extras.nodeId));
}
