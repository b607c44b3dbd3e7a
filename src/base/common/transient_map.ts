/**
 * A long-lived map of short-lived entries, such as the requests in flight.
 *
 * Once the table of a `Map` is in V8's old generation, each rehash allocates the next one there.
 * Abandoned tables keep their entries alive until a full collection, whose cost grows with the
 * heap. This map moves to a new `Map` from time to time, and so stays in the young generation.
 * @module
 */

const SETS_PER_COPY_MIN = 128;
/** Amortizes the copy of a large map. */
const SETS_PER_COPIED_ENTRY = 4;

/** Read access to a `Map` or a `TransientMap`. */
export type MapView<K, V> = Pick<TransientMap<K, V>, "get" | "keys">;

/** Entries may be deleted during an iteration. After a `set`, an iterator may miss any change. */
export class TransientMap<K, V> {
  #entries = new Map<K, V>();
  #setCount = 0;

  get size(): number {
    return this.#entries.size;
  }

  has(key: K): boolean {
    return this.#entries.has(key);
  }

  get(key: K): V | undefined {
    return this.#entries.get(key);
  }

  set(key: K, value: V): void {
    if (++this.#setCount >= SETS_PER_COPY_MIN + SETS_PER_COPIED_ENTRY * this.size) {
      this.#entries = new Map(this.#entries);
      this.#setCount = 0;
    }
    this.#entries.set(key, value);
  }

  delete(key: K): void {
    this.#entries.delete(key);
  }

  keys(): IterableIterator<K> {
    return this.#entries.keys();
  }

  values(): IterableIterator<V> {
    return this.#entries.values();
  }

  entries(): IterableIterator<[K, V]> {
    return this.#entries.entries();
  }
}
