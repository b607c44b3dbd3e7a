/**
 * Refuses to move a directory when a path below it would become longer or deeper than the limits
 * (`limits.ts`).
 *
 * The leader checks the tree before it journals the move, and only if the new path is deeper or
 * longer than the old one. The move waits for changes in the tree that began earlier, and later
 * ones wait for the move. So the entry can be applied without a check, whose time would grow with
 * the size of the tree.
 *
 * Each change waits only for earlier ones, so there are no deadlocks.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { type InodeId, isFileId } from "../../base/common/ids.ts";
import { LIST_BATCH, PATH_BYTES_MAX, PATH_DEPTH_MAX } from "../../base/common/limits.ts";
import { byteLengthOf, isWithin, namesOf, type Path } from "../../base/common/path.ts";
import { Latch } from "../../base/world/waiting.ts";
import { type Command, innerOf } from "../model/command.ts";
import { type NamespaceView, targetOf } from "../model/inode_tree.ts";
import { otherPathsOf } from "../model/posix/hard_links.ts";

/**
 * Number of names to check between pauses, some 20 ms of work. A pause is a round trip between
 * masters, which is slow when they are busy.
 */
const NAMES_AT_ONCE = 16 * LIST_BATCH;

type Claim = {
  /** Evaluated when needed, since an edit follows the renames of its file. */
  readonly places: () => readonly Path[];
  /** The tree that is moved or held; null for none, or when its paths cannot become too long. */
  readonly tree: Path | null;
};

/** A change that creates, completes or edits a path, or moves a tree to it. */
type Deed = Claim & {
  /** Never rejects. */
  readonly done: Promise<void>;
};

type Size = { readonly depth: number; readonly bytes: number };

function sizeOf(path: Path): Size {
  return { depth: namesOf(path).length, bytes: path === "/" ? 0 : byteLengthOf(path) };
}

function isTooLong({ depth, bytes }: Size): boolean {
  return depth > PATH_DEPTH_MAX || bytes > PATH_BYTES_MAX;
}

/** Whether a child with that name would be within the limits for paths. */
export function isWithinLimits(directory: Path, name: string): boolean {
  const { depth, bytes } = sizeOf(directory);
  return !isTooLong({ depth: depth + 1, bytes: bytes + 1 + byteLengthOf(name) });
}

export class TreeMoves {
  readonly #view: NamespaceView;
  /** Lets other work run; throws when this master is no longer the leader. */
  readonly #pause: () => Promise<void>;
  /** Waits for the commands in some trees that are held for their under store. */
  readonly #settle: (trees: readonly Path[]) => Promise<void>;
  readonly #deeds = new Set<Deed>();
  #movingCount = 0;

  constructor(
    view: NamespaceView,
    pause: () => Promise<void>,
    settle: (trees: readonly Path[]) => Promise<void>,
  ) {
    this.#settle = settle;
    this.#view = view;
    this.#pause = pause;
  }

