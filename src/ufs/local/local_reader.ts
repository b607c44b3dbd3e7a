/**
 * Reads one version of a local file.
 * @module
 */

import { constants, type Stats } from "node:fs";
import { codeOf, RockpoolError } from "../../base/common/errors.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import type { UfsReader } from "../under_file_system.ts";
import { told } from "./local_errors.ts";
import { type FileHandle, open } from "./local_fs.ts";
import type { StoreLimiter } from "./store_limiter.ts";

/** Longer than one write(2), of 2 GiB at most, takes on a slow disk. */
const WRITE_MAX_MS = 10 * 60_000;
/** A write into so short a file takes microseconds; the wait for it would cost more. */
const SHORT_BYTES = 64 * 1024;

/** The version of a file, by its time of change, length and inode. */
export function versionOf({ mtimeMs, size, ino }: Stats): UfsReader["version"] {
  const portablePrefix = `${mtimeMs}-${size}-`;
  const lastModifiedMs = Math.trunc(mtimeMs);
  const fingerprint = `${portablePrefix}${ino}`;
  return { fingerprint, formerFingerprints: [], portablePrefix, lengthBytes: size, lastModifiedMs };
}

/** In microseconds. Undefined unless it is a file with bytes. */
export function ctimeOf(stats: Stats | null): number | undefined {
  if (stats === null || !stats.isFile() || stats.size === 0) return undefined;
  return Math.min(Math.max(1, Math.round(stats.ctimeMs * 1000)), Number.MAX_SAFE_INTEGER);
}

/**
 * Waits for the end of the write(2) that gave a file its time: it sets that before it copies the
 * bytes, and ordinary reads pass it. A direct read waits for the inode's lock on Linux. At the end
 * of the file it does not touch the disk.
 */
async function passWrite({ fd }: FileHandle, { size }: Stats): Promise<void> {
  try {
    const direct = await open(`/proc/self/fd/${fd}`, constants.O_RDONLY | constants.O_DIRECT);
    await direct.read(new Uint8Array(1), 0, 1, size).finally(() => direct.close());
  } catch (error) {
    // Systems without direct reads, or that refuse this unaligned one.
    if (codeOf(error) === "") throw error;
  }
}

/** A file that is open for reading, with the status that it had then. */
export type OpenFile = { readonly handle: FileHandle; readonly stats: Stats };

/** @param check may refuse the file, which is then closed */
export async function openFile(
  path: string,
  check: (stats: Stats) => Promise<void>,
): Promise<OpenFile> {
  const handle = await open(path, constants.O_RDONLY);
  try {
    const stats = await handle.stat();
    await check(stats);
    return { handle, stats };
  } catch (error) {
    await handle.close();
    throw error;
  }
}

/** Makes the readers of one store. */
export class LocalReaders {
  readonly #limiter: StoreLimiter;
  /** Waits for writes, by device and version. All readers of a version take one slot for it. */
  readonly #waits = new SingleFlight<void, string>();

  constructor(limiter: StoreLimiter) {
    this.#limiter = limiter;
  }

  /** Resolves when the file has all bytes of its version. Closes the file if it rejects. */
  async of(file: OpenFile, path: string): Promise<UfsReader> {
    const reader = this.#limiter.reader(new LocalReader(file.handle, path, versionOf(file.stats)));
    try {
      await this.#written(file, reader.version);
      return reader;
    } catch (error) {
      // A store that is away closes it once it answers.
      reader.close().catch(() => undefined);
      throw error;
    }
  }

  #written(
    { handle, stats }: OpenFile,
    { fingerprint }: UfsReader["version"],
  ): Promise<void> | undefined {
    if (stats.size <= SHORT_BYTES || Date.now() - stats.ctimeMs > WRITE_MAX_MS) return;
    const key = `${stats.dev}-${fingerprint}`;
    return this.#waits.run(() => this.#limiter.run(() => passWrite(handle, stats)), key);
  }
}

class LocalReader implements UfsReader {
  readonly #handle: FileHandle;
  readonly #path: string;
  readonly version: UfsReader["version"];

  constructor(handle: FileHandle, path: string, version: UfsReader["version"]) {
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
