/**
 * The stored files that a load job has come across, as one bit for each. Pure.
 * @module
 */
import { containerIdOf } from "../../../base/common/ids.ts";
import type { FileInfo } from "../../model/api.ts";

/** Files whose numbers are this far apart share a bit, so a new one may count as seen. */
const BITS = 2 ** 25;
const PAGE_BITS = 2 ** 12;

export class SeenFiles {
  readonly #pages = new Map<number, Uint8Array>();

  add(file: FileInfo): void {
    if (!file.isCompleted || file.persistence !== "PERSISTED") return;
    const { page, byte, mask } = placeOf(file);
    const bits = this.#pages.get(page) ?? new Uint8Array(PAGE_BITS / 8);
    bits[byte] = (bits[byte] ?? 0) | mask;
    this.#pages.set(page, bits);
  }

  has(file: FileInfo): boolean {
    const { page, byte, mask } = placeOf(file);
    return ((this.#pages.get(page)?.[byte] ?? 0) & mask) !== 0;
  }
}

function placeOf({ id }: FileInfo) {
  const bit = Number(containerIdOf(id)) % BITS;
  return { page: Math.floor(bit / PAGE_BITS), byte: (bit % PAGE_BITS) >> 3, mask: 1 << (bit % 8) };
}
