/**
 * Returns unused memory to the operating system. Node has no call for that, so this one asks the C
 * library, through the optional package koffi.
 * @module
 */
import { promisify } from "node:util";

const MADV_DONTNEED = 4;

export type SystemMemory = {
  /** Frees the pages that lie wholly within these bytes. They read as zeros afterwards. */
  discard(bytes: Uint8Array): void;
  /** Frees the unused pages of malloc's heaps, off the event loop. */
  trimHeaps(): Promise<void>;
};

/** @throws on other systems than Linux, and where koffi is not installed or may not load */
export async function openSystemMemory(): Promise<SystemMemory> {
  if (process.platform !== "linux") throw new Error("Only Linux is supported");
  const { default: koffi } = await import("koffi");
  const libc = koffi.load(null);
  const pageBytes: number = libc.func("int getpagesize()")();
  const madvise = libc.func("int madvise(void *address, size_t length, int advice)");
  const mallocTrim = orNull(() => promisify(libc.func("int malloc_trim(size_t pad)").async));
  return {
    discard(bytes) {
      const misalignment = Number(koffi.address(bytes) % BigInt(pageBytes));
      const pages = bytes.subarray((pageBytes - misalignment) % pageBytes);
      const lengthBytes = pages.length - (pages.length % pageBytes);
      // It fails for locked memory, which then stays.
      if (lengthBytes > 0) madvise(pages, lengthBytes, MADV_DONTNEED);
    },
    async trimHeaps() {
      await mallocTrim?.(0);
    },
  };
}

/** musl has no `malloc_trim`, since its heaps shrink by themselves. */
function orNull<T>(bind: () => T): T | null {
  try {
    return bind();
  } catch {
    return null;
  }
}
