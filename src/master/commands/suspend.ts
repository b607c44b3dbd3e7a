/**
 * Commands that begin and end a suspension (model/suspension.ts). Pure.
 * @module
 */
import { containerIdOf } from "../../base/common/ids.ts";
import type { CommandOf } from "../model/command.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { allLeases, openFileOf } from "../model/lease.ts";
import {
  SUSPENSION_KEY,
  type SuspensionRow,
  suspensionOf,
  suspensionRow,
} from "../model/suspension.ts";
import { type ChangeContext, NOTHING, type Outcome } from "./context.ts";
import { isReserved } from "./store_ops/footprint.ts";
import { revokeLease } from "./writes/open.ts";

function put(editor: NamespaceEditor, row: SuspensionRow): void {
  editor.transaction.put(SUSPENSION_KEY, suspensionRow.encode(row));
  // The cached mount table says which mounts are held, and is made anew when one is written.
  for (const mount of editor.mounts().rows) editor.putMount(mount);
}

export function suspend(
  context: ChangeContext,
  { throughMs, belowContainerId, holdsMounts }: CommandOf<"suspend">,
): Outcome {
  const { editor, timeMs } = context;
  const { notedMs, held } = suspensionOf(editor.transaction);
  const written = editor
    .mounts()
    .rows.filter(({ path, isReadOnly }) => path !== "/" && !isReadOnly);
  put(editor, {
    notedMs: Math.max(notedMs, throughMs, timeMs),
    held: {
      throughMs: Math.max(throughMs, held?.throughMs ?? 0),
      belowContainerId: Math.max(belowContainerId, held?.belowContainerId ?? 0),
      mountIds: holdsMounts ? written.map(({ mountId }) => mountId) : (held?.mountIds ?? []),
    },
  });
  revokeLeasesBelow(context, belowContainerId);
  return NOTHING;
}

/** Their writers may have got blocks by entries that are gone. */
function revokeLeasesBelow(context: ChangeContext, containerId: number): void {
  const { view } = context.editor;
  for (const { fileId } of allLeases(view)) {
    const open = Number(containerIdOf(fileId)) < containerId ? openFileOf(view, fileId) : null;
    // A file that is being published has all its blocks.
    if (open !== null && !isReserved(view, open.path))
      revokeLease(context, open.lease, {
        kind: "revokeLease",
        fileId,
        path: open.path,
        keepsRow: true,
      });
  }
}

export function resume({ editor }: ChangeContext): Outcome {
  put(editor, { ...suspensionOf(editor.transaction), held: null });
  return NOTHING;
}
