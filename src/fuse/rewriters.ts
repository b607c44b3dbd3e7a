/**
 * Opens that have done more than append with `O_APPEND`, also those without an answer yet. What
 * they have written so far may be no version that anybody wants.
 * @module
 */
import { type Handle, isSameProcess } from "./handle.ts";
import type { Node } from "./nodes.ts";
import { isStartedBy } from "./processes.ts";
import type { Caller } from "./request.ts";

/** How an open changes its file. Pages of a mapping may come after the last close. */
export type Change = "append" | "mapped" | "other";

export class Rewriters {
  /** True: no descriptor of the open has been closed since its last change. */
  readonly #isUnclosed = new Map<Handle, boolean>();

  changing(open: Handle, change: Change): void {
    const before = this.#isUnclosed.get(open);
    if (change === "mapped") this.#isUnclosed.set(open, before ?? false);
    else if (change === "other" || before !== undefined) this.#isUnclosed.set(open, true);
  }

  /** Any process has closed a descriptor. */
  flushed(open: Handle): void {
    if (this.#isUnclosed.has(open)) this.#isUnclosed.set(open, false);
  }

  released(open: Handle): void {
    this.#isUnclosed.delete(open);
  }

  /**
   * Files that programs are still writing when the mount ends.
   * @param areClosed nothing but a missing close tells of such a program
   */
  cutOff(areClosed: boolean): readonly Node[] {
    const opens = [...this.#isUnclosed].filter(([, isUnclosed]) => isUnclosed || !areClosed);
    return [...new Set(opens.map(([{ node }]) => node))];
  }

  /** The processes that have made these opens. */
  get pids(): ReadonlySet<number> {
    return new Set([...this.#isUnclosed.keys()].map(({ caller }) => caller.pid));
  }

  /** Whether an open has emptied a file, and has not been used since. */
  isEmptying(node: Node): boolean {
    return [...this.#isUnclosed.keys()].some((open) => open.node === node && open.hasEmptied);
  }

  /**
   * Whether another process than this one is in the middle of writing a file. A script is not so
   * for the commands that it starts, once the file has bytes: it renames what it has written.
   */
  isMidway(node: Node, { pid }: Caller): boolean {
    // A shell closes a copy of the descriptor before its command writes.
    const isEmptied = node.draft?.lengthBytes === 0;
    return [...this.#isUnclosed].some(
      ([open, isUnclosed]) =>
        open.node === node &&
        (isUnclosed || open.hasChanged) &&
        (isEmptied || !isStartedBy(open.caller.pid, pid)) &&
        !isSameProcess(open.caller.pid, pid),
    );
  }
}
