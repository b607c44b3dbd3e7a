/**
 * Tells when the kernel may append at a wrong length, because an open has emptied the file.
 *
 * The kernel does not lock a file during that open, and takes the length for 0 at its end, also if
 * others have written meanwhile. It keeps that length when the file is closed.
 * @module
 */
import type { Handle } from "./handle.ts";
import type { Node } from "./nodes.ts";

export class Emptyings {
  /** Opens that the kernel may not have ended. */
  readonly #opens = new WeakMap<Node, Set<Handle>>();
  /** Files that were written during such an open. */
  readonly #doubted = new WeakSet<Node>();

  begin(open: Handle): void {
    this.#opens.set(open.node, (this.#opens.get(open.node) ?? new Set<Handle>()).add(open));
  }

  /** The first request for a descriptor shows that its open has ended. */
  end(open: Handle): void {
    const opens = this.#opens.get(open.node);
    if (opens?.delete(open) === true && opens.size === 0) this.#opens.delete(open.node);
  }

  /** Notes a write or a new length. @returns whether the kernel's length may be wrong */
  writing(node: Node): boolean {
    if (this.#opens.has(node)) this.#doubted.add(node);
    return this.#doubted.has(node);
  }

  /** Bytes were appended, and the kernel's length is that of the file. */
  agreed(node: Node): void {
    if (!this.#opens.has(node)) this.#doubted.delete(node);
  }
}
