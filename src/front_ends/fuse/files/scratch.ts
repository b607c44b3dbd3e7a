/**
 * The bytes of a file that is being written in any order: in memory while they are few, otherwise
 * in a local file.
 *
 * The local file has no name, so that it vanishes with the process, unless the mount may outlive
 * that. All of them share a limit.
 * @module
 */

import { randomBytes } from "node:crypto";
import { mkdirSync, statfsSync } from "node:fs";
import { type FileHandle, open, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { invariant } from "../../../base/common/invariant.ts";
import type { OpenedFile } from "../../../client/read/opened_file.ts";
import type { SavedScratch } from "../recovery/rows.ts";

export const MEMORY_BYTES_MAX = 1024 * 1024;
/** A file that grows at its end is committed or streamed before more than this is spooled. */
export const SPOOLED_BYTES_MAX = 64 * 1024 * 1024;

/** The folder of the local files, and how much they may take together. */
export class Spool {
  readonly #folder: string;
  readonly limitBytes: number;
  #usedBytes = 0;
  /** The names of the open files; null if they get none. */
  readonly #names: Map<FileHandle, string> | null;

  constructor(folder: string, limitBytes: number, { keepsNames = false } = {}) {
    this.#names = keepsNames ? new Map() : null;
    this.#folder = folder;
    this.limitBytes = limitBytes;
  }

  /** Whether a stream's copy must leave. All of them share half of the limit and of the disk. */
  isShortFor(copyBytes: number): boolean {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    const { bavail, bsize } = statfsSync(this.#folder);
    const halfBytes = Math.min(this.limitBytes, this.#usedBytes + bavail * bsize) / 2;
    // Each piece that leaves takes a lease, so none is tiny, even if idle files hold that half.
    return this.#usedBytes >= halfBytes && copyBytes >= Math.min(halfBytes / 16, SPOOLED_BYTES_MAX);
  }

  /** @throws RockpoolError RESOURCE_EXHAUSTED */
  take(bytes: number): void {
    if (bytes > this.limitBytes - this.#usedBytes)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `Files that are being changed would take more than ${this.limitBytes} bytes in ${this.#folder}`,
        "Close files, or raise rockpool.mount.spool.size",
      );
    this.#usedBytes += bytes;
  }

  giveBack(bytes: number): void {
    this.#usedBytes -= bytes;
  }

  async open(): Promise<FileHandle> {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    const name = randomBytes(12).toString("hex");
    const path = join(this.#folder, name);
    const file = await open(path, "wx+", 0o600);
    if (this.#names === null) await rm(path);
    else this.#names.set(file, name);
    return file;
  }

  nameOf(file: FileHandle): string {
    const name = this.#names?.get(file);
    invariant(name !== undefined, "only a file with a name is saved");
    return name;
  }

  /** Opens a file of the previous process, whatever the limit is now. */
  async reopen(name: string, lengthBytes: number): Promise<FileHandle> {
    const file = await open(join(this.#folder, name), "r+");
    this.#names?.set(file, name);
    this.#usedBytes += lengthBytes;
    return file;
  }

  /** Deletes the files of the previous process that were not reopened. */
  async sweep(): Promise<void> {
    const used = new Set(this.#names?.values());
    for (const name of await readdir(this.#folder))
      if (!used.has(name)) await rm(join(this.#folder, name));
  }

  async close(file: FileHandle): Promise<void> {
    const name = this.#names?.get(file);
    this.#names?.delete(file);
    await file.close();
    if (name !== undefined) await rm(join(this.#folder, name), { force: true });
  }
}

const NO_MEMORY = Buffer.alloc(0);

export class Scratch {
  readonly #spool: Spool;
  #memory = NO_MEMORY;
  #file: FileHandle | null = null;
  #lengthBytes = 0;
  /** The file's share of the spool: its longest length. */
  #takenBytes = 0;

  constructor(spool: Spool) {
    this.#spool = spool;
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  save(): SavedScratch {
    const lengthBytes = this.#lengthBytes;
    const content =
      this.#file === null ? this.#memory.subarray(0, lengthBytes) : this.#spool.nameOf(this.#file);
    return { content, lengthBytes };
  }

  async restore({ content, lengthBytes }: SavedScratch): Promise<void> {
    if (typeof content !== "string") return this.write(0, content);
    this.#file = await this.#spool.reopen(content, lengthBytes);
    this.#lengthBytes = lengthBytes;
    this.#takenBytes = lengthBytes;
  }

  async #freeSpace(lengthBytes: number): Promise<void> {
    if (this.#file === null && lengthBytes <= MEMORY_BYTES_MAX) {
      if (lengthBytes <= this.#memory.length) return;
      const larger = Buffer.alloc(
        Math.min(MEMORY_BYTES_MAX, Math.max(lengthBytes, 2 * this.#memory.length)),
      );
      this.#memory.copy(larger, 0, 0, this.#lengthBytes);
      this.#memory = larger;
      return;
    }
    if (lengthBytes > this.#takenBytes) {
      this.#spool.take(lengthBytes - this.#takenBytes);
      this.#takenBytes = lengthBytes;
    }
    if (this.#file !== null) return;
    const file = await this.#spool.open();
    try {
      await writeAll(file, this.#memory.subarray(0, this.#lengthBytes), 0);
    } catch (error) {
      // The disk is full. The bytes are still in memory.
      await this.#spool.close(file);
      throw error;
    }
    this.#file = file;
    this.#memory = NO_MEMORY;
  }

  async write(offsetBytes: number, bytes: Uint8Array): Promise<void> {
    const endBytes = offsetBytes + bytes.length;
    await this.#freeSpace(endBytes);
    if (this.#file === null) this.#memory.set(bytes, offsetBytes);
    else await this.#writeFile(this.#file, bytes, offsetBytes);
    this.#lengthBytes = Math.max(this.#lengthBytes, endBytes);
  }

  async #writeFile(file: FileHandle, bytes: Uint8Array, offsetBytes: number): Promise<void> {
    try {
      await writeAll(file, bytes, offsetBytes);
    } catch (error) {
      // What was written behind the end must not appear when the file is made longer.
      await file.truncate(this.#lengthBytes);
      throw error;
    }
  }

  /** Drops the end, and gives its share of the spool back. */
  async shrink(lengthBytes: number): Promise<void> {
    if (lengthBytes === 0) return this.close();
    await this.truncate(Math.min(lengthBytes, this.#lengthBytes));
    const freedBytes = Math.max(0, this.#takenBytes - this.#lengthBytes);
    this.#spool.giveBack(freedBytes);
    this.#takenBytes -= freedBytes;
  }

  /** Bytes that nobody has written are 0. */
  async truncate(lengthBytes: number): Promise<void> {
    await this.#freeSpace(lengthBytes);
    if (this.#file !== null) await this.#file.truncate(lengthBytes);
    else if (lengthBytes < this.#lengthBytes) this.#memory.fill(0, lengthBytes, this.#lengthBytes);
    this.#lengthBytes = lengthBytes;
  }

  /**
   * Fetches the beginning of a file of the cluster.
   * @throws RockpoolError RESOURCE_EXHAUSTED, before it fetches anything
   */
  async load(file: OpenedFile, lengthBytes: number): Promise<void> {
    await this.truncate(lengthBytes);
    let at = 0;
    for await (const chunk of file.chunks({ lengthBytes })) {
      await this.write(at, chunk);
      at += chunk.length;
    }
  }

  /** Fewer bytes only at the end. */
  async read(offsetBytes: number, lengthBytes: number): Promise<Uint8Array> {
    const endBytes = Math.min(offsetBytes + lengthBytes, this.#lengthBytes);
    if (endBytes <= offsetBytes) return new Uint8Array(0);
    if (this.#file === null) return Buffer.from(this.#memory.subarray(offsetBytes, endBytes));
    const into = Buffer.allocUnsafe(endBytes - offsetBytes);
    let filled = 0;
    while (filled < into.length) {
      const rest = into.length - filled;
      const { bytesRead } = await this.#file.read(into, filled, rest, offsetBytes + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    // The rest of a file that was made longer and never written.
    return into.fill(0, filled);
  }

  async close(): Promise<void> {
    this.#spool.giveBack(this.#takenBytes);
    this.#takenBytes = 0;
    if (this.#file !== null) await this.#spool.close(this.#file);
    this.#file = null;
    this.#memory = NO_MEMORY;
    this.#lengthBytes = 0;
  }
}

async function writeAll(file: FileHandle, bytes: Uint8Array, offsetBytes: number): Promise<void> {
  for (let at = 0; at < bytes.length;)
    at += (await file.write(bytes, at, bytes.length - at, offsetBytes + at)).bytesWritten;
}
