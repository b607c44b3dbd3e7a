/**
 * Walks a tree as the namespace has it, without loading anything from the under store.
 * @module
 */
import { LIST_BATCH } from "../../../common/limits.ts";
import type { Path } from "../../../common/path.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { type Listed, walkTree } from "../../model/listing.ts";

/** @yields the inode at a path, if any, and then all below it, in batches */
export async function* subtree(
  view: NamespaceView,
  path: Path,
  pause: () => Promise<void>,
): AsyncGenerator<readonly Listed[]> {
  const inode = targetOf(view.walk(path));
  if (inode === null) return;
  yield [{ path, inode }];
  if (inode.kind === "file") return;
  const parts = { view, pause, prepare: () => {}, mayEnter: () => true };
  const frames = [{ directoryId: inode.id, path, afterName: null }];
  yield* walkTree(parts, frames, { isRecursive: true, batchSize: LIST_BATCH });
}
