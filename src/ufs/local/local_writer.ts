/**
 * Writes one local file under a temporary name.
 *
 * Longer files are synced while they grow, so that their commit does not wait for all their bytes.
 * @module
 */

import { basename, join } from "node:path";
import type { UfsStatus, UfsWriter } from "../under_file_system.ts";
import type { HeldFolder } from "./held_folder.ts";
import { told } from "./local_errors.ts";
import { type FileHandle, rm } from "./local_fs.ts";
import type { StepCheck } from "./lost_calls.ts";

/** A sync begins when so many bytes are new, and none runs. */
const SYNC_BYTES = 4 * 1024 * 1024;
/**
 * Such syncs of a process at a time. Each occupies a thread for files, which cached blocks need too
 * while a store hangs.
 */
const SYNCS_MAX = 2;

export type UnfinishedFile = {
  readonly handle: FileHandle;
  readonly temporary: string;
  /** The folder of the temporary file, which may be renamed meanwhile. */
  readonly folder: HeldFolder;
  /** Its final path. */
  readonly path: string;
  readonly forget: () => void;
};

export class LocalWriter implements UfsWriter {
  static #syncCount = 0;
  readonly #file: UnfinishedFile;
  readonly #finish: (check: StepCheck) => Promise<UfsStatus>;
  #isOpen = true;
  /** Written since the last sync began. */
  #unsyncedBytes = 0;
  /** A sync that runs while more bytes come, so that the last one has little left to do. */
  #syncing: Promise<void> | null = null;
  /** The system reports a failed write of the disk only once. */
  #syncFailure: unknown = null;

  constructor(file: UnfinishedFile, finish: (check: StepCheck) => Promise<UfsStatus>) {
    this.#file = file;
    this.#finish = finish;
  }

  async write(bytes: Uint8Array): Promise<void> {
    const { handle, path } = this.#file;
    await told("write", path, async () => {
      for (let at = 0; at < bytes.length;)
        at += (await handle.write(bytes, at, bytes.length - at)).bytesWritten;
      this.#unsyncedBytes += bytes.length;
      const isDue = this.#unsyncedBytes >= SYNC_BYTES && this.#syncing === null;
      if (isDue && LocalWriter.#syncCount < SYNCS_MAX) this.#syncMeanwhile();
    });
  }

  #syncMeanwhile(): void {
    this.#unsyncedBytes = 0;
    LocalWriter.#syncCount += 1;
    this.#syncing = this.#file.handle
      .datasync()
      .catch((error: unknown) => {
        this.#syncFailure = error;
      })
      .finally(() => {
        this.#syncing = null;
        LocalWriter.#syncCount -= 1;
      });
  }

  async #synced(): Promise<void> {
    await this.#syncing;
    if (this.#syncFailure !== null) throw this.#syncFailure;
  }

  async commit(check: StepCheck = () => {}): Promise<UfsStatus> {
    this.#isOpen = false;
    try {
      const status = await told("write", this.#file.path, async () => {
        await this.#synced();
        return this.#finish(check);
      });
      this.#file.folder.close();
      return status;
    } catch (error) {
      await this.#discard().catch(() => {}); // the first error is the one to report
      throw error;
    }
  }

  async abort(): Promise<void> {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    await told("abandon", this.#file.path, () => this.#discard());
  }

  async #discard(): Promise<void> {
    const { handle, folder, temporary, forget } = this.#file;
    await this.#syncing;
    await handle.close(); // a second close of a FileHandle does nothing
    try {
      await rm(join(folder.path, basename(temporary)), { force: true });
    } finally {
      folder.close();
    }
    forget();
  }
}
