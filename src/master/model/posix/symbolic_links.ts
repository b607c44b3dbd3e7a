/**
 * Resolves symbolic links within the namespace, for clients that do not know links. Pure.
 * @module
 */

import { NAME_BYTES_MAX } from "../../../base/common/limits.ts";
import {
  byteLengthOf,
  childOf,
  type Path,
  parentOf,
  ROOT_PATH,
} from "../../../base/common/path.ts";
import type { Principal } from "../api.ts";
import type { Inode } from "../inode.ts";
import { type NamespaceView, targetOf } from "../inode_tree.ts";
import { EXECUTE, mayAccess, READ } from "../permissions.ts";
import { SINCE } from "../rules.ts";
import { isRegularFile, linkTargetOf } from "./attributes.ts";
import { primaryOf } from "./hard_links.ts";

/** As in Linux. */
const LINKS_MAX = 40;
/** Limits the lookups that one link can cause. */
const STEPS_MAX = 1024;
const utf8 = new TextDecoder();

export type Resolved = { readonly path: Path; readonly inode: Inode };

/**
 * Follows the link at a path. Absolute targets refer to the host of a mount, and lead nowhere.
 * @yields each path before it is looked up, so that the caller can load it
 * @returns null unless it ends at a regular file that the principal may read
 */
export function* resolution(
  view: NamespaceView,
  principal: Principal,
  link: Path,
): Generator<Path, Resolved | null> {
  const names: string[] = [];
  let path = link;
  for (let steps = 0, links = 0; steps < STEPS_MAX && links <= LINKS_MAX; steps++) {
    const inode = targetOf(view.walk(path));
    if (inode === null) return null;
    const target = linkTargetOf(inode);
    if (target !== null) {
      names.unshift(...utf8.decode(target).split("/"));
      if (names[0] === "") return null;
      path = parentOf(path);
      links += 1;
      continue;
    }
    const name = names.shift();
    if (name === undefined)
      return isRegularFile(inode) && mayAccess(principal, inode, READ) ? { path, inode } : null;
    const mayEnter = inode.kind === "directory" && mayAccess(principal, inode, EXECUTE);
    const next = mayEnter ? step(path, name) : null;
    if (next === null) return null;
    path = next;
    yield path;
  }
  return null;
}

function step(directory: Path, name: string): Path | null {
  if (name === "" || name === ".") return directory;
  if (name === "..") return directory === ROOT_PATH ? null : parentOf(directory);
  return byteLengthOf(name) > NAME_BYTES_MAX ? null : childOf(directory, name);
}

/** The inodes that a status of the path shows to one kind of client or another. */
export function shownAt(view: NamespaceView, principal: Principal, path: Path): Inode[] {
  const inode = targetOf(view.walk(path));
  if (inode === null) return [];
  const own = [primaryOf(view, inode)];
  if (linkTargetOf(inode) === null || view.rules() < SINCE.posix) return own;
  const steps = resolution(view, principal, path);
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value === null ? own : [...own, primaryOf(view, value.inode)];
  }
}
