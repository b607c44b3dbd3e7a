/**
 * A set of object versions, and the notes in which a directory's rename lists those that it copies.
 *
 * A note is text: "1", the format, and then 12 hexadecimal digits for each version. These are the
 * first digits of the SHA-256 of its key, a zero byte, its etag, a zero byte, and its length in
 * decimal digits. The first note of a rename ends with "r" while its originals are being removed.
 *
 * Pure.
 * @module
 */
import { createHash } from "node:crypto";
import type { ListedKey } from "./s3_listing.ts";

type Noted = Pick<ListedKey, "key" | "etag" | "lengthBytes">;

const FORMAT = "1";
const DIGITS = 12;
/** Ends a note whose rename removes its originals. */
export const REMOVING = "r";

function numberOf({ key, etag, lengthBytes }: Noted): number {
  const digest = createHash("sha256").update(`${key}\0${etag}\0${lengthBytes}`).digest("hex");
  return Number.parseInt(digest.slice(0, DIGITS), 16);
}

/** Whether a note says that originals are being removed. Other formats say nothing. */
export function tellsOfRemoval(note: string): boolean {
  return /^1[0-9a-f]*r$/.test(note);
}

/** Keeps only a number for each version, so that millions fit into memory. */
export class Versions {
  readonly #numbers = new Set<number>();

  add(version: Noted): void {
    this.#numbers.add(numberOf(version));
  }

  has(version: Noted): boolean {
    return this.#numbers.has(numberOf(version));
  }

  /** Adds the versions of a note. Ignores notes in other formats, such as the first release's. */
  addNoted(note: string): void {
    if (!note.startsWith(FORMAT)) return;
    for (let at = FORMAT.length; at + DIGITS <= note.length; at += DIGITS)
      this.#numbers.add(Number.parseInt(note.slice(at, at + DIGITS), 16));
  }
}

/** The last version of each key, as small as in `Versions`. */
export class LastVersions {
  readonly #numbers = new Map<number, number>();

  set(version: Noted): void {
    this.#numbers.set(numberOf(anyVersionOf(version.key)), numberOf(version));
  }

  hasKey(key: string): boolean {
    return this.#numbers.has(numberOf(anyVersionOf(key)));
  }

  has(version: Noted): boolean {
    return this.#numbers.get(numberOf(anyVersionOf(version.key))) === numberOf(version);
  }
}

/** Stands for a key in a set of versions. */
export function anyVersionOf(key: string): Noted {
  return { key, etag: "", lengthBytes: -1 };
}

export function noteFor(versions: readonly Noted[]): string {
  const digits = versions.map((one) => numberOf(one).toString(16).padStart(DIGITS, "0"));
  return FORMAT + digits.join("");
}
