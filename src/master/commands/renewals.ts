/**
 * Renews a stored file whose bytes may have changed, although its version seems the same. It gets a
 * new id, so that no cache serves the old bytes, and keeps all attributes but their digests. Pure.
 * @module
 */
import type { UfsFact } from "../model/command.ts";
import { xattrForNewContent } from "../model/edits/content_attributes.ts";
import { withoutEdits } from "../model/edits/revisions.ts";
import type { FileInode } from "../model/inode.ts";
import { withExtras } from "../model/posix/attributes.ts";
import type { ChangeContext } from "./context.ts";

export function renew({ editor, timeMs }: ChangeContext, file: FileInode, fact: UfsFact): void {
  const renewed: FileInode = {
    ...withoutEdits(file),
    ufsFingerprint: fact.fingerprint,
    blockCount: Math.ceil(file.lengthBytes / file.blockSizeBytes),
    xattr: xattrForNewContent(file.xattr, { isRewrite: false, rules: editor.view.rules() }),
  };
  editor.reissue(file, withExtras(renewed, { ctimeUs: fact.ctimeUs, changedMs: timeMs }));
}
