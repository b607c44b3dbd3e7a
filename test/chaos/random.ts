/**
 * Random numbers from a seed, so that the choices of a run can be repeated.
 *
 * Pure. Each part of a run has its own generator (`fork`). So its choices do not depend on how many
 * choices other parts made, which varies with the machine's speed.
 * @module
 */
import { SeededRandom } from "../../src/consensus/raft/testing.ts";
import { hashText } from "../sim/random.ts";

export class Chance {
  readonly seed: string;
  readonly #random: SeededRandom;

  constructor(seed: string) {
    this.seed = seed;
    this.#random = new SeededRandom(hashText(seed));
  }

  /** A generator that depends only on the seed and this name. */
  fork(name: string): Chance {
    return new Chance(`${this.seed}/${name}`);
  }

  /** In [0, 1). */
  unit(): number {
    return this.#random.uint32() / 2 ** 32;
  }

  /** A whole number from `from` to `to` - 1. */
  integer(from: number, to: number): number {
    return from + Math.floor(this.unit() * (to - from));
  }

  /** True with a probability of 1/n. */
  oneIn(n: number): boolean {
    return this.integer(0, n) === 0;
  }

  /** A number between the two, equally likely in each order of magnitude. */
  logarithmic(from: number, to: number): number {
    return from * (to / from) ** this.unit();
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.integer(0, items.length)];
    if (item === undefined) throw new Error("Nothing to pick from");
    return item;
  }

  /** The same items in a random order. */
  shuffled<T>(items: readonly T[]): T[] {
    const left = [...items];
    return items.flatMap(() => left.splice(this.integer(0, left.length), 1));
  }

  /** Picks an item by its weight. Items with weight 0 are never picked. */
  weighted<T>(items: readonly (readonly [item: T, weight: number])[]): T {
    let left = this.unit() * items.reduce((sum, [, weight]) => sum + weight, 0);
    for (const [item, weight] of items) {
      left -= weight;
      if (left < 0) return item;
    }
    return this.pick(items)[0];
  }
}
