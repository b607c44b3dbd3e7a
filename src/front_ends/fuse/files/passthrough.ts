/**
 * Has the kernel read a cached file from its block's file, without this process.
 *
 * Such reads are not verified, and their descriptors cannot follow appends or patches. So by
 * default only blocks in memory are used, of stores that are mounted read-only. They cannot be
 * evicted while they are open, so by default the worker also limits their bytes.
 * @module
 */
import { type FileHandle, open } from "node:fs/promises";
import { ignoring } from "../../../base/common/errors.ts";
import { SMALL_FILE_BYTES } from "../../../base/common/limits.ts";
import type { FileStatus, MountPoint } from "../../../client/file_status.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { Loan } from "../../../client/read/block_loan.ts";
import type { BackingFiles } from "../kernel/device.ts";

/** Each takes a stream to the worker. Other reads must keep most of the connection's. */
const FILES_MAX = 1024;
/** An open waits no longer for a worker, which may have to verify the block first. */
const LOAN_MS = 1000;
const MOUNT_TABLE_MS = 1000;

export type PassthroughOptions = {
  readonly kernel: BackingFiles;
  /** Also for blocks on disks, and for writable stores. */
  readonly isForAll: boolean;
};

/** A block's file that the kernel has. The worker keeps the block until `close`. */
export type Backing = { readonly id: number; close(): void };

export class Passthrough {
  readonly #options: PassthroughOptions;
  #count = 0;
  /** The kernel lacks the feature, or does not take the worker's file system. */
  #isRefused = false;
  /** False once the tier MEM has turned out to lie on a disk. */
  #hasRamDisk = true;
  #table: {
    readonly askedMs: number;
    readonly rows: Promise<readonly MountPoint[] | null>;
  } | null = null;

  constructor(options: PassthroughOptions) {
    this.#options = options;
  }

  /** @returns null if the file has to be read by requests */
  async open(files: FileSystem, status: FileStatus): Promise<Backing | null> {
    const { isForAll } = this.#options;
    // A small file takes one request, and then stays in the page cache.
    if (status.lengthBytes <= SMALL_FILE_BYTES) return null;
    if (this.#isRefused || this.#count >= FILES_MAX) return null;
    const local = files.localFile(status);
    if (local === null) return null;
    const mayBeInMemory = local.tierAlias === "MEM" && this.#hasRamDisk;
    if (!isForAll && !(mayBeInMemory && (await this.#isReadOnly(files, status)))) return null;
    const holding = new AbortController();
    const loan = await local.hold(holding.signal, LOAN_MS, !isForAll);
    if (loan?.isInMemory === false) this.#hasRamDisk = false;
    const id = loan && (isForAll || loan.isInMemory) ? await this.#register(loan, status) : null;
    if (id !== null) return this.#backingOf(id, holding);
    holding.abort();
    return null;
  }

  /** Takes over a file that the previous process has given to the kernel. */
  restore(files: FileSystem, status: FileStatus, id: number): Backing {
    const holding = new AbortController();
    void files.localFile(status)?.hold(holding.signal, LOAN_MS);
    return this.#backingOf(id, holding);
  }

  #backingOf(id: number, holding: AbortController): Backing {
    this.#count += 1;
    const close = () => {
      this.#count -= 1;
      this.#options.kernel.closeBacking(id);
      holding.abort();
    };
    return { id, close };
  }

  async #register({ path }: Loan, { lengthBytes }: FileStatus): Promise<number | null> {
    let file: FileHandle | undefined;
    try {
      file = await open(path);
      // Appends can have made it longer than its block.
      if ((await file.stat()).size !== lengthBytes) return null;
      const id = this.#options.kernel.openBacking(file.fd);
      this.#isRefused = id === null;
      return id;
    } catch {
      return null; // the worker's directory need not be visible from here
    } finally {
      await file?.close();
    }
  }

  async #isReadOnly(files: FileSystem, { mountId }: FileStatus): Promise<boolean> {
    const askedMs = performance.now();
    if (this.#table === null || askedMs - this.#table.askedMs > MOUNT_TABLE_MS)
      this.#table = { askedMs, rows: files.getMountTable({ hasSpace: false }).catch(ignoring()) };
    const rows = (await this.#table.rows) ?? [];
    return rows.some((row) => row.mountId === mountId && row.isReadOnly);
  }
}
