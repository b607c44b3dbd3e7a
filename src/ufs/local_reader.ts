/**
 * Reads one version of a local file.
 * @module
 */
import { constants, type Stats } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { codeOf, RockpoolError } from "../common/errors.ts";
import { told } from "./local_errors.ts";
import type { UfsReader, UfsVersion } from "./under_file_system.ts";

/** Longer than one write(2), of 2 GiB at most, takes on a slow disk. */
const WRITE_MAX_MS = 10 * 60_000;
/** A write into so short a file takes microseconds; the wait for it would cost more. */
const SHORT_BYTES = 64 * 1024;

/** The version of a file, by its time of change, length and inode. */
export function versionOf({ mtimeMs, size, ino }: Stats): UfsVersion {
  const stem = `${mtimeMs}-${size}-`;
  const lastModifiedMs = Math.trunc(mtimeMs);
  const fingerprint = `${stem}${ino}`;
  return { fingerprint, formerFingerprints: [], stem, lengthBytes: size, lastModifiedMs };
}

/**
 * Waits for the end of the write(2) that gave a file its time: it sets that before it copies the
 * bytes, and ordinary reads pass it. A direct read waits for the inode's lock on Linux. At the end
 * of the file it does not touch the disk.
 */
async function passWrite({ fd }: FileHandle, { size, ctimeMs }: Stats): Promise<void> {
  if (size <= SHORT_BYTES || Date.now() - ctimeMs > WRITE_MAX_MS) return;
  try {
    const direct = await open(`/proc/self/fd/${fd}`, constants.O_RDONLY | constants.O_DIRECT);
    await direct.read(new Uint8Array(1), 0, 1, size).finally(() => direct.close());
  } catch (error) {
    // Systems without direct reads, or that refuse this unaligned one.
    if (codeOf(error) === "") throw error;
  }
}

export class LocalReader implements UfsReader {
  readonly #handle: FileHandle;
  readonly #path: string;
  readonly version: UfsVersion;

  /** @param stats of the open file */
  static async of(handle: FileHandle, path: string, stats: Stats): Promise<LocalReader> {
    await passWrite(handle, stats);
    return new LocalReader(handle, path, versionOf(stats));
  }

  private constructor(handle: FileHandle, path: string, version: UfsVersion) {
    this.#handle = handle;
    this.#path = path;
    this.version = version;
  }

  async read(into: Uint8Array, positionBytes: number): Promise<number> {
    return told("read", this.#path, async () => {
      let at = 0;
      while (at < into.length) {
        const { bytesRead } = await this.#handle.read(
          into,
          at,
          into.length - at,
          positionBytes + at,
        );
        if (bytesRead === 0) break;
        at += bytesRead;
      }
      // Checked after the read: a program that overwrites the file changes its time before its
      // bytes.
      const { fingerprint } = versionOf(await this.#handle.stat());
      if (fingerprint === this.version.fingerprint) return at;
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${this.#path} was changed in the under store while it was read`,
        "Read it again",
      );
    });
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }
}