  /**
   * Journals a command after checking that no path exceeds the limits.
   * @throws RockpoolError INVALID_ARGUMENT for a move after which a path would exceed them
   */
  run<R>(wrapped: Command, journal: () => Promise<R>): Promise<R> {
    const command = innerOf(wrapped);
    switch (command.kind) {
      case "createDirectory":
      case "makeSpecial":
      case "completeFile":
        return this.#enter(command.path, null, journal);
      case "link":
        return this.#enter(command.dstPath, null, journal);
      case "commitEdit":
        return this.#claim([{ places: () => this.#pathsOf(command.fileId), tree: null }], journal);
      case "mount":
        // Who replaces a mount holds its tree.
        return command.isRemount ? journal() : this.#enter(command.path, null, journal);
      case "openFile":
        return this.#enter(command.file.path, null, journal);
      case "publishFile":
        return this.#enter((command.place ?? command).path, null, journal);
      case "finishFile":
        // Only one place, as for a rename: two could wait for each other.
        return this.#enter((command.place ?? command.completion).path, null, journal);
      case "rename":
      case "renameToPersist": {
        const { path, dstPath } = command;
        const from = sizeOf(path);
        const to = sizeOf(dstPath);
        if (to.depth <= from.depth && to.bytes <= from.bytes)
          return this.#enter(dstPath, null, journal);
        return this.#enter(dstPath, path, async () => {
          await this.#checkTree(path, dstPath);
          return journal();
        });
      }
      default:
        return journal();
    }
  }

  /**
   * Runs `work` while nothing is created, completed or edited at or below some paths. Changes that
   * began earlier are done by then. `work` must not hold others: two could wait for each other.
   */
  hold<R>(paths: readonly Path[], work: () => Promise<R>): Promise<R> {
    const claims = paths.map((path) => ({ places: () => [path], tree: path }));
    return this.#claim(claims, work);
  }

  /** Runs `work`, which adds children to a directory, once no tree around it is moved or held. */
  enter<R>(directory: Path, work: () => Promise<R>): Promise<R> {
    return this.#enter(directory, null, work);
  }

  /** The end of a hold or move of a tree that has one of these paths; null when there is none. */
  whenFree(paths: readonly Path[]): Promise<void> | null {
    if (this.#movingCount === 0) return null;
    for (const { tree, done } of this.#deeds)
      if (tree !== null && paths.some((path) => isWithin(tree, path))) return done;
    return null;
  }

  #pathsOf(fileId: InodeId): Path[] {
    const path = this.#view.pathOf(fileId);
    return path === null ? [] : [path, ...otherPathsOf(this.#view, path)];
  }

  #enter<R>(place: Path, tree: Path | null, work: () => Promise<R>): Promise<R> {
    return this.#claim([{ places: () => [place], tree }], work);
  }

  /** Makes all claims in one turn, so that each waits only for earlier ones. */
  async #claim<R>(claims: readonly Claim[], work: () => Promise<R>): Promise<R> {
    const blocker = () =>
      this.#movingCount === 0 ? null : this.whenFree(claims.flatMap(({ places }) => places()));
    for (let held = blocker(); held !== null; held = blocker()) await held;
    const trees = claims.flatMap(({ tree }) => (tree === null ? [] : [tree]));
    const isInTrees = (place: Path) => trees.some((tree) => isWithin(tree, place));
    const before =
      trees.length === 0 ? [] : [...this.#deeds].filter(({ places }) => places().some(isInTrees));
    const ended = new Latch();
    const done = ended.wait();
    const deeds = claims.map(({ places, tree }) => ({ places, tree, done }));
    for (const deed of deeds) this.#deeds.add(deed);
    this.#movingCount += trees.length;
    try {
      for (const one of before) await one.done;
      if (trees.length > 0) await this.#settle(trees);
      return await work();
    } finally {
      for (const deed of deeds) this.#deeds.delete(deed);
      this.#movingCount -= trees.length;
      ended.open();
    }
  }

  async #checkTree(path: Path, dstPath: Path): Promise<void> {
    const source = targetOf(this.#view.walk(path));
    if (source?.kind !== "directory") return;
    const directories: (Size & { readonly id: InodeId })[] = [
      { id: source.id, ...sizeOf(dstPath) },
    ];
    let seenCount = 0;
    for (let at = directories.pop(); at !== undefined; at = directories.pop()) {
      const depth = at.depth + 1;
      for (let after: string | null = null; ;) {
        const children = this.#view.children(at.id, after, LIST_BATCH);
        for (const { id, name } of children) {
          const size = { depth, bytes: at.bytes + 1 + byteLengthOf(name) };
          if (isTooLong(size)) throw tooDeep(path, dstPath, size);
          if (!isFileId(id)) directories.push({ id, ...size });
        }
        seenCount += children.length + 1;
        if (seenCount >= NAMES_AT_ONCE) {
          seenCount = 0;
          await this.#pause();
        }
        const last = children[LIST_BATCH - 1];
        if (last === undefined) break;
        after = last.name;
      }
    }
  }
}

function tooDeep(path: Path, dstPath: Path, { depth }: Size): RockpoolError {
  const shown = (name: string) => (name.length > 120 ? `${name.slice(0, 117)}...` : name);
  const what =
    depth > PATH_DEPTH_MAX
      ? `more than ${PATH_DEPTH_MAX} components`
      : `more than ${PATH_BYTES_MAX} bytes`;
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `Cannot rename ${shown(path)} to ${shown(dstPath)}: paths in it would have ${what}`,
    "Move it to a place that is less deep, or move what is deep in it first",
  );
}
