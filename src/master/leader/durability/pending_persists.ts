/**
 * Finds files that are on their way to the under store, so that nobody drops their only copies.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { LIST_BATCH } from "../../../base/common/limits.ts";
import type { Path } from "../../../base/common/path.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { shownPersistenceOf } from "../../model/edits/revisions.ts";
import { type FileInode, type Inode, NO_PARENT } from "../../model/inode.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { waitPages } from "../../model/persist_wait_index.ts";

type State = Pick<MasterState, "view" | "store">;

type Pages = AsyncGenerator<readonly FileInode[]>;

/** Those files that are complete and not yet persisted. */
export function filesOf(
  view: NamespaceView,
  rows: readonly { readonly fileId: InodeId }[],
): FileInode[] {
  return rows.flatMap(({ fileId }) => {
    const file = view.inodeInPassing(view.currentId(fileId));
    const isPending = file?.kind === "file" && file.isCompleted && file.persistence !== "PERSISTED";
    return isPending ? [file] : [];
  });
}

/** Complete files with a persist delay. Read them before the queue, which they enter later. */
export async function* delayedFiles({ view, store }: State, pause: () => Promise<void>): Pages {
  for (const waits of waitPages(store)) {
    yield filesOf(view, waits);
    await pause();
  }
}

export async function* queuedFiles({ view }: State, pause: () => Promise<void>): Pages {
  for (let after: InodeId | null = null; ;) {
    const rows: readonly { readonly fileId: InodeId }[] = view.persistRows(after, LIST_BATCH);
    yield filesOf(view, rows);
    if (rows.length < LIST_BATCH) return;
    after = rows.at(-1)?.fileId ?? null;
    await pause();
  }
}

export async function* pendingFiles(
  state: State,
  pause: () => Promise<void>,
  withQueued = true,
): Pages {
  yield* delayedFiles(state, pause);
  if (withQueued) yield* queuedFiles(state, pause);
}

function isWithin(view: NamespaceView, file: Inode, above: InodeId): boolean {
  for (let at: Inode | null = file; at !== null; at = view.inodeInPassing(at.parentId)) {
    if (at.id === above) return true;
    if (at.parentId === NO_PARENT) return false;
  }
  return false;
}

/**
 * A complete file, at or below an inode, that is to be persisted now or after a delay; null when
 * there is none.
 * @param pause lets other work run
 */
export async function pendingPersistWithin(
  state: State,
  inode: Inode,
  pause: () => Promise<void>,
): Promise<Path | null> {
  const { view } = state;
  if (inode.kind === "file" && inode.persistence === "PERSISTED") return null;
  if (shownPersistenceOf(inode) === "TO_BE_PERSISTED") return view.pathOf(inode.id);
  for await (const files of pendingFiles(state, pause, inode.kind === "directory"))
    for (const file of files) if (isWithin(view, file, inode.id)) return view.pathOf(file.id);
  return null;
}

/** All such files below a directory. */
export async function pendingPersistsBelow(
  state: State,
  directoryId: InodeId,
  pause: () => Promise<void>,
): Promise<readonly InodeId[]> {
  const ids = new Set<InodeId>();
  for await (const files of pendingFiles(state, pause))
    for (const file of files) if (isWithin(state.view, file, directoryId)) ids.add(file.id);
  return [...ids];
}

/**
 * Complete files that are to be persisted now or after a delay, and all directories above them.
 * @param pause lets other work run
 */
export async function pendingPersists(
  state: State,
  pause: () => Promise<void>,
): Promise<ReadonlySet<InodeId>> {
  const { view } = state;
  const ids = new Set<InodeId>();
  for await (const files of pendingFiles(state, pause))
    for (const file of files) {
      ids.add(file.id);
      for (let id = file.parentId; id !== NO_PARENT && !ids.has(id);) {
        ids.add(id);
        id = view.inodeInPassing(id)?.parentId ?? NO_PARENT;
      }
    }
  return ids;
}

/**
 * Refuses to remove files from the cluster alone whose only copies it has.
 * @throws RockpoolError FAILED_PRECONDITION
 */
export async function checkPersisted(
  state: State,
  path: Path,
  pause: () => Promise<void>,
): Promise<void> {
  const { view } = state;
  const target = targetOf(view.walk(path));
  if (target === null) return;
  const file = await pendingPersistWithin(state, target, pause);
  if (file === null) return;
  const remedy = view.mounts().resolve(path).mount.isReadOnly
    ? `Make its mount writable with \`rockpool fs updateMount\`, or give up ${file} by adding -U`
    : `Try again when it is persisted, or give up ${file} with \`rockpool fs rm\` first`;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot remove ${path} from the cluster alone: ${file} is still on its way to the under store`,
    remedy,
  );
}
