/**
 * Compares a tree with its store before a program copies it to another one. `mv` lists it again to
 * remove it, and would take what only that listing shows.
 *
 * The program waits when it opens the directory. During a rename, the kernel stops all others
 * between directories, and listings of both parents. A failed readdir(3) looks like the end of the
 * directory to BusyBox, whose `mv` would copy nothing and remove everything.
 * @module
 */
import type { Node } from "./nodes.ts";
import type { Caller } from "./request.ts";
import type { View } from "./view.ts";

type Refusal = { readonly uid: number; comparison: Promise<void> | null };

export class CopiedTrees {
  readonly #view: View;
  readonly #refusals = new WeakMap<Node, Refusal>();

  constructor(view: View) {
    this.#view = view;
  }

  /** The rename of a directory has ended with EXDEV. */
  note(node: Node, { uid }: Caller): void {
    this.#refusals.set(node, { uid, comparison: null });
  }

  /** Called before a directory is opened. @throws FuseError when the comparison fails */
  async compare(node: Node, caller: Caller): Promise<void> {
    const refusal = this.#refusals.get(node);
    if (refusal?.uid !== caller.uid) return;
    refusal.comparison ??= this.#list(node, caller).finally(() => {
      if (this.#refusals.get(node) === refusal) this.#refusals.delete(node);
    });
    await refusal.comparison;
  }

  async #list(node: Node, caller: Caller): Promise<void> {
    const path = this.#view.nodes.pathOf(node);
    await this.#view.as(caller, async (files) => {
      const options = { isRecursive: true, isStrict: false, loadMetadata: "ALWAYS" } as const;
      for await (const _ of files.listStatus(path, options));
    });
    this.#view.changed(node);
  }
}
