/**
 * Walks a directory, or a whole tree in depth-first path order, in bounded batches.
 *
 * Between batches only names and ids are kept, and every batch reads the current state. So a long
 * listing sees some of the concurrent changes and not others, as in any file system.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { LIST_BATCH } from "../../base/common/limits.ts";
import { childOf, type Path } from "../../base/common/path.ts";
import type { DirectoryInode, Inode } from "./inode.ts";
import { type ChildEntry, type NamespaceView, targetOf } from "./inode_tree.ts";

/**
 * Entries of a directory that are read at once; few, since a subdirectory's tree is listed in
 * between.
 */
const PAGE = 256;
/** Blocks in one batch. With its locations a block takes some 300 B; a message may have 100 MB. */
const BATCH_BLOCKS_MAX = 100_000;

export type Listed = { readonly path: Path; readonly inode: Inode };

/** A directory that is being listed, with the position in it. */
export type Frame = {
  readonly directoryId: InodeId;
  readonly path: Path;
  /** Continue after this name; null: from the first. */
  afterName: string | null;
};

/** A directory whose children are being loaded from its under store. */
export type Loading = {
  /** All children whose names compare as less than this string are in the namespace. */
  readonly before: string;
  /** Waits for more children. @returns nothing when all are there */
  readonly next: () => Promise<Loading | undefined>;
};

/** The result of preparing a directory: nothing when all its children are in the namespace. */
export type Prepared = Promise<Loading | undefined> | Promise<void> | void;

type OpenFrame = Frame & {
  /** Entries that were read and not yet listed, the next one last. */
  page: ChildEntry[];
  isPrepared: boolean;
  loading: Loading | null;
  /** The directory's count of entries when the first was read; 0 for a walk from a later one. */
  expectedCount: number;
  readCount: number;
};

function opened(frame: Frame): OpenFrame {
  return { ...frame, page: [], isPrepared: false, loading: null, expectedCount: 0, readCount: 0 };
}

function childCountOf(view: NamespaceView, directoryId: InodeId): number {
  const directory = view.inodeInPassing(directoryId);
  return directory?.kind === "directory" ? directory.childCount : 0;
}

/** @throws RockpoolError DATA_LOSS when a damaged page of the metastore has hidden entries */
function requireWhole(view: NamespaceView, frame: OpenFrame): void {
  const { directoryId, path, expectedCount, readCount } = frame;
  if (readCount >= expectedCount || childCountOf(view, directoryId) !== expectedCount) return;
  // Renames may have moved entries behind the walk, so they are counted again, in one turn.
  const foundCount = view.children(directoryId, null, expectedCount).length;
  if (foundCount === expectedCount) return;
  throw new RockpoolError(
    "DATA_LOSS",
    `The metadata of the leading master is damaged: it shows ${foundCount} of the ${expectedCount} entries of ${path}`,
    "Restart that master, which then rebuilds its metadata, and check its disk",
  );
}

export type ListingParts = {
  readonly view: NamespaceView;
  /** Called before a directory's children are read. */
  readonly prepare: (directoryId: InodeId) => Prepared;
  /**
   * Called before each step. Loads evicted entries ahead of the position again; null if there are
   * none. Resolves to a directory that must be prepared anew, in the place of the frame's.
   */
  readonly reload?: (frame: Frame) => Promise<InodeId | null> | null;
  /** Called when the walk is done with a directory. */
  readonly onLeft?: (directoryId: InodeId) => void;
  /** Whether to go into a subdirectory. */
  readonly mayEnter: (directory: DirectoryInode) => boolean;
  /** Like `mayEnter`, where the under store is asked: true keeps the walk out. */
  readonly endsAt?: ((directory: Listed) => Promise<boolean>) | undefined;
  /**
   * Called after each `batchSize` entries, so that other work can run; throws to end the listing.
   */
  readonly pause: () => Promise<void>;
  /**
   * Called when a directory was removed while it was listed. Returns the directory to list in its
   * place; null for none. Left out: the rest counts as empty.
   */
  readonly onRemoved?: (frame: Frame) => Promise<InodeId | null>;
};

/**
 * The inode that now has the name of an entry that was read earlier; another one may have replaced
 * it.
 */
export function childNow(
  view: NamespaceView,
  parentId: InodeId,
  { id, name }: ChildEntry,
): Inode | null {
  const inode = view.inodeInPassing(id);
  if (inode?.parentId === parentId && inode.name === name) return inode;
  return view.child(parentId, name);
}

/**
 * @param frames outermost first; the walk begins with the last one
 * @yields up to `batchSize` entries at a time, never none
 */
