/**
 * Keeps small objects in memory that were read lately, so that many reads of few objects cost no
 * call to a worker.
 *
 * The masters, or a lease of theirs, tell before each read who may read the object, and which
 * version is there. Bytes of a version never change.
 * @module
 */
import type { OpenedFile } from "../../client/read/opened_file.ts";

/** Reading more takes longer than asking a worker. */
export const SMALL_BYTES_MAX = 64 * 1024;
/** Of all users of a process. */
const KEPT_BYTES_MAX = 32 * 1024 * 1024;

type Readable = Pick<OpenedFile, "status" | "lengthBytes" | "readAt">;

/** Null: the file has several blocks, or none. */
function versionOf({ status }: Readable): string | null {
  const [block, ...others] = status.blocks;
  if (block === undefined || others.length > 0) return null;
  return `${block.id} ${status.modifiedMs} ${status.lengthBytes} ${status.ufsFingerprint}`;
}

/** Memory of an object besides its bytes: key, buffer and its place in the map. */
const ENTRY_BYTES = 512;

export class SmallObjects {
  readonly #bytesMax: number;
  /** The most recently used is last. */
  readonly #kept = new Map<string, Uint8Array>();
  #keptBytes = 0;

  constructor(bytesMax = KEPT_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /** All bytes of a file, which nobody may change; null when it is not small. */
  async read(file: Readable, signal: AbortSignal): Promise<Uint8Array | null> {
    const version = file.lengthBytes > SMALL_BYTES_MAX ? null : versionOf(file);
    if (version === null) return null;
    const known = this.#kept.get(version);
    if (known !== undefined) {
      this.#kept.delete(version);
      this.#kept.set(version, known);
      return known;
    }
    const bytes = await file.readAt(0, file.lengthBytes, { signal });
    // Another version may have been read, if the file was changed in its under store.
    if (versionOf(file) === version && bytes.length === file.lengthBytes)
      this.#keep(version, bytes);
    return bytes;
  }

  #keep(version: string, bytes: Uint8Array): void {
    if (this.#kept.has(version)) return;
    this.#kept.set(version, bytes);
    this.#keptBytes += bytes.length + ENTRY_BYTES;
    for (const [oldest, { length }] of this.#kept) {
      if (this.#keptBytes <= this.#bytesMax) break;
      this.#kept.delete(oldest);
      this.#keptBytes -= length + ENTRY_BYTES;
    }
  }
}
