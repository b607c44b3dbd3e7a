/**
 * The identity of a persisted object, which is kept in its metadata.
 * @module
 */
import { createHash } from "node:crypto";
import type { InodeId } from "../../../base/common/ids.ts";
import { sourceOf } from "../../model/edits/revisions.ts";
import { blockIdsOf } from "../../model/file_blocks.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { primaryOf } from "../../model/posix/hard_links.ts";

/**
 * Marks the object of a queued file. It is the same for every attempt and leader, so an object
 * whose request arrived late is not mistaken for an external one.
 */
export function contentKeyOf(view: NamespaceView, fileId: InodeId): string {
  const file = view.inode(fileId);
  const content = file?.kind === "file" ? sourceOf(primaryOf(view, file), file) : null;
  const parts = [fileId, file?.createdMs, content?.lengthBytes, content && blockIdsOf(content)];
  return createHash("sha256").update(parts.join(" ")).digest("hex").slice(0, 32);
}
