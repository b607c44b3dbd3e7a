/**
 * What `ulimit` leaves to this process. Only Linux tells.
 * @module
 */
import { readKernelFile } from "./kernel_files.ts";

export type ProcessLimits = {
  /** Address space that the process may still reserve. */
  readonly addressBytes: number;
  readonly descriptorCount: number;
};

/** Infinity for what has no limit. */
export function processLimits(read = readKernelFile): ProcessLimits {
  const limits = read("/proc/self/limits");
  const limitOf = (name: string) =>
    Number(new RegExp(`^Max ${name} +(\\d+)`, "m").exec(limits)?.[1] ?? Infinity);
  const reservedKib = Number(/^VmSize:\s+(\d+)/m.exec(read("/proc/self/status"))?.[1] ?? 0);
  return {
    addressBytes: limitOf("address space") - 1024 * reservedKib,
    descriptorCount: limitOf("open files"),
  };
}
