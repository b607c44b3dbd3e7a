/**
 * Sums weights by key in bounded memory, such as the bytes read of each file.
 *
 * Too many keys are thinned out by systematic sampling: heavy keys stay, and each light key that
 * stays stands in for those dropped. So the sum over a group of keys stays about right. A list of
 * the heaviest keys would lose a directory of many small files altogether.
 * @module
 */
import type { Random } from "./ports.ts";

export class Heat<K> {
  readonly #keysMax: number;
  readonly #random: Random;
  #weights = new Map<K, number>();

  constructor(keysMax: number, random: Random) {
    this.#keysMax = keysMax;
    this.#random = random;
  }

  add(key: K, weight: number): void {
    if (weight <= 0) return;
    this.#weights.set(key, (this.#weights.get(key) ?? 0) + weight);
    if (this.#weights.size > this.#keysMax) this.#weights = this.#sample(this.#keysMax / 2);
  }

  /** Removes all weights, and returns them under at most `count` keys. */
  drain(count: number): ReadonlyMap<K, number> {
    const weights = this.#sample(count);
    this.#weights = new Map();
    return weights;
  }

  #sample(count: number): Map<K, number> {
    if (this.#weights.size <= count) return this.#weights;
    const step = [...this.#weights.values()].reduce((sum, weight) => sum + weight) / count;
    const sample = new Map<K, number>();
    let carry = (step * this.#random.uint32()) / 2 ** 32;
    for (const [key, weight] of this.#weights) {
      const share = Math.floor((carry + weight) / step) * step;
      carry += weight - share;
      if (share > 0) sample.set(key, share);
    }
    return sample;
  }
}
