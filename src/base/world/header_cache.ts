/**
 * Remembers the headers of a million objects. Most objects of a dataset have the same ones, so a
 * table outside the heap maps 64 bits of a key's digest to the number of a shared set.
 * @module
 */
import { createHash, randomUUID } from "node:crypto";
import type { ObjectHeaders } from "../common/object_headers.ts";

const ROWS = 2 ** 17;
/** Two of the digest, and the set's number. */
const SLOT_WORDS = 3;
const ROW_WORDS = 16 * SLOT_WORDS;
const SETS_BYTES_MAX = 64 * 1024 * 1024;
/** Memory of a set besides its text. */
const SET_BYTES = 100;

export class HeaderCache {
  readonly #salt = randomUUID();
  readonly #bytesMax: number;
  /** 24 MiB. A row has its newest slot first. */
  #table: Uint32Array | null = null;
  readonly #texts = new Map<number, string>();
  readonly #numbers = new Map<string, number>();
  #bytes = 0;
  /** Numbers are not reused, so the slots of a forgotten set need no clearing. */
  #lastNumber = 0;

  constructor(bytesMax = SETS_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  get(key: string): ObjectHeaders | undefined {
    const { row, at } = this.#find(key);
    const text = this.#texts.get(row[at + 2] ?? 0);
    return text === undefined ? undefined : new Map(JSON.parse(text));
  }

  set(key: string, headers: ObjectHeaders): void {
    const { row, at, high, low } = this.#find(key);
    row.copyWithin(SLOT_WORDS, 0, at);
    row.set([high, low, this.#numberOf(JSON.stringify([...headers]))]);
  }

  /** `at` is beyond the row if that lacks the key. */
  #find(key: string) {
    const digest = createHash("sha256")
      .update(this.#salt + key)
      .digest();
    const [high, low] = [digest.readUInt32LE(0), digest.readUInt32LE(4)];
    const start = (digest.readUInt32LE(8) % ROWS) * ROW_WORDS;
    this.#table ??= new Uint32Array(ROWS * ROW_WORDS);
    const row = this.#table.subarray(start, start + ROW_WORDS);
    let at = 0;
    while (at < ROW_WORDS && (row[at] !== high || row[at + 1] !== low)) at += SLOT_WORDS;
    return { row, at, high, low };
  }

  #numberOf(text: string): number {
    const known = this.#numbers.get(text);
    if (known !== undefined) return known;
    this.#texts.set(++this.#lastNumber, text);
    this.#numbers.set(text, this.#lastNumber);
    this.#bytes += text.length + SET_BYTES;
    while (this.#bytes > this.#bytesMax) this.#forget(this.#lastNumber - this.#texts.size + 1);
    return this.#lastNumber;
  }

  #forget(number: number): void {
    const text = this.#texts.get(number) ?? "";
    this.#texts.delete(number);
    this.#numbers.delete(text);
    this.#bytes -= text.length + SET_BYTES;
  }
}
