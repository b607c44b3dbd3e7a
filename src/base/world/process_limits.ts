/**
 * What `ulimit` leaves to this process. Only Linux tells.
 * @module
 */
import { readFileSync } from "node:fs";

export type ProcessLimits = {
  /** Address space that the process may still reserve. */
  readonly addressBytes: number;
  readonly descriptorCount: number;
};

function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return ""; // no Linux
  }
}

/** Infinity for what has no limit. */
export function processLimits(read = textOf): ProcessLimits {
  const limits = read("/proc/self/limits");
  const limitOf = (name: string) =>
    Number(new RegExp(`^Max ${name} +(\\d+)`, "m").exec(limits)?.[1] ?? Infinity);
  const reservedKib = Number(/^VmSize:\s+(\d+)/m.exec(read("/proc/self/status"))?.[1] ?? 0);
  return {
    addressBytes: limitOf("address space") - 1024 * reservedKib,
    descriptorCount: limitOf("open files"),
  };
}
