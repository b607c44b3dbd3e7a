/**
 * Files with several names. Pure; commands/posix/hard_links.ts changes them.
 *
 * Each name is an inode with its own plain copy in the under store, so renames, deletes and syncs
 * treat it like any file. All have the same attributes. One, the primary, has the blocks and lists
 * the `otherNames`. These have no blocks, and their `linkOf` is the file's node id.
 *
 * An index has the directory entries that lead to primaries, so a delete finds those of a tree
 * without walking it:
 * ```
 * 1d parentId:8 name → nothing
 * ```
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import type { KeyValueTransaction } from "../../../base/kv/kv.ts";
import { isEditedSinceQueued, withoutEdits } from "../edits/revisions.ts";
import { type FileInode, type Inode, NO_PARENT } from "../inode.ts";
import { type NamespaceView, targetOf } from "../inode_tree.ts";
import { indexNode, inodeOfNode, nodeIdOf } from "../node_index.ts";
import { dentryKey, nameOfDentryKey } from "../row_keys.ts";
import { withExtras } from "./attributes.ts";

export const PRIMARY_INDEX = 0x1d;
/** One entry changes all names of a file. NTFS has the same limit. */
export const NAMES_MAX = 1024;

export function isHardLinked({ extras }: Inode): boolean {
  return (extras?.otherNames ?? extras?.linkOf) !== undefined;
}

/** The inode that has the content of this one; mostly itself. */
export function primaryOf<T extends Inode>(view: NamespaceView, inode: T): T | FileInode {
  const nodeId = inode.extras?.linkOf;
  const primary = nodeId === undefined ? null : inodeOfNode(view, nodeId);
  return primary?.kind === "file" ? primary : inode;
}

/** The other names of a file, except those in removed trees. */
export function siblingsOf(view: NamespaceView, inode: Inode): FileInode[] {
  if (!isHardLinked(inode)) return [];
  const { id, extras } = primaryOf(view, inode);
  return [id, ...(extras?.otherNames ?? [])].flatMap((other) => {
    const name = other === inode.id ? undefined : view.chainOf(other)?.at(-1);
    return name?.kind === "file" ? [name] : [];
  });
}

export function otherPathsOf(view: NamespaceView, path: Path): Path[] {
  const inode = targetOf(view.walk(path));
  return inode === null ? [] : siblingsOf(view, inode).flatMap(({ id }) => view.pathOf(id) ?? []);
}

export type Handover = { readonly primary: FileInode; readonly heir: FileInode };

/** The primaries at or below an inode that have a name elsewhere, preferably a persisted one. */
export function* handoversFor(view: NamespaceView, top: Inode): Generator<Handover> {
  const isOutside = ({ id }: Inode) => !view.chainOf(id)?.some((above) => above.id === top.id);
  const pending = [top];
  for (let at = pending.pop(); at !== undefined; at = pending.pop()) {
    if (at.kind === "directory") {
      for (const name of indexedNames(view, at.id)) pending.push(view.child(at.id, name) as Inode);
    } else if (at.extras?.otherNames !== undefined) {
      const heirs = siblingsOf(view, at).filter(isOutside);
      const heir = heirs.find(({ persistence }) => persistence === "PERSISTED") ?? heirs[0];
      if (heir !== undefined) yield { primary: at, heir };
    }
  }
}

function indexKey(parentId: InodeId, name: string): Uint8Array {
  return dentryKey(parentId, name).fill(PRIMARY_INDEX, 0, 1);
}

function indexedNames({ rows }: NamespaceView, id: InodeId, bound: { limit?: number } = {}) {
  const range = { start: indexKey(id, ""), end: indexKey((id + 1n) as InodeId, ""), ...bound };
  return Array.from(rows.range(range), ({ key }) => nameOfDentryKey(key));
}

export function leadsToPrimary(view: NamespaceView, inode: Inode): boolean {
  if (inode.kind === "file") return inode.extras?.otherNames !== undefined;
  return inode.childCount > 0 && indexedNames(view, inode.id, { limit: 1 }).length > 0;
}

/** The part of the NamespaceEditor that is used here. */
type Editor = {
  readonly view: NamespaceView;
  readonly transaction: KeyValueTransaction;
  put(inode: Inode): void;
  notePin(inode: Inode): void;
  noteCopies(inode: Inode): void;
  unlink(inode: Inode, timeMs: null): void;
  removeInode(inode: Inode): void;
};

export function addToIndex({ view, transaction }: Editor, inode: Inode): void {
  for (let at = inode; at.parentId !== NO_PARENT; at = view.existing(at.parentId)) {
    const key = indexKey(at.parentId, at.name);
    if (transaction.get(key) !== undefined) return;
    transaction.put(key, new Uint8Array(0));
  }
}

export function removeFromIndex({ view, transaction }: Editor, inode: Inode): void {
  for (let at = inode; at.parentId !== NO_PARENT;) {
    transaction.remove(indexKey(at.parentId, at.name));
    at = view.existing(at.parentId);
    if (leadsToPrimary(view, at)) return;
  }
}

export function withoutLinks(file: FileInode): FileInode {
  return withExtras(file, { otherNames: undefined, linkOf: undefined });
}

export function setOtherNames(editor: Editor, primary: FileInode, ids: readonly InodeId[]): void {
  editor.put(withExtras(primary, { otherNames: ids.length > 0 ? ids : undefined }));
  if (ids.length > 0) addToIndex(editor, primary);
  else removeFromIndex(editor, primary);
}

/** Called when one of several names is deleted. */
export function forgetName(editor: Editor, name: FileInode): void {
  const primary = primaryOf(editor.view, name);
  const others = primary.extras?.otherNames?.filter((id) => id !== name.id) ?? [];
  if (primary.id === name.id) promote(editor, name);
  else setOtherNames(editor, primary, others);
}

/** The store has lost a primary. The other names survive if one of them has its copy there. */
function promote(editor: Editor, lost: FileInode): void {
  const all = siblingsOf(editor.view, lost);
  // The upload of an earlier revision cannot go on without the primary's blocks.
  const names = all.filter((name) => !isEditedSinceQueued(name));
  const hasBlocks = lost.blockCount > 0;
  const heir = names.find(({ persistence }) => persistence === "PERSISTED" || !hasBlocks);
  for (const name of heir === undefined ? all : all.filter(isEditedSinceQueued)) {
    editor.unlink(name, null);
    editor.removeInode(withoutLinks(name));
  }
  if (heir === undefined) return;
  const identity = { linkOf: undefined, nodeId: nodeIdOf(lost) };
  const primary = withExtras({ ...withoutEdits(heir), blockCount: lost.blockCount }, identity);
  indexNode(editor.transaction, primary);
  editor.notePin(primary);
  editor.noteCopies(primary);
  setOtherNames(
    editor,
    primary,
    names.flatMap(({ id }) => (id === heir.id ? [] : [id])),
  );
}
