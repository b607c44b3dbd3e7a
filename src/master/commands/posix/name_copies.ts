/**
 * Persists the other names of a hard-linked file while it is edited. Pure.
 *
 * Each name goes through the rounds of ../revisions.ts by itself, with revisions that just count
 * edits. The primary holds the blocks that their uploads read (`extras.copied`).
 * @module
 */
import {
  editsOf,
  queuedVersionOf,
  revisionOf,
  sourceOf,
  withEdits,
} from "../../model/edits/revisions.ts";
import type { FileInode } from "../../model/inode.ts";
import type { InodeExtras } from "../../model/inode_extras.ts";
import { withExtras } from "../../model/posix/attributes.ts";
import { siblingsOf } from "../../model/posix/hard_links.ts";
import type { ChangeContext } from "../context.ts";
import { beforeChange, putRevised } from "../revisions.ts";
import { renewNames } from "./hard_links.ts";

function withCopied(primary: FileInode, copied: NonNullable<InodeExtras["copied"]>): FileInode {
  return withExtras(primary, { copied: copied.length > 0 ? copied : undefined });
}

/** Lets a primary that is about to change hold the revisions with which its names were queued. */
export function holdingCopies(primary: FileInode, names: readonly FileInode[]): FileInode {
  const queued = names.filter(({ persistence }) => persistence === "TO_BE_PERSISTED");
  const sources = queued.map((name) => ({
    id: name.id,
    from: revisionOf(sourceOf(primary, name)),
  }));
  const { revision, runs } = editsOf(primary);
  const earlier = primary.extras?.copied?.map(({ layout }) => layout) ?? [];
  const layouts = [...earlier, { revision, runs, lengthBytes: primary.lengthBytes }];
  const copied = layouts.flatMap((layout) => {
    const nameIds = sources.filter(({ from }) => from === layout.revision).map(({ id }) => id);
    return nameIds.length > 0 ? { layout, nameIds } : [];
  });
  return withCopied(primary, copied);
}

/** Another name of a file after an edit of its primary. */
export function nameAfterEdit(
  context: ChangeContext,
  name: FileInode,
  primary: FileInode,
  waitMs: number | null,
): FileInode {
  const { lengthBytes, modifiedMs, xattr } = primary;
  const { specialBits, mtime } = primary.extras ?? {};
  const next = withEdits(beforeChange(context, name, waitMs), { revision: revisionOf(name) + 1 });
  return withExtras({ ...next, lengthBytes, modifiedMs, xattr }, { specialBits, mtime });
}

/**
 * Called before a primary's queued revision replaces the stored one. Uploads of earlier revisions
 * read their uncached blocks from there, so they start over.
 */
export function restartOvertakenCopies(context: ChangeContext, primary: FileInode): void {
  const copied = primary.extras?.copied;
  if (copied === undefined) return;
  const { editor } = context;
  const stored = revisionOf(queuedVersionOf(primary));
  const overtaken = siblingsOf(editor.view, primary).filter(
    (name) => revisionOf(sourceOf(primary, name)) < stored,
  );
  const kept = copied.filter(({ layout }) => layout.revision >= stored);
  putRevised(editor, withCopied(primary, kept));
  renewNames(context, primary.id, overtaken);
}
