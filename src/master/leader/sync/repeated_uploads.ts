/**
 * Recognizes objects that others have uploaded again with the same bytes. Their ETag stays, so only
 * their time tells (stored_times.ts). They count as replaced, as they do in any other store.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { storedUntilMs } from "../../model/stored_times.ts";
import type { Finding } from "./difference.ts";
import type { StoreDirectory } from "./store_directory.ts";

/** Asks for the store's clock only if an object seems newer by the cluster's. */
export async function withRepeatedUploads(
  view: NamespaceView,
  { id, directory }: { readonly id: InodeId; readonly directory: StoreDirectory },
  findings: readonly Finding[],
): Promise<readonly Finding[]> {
  const olderFile = ({ name, fact, onlyAdds }: Finding, offsetMs: number) => {
    const file = fact?.isDirectory === false && onlyAdds !== true ? view.child(id, name) : null;
    if (file === null || file.ufsFingerprint !== fact?.fingerprint) return null;
    if (fact.isUndated || fact.lastModifiedMs <= (file.extras?.storedMs ?? Infinity)) return null;
    return fact.lastModifiedMs > (storedUntilMs(view, file, offsetMs) ?? Infinity) ? file : null;
  };
  if (!findings.some((finding) => olderFile(finding, 0))) return findings;
  const offsetMs = await directory.clockOffsetMs();
  return findings.map((finding) => {
    const file = olderFile(finding, offsetMs);
    if (file !== null) mark("sync.uploadedAgain");
    return file === null ? finding : { ...finding, replacedId: file.id };
  });
}
