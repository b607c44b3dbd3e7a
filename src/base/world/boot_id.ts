/**
 * The id of this start of the machine, which the kernel gives each of them.
 * @module
 */
import { readFileSync } from "node:fs";
import { codeOf } from "../common/errors.ts";

export const BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id";

/** Empty when the system has none: only Linux does. */
export function bootId(file: string = BOOT_ID_FILE): string {
  try {
    return readFileSync(file, "utf8").trim();
  } catch (error) {
    if (codeOf(error) === "ENOENT") return "";
    throw error;
  }
}
