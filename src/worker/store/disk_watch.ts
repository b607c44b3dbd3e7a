/**
 * Detects that a disk's device fails. Signs of that are errors of status DATA_LOSS (EIO of the
 * system), and new files that cannot be made, because the system made the device read-only after
 * such an error or because the folder is gone.
 * @module
 */
import type { RockpoolError, StatusName } from "../../base/common/errors.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Clock } from "../../base/world/ports.ts";
import { type Disk, type DiskFile, unlessOfDisk } from "./disk.ts";
import type { DiskStalls } from "./disk_stalls.ts";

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
 * @param stalls sees the calls that may hang
 */
export function watchedDisk(
  disk: Disk,
  stalls: DiskStalls,
  onFault: (error: RockpoolError) => void,
): Disk {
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
  const read = <T>(result: Promise<T>) => watch(stalls.read(result));
  const write = <T>(call: () => Promise<T>) => watch(stalls.write(call));
  const closeLate = (file: DiskFile) => void file.close().catch(unlessOfDisk);
  const watchedFile = (file: DiskFile): DiskFile => {
    // The descriptor stays open for writes that were given up, or they could reach another file.
    const givenUp: Promise<unknown>[] = [];
    const change = (call: () => Promise<void>) => {
      let running: Promise<void> | undefined;
      return write(() => (running = call())).catch((error: unknown) => {
        if (running !== undefined && error === stalls.error) givenUp.push(running);
        throw error;
      });
    };
    return {
      read: (into, positionBytes) => read(file.read(into, positionBytes)),
      ...(file.readNow === undefined ? {} : { readNow: readerNow(file) }),
      readCached: (into, positionBytes) => file.readCached?.(into, positionBytes) ?? false,
      write: (bytes, positionBytes) => change(() => file.write(bytes, positionBytes)),
      truncate: (lengthBytes) => change(() => file.truncate(lengthBytes)),
      sync: () => change(() => file.sync()),
      lengthBytes: () => watch(file.lengthBytes()),
      async close() {
        if (givenUp.length === 0) await watch(file.close());
        else void Promise.allSettled(givenUp).then(() => closeLate(file));
      },
    };
  };
  const open: Disk["open"] = (path, mode) =>
    mode === "read"
      ? read(disk.open(path, mode))
      : watch(
          stalls.write(() => disk.open(path, mode), closeLate),
          mode === "create" ? UNWRITABLE : undefined,
        );
  return {
    open: async (path, mode) => watchedFile(await open(path, mode)),
    readAll: (path) => read(disk.readAll(path)),
    writeAll: (path, bytes, isSynced) => write(() => disk.writeAll(path, bytes, isSynced)),
    rename: (from, to) => write(() => disk.rename(from, to)),
    link: (from, to) => write(() => disk.link(from, to)),
    remove: (path) => write(() => disk.remove(path)),
    lengthOf: (path) => watch(disk.lengthOf(path)),
    lengthNow: (path) => disk.lengthNow(path),
    modifiedMsOf: (path) => watch(disk.modifiedMsOf(path)),
    freeBytes: (path) => disk.freeBytes(path),
    isInMemory: async (path) => (await disk.isInMemory?.(path)) === true,
    files: (path) => watch(disk.files(path)),
    makeDirectory: (path, mode) => write(() => disk.makeDirectory(path, mode)),
    setMode: (path, mode) => write(() => disk.setMode(path, mode)),
    syncDirectory: (path) => write(() => disk.syncDirectory(path)),
  };
}
