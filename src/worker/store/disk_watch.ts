/**
 * Detects that a disk's device fails. Signs of that are errors of status DATA_LOSS (EIO of the
 * system), and new files that cannot be made, because the system made the device read-only after
 * such an error or because the folder is gone.
 * @module
 */
import type { RockpoolError, StatusName } from "../../common/errors.ts";
import { isRockpoolError } from "../../common/errors.ts";
import type { Clock } from "../../world/ports.ts";
import type { Disk, DiskFile } from "./disk.ts";

/** A directory is taken out of the tier after FAULTS_MAX failures within FAULT_WINDOW_MS. */
const FAULTS_MAX = 3;
const FAULT_WINDOW_MS = 5 * 60_000;

/**
 * Statuses that mean, when making a file or folder fails, that the device or its folder cannot be
 * written.
 */
export const UNWRITABLE: readonly StatusName[] = ["DATA_LOSS", "PERMISSION_DENIED", "NOT_FOUND"];

/** Recent failures of one device. */
export class FaultWindow {
  readonly #clock: Clock;
  #times: number[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @returns whether there were too many within FAULT_WINDOW_MS */
  record(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const recent = this.#times.filter((at) => nowMs - at < FAULT_WINDOW_MS);
    this.#times = [...recent, nowMs].slice(-FAULTS_MAX);
    return this.#times.length === FAULTS_MAX;
  }
}

/**
 * Wraps a disk: calls `onFault` for each failure of the device, before the caller gets the error.
 */
export function watchedDisk(disk: Disk, onFault: (error: RockpoolError) => void): Disk {
  const watch = async <T>(result: Promise<T>, faults: readonly StatusName[] = ["DATA_LOSS"]) => {
    try {
      return await result;
    } catch (error) {
      if (isRockpoolError(error) && faults.includes(error.status)) onFault(error);
      throw error;
    }
  };
  const readerNow = (file: DiskFile) => (into: Uint8Array, positionBytes: number) => {
    try {
      return file.readNow?.(into, positionBytes) ?? 0;
    } catch (error) {
      if (isRockpoolError(error, "DATA_LOSS")) onFault(error);
      throw error;
    }
  };
  const watchedFile = (file: DiskFile): DiskFile => ({
    read: (into, positionBytes) => watch(file.read(into, positionBytes)),
    ...(file.readNow === undefined ? {} : { readNow: readerNow(file) }),
    write: (bytes, positionBytes) => watch(file.write(bytes, positionBytes)),
    truncate: (lengthBytes) => watch(file.truncate(lengthBytes)),
    sync: () => watch(file.sync()),
    lengthBytes: () => watch(file.lengthBytes()),
    close: () => watch(file.close()),
  });
  return {
    open: async (path, mode) =>
      watchedFile(await watch(disk.open(path, mode), mode === "create" ? UNWRITABLE : undefined)),
    readAll: (path) => watch(disk.readAll(path)),
    writeAll: (path, bytes, isSynced) => watch(disk.writeAll(path, bytes, isSynced)),
    rename: (from, to) => watch(disk.rename(from, to)),
    link: (from, to) => watch(disk.link(from, to)),
    remove: (path) => watch(disk.remove(path)),
    lengthOf: (path) => watch(disk.lengthOf(path)),
    lengthNow: (path) => disk.lengthNow(path),
    modifiedMsOf: (path) => watch(disk.modifiedMsOf(path)),
    freeBytes: (path) => disk.freeBytes(path),
    freeMemory: () => disk.freeMemory?.() ?? 0,
    isInMemory: async (path) => (await disk.isInMemory?.(path)) === true,
    files: (path) => watch(disk.files(path)),
    makeDirectory: (path, mode) => watch(disk.makeDirectory(path, mode)),
    setMode: (path, mode) => watch(disk.setMode(path, mode)),
    syncDirectory: (path) => watch(disk.syncDirectory(path)),
  };
}
