/**
 * Stops the drafts of files while this mount renames them, or a directory above them.
 * @module
 */
import type { Path } from "../common/path.ts";
import { Semaphore } from "../common/semaphore.ts";
import type { Draft } from "./draft.ts";
import { answering } from "./errno.ts";
import type { Node } from "./nodes.ts";
import type { Caller } from "./request.ts";
import type { Rewriters } from "./rewriters.ts";

/** The directory to which a node moves, and what has its new name. */
type Target = { readonly into: Path; readonly replaced: Node | null };

export class Moves {
  readonly #written: ReadonlySet<Node>;
  readonly #rewriters: Rewriters;
  /** Renames that stop several drafts. Two of them could wait for each other. */
  readonly #large = new Semaphore(1);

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
    const stoppedCount = this.#draftsBelow(node).length + ((replaced?.draft ?? null) ? 1 : 0);
    return stoppedCount > 1 ? this.#large.run(work) : work();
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

function isBelow(node: Node, ancestor: Node): boolean {
  for (let at: Node | null = node; at !== null; at = at.parent) if (at === ancestor) return true;
  return false;
}
