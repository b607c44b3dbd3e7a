/**
 * Calls of Linux that Node lacks, through the optional package koffi. They save memory and CPU;
 * nothing depends on them. Only daemons load them, so the library stays free of native code.
 * @module
 */
import { constants } from "node:fs";
import { constants as system } from "node:os";
import { promisify } from "node:util";
import type Koffi from "koffi";

const [MADV_DONTNEED, F_SETFL, RWF_NOWAIT, SYS_CACHESTAT] = [4, 4, 8, 451];

export type Libc = {
  /** Frees the pages that lie wholly within these bytes. They read as zeros afterwards. */
  discard(bytes: Uint8Array): void;
  /** Frees the unused pages of malloc's heaps, off the event loop. */
  trimHeaps(): Promise<void>;
  /**
   * Fills `into` from the page cache, without waiting for a device.
   * @returns false when that is not possible, for whatever reason
   */
  readCached(descriptor: number, into: Uint8Array, positionBytes: number): boolean;
  /** @returns the call's result, or the negated errno */
  ioctl(descriptor: number, request: number, argument: Uint32Array): number;
};

/** Null until `loadLibc` has succeeded on this thread. */
export let libc: Libc | null = null;

/** @throws on other systems, and where koffi is not installed or may not load */
export async function loadLibc(): Promise<Libc> {
  if (process.platform !== "linux" || !process.arch.endsWith("64"))
    throw new Error("This is no 64-bit Linux");
  const { default: koffi } = await import("koffi");
  libc ??= bind(koffi);
  return libc;
}

function bind(koffi: typeof Koffi): Libc {
  const library = koffi.load(null);
  const pageBytes: number = library.func("int getpagesize()")();
  const madvise = library.func("int madvise(void *address, size_t length, int advice)");
  const fcntl = library.func("int fcntl(int fd, int command, long flags)");
  const ioctl = library.func("int ioctl(int fd, unsigned long request, void *argument)");
  const cachestat = library.func("long syscall(long, long fd, void *range, void *stat, long)");
  const preadv2 = ifPresent(() =>
    library.func("long preadv2(int fd, void *iov, int, long at, int)"),
  );
  const trim = ifPresent(() => promisify(library.func("int malloc_trim(size_t pad)").async));
  const [pair, stat] = [new BigUint64Array(2), new BigUint64Array(5)];

  /** Kernels with `cachestat` start a read from the device even for RWF_NOWAIT, which can block. */
  function isCached(descriptor: number, start: number, end: number): boolean {
    pair.set([BigInt(start), BigInt(end - start)]);
    if (cachestat(SYS_CACHESTAT, descriptor, pair, stat, 0) !== 0)
      return koffi.errno() === system.errno.ENOSYS;
    return Number(stat[0]) === Math.ceil(end / pageBytes) - Math.floor(start / pageBytes);
  }

  return {
    discard(bytes) {
      const misalignment = Number(koffi.address(bytes) % BigInt(pageBytes));
      const pages = bytes.subarray((pageBytes - misalignment) % pageBytes);
      const lengthBytes = pages.length - (pages.length % pageBytes);
      // It fails for locked memory, which then stays.
      if (lengthBytes > 0) madvise(pages, lengthBytes, MADV_DONTNEED);
    },
    ioctl(descriptor, request, argument) {
      const result: number = ioctl(descriptor, request, argument);
      return result < 0 ? -koffi.errno() : result;
    },
    async trimHeaps() {
      await trim?.(0);
    },
    readCached(descriptor, into, positionBytes) {
      if (preadv2 === null || !isCached(descriptor, positionBytes, positionBytes + into.length))
        return false;
      // An update of the access time can wait for the file system's journal.
      if (fcntl(descriptor, F_SETFL, constants.O_NOATIME) !== 0) return false;
      pair.set([koffi.address(into), BigInt(into.length)]);
      return preadv2(descriptor, pair, 1, positionBytes, RWF_NOWAIT) === into.length;
    },
  };
}

/** For functions that musl lacks. */
function ifPresent<T>(lookUp: () => T): T | null {
  try {
    return lookUp();
  } catch {
    return null;
  }
}
