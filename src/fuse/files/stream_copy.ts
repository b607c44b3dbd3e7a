/**
 * The bytes that a write-through has sent. The store can neither return nor amend them before it
 * publishes them, so a file whose program goes back to them is sent again from here.
 *
 * The copy is dropped when the spool needs its room, or has taken half of the disk's free space.
 * @module
 */
import type { FileHandle } from "node:fs/promises";
import { invariant } from "../../common/invariant.ts";
import { type Spool, writeAll } from "./scratch.ts";
import type { Base } from "./write_buffer.ts";

export class StreamCopy implements Base {
  lengthBytes = 0;
  readonly #spool: Spool;
  /** For the whole spool, so that concurrent copies share it. */
  readonly #bytesMax: number;
  #file: FileHandle | null;

  private constructor(spool: Spool, file: FileHandle, bytesMax: number) {
    this.#spool = spool;
    this.#file = file;
    this.#bytesMax = bytesMax;
    spool.evictable.add(this);
  }

  static async open(spool: Spool): Promise<StreamCopy> {
    const bytesMax = (await spool.diskBytes()) / 2;
    return new StreamCopy(spool, await spool.open(), bytesMax);
  }

  /** Never rejects. */
  async append(bytes: Uint8Array): Promise<void> {
    const [file, at] = [this.#file, this.lengthBytes];
    const roomBytes = Math.min(this.#spool.roomBytes, this.#bytesMax - this.#spool.usedBytes);
    if (file === null || bytes.length > roomBytes) return this.drop();
    this.#spool.take(bytes.length);
    this.lengthBytes += bytes.length;
    await writeAll(file, bytes, at).catch(() => this.drop());
  }

  /** Keeps it from eviction. @returns false when it is gone */
  pin(): boolean {
    this.#spool.evictable.delete(this);
    return this.#file !== null;
  }

  async read(offsetBytes: number, lengthBytes: number): Promise<readonly Uint8Array[]> {
    const into = Buffer.allocUnsafe(lengthBytes);
    const read = await this.#file?.read(into, 0, lengthBytes, offsetBytes);
    invariant(read?.bytesRead === lengthBytes, "a pinned copy has all sent bytes");
    return [into];
  }

  /** Never rejects. */
  async drop(): Promise<void> {
    const file = this.#file;
    if (file === null) return;
    this.#file = null;
    this.#spool.evictable.delete(this);
    this.#spool.giveBack(this.lengthBytes);
    await this.#spool.close(file).catch(() => undefined); // nobody needs its bytes
  }
}
