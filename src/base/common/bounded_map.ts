/**
 * A map of bounded size that forgets the oldest entries first.
 * @module
 */

export class BoundedMap<K, V> {
  readonly #rows = new Map<K, V>();
  /**
   * Points at the oldest entry. A new iterator would have to skip the slots of all deleted entries.
   * One that stands still keeps every table that the map has outgrown or compacted, so it is
   * dropped after as many deletions as the map may have entries.
   */
  #keys: Iterator<K> | null = null;
  #deletedCount = 0;
  readonly #entriesMax: number;
  readonly #onForgotten: ((value: V) => void) | undefined;

  /** @param onForgotten gets each value that is dropped for lack of space */
  constructor(entriesMax: number, onForgotten?: (value: V) => void) {
    this.#entriesMax = entriesMax;
    this.#onForgotten = onForgotten;
  }

  get(key: K): V | undefined {
    return this.#rows.get(key);
  }

  /** An existing entry keeps its age. */
  set(key: K, value: V): void {
    this.#rows.set(key, value);
    if (this.#rows.size <= this.#entriesMax) return;
    this.#keys ??= this.#rows.keys();
    const oldest = this.#keys.next();
    if (oldest.done === true) return;
    this.#onForgotten?.(this.#rows.get(oldest.value) as V); // a key of the map
    this.#rows.delete(oldest.value);
  }

  /** The entry is then the last to be forgotten. */
  setNewest(key: K, value: V): void {
    this.delete(key);
    this.set(key, value);
  }

  delete(key: K): void {
    if (this.#rows.delete(key) && ++this.#deletedCount % this.#entriesMax === 0) this.#keys = null;
  }

  /** Iterates over the live map. Entries may be deleted meanwhile. */
  entries(): IterableIterator<[K, V]> {
    return this.#rows.entries();
  }

  clear(): void {
    this.#rows.clear();
    this.#keys = null;
  }
}
