/**
 * Removes the masters' journal from the namespace, into which releases up to 0.6.0 loaded it when
 * it lay in a mounted store. Stores now hide it, so a sync of its paths finds them gone.
 * @module
 */
import { ignoring, isRockpoolError } from "../../base/common/errors.ts";
import type { Path } from "../../base/common/path.ts";
import { pathWithinStore } from "../../ufs/ufs_uri.ts";
import { type NamespaceView, targetOf } from "../model/inode_tree.ts";

const HDFS = /^(?:s?web)?hdfs:\/\/[^/]*/i;

/** @param sync compares a path with its store. If it fails, the next leader tries again */
export async function dropLoadedJournal(
  view: NamespaceView,
  uris: readonly string[],
  sync: (path: Path) => Promise<unknown>,
): Promise<void> {
  for (const uri of uris.flatMap((one) => spellingsOf(view, one))) {
    const path = loadedPath(view, uri);
    if (path !== null) await sync(path).catch(ignoring());
  }
}

/** A path in HDFS with the authority of each mount there. A needless sync does no harm. */
function spellingsOf(view: NamespaceView, uri: string): readonly string[] {
  if (!view.isInitialized() || !HDFS.test(uri)) return [uri];
  const stores = view.mounts().rows.flatMap(({ ufsUri }) => HDFS.exec(ufsUri) ?? []);
  return [...new Set(stores)].map((store) => store + pathWithinStore(uri));
}

function loadedPath(view: NamespaceView, uri: string): Path | null {
  try {
    if (!view.isInitialized()) return null;
    const { path } = view.mounts().reverse(uri);
    return targetOf(view.walk(path)) === null ? null : path;
  } catch (error) {
    if (isRockpoolError(error)) return null; // no mount covers it
    throw error;
  }
}
