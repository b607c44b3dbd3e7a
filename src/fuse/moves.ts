/**
 * Stops the drafts of files while this mount renames them, or a directory above them. No draft
 * begins below a directory during its rename.
 * @module
 */
import type { Path } from "../common/path.ts";
import { Semaphore } from "../common/semaphore.ts";
import type { Draft } from "./draft.ts";
import { answering, FuseError } from "./errno.ts";
import type { Node } from "./nodes.ts";
import type { Caller } from "./request.ts";
import type { Rewriters } from "./rewriters.ts";

/** The directory to which a node moves, and what has its new name. */
type Target = { readonly into: Path; readonly replaced: Node | null };

/** Work on a node that is under way. `ended` never rejects. */
type Step = { readonly node: Node; readonly ended: Promise<unknown> };

export class Moves {
  readonly #written: ReadonlySet<Node>;
  readonly #rewriters: Rewriters;
  /** Renames that stop several drafts. Two of them could wait for each other. */
  readonly #large = new Semaphore(1);
  readonly #directoryMoves = new Set<Step>();
  readonly #openings = new Set<Step>();

  /** @param written the nodes that have a draft, at any time */
  constructor(written: ReadonlySet<Node>, rewriters: Rewriters) {
    this.#written = written;
    this.#rewriters = rewriters;
  }

  /**
   * Moves a node. What is written at and below it does not change meanwhile, because its path does.
   * It is committed before, unless another process is in the middle of it.
   */
  run(
    node: Node,
    { into, replaced }: Target,
    caller: Caller,
    move: () => Promise<void>,
  ): Promise<void> {
    const work = () => this.#run(node, into, caller, move);
    const inTurn = () => {
      const stoppedCount = this.#draftsBelow(node).length + ((replaced?.draft ?? null) ? 1 : 0);
      return stoppedCount > 1 ? this.#large.run(work) : work();
    };
    if (!node.isDirectory) return inTurn();
    const opens = [...this.#openings].filter((one) => isBelow(one.node, node));
    const moved = Promise.all(opens.map(({ ended }) => ended)).then(inTurn);
    return noted(this.#directoryMoves, node, moved);
  }

  /**
   * Opens a file for writing, before or after each rename of a directory above it.
   * @param node the file, or the directory in which it is made
   * @param open must not call this again, or it would wait for a rename that waits for it
   */
  async opening<T>(node: Node, open: () => Promise<T>): Promise<T> {
    for (;;) {
      const move = this.#moveAbove(node);
      if (move === undefined) return noted(this.#openings, node, open());
      await move.ended;
    }
  }

  /**
   * Repeats a call that has missed a node or its child because a directory above it was renamed
   * meanwhile. The cluster has the new path before the nodes have it.
   */
  async finding<T>(node: Node, call: () => Promise<T>): Promise<T> {
    for (;;) {
      const before = node.renameStamp;
      try {
        return await call();
      } catch (error) {
        if (!(error instanceof FuseError && error.code === "ENOENT")) throw error;
        const move = this.#moveAbove(node);
        if (move === undefined && node.renameStamp === before) throw error;
        await move?.ended;
      }
    }
  }

  #moveAbove(node: Node): Step | undefined {
    return [...this.#directoryMoves].find((one) => isBelow(node, one.node));
  }

  /** Whether programs write a file, or one below a directory. */
  isWritten(node: Node): boolean {
    return this.#draftsBelow(node).length > 0;
  }

  #draftsBelow(node: Node): readonly (readonly [Node, Draft])[] {
    return [...this.#written].flatMap((one) =>
      one.draft !== null && isBelow(one, node) ? [[one, one.draft] as const] : [],
    );
  }

  async #run(node: Node, into: Path, caller: Caller, move: () => Promise<void>): Promise<void> {
    const drafts = this.#draftsBelow(node);
    const next = (at: number): Promise<void> => {
      const found = drafts[at];
      if (found === undefined) return move();
      const [file, draft] = found;
      const then = () => next(at + 1);
      if (!this.#rewriters.isMidway(file, caller)) return draft.commit(then);
      return draft.hold(then, file === node ? null : into);
    };
    node.renameSteps += 1;
    try {
      await answering(next(0));
    } finally {
      node.renameSteps += 1;
    }
  }
}

/** Keeps work in a set until it has ended. */
function noted<T>(steps: Set<Step>, node: Node, work: Promise<T>): Promise<T> {
  const end = (): boolean => steps.delete(step);
  const step = { node, ended: work.then(end, end) };
  steps.add(step);
  return work;
}

function isBelow(node: Node, ancestor: Node): boolean {
  for (let at: Node | null = node; at !== null; at = at.parent) if (at === ancestor) return true;
  return false;
}
