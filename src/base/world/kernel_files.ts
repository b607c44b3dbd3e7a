/**
 * Reads the files below /proc and /sys.
 * @module
 */
import { readFileSync } from "node:fs";

/** "" where the file is missing, as on other systems than Linux. */
export function readKernelFile(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
