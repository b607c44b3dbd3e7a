/**
 * Allocates the cells of a pack. Pure. A cell has one reference for its block and one for each
 * reader, and becomes a hole when the last is released.
 * @module
 */
import { invariant } from "../../../base/common/invariant.ts";

export class Cells {
  readonly #references: number[] = [];
  /** All holes, and cells that were holes when the pack shrank. */
  readonly #candidates: number[] = [];
  #holeCount = 0;

  get count(): number {
    return this.#references.length;
  }

  get holeCount(): number {
    return this.#holeCount;
  }

  get referenceCount(): number {
    return this.#references.reduce((sum, references) => sum + references, 0);
  }

  append(): number {
    return this.#references.push(1) - 1;
  }

  /** Takes a hole, or else a new cell. */
  allocate(): number {
    for (let cell = this.#candidates.pop(); cell !== undefined; cell = this.#candidates.pop()) {
      if (this.#references[cell] !== 0) continue;
      this.#references[cell] = 1;
      this.#holeCount--;
      return cell;
    }
    return this.append();
  }

  retain(cell: number): void {
    this.#change(cell, 1);
  }

  release(cell: number): void {
    if (this.#change(cell, -1) > 0) return;
    this.#holeCount++;
    this.#candidates.push(cell);
  }

  /** Removes the holes at the end. */
  shrink(): void {
    for (; this.#references.at(-1) === 0; this.#holeCount--) this.#references.pop();
  }

  #change(cell: number, by: number): number {
    const references = this.#references[cell] ?? 0;
    invariant(references > 0, "only an allocated cell is retained or released");
    this.#references[cell] = references + by;
    return references + by;
  }
}