export async function* walkTree(
  { view, prepare, reload, onLeft, mayEnter, endsAt, pause, onRemoved }: ListingParts,
  frames: readonly Frame[],
  options: { readonly isRecursive: boolean; readonly batchSize: number },
): AsyncGenerator<readonly Listed[]> {
  const stack = frames.map(opened);
  let batch: Listed[] = [];
  let seenCount = 0;
  let blockCount = 0;
  for (let frame = stack.at(-1); frame !== undefined; frame = stack.at(-1)) {
    if (!frame.isPrepared) {
      frame.isPrepared = true;
      frame.loading = (await prepare(frame.directoryId)) ?? null;
      if (frame.afterName === null) frame.expectedCount = childCountOf(view, frame.directoryId);
    }
    if (seenCount === options.batchSize) {
      seenCount = 0;
      await pause();
    }
    const reloading = reload?.(frame) ?? null;
    if (reloading !== null) {
      const directoryId = await reloading;
      frame.page = [];
      if (directoryId !== null) stack.splice(-1, 1, opened({ ...frame, directoryId }));
      continue;
    }
    if (frame.page.length === 0) {
      if (onRemoved !== undefined && view.chainOf(frame.directoryId) === null) {
        stack.pop();
        const directoryId = await onRemoved(frame);
        if (directoryId !== null)
          stack.push(opened({ directoryId, path: frame.path, afterName: null }));
        continue;
      }
      const { loading } = frame;
      const page = view.children(frame.directoryId, frame.afterName, PAGE).reverse();
      frame.page = loading === null ? page : page.filter(({ name }) => name < loading.before);
      if (frame.page.length === 0 && loading !== null) {
        if (batch.length > 0) yield batch;
        batch = [];
        blockCount = 0;
        frame.loading = (await loading.next()) ?? null;
        continue;
      }
      if (frame.page.length === 0) {
        requireWhole(view, frame);
        stack.pop();
        onLeft?.(frame.directoryId);
        continue;
      }
    }
    const entry = frame.page.pop() as ChildEntry; // it is not empty
    frame.afterName = entry.name;
    frame.readCount += 1;
    seenCount += 1;
    const inode = childNow(view, frame.directoryId, entry);
    // Moved or removed since the entry was read.
    if (inode === null) continue;
    const path = childOf(frame.path, entry.name);
    batch.push({ path, inode });
    const isOpen = options.isRecursive && inode.kind === "directory" && mayEnter(inode);
    if (isOpen && (endsAt === undefined || !(await endsAt({ path, inode }))))
      stack.push(opened({ directoryId: inode.id, path, afterName: null }));
    if (inode.kind === "file") blockCount += inode.blockCount;
    if (batch.length < options.batchSize && blockCount < BATCH_BLOCKS_MAX) continue;
    yield batch;
    batch = [];
    blockCount = 0;
  }
  if (batch.length > 0) yield batch;
}

/** By default, a walk loads nothing from the under store, and enters every directory. */
export type WalkParts = Pick<ListingParts, "view" | "pause"> & Partial<ListingParts>;

/** @yields everything below an inode, in batches */
export async function* descendants(
  parts: WalkParts,
  { path, inode }: Listed,
  batchSize = LIST_BATCH,
): AsyncGenerator<readonly Listed[]> {
  if (inode.kind === "file") return;
  const frames = [{ directoryId: inode.id, path, afterName: null }];
  const options = { isRecursive: true, batchSize };
  yield* walkTree({ prepare: () => {}, mayEnter: () => true, ...parts }, frames, options);
}

/** @yields the inode at a path, if any, and then its descendants */
export async function* subtree(
  parts: WalkParts,
  path: Path,
  inode = targetOf(parts.view.walk(path)),
): AsyncGenerator<readonly Listed[]> {
  if (inode === null) return;
  yield [{ path, inode }];
  yield* descendants(parts, { path, inode });
}

/**
 * The position after a name, or (recursive) after a path relative to the directory, to continue a
 * listing.
 * @returns frames for {@link walkTree}
 */
export function framesAfter(
  { view, mayEnter }: Pick<ListingParts, "view" | "mayEnter">,
  directoryId: InodeId,
  directoryPath: Path,
  options: { readonly after: string | null; readonly isRecursive: boolean },
): Frame[] {
  const { after, isRecursive } = options;
  const frames: Frame[] = [{ directoryId, path: directoryPath, afterName: null }];
  if (after === null) return frames;
  const names = isRecursive ? after.split("/").filter((name) => name !== "") : [after];
  for (const [depth, name] of names.entries()) {
    const frame = frames[depth] as Frame; // the loop ends when there is none
    frame.afterName = name;
    const child = view.child(frame.directoryId, name);
    if (!isRecursive || child?.kind !== "directory" || !mayEnter(child)) break;
    // The directory itself comes before its children, so it was listed already.
    frames.push({ directoryId: child.id, path: childOf(frame.path, name), afterName: null });
  }
  return frames;
}
